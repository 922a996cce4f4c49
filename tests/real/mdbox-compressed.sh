# shellcheck shell=bash
# mdbox: compressed mail, old mail on another volume, and expunged mail that nobody has purged
lines='mail_location = mdbox:~/mdbox:ALT=~/alt
mail_plugins = zlib
plugin {
  zlib_save = gz
}'
[[ $DOVECOT == 2.3 ]] || lines='mail_driver = mdbox
mail_path = ~/mdbox
mail_alt_path = ~/alt
mail_compress_write_method = gz
mail_plugins {
  mail_compress = yes
}'
site "$lines"
site_user
site_mail "$CASE" INBOX 3 '\Seen'
site_mail "$CASE" Old/2019 4
dovecot_adm altmove -u "$CASE" mailbox Old/2019 all || fail "altmove"
dovecot_adm expunge -u "$CASE" mailbox INBOX uid 2
site_feed
holds "$CASE" 'INBOX 2' 'Old/2019 4'
no_problem
