# shellcheck shell=bash
# autoexpunge, last_login and a quota in files: a look at the mail sets off none of them
quota='mail_plugins = quota last_login
plugin {
  quota = maildir:User quota
  quota_rule = *:storage=1M
}'
[[ $DOVECOT == 2.3 ]] || quota='mail_plugins {
  quota = yes
}
quota "User quota" {
  quota_storage_size = 1M
}'
DOVECOT_TRAPS=yes site "$quota"
site_user
site_mail "$CASE" INBOX 2
site_mail "$CASE" Trash 3
site_mail "$CASE" Old/2019 2
site_mail "$CASE" 'Sent Items' 4
rm -f "$HOST/d/home/last-login"
site_feed
until_ 20 folders_are "$CASE" 'INBOX 2' 'Trash 3' 'Old/2019 2' 'Sent Items 4' || fail "the node holds: $(<"$HOST/folders")"
no_problem
mail_store "$HOST/d/home" >"$HOST/after"
diff "$HOST/before" "$HOST/after" || fail "the mail store has changed"
printf 'a LOGOUT\r\n' | dovecot_adm exec imap -u "$CASE" >/dev/null
site_changes
holds "$CASE" 'INBOX 2' 'Trash 0' 'Old/2019 0' 'Sent Items 1' # so the traps were set
site_changes
