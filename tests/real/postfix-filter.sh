# shellcheck shell=bash
# Each message goes through a content filter and comes back (amavis), which is down for a while
# needs: Postfix
site
postfix_closed_port
filter=$POSTFIX_CLOSED_PORT
site_postfix "content_filter = smtp:[127.0.0.1]:$filter"
site_feed_postfix
site_queue r@slow.test
fate_is "$ID" deferred
# The filter: it takes a message and gives it back to Postfix at once.
printf '127.0.0.1:%s inet n - n - - smtpd\n  -o content_filter=\n' "$filter" >>"$HOST/p/etc/master.cf"
postfix_reload "$HOST/p"
postfix_flush "$HOST/p"
fate_is "$ID" delivered
fate_is "$(postfix_ids "$HOST/p")" deferred
