# shellcheck shell=bash
# A folder has a newline in its name: the record shows a question mark there
site
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" Plain 2
maildir=$HOST/d/home/$CASE/Maildir
cp -a "$maildir/.Plain" "$maildir/.a&AAo-b"
rm -f "$maildir/.a&AAo-b"/dovecot*
dovecot_adm mailbox status -u "$CASE" messages '*' '*' >/dev/null # gives the folder its UIDVALIDITY
site_feed
until_ 30 folders_are "$CASE" 'INBOX 1' 'Plain 2' 'a?b 2' || fail "the node holds: $(<"$HOST/folders")"
no_problem
