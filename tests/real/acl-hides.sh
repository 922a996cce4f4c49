# shellcheck shell=bash
# An ACL takes away a user's own rights to a folder: its mail is recorded all the same
acl='mail_plugins = acl
plugin {
  acl = vfile
}'
[[ $DOVECOT == 2.3 ]] || acl='mail_plugins {
  acl = yes
}
acl_driver = vfile'
site "$acl"
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" Archive 3
site_mail "$CASE" Locked 2
dovecot_adm acl set -u "$CASE" Archive owner lookup read || fail "no ACL"
dovecot_adm acl set -u "$CASE" Locked owner lookup || fail "no ACL"
site_feed
holds "$CASE" 'INBOX 1' 'Archive 3' 'Locked 2'
no_problem
