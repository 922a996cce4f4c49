#!/bin/bash
# settings: a node runs with the smallest and with the largest value of each of its settings, and
# accepts the largest command.
set -uo pipefail
export LC_ALL=C
TOOLS=${MQ_BUILD_GCC:-build/gcc}
CLUSTER_BIN=$TOOLS/bin
source tests/lib/cluster.sh
source tests/lib/suite.sh
suite_begin settings cluster_cleanup

largest_command() {
    "$TOOLS/hostile" --node "$(cluster_address bj1)" --ca "$CLUSTER_CA" --cert "$CLUSTER_CERT" --key "$CLUSTER_KEY" \
        --cluster "$(sed -n 's/^id = //p' "$CLUSTER_CONF")" --mode largest-command
}
# Space that this disk does not have is kept free by refusing writes.
edges() { "$TOOLS/setting_edges" "$1" | grep -v '^reserve_bytes = 1099511627776'; }

for end in smallest largest; do
    cluster_init "$MQ_TMP/$end" one || exit 1
    edges "$end" >>"$CLUSTER_DIR/bj1/mailquorumd.conf"
    cluster_start bj1
    check "with_the_${end}_values_a_node_serves" cluster_user alice mail
    check "with_the_${end}_values_it_takes_the_largest_command" largest_command
    cluster_kill bj1
    cluster_start bj1
    check "with_the_${end}_values_it_has_it_after_a_crash" until_ 30 cluster_ctl dict get prefs a --user alice
    check "with_the_${end}_values_it_stops" cluster_stop bj1
done
