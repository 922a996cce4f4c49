# shellcheck shell=bash
# Two folders look alike: one name is composed (NFC), the other, of a Mac, is not (NFD)
site
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" $'Caf\xc3\xa9' 2
maildir=$HOST/d/home/$CASE/Maildir
cp -a "$maildir/.Caf&AOk-" "$maildir/.Cafe&AwE-"
rm -f "$maildir/.Cafe&AwE-"/dovecot*
dovecot_adm mailbox status -u "$CASE" messages '*' '*' # gives it its UIDVALIDITY
site_feed
holds "$CASE" 'INBOX 1' $'Caf\xc3\xa9 2' $'Cafe\xcc\x81 2'
no_problem
