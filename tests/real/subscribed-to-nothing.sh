# shellcheck shell=bash
# Subscriptions to folders that are gone, and folders below one that does not exist
site
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" Work/2025/Q1 2
site_mail "$CASE" Work/2026 1
dovecot_adm mailbox subscribe -u "$CASE" Gone Work Work/2025/Q1
site_feed
holds "$CASE" 'INBOX 1' 'Work/2025/Q1 2' 'Work/2026 1'
dovecot_adm mailbox subscribe -u "$CASE" Work/2026
dovecot_adm mailbox unsubscribe -u "$CASE" Work/2025/Q1
site_changes
holds "$CASE" 'INBOX 1' 'Work/2025/Q1 2' 'Work/2026 1'
no_problem
