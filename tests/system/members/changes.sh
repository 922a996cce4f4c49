#!/bin/bash
# members: nodes and shards are added, replaced and removed under load, and nothing is lost.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${MQ_BUILD_ASAN:-build/asan}/bin
. tests/lib/cluster.sh
. tests/lib/suite.sh
. tests/lib/members.sh
clean_up() {
    [[ $SUITE_FAILED -eq 0 ]] || members_logs
    members_end
}
suite_begin members clean_up
step() { check "$1" "$1" && [[ $SUITE_FAILED -eq 0 ]] || exit 1; } # each needs the one before
refused() { until_ 20 refused_now "$@"; } # an election gives another reason
refused_now() { # TEXT COMMAND...
    local said
    said=$(cluster_ctl "${@:2}" 2>&1)
    echo "$? $said" | tr -s '\n ' ' ' | grep "^20 .*$1" || ! echo "$said"
}
is_in() { cluster_ctl user show "$1" | grep "$2"; }
stopped() { ! cluster_running "$1"; }
address() { cluster_free_port && ADDRESS=127.0.0.1:$CLUSTER_PORT; }
add() { address && invite add "$1" --site "$2" --address "$ADDRESS" "${@:3}"; }
members_start "$MQ_TMP" witness && members_load || exit 1

three_voters_do_not_become_two() {
    refused 'NO no shard falls below' member remove sh1 --confirm sh1 --reason test &&
        refused 'NO no shard falls below' site suspend shanghai --plan && voters 3
}
step three_voters_do_not_become_two

an_emptied_node_is_replaced_with_the_command_that_status_prints() {
    cluster_kill bj1 && mv "$CLUSTER_DIR"/bj1/{data,old} && cluster_start bj1 && until_ 20 finding DISK_EMPTY &&
        grep -F "$(finding DISK_EMPTY)" "$CLUSTER_DIR/bj1/log" &&
        refused 'NO no shard loses' member replace sh1 --ca "$CLUSTER_DIR/ca" --plan &&
        until_ 20 follow_hint DISK_EMPTY && is_well && voters 3
}
step an_emptied_node_is_replaced_with_the_command_that_status_prints

# The old disk stops when any node shows it the new layout. That may be before it has greeted sh1.
sh1_refuses_the_old_disk() {
    cluster_kill bj1 && rm -f "$CLUSTER_DIR/bj1/data/layout" && cluster_start bj1 &&
        until_ 20 stopped bj1 && grep -q 'its old data directory' "$CLUSTER_DIR/sh1/log"
}
neither_its_old_disk_nor_a_second_empty_one_may_vote() {
    cluster_kill bj1 && mv "$CLUSTER_DIR"/bj1/{data,new} && mv "$CLUSTER_DIR"/bj1/{old,data} &&
        until_ 20 sh1_refuses_the_old_disk &&
        cluster_kill bj1 && rm -r "$CLUSTER_DIR/bj1/data" && cluster_start bj1 && until_ 20 finding DISK_EMPTY &&
        cluster_kill bj1 && rm -r "$CLUSTER_DIR/bj1/data" && mv "$CLUSTER_DIR"/bj1/{new,data} &&
        rm "$CLUSTER_DIR/bj1/data/layout" && cluster_start bj1 && is_well
}
step neither_its_old_disk_nor_a_second_empty_one_may_vote

one_change_at_a_time_and_it_can_be_taken_back() {
    add bj2 beijing && until_ 10 finding MEMBER_CHANGE && ! finding NODE_DOWN && voters 3 &&
        refused 'NO no other node' member add sh2 --site shanghai --address 127.0.0.1:1 --plan &&
        until_ 20 cluster_ctl member abort && ! finding MEMBER_CHANGE
}
step one_change_at_a_time_and_it_can_be_taken_back

three_become_five() {
    add bj2 beijing && joins bj2 && add sh2 shanghai --role standby && joins sh2 && voters 4 &&
        order member promote sh2 && voters 5 && is_well
}
step three_become_five

