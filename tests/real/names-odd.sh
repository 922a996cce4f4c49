# shellcheck shell=bash
# Names with the characters that IMAP and shells treat in their own ways, and a very long one
site
site_user
site_mail "$CASE" INBOX
long=$(printf 'x%.0s' {1..200})
n=0 expected=('INBOX 1')
for name in '50% off' 'a*b' 'a"b' 'a\b' "it's" 'R&D' '#1' '(old)' '{1}' 'x~' ' blank' "$long" "Lists/$long" 'inbox2'; do
    n=$((n % 3 + 1))
    site_mail "$CASE" "$name" $n
    expected+=("$name $n")
done
site_feed
holds "$CASE" "${expected[@]}"
no_problem
