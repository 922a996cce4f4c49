# shellcheck shell=bash
# Virtual folders show all mail a second time: the record has each message once
lines='mail_plugins = virtual' location='location = virtual:~/virtual'
[[ $DOVECOT == 2.3 ]] || lines='mail_plugins {
  virtual = yes
}' location='mail_driver = virtual
  mail_path = ~/virtual'
site "$lines
namespace virtual {
  prefix = Virtual/
  separator = /
  $location
}"
site_user
site_mail "$CASE" INBOX 2
site_mail "$CASE" Sent 1
mkdir -p "$HOST/d/home/$CASE/virtual/All"
printf 'INBOX\nSent\n  all\n' >"$HOST/d/home/$CASE/virtual/All/dovecot-virtual"
chown -R --reference="$HOST/d/home/$CASE" "$HOST/d/home/$CASE/virtual"
[[ $(dovecot_adm -f flow mailbox status -u "$CASE" messages Virtual/All) == *messages=3* ]] || fail "it is empty"
site_feed
until_ 20 folders_are "$CASE" 'INBOX 2' 'Sent 1' || fail "the node holds: $(<"$HOST/folders")"
no_problem
folders_are "$CASE" 'INBOX 2' 'Sent 1' || fail "later the node holds: $(<"$HOST/folders")"
