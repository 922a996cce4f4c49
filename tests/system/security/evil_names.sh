#!/bin/bash
# names chosen to deceive do so in no screen, format, log or manual page
set -uo pipefail
export LC_ALL=C.UTF-8
CLUSTER_BIN=$MQ_BUILD/bin
source tests/lib/cluster.sh
source tests/lib/evil.sh
feed=''
clean_up() {
    [[ -z $feed ]] || kill "$feed" 2>/dev/null
    cluster_cleanup
}
trap clean_up EXIT
fail() { echo "$*"; exit 1; }

cluster_init "$MQ_TMP" one || fail "no cluster"
cluster_start bj1
cluster_wait 30 || fail "the cluster does not start"
evil_submit "$MQ_BUILD" "$MQ_TMP" all || fail "nothing could be reported"

# A feed whose Dovecot has such users, mailboxes and errors.
while IFS= read -r line; do printf '%b\n' "$line"; done <"$EVIL_NAMES" >"$MQ_TMP/names"
printf 'anna\n' | cat - "$MQ_TMP/names" >"$MQ_TMP/users"
cat >"$MQ_TMP/doveadm" <<SCRIPT
#!/bin/sh
case "\$*" in *service=imap*) exit 0 ;; esac
cat $MQ_TMP/names >&2
sed 's/^/anna\t/' $MQ_TMP/names
exit 75
SCRIPT
chmod 755 "$MQ_TMP" "$MQ_TMP/doveadm" # the feed reads there as another user
{
    cluster_feed mx2 beijing beijing-store bj1 || fail "no certificate"
    printf '[postfix]\nenabled = no\n[dovecot]\ndoveadm = %s/doveadm\nusers_file = %s/users\nsweep_interval = 1s\n' "$MQ_TMP" "$MQ_TMP"
} >"$MQ_TMP/feed.conf"
"$CLUSTER_BIN/mailfeed" "$MQ_TMP/feed.conf" >"$MQ_TMP/feed.log" 2>&1 </dev/null &
feed=$!
named() {
    local said
    said=$(cluster_ctl feed show mx2 2>/dev/null)
    [[ $said == *MQ-FEED-USER-NAME* && $said == *'MQ-FEED-USER '* ]]
}
for _ in $(seq $((60 * MQ_PATIENCE))); do
    named && break
    sleep 0.5
done
named || { cluster_ctl feed show mx2; tail -n 5 "$MQ_TMP/feed.log"; fail "the feed does not name its users' problems"; }

evil_look "$MQ_TMP" all table wide json ndjson csv nagios
evil_judge "$MQ_TMP" || fail "a screen shows what it must not"
files=$(find "$MQ_TMP/look" -type f -size +0 ! -name '*.command' | wc -l)
evil_logs "$MQ_TMP/feed.log" "$CLUSTER_DIR/bj1/log" || fail "a log holds a forged field"

mkdir -p "$MQ_TMP/pages/look"
"$CLUSTER_BIN/clusterctl" man "$MQ_TMP/pages/look" && "$CLUSTER_BIN/mailfeed" --man >"$MQ_TMP/pages/look/mailfeed.8" &&
    "$CLUSTER_BIN/mailquorumd" --man >"$MQ_TMP/pages/look/mailquorumd.8" || fail "no manual pages"
awk -v version=0 -f docs/messages-man.awk docs/messages.md >"$MQ_TMP/pages/look/messages.7"
evil_judge "$MQ_TMP/pages" || fail "a manual page holds what it must not"
echo "$(wc -l <"$EVIL_NAMES") names, $EVIL_LOOKS commands in 6 formats, $files answers: no hidden character, formula, forged field or advice"
