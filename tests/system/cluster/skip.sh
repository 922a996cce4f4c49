#!/bin/bash
# skip: an entry that no node can apply stops the shard; an operator skips it; copies end equal.
set -uo pipefail
export LC_ALL=C
TOOLS=${MQ_BUILD_GCC:-build/gcc}
source tests/lib/cluster.sh
source tests/lib/suite.sh
suite_begin skip cluster_cleanup

# The programs of the build, and a node with a fault in the place of mailquorumd.
mkdir -p "$MQ_TMP/bin"
ln -sf "$(cd "$TOOLS" && pwd)"/bin/* "$MQ_TMP/bin/"
ln -sf "$(cd "$TOOLS" && pwd)/poisoned" "$MQ_TMP/bin/mailquorumd"
CLUSTER_BIN=$MQ_TMP/bin

read_() { [[ $(cluster_ctl dict get prefs "$1") == "$2" ]]; }
skip_() { cluster_ctl entry skip mail "$@"; }
stopped() { # sets entry
    entry=$(cluster_ctl status -o json | grep -o 'clusterctl entry skip mail [0-9]*' | head -n 1)
    entry=${entry##* }
    [[ -n $entry ]]
}
plan_names_the_sender() {
    skip_ "$entry" --plan >"$MQ_TMP/plan" && cat "$MQ_TMP/plan" && grep -q 'dict: ' "$MQ_TMP/plan"
}
apply_plan() {
    local hash
    hash=$(sed -nE 's/.*PLAN ([0-9a-f]{16}).*/\1/p' "$MQ_TMP/plan")
    skip_ "$entry" --apply "$hash" --reason test
}
# mq-replay could apply the entry. Every node is killed before a checkpoint, so all is replayed.
replay() { "$TOOLS/bin/mq-replay" --log-key "$CLUSTER_DIR/$1/log.key" "$CLUSTER_DIR/$1/data" --to "${2:-0}" | grep '^shard=1 '; }
replays() {
    local node low
    # shellcheck disable=SC2086
    cluster_kill $CLUSTER_NODES || return 1
    low=$(for node in $CLUSTER_NODES; do replay "$node"; done |
        sed -E 's/.* index=([0-9]+) .*/\1/' | sort -n | head -n 1)
    for node in $CLUSTER_NODES; do replay "$node" "$low"; done >"$MQ_TMP/replays"
    cat "$MQ_TMP/replays"
    [[ $low -gt $entry && $(grep -c ' ok$' "$MQ_TMP/replays") -eq 3 ]] &&
        [[ $(sort -u "$MQ_TMP/replays" | wc -l) -eq 1 ]]
}

cluster_init "$MQ_TMP" three || exit 1
cluster_set all raft 'checkpoint_interval = 10m'
# shellcheck disable=SC2086
cluster_start $CLUSTER_NODES
check a_cluster cluster_wait 30 home
((SUITE_FAILED == 0)) || exit 1
check it_takes_writes cluster_ctl dict set prefs before 1
check a_command_that_no_node_can_apply_has_no_known_outcome \
    ends 24 cluster_ctl --timeout 3s dict set prefs poison 1
check status_says_how_to_skip_it until_ 60 stopped
check what_came_before_is_read until_ 20 cluster_ctl --local dict get prefs before
check another_entry_is_not_skipped ends 20 skip_ 1 --plan
check the_plan_names_the_command plan_names_the_sender
check nothing_is_done_without_a_confirmation ends 22 skip_ "$entry"
check it_is_skipped apply_plan
check writes_go_on until_ 20 cluster_ctl dict set prefs after 2
check they_are_read read_ after 2
check all_copies_are_equal until_ 20 cluster_ctl verify --deep
check a_replay_of_the_log_skips_it_too replays
