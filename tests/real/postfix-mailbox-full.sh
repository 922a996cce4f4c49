# shellcheck shell=bash
# Postfix delivers by LMTP to a user over quota: the message waits, and then it is in the mailbox
# needs: Postfix
quota='mail_plugins = quota
plugin {
  quota = count:User quota
  quota_vsizes = yes
  quota_rule = *:messages=2
}
'
[[ $DOVECOT == 2.3 ]] || quota='mail_plugins {
  quota = yes
}
quota "User quota" {
  quota_message_count = 2
}
'
site "${quota}quota_full_tempfail = yes
$(dovecot_without_domains)"
site_user
site_mail "$CASE" INBOX 2
site_postfix
postfix_route "$HOST/p" mx.test "lmtp:inet:127.0.0.1:$DOVECOT_LMTP_PORT"
site_feed_postfix
holds "$CASE" 'INBOX 2'
site_queue "$CASE@mx.test"
fate_is "$ID" deferred
dovecot_adm expunge -u "$CASE" mailbox INBOX uid 1
postfix_flush "$HOST/p"
fate_is "$ID" delivered
site_changes
holds "$CASE" 'INBOX 2'
no_problem
