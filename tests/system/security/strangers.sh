#!/bin/bash
# Crowds of strangers and greedy clients cause no leader change and lock out no other client.
#
# strangers.sh [SECONDS]: three nodes. Rounds of SECONDS (default 10) each, in turn without and with
# a crowd of 400 to 1,500 connections: strangers that reconnect, are slow or say nothing, from one
# address and from 400, at one node and at all; then a viewer that takes every place, and one that
# asks much and reads nothing. In each round an open connection writes, and through a link with
# 40 ms of delay an administrator and a feed connect anew. The small size draws two crowds.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=$MQ_BUILD/bin
source tests/lib/cluster.sh
source tests/lib/suite.sh
round_s=${1:-10} failed=0 children=()
# Where the machine is slow, $MQ_PATIENCE times as long.
REPLY_MS_MAX=$((2000 * ${MQ_PATIENCE:-1})) # the longest time without an answer on an open connection
ENTRY_S_MAX=10                            # until a far administrator, or a feed, is let in
clean_up() {
    [[ ${#children[@]} -eq 0 ]] || kill -KILL "${children[@]}" 2>/dev/null
    cluster_cleanup
}
trap clean_up EXIT
complain() { echo "does not hold: $*" && failed=$((failed + 1)); }
tool() { exec "$MQ_BUILD/$1" --ca "$CLUSTER_CA" --cert "${CERTIFICATE:-$CLUSTER_CERT}" --key "${KEY:-$CLUSTER_KEY}" "${@:2}"; }

cluster_init "$MQ_TMP" three || exit 1
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
cluster_wait 60 || exit 1
cluster_user alice mail || exit 1
# shellcheck disable=SC2086 # a list of names
all=$(cluster_address $CLUSTER_NODES)
one=${all%%,*}
read -r first _ <<<"$CLUSTER_NODES"
(tool writer --nodes "$all" --user alice --name prefs --value 4000 --fill 200 --ops 20) || exit 1
"$CLUSTER_BIN/clusterctl" cert issue operator vera --role viewer --ca "$CLUSTER_DIR/ca" --out "$MQ_TMP/vera" >/dev/null || exit 1

# ---- who must get in, 40 ms away ----
cluster_free_port || exit 1
far=127.0.0.1:$CLUSTER_PORT
"$MQ_BUILD/linkproxy" --control "$MQ_TMP/control" --delay 40 "far=$CLUSTER_PORT:${one/:/:}" >"$MQ_TMP/proxy" 2>&1 &
CLUSTER_PROXY=$!
host=$(dirname "$(find "$CLUSTER_DIR" -name host.crt | sort | head -n 1)")
cat >"$MQ_TMP/feed.conf" <<END
[feed]
nodes = $first@$far
user = nobody
[tls]
ca = $host/ca.crt
certificate = $host/host.crt
key = $host/host.key
[postfix]
enabled = no
[dovecot]
doveadm = /bin/true
users_file = /dev/null
END
now_ms() { echo $(($(date +%s%N) / 1000000)); }
# took COMMAND...: tried until it succeeds; prints the ms, or nothing after ENTRY_S_MAX
took() {
    local began
    began=$(now_ms)
    until_ "$ENTRY_S_MAX" "$@" >/dev/null 2>&1 && echo $(($(now_ms) - began))
}
administrator() { cluster_ctl --node "$1" --timeout 4s user show alice; }
feed_in() { grep -q 'event=feed.connected' "$MQ_TMP/feed.log"; }
feed() {
    local pid
    : >"$MQ_TMP/feed.log" # the first look must not find the line of the last round
    "$CLUSTER_BIN/mailfeed" "$MQ_TMP/feed.conf" >"$MQ_TMP/feed.log" 2>&1 </dev/null &
    pid=$!
    took feed_in
    kill "$pid" 2>/dev/null
    wait "$pid" 2>/dev/null
}
elections() { cat "$CLUSTER_DIR"/*/log | grep -c 'event=shard.leading'; }
resident_mb() { awk '/^VmRSS/ { print int($2 / 1024) }' "/proc/$(cluster_pid "$first")/status"; }

declare -A changes=([quiet]=0 [crowded]=0)
worst_reply=0 worst_entry=0 most_mb=0
# round KIND NAME [CROWD OPTIONS...]: one line, and what does not hold
round() {
    local kind=$1 name=$2 before changed writer crowd='' gap entries mb ms
    shift 2
    before=$(elections)
    if [[ $# -gt 0 ]]; then
        (tool crowd --seconds "$((round_s + 2))" "$@") >"$MQ_TMP/crowd" 2>&1 &
        crowd=$!
        children=("$crowd")
        sleep 1
    fi
    (CERTIFICATE='' KEY='' tool writer --nodes "$one" --links 1 --user alice --name open --rate 50 --seconds "$round_s") >"$MQ_TMP/writer" &
    writer=$!
    entries="$(took administrator "$far") $(took administrator "unix:$CLUSTER_DIR/$first/sock") $(feed)"
    wait "$writer"
    mb=$(resident_mb)
    [[ -z $crowd ]] || wait "$crowd"
    gap=$(sed -n 's/.* gap_ms=\([0-9]*\).*/\1/p' "$MQ_TMP/writer")
    changed=$(($(elections) - before))
    changes[$kind]=$((changes[$kind] + changed))
    echo "$name: longest time without an answer ${gap:-?} ms; administrator, by socket, feed in after $entries ms; $changed changes of leader; $mb MB${crowd:+; $(cat "$MQ_TMP/crowd")}"
    [[ $(wc -w <<<"$entries") -eq 3 ]] || complain "$name: somebody did not get in within $ENTRY_S_MAX s"
    [[ -n $gap && (-z $MQ_FULL || $gap -le $REPLY_MS_MAX) ]] || complain "$name: an open connection had no answer for ${gap:-?} ms"
    [[ $kind == quiet ]] && return
    for ms in $entries; do worst_entry=$((ms > worst_entry ? ms : worst_entry)); done
    worst_reply=$((${gap:-0} > worst_reply ? ${gap:-0} : worst_reply)) most_mb=$((mb > most_mb ? mb : most_mb))
}
rounds=0
crowded() {
    rounds=$((rounds + 1))
    [[ -n $MQ_FULL || $((rounds % 7)) -eq $((MQ_SEED % 7)) ]] || return 0
    [[ -z $MQ_FULL ]] || round quiet quiet
    round crowded "$@"
}
for mode in reconnect slow silent; do
    crowded "$mode, one address, one node" --mode "$mode" --node "$one" --sockets 400
    crowded "$mode, 400 addresses, one node" --mode "$mode" --node "$one" --sockets 1500 --addresses 400
    crowded "$mode, one address, all nodes" --mode "$mode" --node "$all" --sockets 1200
    crowded "$mode, 400 addresses, all nodes" --mode "$mode" --node "$all" --sockets 1500 --addresses 400
done
CERTIFICATE=$MQ_TMP/vera/vera.crt KEY=$MQ_TMP/vera/vera.key
crowded 'a viewer with every place' --mode idle --node "$one" --sockets 1100
CERTIFICATE='' KEY=''
crowded 'much is asked and nothing read' --mode greedy --node "$one" --sockets 100
[[ -z $MQ_FULL || ${changes[crowded]} -le ${changes[quiet]} ]] ||
    complain "${changes[crowded]} changes of leader with crowds, ${changes[quiet]} without"
[[ $most_mb -le 400 ]] || complain "a node took $most_mb MB"
. /etc/os-release
uv=$(find /usr/lib /lib -name 'libuv.so.1.*' 2>/dev/null | head -n 1)
verdict="Debian $VERSION_ID (${uv##*/}): in crowds ${changes[crowded]} changes of leader, ${changes[quiet]} without; an open connection waits $worst_reply ms at most, a far administrator or feed is in after $worst_entry ms, a node takes $most_mb MB; $failed failures"
echo "$verdict"
[[ $failed -eq 0 ]]
