# shellcheck shell=bash
# Users have blanks, umlauts and plus signs in their names, with and without a domain
site 'auth_username_chars ='
n=0
for user in "$CASE" "$CASE smith" "$CASE smith jr" "$CASE+news@example.org" "müller@$CASE" "$CASE@example.org"; do
    site_user "$user"
    site_mail "$user" INBOX $((++n))
done
site_feed
n=0
for user in "$CASE" "$CASE smith" "$CASE smith jr" "$CASE+news@example.org" "müller@$CASE" "$CASE@example.org"; do
    until_ 20 folders_are "$user" "INBOX $((++n))" || fail "$user has: $(<"$HOST/folders")"
done
site_mail "$CASE smith" Sent 2
site_changes
until_ 20 folders_are "$CASE smith" 'INBOX 2' 'Sent 2' || fail "$CASE smith has: $(<"$HOST/folders")"
no_problem
