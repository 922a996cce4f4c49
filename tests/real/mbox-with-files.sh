# shellcheck shell=bash
# Mailboxes are mbox files, as in an untouched Debian 12, and other files lie beside them
lines='mail_location = mbox:~/mail:INBOX=~/inbox'
[[ $DOVECOT == 2.3 ]] || lines='mail_driver = mbox
mail_path = ~/mail
mail_inbox_path = ~/inbox'
site "$lines"
site_user
site_mail "$CASE" INBOX 2
site_mail "$CASE" Work 2
site_mail "$CASE" Old
mail=$HOST/d/home/$CASE/mail
echo 'milk, bread' >"$mail/notes.txt"
head -c 3000 /dev/urandom >"$mail/backup.tgz"
chown --reference="$mail" "$mail"/*.t*
site_feed
holds "$CASE" 'INBOX 2' 'Work 2' 'Old 1'
dovecot_adm mailbox delete -u "$CASE" Old || fail "the folder is not deleted"
site_changes
holds "$CASE" 'INBOX 2' 'Work 2'
no_problem
