# shellcheck shell=bash
# An alias of /etc/aliases goes to two people, one of whom cannot be reached; queue ids are short
# needs: Postfix
site
printf 'team a@ok.test, b@slow.test\n' >"$HOST/aliases"
site_postfix "enable_long_queue_ids = no
alias_maps = texthash:$HOST/aliases
defer_transports = local"
postfix_route "$HOST/p" mx.test local:
site_feed_postfix
site_queue team@mx.test
alias=$ID
fate_is "$alias" deferred
sed -i /defer_transports/d "$HOST/p/etc/main.cf" && postfix_reload "$HOST/p"
postfix_flush "$HOST/p"
fate_is "$alias" requeued
until_ 20 new_id_ "$alias" || fail "Postfix has no message for the people of the alias"
fate_is "$ID" deferred
recipients=$(cluster_ctl -o json queue show "$CASE" "$ID" | jq -c '[.data.items[0].recipients[].address]')
[[ $recipients == *b@slow.test* ]] || fail "the node has the recipients $recipients"
postfix_super "$HOST/p" -d "$ID" 2>/dev/null
fate_is "$ID" deleted
