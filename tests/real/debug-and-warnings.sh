# shellcheck shell=bash
# Dovecot says much: debug lines, obsolete settings, and a Sieve script that it takes for a folder
lines='mail_debug = yes
ssl_protocols = !SSLv3'
[[ $DOVECOT == 2.3 ]] || lines='log_debug = category=mail OR category=storage'
site "$lines"
site_user
site_mail "$CASE" INBOX 2
site_mail "$CASE" Old
maildir=$HOST/d/home/$CASE/Maildir
ln -s ../sieve/main.sieve "$maildir/.dovecot.sieve"
mkdir "$HOST/d/home/$CASE/sieve" && echo 'keep;' >"$HOST/d/home/$CASE/sieve/main.sieve"
site_feed
holds "$CASE" 'INBOX 2' 'Old 1'
dovecot_adm mailbox delete -u "$CASE" Old 2>/dev/null || fail "the folder is not deleted"
site_changes
holds "$CASE" 'INBOX 2'
no_problem
