#!/bin/bash
# After 5,000 messages through a real Postfix, the cluster's items and outcomes match Postfix's log.
#
# The run uses two Postfix instances, with deferrals, holds, requeues, deletes, expiries and
# truncated postqueue output. No item may be closed while it is still queued. The proof also
# measures the feed's memory with 100,000 queued items.
set -uo pipefail
export CLUSTER_BIN=$MQ_BUILD/bin
MQ_TMP=$MQ_TMP/many tests/cluster/queue_said.sh many 100000 | tee "$MQ_TMP/many.out" || exit
MQ_TMP=$MQ_TMP/equal tests/cluster/queue_equal.sh "${1:-5000}" | tee "$MQ_TMP/equal.out" || exit
echo "$(tail -n 1 "$MQ_TMP/equal.out"); $(tail -n 1 "$MQ_TMP/many.out")"
