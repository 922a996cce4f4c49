#!/bin/bash
# No disk stops a shard: threads that hang, damaged pages, full disks.
#
# In the simulator, each thread of a leader's node in turn stops for ever. Every shard must
# acknowledge writes again within three election timeouts.
# With real processes, the proof damages a store 200 times (or as often as the argument says), each
# time in another way. Then it fills each node's disk to the last byte, the leader's too, while a
# ledger writes.
set -uo pipefail
cd "$(dirname "$0")/../../.." || exit 1
seeds=${1:-200} failed=0
CLUSTER_BIN=$MQ_BUILD/bin
source tests/lib/cluster.sh
source tests/lib/suite.sh
source tests/lib/rot.sh

clean_up() {
    local node
    cluster_cleanup
    sleep 0.3
    for node in ${CLUSTER_NODES:-}; do umount -l "$MQ_TMP/full/cluster/$node/data" 2>/dev/null; done
    return 0
}
trap clean_up EXIT
complain() { echo "$*" && failed=$((failed + 1)); }

# ---- threads ----
"$MQ_BUILD/sim" --count 72 --hang --seconds 15 --from 0 --jobs "$(nproc)" | tee "$MQ_TMP/sim" | grep -v '^    '
[[ ${PIPESTATUS[0]} -eq 0 ]] || complain "a hanging thread stopped a shard"
gap=$(grep -oE 'without an acknowledged write [0-9]+' "$MQ_TMP/sim" | tail -n 1 | tr -dc 0-9)

# ---- damage ----
restarts=0 damaged=0
rot_cluster "$MQ_BUILD" || exit 1
for ((i = 0; i < seeds; i++)); do
    if rot_round "$MQ_BUILD" $((MQ_SEED % 1000000 + i)); then damaged=$((damaged + 1)); else complain "not repaired, or restarted more than once"; fi
    restarts=$((restarts + ROT_RESTARTS))
done
# shellcheck disable=SC2086 # a list of names
cluster_stop $CLUSTER_NODES

# ---- full disks ----
small_disks() {
    local node
    for node in $CLUSTER_NODES; do
        mkdir -p "$CLUSTER_DIR/$node/data" && truncate -s 500M "$MQ_TMP/$node.image" && mkfs.ext4 -q -m 0 -F "$MQ_TMP/$node.image" &&
            mount -o loop "$MQ_TMP/$node.image" "$CLUSTER_DIR/$node/data" && rmdir "$CLUSTER_DIR/$node/data/lost+found" || return 1
    done
}
led_elsewhere() { [[ $(cluster_leader mail) != "$1" ]]; }
writes() { cluster_ctl dict set prefs "$1" full --user anna --timeout 5s; }
whole() { [[ $(cluster_missing_ '') == nothing ]]; }
fill_disk() { # NODE: while it leads the shard
    local node=$1
    [[ $(cluster_leader mail) == "$node" ]] || cluster_ctl switchover mail --to "$node" --confirm mail --reason proof >/dev/null 2>&1
    dd if=/dev/zero of="$CLUSTER_DIR/$node/data/ballast" bs=1M status=none 2>/dev/null
    until_ 60 led_elsewhere "$node" || complain "$node leads with a full disk"
    until_ 60 writes "$node" || complain "no write while the disk of $node is full"
    cluster_running "$node" || complain "$node has ended"
    cluster_ctl status 2>/dev/null | grep -i disk | head -n 2
    rm -f "$CLUSTER_DIR/$node/data/ballast"
    until_ 150 whole || complain "not whole after the disk of $node had space again: $(cluster_missing_ '')"
    echo "$node: its disk was full, $(cluster_leader mail) leads"
}
cluster_init "$MQ_TMP/full" three || exit 1
if small_disks 2>"$MQ_TMP/mount"; then
    cluster_set all raft 'segment_bytes = 4MB' 'log_retain = 16MB' 'checkpoint_interval = 1s'
    cluster_set all storage 'reserve_bytes = 16MB'
    # shellcheck disable=SC2086 # a list of names
    cluster_start $CLUSTER_NODES
    cluster_wait 120 && cluster_user anna mail || exit 1
    "$MQ_BUILD/ledger" --nodes "$(cluster_address $CLUSTER_DATA)" --ca "$CLUSTER_CA" --cert "$CLUSTER_CERT" --key "$CLUSTER_KEY" \
        --users anna --seconds 90 --rate 300 --workers 32 --links 6 >"$MQ_TMP/ledger" 2>&1 &
    ledger=$!
    for node in $CLUSTER_NODES; do fill_disk "$node"; done
    wait "$ledger" || complain "the ledger: $(tail -n 5 "$MQ_TMP/ledger")"
    cluster_ctl verify --deep --timeout 60s >"$MQ_TMP/verify" || { cat "$MQ_TMP/verify"; complain "copies differ"; }
    full="each full disk's node handed over, nothing acknowledged lost"
else
    full="full disks not shown: no file system can be mounted here ($(tail -n 1 "$MQ_TMP/mount"))"
fi
echo "longest time without an acknowledged write beside a hanging thread $gap ms; $damaged of $seeds damaged stores repaired with $restarts restarts, one at most each; $full; $failed failures"
[[ $failed -eq 0 ]]
