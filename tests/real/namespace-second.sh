# shellcheck shell=bash
# A second personal namespace for old mail, on another volume: its folders are in the record, too
location='location = maildir:~/archive'
[[ $DOVECOT == 2.3 ]] || location='mail_path = ~/archive'
site "namespace archive {
  prefix = Archive/
  separator = /
  $location
}"
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" Sent
site_mail "$CASE" Archive/2025 2 '\Seen'
site_feed
holds "$CASE" 'INBOX 1' 'Sent 1' 'Archive/2025 2'
no_problem
