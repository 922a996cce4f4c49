# shellcheck shell=bash
# Keywords that IMAP cannot write: the messages are recorded without them
site
site_user
site_mail "$CASE" INBOX
maildir=$HOST/d/home/$CASE/Maildir
printf '0 a(b\n1 c\001d\n2 e)f\n3 Gr\303\266\303\237e\n4 $Fine\n' >"$maildir/dovecot-keywords"
for letters in a b c d e abcde; do
    printf 'Subject: x\r\n\r\nx\r\n' >"$maildir/cur/1000.$letters.host,S=18,W=18:2,S$letters"
done
chown -R --reference="$maildir" "$maildir"
site_feed
logs 'event=feed.keywords_dropped'
until_ 20 folders_are "$CASE" 'INBOX 7' || fail "not all messages are recorded"
cluster_ctl -o json --node bj1 --local mailbox show "$CASE" INBOX --messages | jq -c '[.data.messages[].keywords] | sort' >"$HOST/keywords"
[[ $(<"$HOST/keywords") == '[[],[],[],[],[],["$Fine"],["$Fine"]]' ]] || fail "keywords: $(<"$HOST/keywords")"
no_problem
