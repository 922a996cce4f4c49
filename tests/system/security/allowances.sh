#!/bin/bash
# When one certificate fills a shared table, another certificate still gets its first entry.
#
# A host of a running cluster names stores until it is refused.
set -uo pipefail
CLUSTER_BIN=$MQ_BUILD/bin
source tests/lib/cluster.sh
trap cluster_cleanup EXIT
failed=0
complain() { echo "does not hold: $*" && failed=$((failed + 1)); }

# ---- a host that takes all it gets ----
host() { # NAME: a certificate of its own, and a queue
    "$CLUSTER_BIN/clusterctl" cert issue host "$1" --site beijing --store "$1" \
        --ca "$CLUSTER_DIR/ca" --out "$MQ_TMP" >"$MQ_TMP/issue" 2>&1 || cat "$MQ_TMP/issue"
    cluster_ctl queue assign "$1" mail >/dev/null
}
greedy() { # NAME OPTIONS...
    "$MQ_BUILD/greedy" --nodes "$nodes" --ca "$CLUSTER_CA" --cert "$MQ_TMP/$1.crt" \
        --key "$MQ_TMP/$1.key" --host "$@"
}
cluster_init "$MQ_TMP" three || exit 1
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
cluster_wait 60 home || exit 1
# shellcheck disable=SC2086 # a list of names
nodes=$(cluster_address $CLUSTER_NODES)
host mx9
host mx1
said=$(greedy mx9) && echo "mx9: $said"
[[ $said == "taken=2048 status=FULL "* ]] || complain "mx9 has not half of the stores"
first=$(greedy mx1 --most 1) && echo "mx1: $first"
[[ $first == "taken=1 "* ]] || complain "mx1 did not get its first store"
for _ in $(seq $((50 * MQ_PATIENCE))); do
    cluster_ctl status -o wide >"$MQ_TMP/status" 2>&1
    grep -q TABLE_FULL "$MQ_TMP/status" && break
    sleep 0.2
done
grep -A2 TABLE_FULL "$MQ_TMP/status" | tee "$MQ_TMP/finding"
grep -q 'TABLE_FULL.*mx9' "$MQ_TMP/finding" || complain "status does not name mx9"

echo "one certificate got ${said%% *} of 4096 stores," \
    "another one its first, and status names who has its share; $failed failures"
[[ $failed -eq 0 ]]
