#!/bin/bash
# Fills each node's disk to the last byte while the node leads and a ledger writes. Another node
# must take over, and nothing acknowledged may be lost.
set -uo pipefail
failed=0
CLUSTER_BIN=$MQ_BUILD/bin
source tests/lib/cluster.sh
source tests/lib/suite.sh

clean_up() {
    local node
    cluster_cleanup
    sleep 0.3
    for node in ${CLUSTER_NODES:-}; do umount -l "$MQ_TMP/full/cluster/$node/data" 2>/dev/null; done
    return 0
}
trap clean_up EXIT
complain() { echo "$*" && failed=$((failed + 1)); }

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
    [[ $(cluster_leader mail) == "$node" ]] || cluster_ctl shard lead mail --to "$node" --confirm mail --reason proof >/dev/null 2>&1
    dd if=/dev/zero of="$CLUSTER_DIR/$node/data/ballast" bs=1M status=none 2>/dev/null
    until_ 60 led_elsewhere "$node" || complain "$node leads with a full disk"
    until_ 60 writes "$node" || complain "no write while the disk of $node is full"
    cluster_running "$node" || complain "$node has ended"
    cluster_ctl status -o wide 2>/dev/null | grep -i disk | head -n 2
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
        --users anna --seconds 3600 --rate 300 --workers 32 --links 6 >"$MQ_TMP/ledger" 2>&1 &
    ledger=$!
    for node in $([[ -n $MQ_FULL ]] && echo "$CLUSTER_NODES" || cluster_leader mail); do
        fill_disk "$node"
    done
    kill -TERM "$ledger"
    wait "$ledger" || complain "the ledger: $(tail -n 5 "$MQ_TMP/ledger")"
    cluster_ctl verify --deep --timeout 60s >"$MQ_TMP/verify" || { cat "$MQ_TMP/verify"; complain "copies differ"; }
else
    echo "no file system can be mounted here: $(tail -n 1 "$MQ_TMP/mount")"
    exit 77
fi
[[ $failed -eq 0 ]]
