# shellcheck shell=bash
# All folders of a personal namespace lie below INBOX, as Cyrus and Courier had them
SEPARATOR=.
site 'namespace inbox {
  prefix = INBOX.
  separator = .
}'
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" INBOX.Work 2
site_mail "$CASE" INBOX.Work.2026 1 '\Flagged'
dovecot_adm mailbox subscribe -u "$CASE" INBOX.Work
site_feed
holds "$CASE" 'INBOX 1' 'INBOX/Work 2' 'INBOX/Work/2026 1'
no_problem
