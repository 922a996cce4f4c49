# shellcheck shell=bash
# The configuration that most sites have: Maildir, separator /, no prefix
site
site_user
site_mail "$CASE" INBOX 3 '\Seen'
site_mail "$CASE" Sent 2
site_mail "$CASE" 'Work/2026 & later' 1 '\Flagged' Important
site_feed
holds "$CASE" 'INBOX 3' 'Sent 2' 'Work/2026 & later 1'
no_problem
