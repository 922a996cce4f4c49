# shellcheck shell=bash
# What users delete goes to a folder for some days (lazy_expunge): the record follows it there
lines='mail_plugins = lazy_expunge
plugin {
  lazy_expunge = EXPUNGED
}'
[[ $DOVECOT == 2.3 ]] || lines='mail_plugins {
  lazy_expunge = yes
}
lazy_expunge_mailbox = EXPUNGED'
site "$lines
namespace inbox {
  mailbox EXPUNGED {
    autoexpunge = 7days
    autoexpunge_max_mails = 1
  }
}"
site_user
site_mail "$CASE" INBOX 4
site_feed
holds "$CASE" 'INBOX 4'
dovecot_adm expunge -u "$CASE" mailbox INBOX uid 2:3 || fail "nothing expunged"
site_changes
holds "$CASE" 'INBOX 2' 'EXPUNGED 2'
no_problem
