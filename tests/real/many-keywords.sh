# shellcheck shell=bash
# More keywords than the names of files in a Maildir can tell (26), as Thunderbird users have them
site
site_user
site_mail "$CASE" INBOX 3
keywords=()
for n in {1..40}; do keywords+=("tag$n"); done
dovecot_adm flags add -u "$CASE" "${keywords[*]}" mailbox INBOX uid 1:2 || fail "no keywords"
site_feed
holds "$CASE" 'INBOX 3'
no_problem
