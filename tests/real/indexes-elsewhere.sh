# shellcheck shell=bash
# Indexes and control files lie on a fast volume, not beside the mail
fast=$HOST/d/home
lines="mail_location = maildir:~/Maildir:INDEX=$fast/index/%u:CONTROL=$fast/control/%u"
[[ $DOVECOT == 2.3 ]] || lines="mail_index_path = $fast/index/%{user}
mail_control_path = $fast/control/%{user}"
site "$lines"
site_user
site_mail "$CASE" INBOX 3
site_mail "$CASE" Sent 2 '\Seen'
site_feed
holds "$CASE" 'INBOX 3' 'Sent 2'
no_problem
