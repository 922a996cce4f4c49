# shellcheck shell=bash
# A user's Maildir is replaced by yesterday's backup: the record follows, and says what to do
site
site_user
site_mail "$CASE" INBOX 3
site_mail "$CASE" Sent 2
home=$HOST/d/home/$CASE
cp -a "$home/Maildir" "$home/backup"
site_mail "$CASE" INBOX 2 '\Seen'
dovecot_adm expunge -u "$CASE" mailbox INBOX uid 1
site_mail "$CASE" Drafts 1
site_feed
holds "$CASE" 'INBOX 4' 'Sent 2' 'Drafts 1'
site_feed_stop # a look between the two moves would make Dovecot create an empty Maildir
mv "$home/Maildir" "$home/lost" && mv -T "$home/backup" "$home/Maildir" || fail "no restore"
site_feed
until_ 20 folders_are "$CASE" 'INBOX 3' 'Sent 2' || fail "the node holds: $(<"$HOST/folders")"
site_mail "$CASE" INBOX 2 # under UIDs that others had
site_changes
says 'new messages have the numbers .* One is "?INBOX'
dovecot_adm mailbox update --uid-validity "$(date +%s)" -u "$CASE" INBOX || fail "no new UIDVALIDITY"
site_changes
holds "$CASE" 'INBOX 5' 'Sent 2'
says_not MQ-FEED-USER
