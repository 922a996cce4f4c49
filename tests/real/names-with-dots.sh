# shellcheck shell=bash
# Names with a dot in Maildirs, where the dot is the separator (listescape)
lines='mail_plugins = listescape'
[[ $DOVECOT == 2.3 ]] || lines='mailbox_list_storage_escape_char = "\\"'
site "$lines"
site_user
site_mail "$CASE" INBOX
site_mail "$CASE" 'example.org/v1.2' 2
site_feed
holds "$CASE" 'INBOX 1' 'example.org/v1.2 2'
no_problem
