# shellcheck shell=bash
# A static user database cannot list its users: `status` says so, and a file of names helps
dovecot_owner_
static="passdb {
  driver = passwd-file
  args = $HOST/d/passwd
}
userdb {
  driver = static
  args = uid=$DOVECOT_MAIL_UID gid=$DOVECOT_MAIL_GID home=$HOST/d/home/%n allow_all_users=yes
}"
if [[ $DOVECOT == 2.3 ]]; then
    dovecot_config_23_() { printf 'protocols = imap lmtp\nmail_location = maildir:~/Maildir\n%s\n' "$static"; }
else
    dovecot_config_24_() {
        cat <<CONF
protocols {
  imap = yes
}
mail_driver = maildir
mail_path = ~/Maildir
passdb passwd-file {
  passwd_file_path = $HOST/d/passwd
}
userdb static {
  fields {
    uid = $DOVECOT_MAIL_UID
    gid = $DOVECOT_MAIL_GID
    home = $HOST/d/home/%{user | username}
  }
  userdb_static_allow_all_users = yes
}
CONF
    }
fi
site
site_user "$CASE@example.org"
site_mail "$CASE@example.org" INBOX 2
site_feed 'iterate = yes'
says 'users_file'
site_feed_stop
site_feed
holds "$CASE@example.org" 'INBOX 2'
says_not MQ-FEED
no_problem
