# shellcheck shell=bash
# Indexes are in memory only, as on a full volume: the record stays, and `status` says why
lines='mail_location = maildir:~/Maildir:INDEX=MEMORY'
[[ $DOVECOT == 2.3 ]] || lines='mail_index_path = MEMORY'
site
site_user
site_mail "$CASE" INBOX 3
site_mail "$CASE" Sent 2
site_feed
holds "$CASE" 'INBOX 3' 'Sent 2'
cp "$DOVECOT_CONF" "$HOST/conf"
echo "$lines" >>"$DOVECOT_CONF"
site_mail "$CASE" INBOX 2
site_changes
says 'indexes of [12] mailbox(es)? in memory only'
folders_are "$CASE" 'INBOX 3' 'Sent 2' || fail "the node holds: $(<"$HOST/folders")"
cat "$HOST/conf" >"$DOVECOT_CONF"
says_not 'in memory only'
holds "$CASE" 'INBOX 5' 'Sent 2'