the_witness_moves_and_its_old_certificate_is_refused() {
    address && invite replace wit1 --address "$ADDRESS" && [[ ! -e $CLUSTER_DIR/wit1/log.key ]] && joins wit1 &&
        rm -r "$CLUSTER_DIR/wit1.old/data" && sed -i 's,/wit1/,/wit1.old/,' "$CLUSTER_DIR/wit1.old/mailquorumd.conf" &&
        CLUSTER_NODES+=' wit1.old' && cluster_start wit1.old &&
        until_ 20 grep -q 'its old certificate' "$CLUSTER_DIR/sh1/log" && cluster_kill wit1.old && is_well
}
step the_witness_moves_and_its_old_certificate_is_refused

a_node_gets_another_name_and_another_address() {
    address && invite replace sh2 --name sh3 --address "$ADDRESS" && shard_has '.voters == 5' && joins sh3 &&
        until_ 20 stopped sh2 && ends 78 "$CLUSTER_BIN/mailquorumd" --config "$CLUSTER_DIR/sh2/mailquorumd.conf" &&
        cluster_stop sh3 && address && order member move sh3 --address "$ADDRESS" &&
        sed -i "s/^listen = .*/listen = $ADDRESS/" "$CLUSTER_DIR/sh3/mailquorumd.conf" && cluster_start sh3 &&
        is_well && voters 5
}
step a_node_gets_another_name_and_another_address

a_drain_moves_the_leaders_and_ends_by_itself() {
    local leader
    undrained() { ! finding DRAINED; }
    leader=$(cluster_leader mail) && until_ 20 cluster_ctl drain "$leader" && until_ 20 finding DRAINED &&
        shard_has ".leader != \"$leader\"" && until_ 20 cluster_ctl drain "$leader" --for 1s && until_ 20 undrained
}
step a_drain_moves_the_leaders_and_ends_by_itself

without_a_suspended_site_one_more_node_may_fail() {
    cluster_kill bj1 bj2 && writes && until_ 20 finding DURABILITY && shard_has '.durability != "cross-site"' &&
        order site suspend beijing && voters 3 && ! finding SITE_DOWN && cluster_kill sh3 && writes &&
        cluster_start bj1 bj2 sh3 && until_ 20 cluster_ctl site resume beijing && voters 5 && is_well &&
        until_ 60 shard_has '.durability == "cross-site"'
}
step without_a_suspended_site_one_more_node_may_fail

# The two bytes raise the version in the witness's file, so it sends that layout to all.
a_witness_cannot_forge_a_layout() {
    local file=$CLUSTER_DIR/wit1/data/layout
    cluster_stop wit1 && printf '\x40\x7f' >>"$file" && cluster_start wit1 &&
        until_ 20 grep 'layout.refused version=127 .*signed' "$CLUSTER_DIR/sh1/log" &&
        cluster_stop wit1 && truncate -s -2 "$file" && cluster_start wit1 && is_well
}
step a_witness_cannot_forge_a_layout

a_shard_comes_and_goes_only_without_users() {
    order shard add more --site shanghai && cluster_user u3 mail && cluster_ctl user move u3 more &&
        until_ 20 is_in u3 more && refused 'dictionary entries' user move u1 more &&
        refused 'still has users' shard remove more --confirm more --reason test &&
        cluster_ctl user move u3 mail && cluster_kill sh3 && order shard remove more && cluster_start sh3 &&
        cluster_stop bj2 && cluster_start bj2 && is_well && [[ -z $(ls "$CLUSTER_DIR/bj2/data/shards/2") ]]
}
step a_shard_comes_and_goes_only_without_users

five_become_three() {
    order member remove bj2 && cluster_kill sh3 && order member remove sh3 && voters 3 && is_well
}
step five_become_three

check nothing_acknowledged_is_lost members_load_holds
all_end_cleanly() { cluster_stop bj1 sh1 wit1 && ! grep -A 20 'Sanitizer\|runtime error' "$CLUSTER_DIR"/*/log; }
step all_end_cleanly
