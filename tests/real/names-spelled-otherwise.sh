# shellcheck shell=bash
# The list of users writes Anna@Example.Org where Dovecot says anna: her new mail is recorded
site "$(dovecot_without_domains)"
listed=${CASE^}@Example.Org
dovecot_user "$HOST/d" "$CASE"
cluster_user "$listed" mail
site_mail "$CASE" INBOX
echo "$listed" >"$DOVECOT_USERS_FILE"
site_feed
holds "$listed" 'INBOX 1'
site_mail "$CASE" INBOX 2
site_mail "$CASE" Sent
site_changes
holds "$listed" 'INBOX 3' 'Sent 1'
no_problem
