# shellcheck shell=bash
# Public folders that all users see belong to none of them: the record has the users' own mail
DOVECOT_PUBLIC=yes site
site_user "$CASE" "$CASE-bo"
site_mail "$CASE" INBOX 2
site_mail "$CASE-bo" INBOX
site_mail "$CASE" Public/News 3
site_feed
for i in 1 2; do
    until_ 20 folders_are "$CASE" 'INBOX 2' || fail "the node holds: $(<"$HOST/folders")"
    until_ 20 folders_are "$CASE-bo" 'INBOX 1' || fail "the node holds: $(<"$HOST/folders")"
    no_problem
done
