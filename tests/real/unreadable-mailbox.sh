# shellcheck shell=bash
# Dovecot can read no message of a folder, as encrypted mail without its key: all are recorded
site
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" Secret
maildir=$HOST/d/home/$CASE/Maildir
for n in {1..20}; do
    printf 'Subject: x\r\n\r\nx\r\n' >"$maildir/.Secret/cur/$((1000 + n)).M1.host:2,S"
done
chown -R --reference="$maildir" "$maildir"
chmod 000 "$maildir"/.Secret/cur/1*.M1.host:2,S
site_feed
until_ 60 folders_are "$CASE" 'INBOX 1' 'Secret 21' || fail "not all messages are recorded"
says 'cannot read messages? in mailbox'
no_problem
