# shellcheck shell=bash
# Dovecot cannot read one message: the record has it without its size, and `status` names it
site
site_user
site_mail "$CASE" INBOX 5
site_mail "$CASE" Work 2
maildir=$HOST/d/home/$CASE/Maildir
# Without a size in its name Dovecot must read the file.
for file in "$maildir"/cur/* "$maildir"/new/*; do
    [[ ! -f $file ]] || mv "$file" "$maildir/cur/$(basename "$file" | sed 's/,.*//'):2,"
done
rm -f "$maildir"/dovecot[.-]*index* "$maildir"/dovecot-uidlist
dovecot_adm fetch -u "$CASE" uid mailbox INBOX >/dev/null
third=$(dovecot_adm -f tab fetch -u "$CASE" guid mailbox INBOX uid 3 | tail -n 1)
chmod 000 "$maildir/cur/$third:2,"
site_feed
until_ 30 folders_are "$CASE" 'INBOX 5' 'Work 2' || fail "not all messages are recorded"
sizes=$(cluster_ctl -o json --node bj1 --local mailbox show "$CASE" INBOX --messages | jq -c '[.data.messages[] | (.size_bytes | tonumber) > 0]')
[[ $sizes == '[true,true,false,true,true]' ]] || fail "sizes are known: $sizes"
says 'UID 3\b'
no_problem
chmod 600 "$maildir/cur/$third:2,"
cluster_ctl mailbox touch "$CASE" >/dev/null # by itself the feed tries it once an hour
says_not 'UID 3\b'
sizes=$(cluster_ctl -o json --node bj1 --local mailbox show "$CASE" INBOX --messages | jq -c '[.data.messages[] | (.size_bytes | tonumber) > 0]')
[[ $sizes == '[true,true,true,true,true]' ]] || fail "sizes are known after the repair: $sizes"
