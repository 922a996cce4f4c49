# shellcheck shell=bash
# Two user databases: a user whom both have is followed once, and those of the second one as well
second="userdb {
  driver = passwd-file
  args = username_format=%u $HOST/more
}"
[[ $DOVECOT == 2.3 ]] || second="userdb second {
  driver = passwd-file
  passwd_file_path = $HOST/more
}"
touch "$HOST/more" && chmod 644 "$HOST/more"
site "$second"
site_user
sed -e p -e "s/$CASE/$CASE-more/g" "$HOST/d/passwd" >"$HOST/more"
until_ 5 doveadm -c "$DOVECOT_CONF" user "$CASE-more" >/dev/null || fail "Dovecot does not know $CASE-more"
site_mail "$CASE" INBOX 2
site_mail "$CASE-more" INBOX 3
site_feed 'iterate = yes'
holds "$CASE" 'INBOX 2'
holds "$CASE-more" 'INBOX 3'
no_problem
