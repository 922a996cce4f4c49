#!/bin/bash
# Apply always answers and replicas stay equal, whatever numbers a command contains.
#
# The proof sets every number of every command to 0, 1, 2^31, 2^32-1, 2^48, 2^63 and 2^64-1. Then it
# applies random commands.
#
# boundaries.sh [COMMANDS]: COMMANDS is the number of random commands (default 10,000,000). Each of
# two seeds generates half of them.
set -uo pipefail
COMMANDS=${1:-10000000}
test=$MQ_BUILD/test_boundaries

"$test" a_sum_that_a_feed_feeds_never_wraps each_number_of_each_command_may_be_a_boundary || exit 1
"$MQ_BUILD/test_scarce_memory" || exit 1
pids=()
for half in 0 1; do
    MQ_SEED=$((MQ_SEED + half)) MQ_COMMANDS=$((COMMANDS / 2)) \
        "$test" random_commands_of_boundaries_are_always_answered >"$MQ_TMP/$half" 2>&1 &
    pids+=($!)
done
failed=0
for pid in "${pids[@]}"; do wait "$pid" || failed=1; done
cat "$MQ_TMP/0" "$MQ_TMP/1"
[[ $failed == 0 ]] || exit 1
echo "$COMMANDS random commands of boundary values: each answered, three replicas equal after every 256 entries"
