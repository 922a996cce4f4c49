# shellcheck shell=bash
# An upgrade drops :LAYOUT=fs: the record keeps the folders that disappear, and says so
CLUSTER_DELETIONS=hold
lost() { cluster_ctl -o json report lost-site beijing | jq -c "[.data.mailboxes[] | select(.user == \"$CASE\")]"; }
all_well() { ! status_says_ HELD; }
layout='mail_location = maildir:~/Maildir:LAYOUT=fs'
[[ $DOVECOT == 2.3 ]] || layout='mailbox_list_layout = fs'
# Dovecot 2.4 gives its programs the settings that it has loaded.
configure() { sed -i "$1" "$DOVECOT_CONF" && dovecot_adm reload; }
site "$layout"
site_user
site_mail "$CASE" INBOX 3
site_mail "$CASE" Sent 2
site_mail "$CASE" Work/2026 4
site_feed
holds "$CASE" 'INBOX 3' 'Sent 2' 'Work/2026 4'

configure "s,^$layout,#&,"
says 'HELD.* 6 messages in 2 mailboxes'
folders_are "$CASE" 'INBOX 3' 'Sent 2' 'Work/2026 4' || fail "the record has lost folders"
held=$(cluster_ctl -o json held list "$CASE" | jq -c '[.data.held[] | select(.whole) | .mailbox] | sort')
[[ $held == '["Sent","Work/2026"]' ]] || fail "held list names $held"
[[ $(lost | jq -c '[.[].messages | length]') == '[3]' ]] ||
    fail "the report counts the store as having what it has lost: $(lost)"

configure "s,^#$layout,$layout,"
holds "$CASE" 'INBOX 3' 'Sent 2' 'Work/2026 4'
until_ 20 all_well || fail "what has returned is still held"

configure "s,^$layout,#&,"
says 'HELD.* 6 messages in 2 mailboxes'
cluster_ctl held release "$CASE" --confirm "$CASE" --reason test || fail "held release"
until_ 20 folders_are "$CASE" 'INBOX 3' || fail "the released folders are still in the record"
until_ 20 all_well || fail "what was released is still held"
