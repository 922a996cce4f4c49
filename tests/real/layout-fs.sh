# shellcheck shell=bash
# Maildirs inside one another (LAYOUT=fs), with a dot in a folder's name
lines='mail_location = maildir:~/Maildir:LAYOUT=fs'
[[ $DOVECOT == 2.3 ]] || lines='mailbox_list_layout = fs'
site "$lines"
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" Work/v1.2 2
site_feed
holds "$CASE" 'INBOX 1' 'Work/v1.2 2'
no_problem
