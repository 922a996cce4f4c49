# shellcheck shell=bash
# New accounts without mail, one of them without a home: nothing is wrong with them
site
site_user "$CASE" "$CASE-new" "$CASE-homeless"
site_mail "$CASE" INBOX
sed -i "s,/home/$CASE-homeless,/nowhere/$CASE," "$HOST/d/passwd"
dovecot_passwd_changed "$HOST/d"
site_feed
holds "$CASE" 'INBOX 1'
no_problem
says_not MQ-FEED
site_mail "$CASE-new" INBOX 2
site_changes
holds "$CASE-new" 'INBOX 2'
