# shellcheck shell=bash
# A user shares a folder with another one (ACL): the record has it once, with its owner
acl='mail_plugins = acl
plugin {
  acl = vfile
  acl_shared_dict = file:'$HOST'/shared
}' location='location = maildir:%%h/Maildir:INDEXPVT=~/shared/%%u' prefix=%%u
[[ $DOVECOT == 2.3 ]] || acl='mail_plugins {
  acl = yes
}
acl_driver = vfile
acl_sharing_map {
  dict file {
    path = '$HOST'/shared
  }
}' location='mail_path = %{owner_home}/Maildir
  mail_index_private_path = ~/shared/%{owner_user}' prefix='$user'
site "$acl
namespace shared {
  type = shared
  prefix = Shared/$prefix/
  separator = /
  $location
  subscriptions = no
  list = children
}"
chmod 777 "$HOST"
site_user "$CASE-anna" "$CASE-bo"
site_mail "$CASE-anna" INBOX
site_mail "$CASE-anna" Team 3
site_mail "$CASE-bo" INBOX 2
dovecot_adm acl set -u "$CASE-anna" Team "user=$CASE-bo" lookup read || fail "no ACL"
dovecot_adm mailbox list -u "$CASE-bo" '*' '*' | grep -q "^Shared/$CASE-anna/Team$" || fail "the folder is not shared"
site_feed
holds "$CASE-anna" 'INBOX 1' 'Team 3'
until_ 20 folders_are "$CASE-bo" 'INBOX 2' || fail "the node holds: $(<"$HOST/folders")"
no_problem
folders_are "$CASE-bo" 'INBOX 2' || fail "later the node holds: $(<"$HOST/folders")"
