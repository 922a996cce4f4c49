# shellcheck shell=bash
# Dovecot lists the Sieve script in the Maildir as a folder: no problem, deletions are recorded
site
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" Old
maildir=$HOST/d/home/$CASE/Maildir
echo 'keep;' >"$maildir/main.sieve"
ln -s main.sieve "$maildir/.dovecot.sieve"
site_feed
holds "$CASE" 'INBOX 1' 'Old 1'
dovecot_adm mailbox delete -u "$CASE" Old || fail "the folder is not deleted"
site_changes
holds "$CASE" 'INBOX 1'
no_problem
