# shellcheck shell=bash
# sdbox with LAYOUT=index: the names of folders are in an index only, and may have any character
lines='mail_location = sdbox:~/sdbox:LAYOUT=index'
[[ $DOVECOT == 2.3 ]] || lines='mail_driver = sdbox
mail_path = ~/sdbox
mailbox_list_layout = index'
site "$lines"
site_user
site_mail "$CASE" INBOX 2
site_mail "$CASE" 'Work/v1.2 ~ 50% "new"' 3 '\Flagged'
site_mail "$CASE" 'Größe/日本'
site_feed
holds "$CASE" 'INBOX 2' 'Work/v1.2 ~ 50% "new" 3' 'Größe/日本 1'
dovecot_adm mailbox rename -u "$CASE" Größe/日本 Work/Japan || fail "no rename"
site_changes
holds "$CASE" 'INBOX 2' 'Work/v1.2 ~ 50% "new" 3' 'Work/Japan 1'
no_problem
