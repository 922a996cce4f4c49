# shellcheck shell=bash
# The user database says where the mail lies, for each user elsewhere: mbox, sdbox and Maildir
site
mbox='userdb_mail=mbox:~/mail:INBOX=~/inbox' sdbox='userdb_mail=sdbox:~/sdbox'
[[ $DOVECOT == 2.3 ]] || mbox='userdb_mail_driver=mbox userdb_mail_path=~/mail userdb_mail_inbox_path=~/inbox' sdbox='userdb_mail_driver=sdbox userdb_mail_path=~/sdbox'
site_user "$CASE" "$CASE-old" "$CASE-new"
sed -i -e "/^$CASE-old:/s,\$,$mbox," -e "/^$CASE-new:/s,\$,$sdbox," "$HOST/d/passwd"
dovecot_passwd_changed "$HOST/d"
for user in "$CASE" "$CASE-old" "$CASE-new"; do
    until_ 5 doveadm -c "$DOVECOT_CONF" user "$user"
    site_mail "$user" INBOX 2
    site_mail "$user" Work 3 '\Seen'
done
[[ -f $HOST/d/home/$CASE-old/inbox && -d $HOST/d/home/$CASE-new/sdbox ]] || fail "the mail lies elsewhere"
site_feed
for user in "$CASE" "$CASE-old" "$CASE-new"; do holds "$user" 'INBOX 2' 'Work 3'; done
no_problem
