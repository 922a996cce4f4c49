# shellcheck shell=bash
# Mail is encrypted (mail_crypt), and the host has only the public key: all is recorded
# needs: 2.3
openssl ecparam -name prime256v1 -genkey -noout 2>/dev/null | openssl pkey -out "$HOST/private.pem"
openssl pkey -in "$HOST/private.pem" -pubout -out "$HOST/public.pem" || fail "no keys"
chmod 644 "$HOST"/*.pem
crypt="mail_plugins = mail_crypt
plugin {
  mail_crypt_global_public_key = <$HOST/public.pem
  mail_crypt_save_version = 2
}"
[[ $DOVECOT == 2.3 ]] || crypt="mail_plugins {
  mail_crypt = yes
}
crypt_global_public_key_file = $HOST/public.pem"
site "$crypt"
site_user
site_mail "$CASE" INBOX 3
site_mail "$CASE" Sent 2
grep -rqs 'Subject: INBOX' "$HOST/d/home/$CASE" && fail "the mail is not encrypted"
site_feed
holds "$CASE" 'INBOX 3' 'Sent 2'
no_problem
