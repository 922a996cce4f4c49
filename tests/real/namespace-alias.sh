# shellcheck shell=bash
# An old prefix goes on working as an alias: each folder is recorded once, under its new name
location='location = maildir:~/Maildir'
[[ $DOVECOT == 2.3 ]] || location='mail_path = ~/Maildir'
site "namespace old {
  prefix = INBOX/
  separator = /
  $location
  hidden = yes
  list = no
  alias_for =
}"
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" Sent 2
site_feed
holds "$CASE" 'INBOX 1' 'Sent 2'
no_problem
