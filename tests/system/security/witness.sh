#!/bin/bash
# witness: it keeps the log of mail shards and can read nothing in it; its key gets nobody further.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${MQ_BUILD_ASAN:-build/asan}/bin
HOSTILE=${MQ_BUILD_ASAN:-build/asan}/hostile
source tests/lib/cluster.sh
source tests/lib/suite.sh
suite_begin witness cluster_cleanup

cluster_init "$MQ_TMP" witness || exit 1
cluster_set all raft 'segment_bytes = 4MB'
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
check a_cluster cluster_wait 30 home
check a_user_is_there cluster_user anna@example.org mail
((SUITE_FAILED == 0)) || exit 1

# ---- what its disk holds ----

secret=hunter2-$RANDOM$RANDOM
write() { cluster_ctl dict set prefs "$1" "$secret" --user anna@example.org; }
check a_write write one
cluster_kill sh1
check one_that_only_the_witness_has_besides_the_leader write two
cluster_start sh1
check all_are_there_again cluster_wait 30
in_the_log() { cluster_stop "$1" && grep -rqaF "$secret" "$CLUSTER_DIR/$1/data"; }
not_in_its_log() { ! in_the_log wit1; }
check nothing_of_it_is_on_the_disk_of_the_witness not_in_its_log
cluster_start wit1
check it_starts_again cluster_wait 30
check a_data_node_has_it in_the_log sh1
cluster_start sh1
check all_are_there_again cluster_wait 30

# ---- what its key is good for ----

W=$CLUSTER_DIR/wit1
sed "s|^certificate = .*|certificate = $W/node.crt|; s|^key = .*|key = $W/node.key|" "$CLUSTER_CONF" >"$MQ_TMP/wit1.conf"
as_witness() { "$CLUSTER_BIN/clusterctl" --config "$MQ_TMP/wit1.conf" --timeout 10s "$@"; }
no_copy() {
    ! as_witness snapshot save "$MQ_TMP/stolen" >"$MQ_TMP/said" 2>&1 && cat "$MQ_TMP/said" &&
        [[ ! -e $MQ_TMP/stolen ]] && grep -q 'DENIED\|may not do that' "$MQ_TMP/said"
}
check no_copy_of_a_mail_shard no_copy
no_records() { ! as_witness --node bj1 mailbox list anna@example.org >"$MQ_TMP/said" 2>&1 && grep 'may not do that' "$MQ_TMP/said"; }
check and_no_records_of_mail no_records

id=$(sed -n 's/^id = //p' "$CLUSTER_CONF")
forwards() {
    ASAN_OPTIONS=detect_leaks=0 timeout 40 "$HOSTILE" --node "$(cluster_address "$1")" --ca "$CLUSTER_CA" --cert "$W/node.crt" \
        --key "$W/node.key" --cluster "$id" --bootstrap "$W/bootstrap.pb" --name wit1 --id 3 --mode forward
}
# A node keeps one connection of each peer. The real witness would take its place back.
cluster_stop wit1
check commands_that_it_forwards_are_denied forwards bj1
check by_the_other_node_too forwards sh1
cluster_start wit1
check all_are_there_again cluster_wait 30

# ---- what it does for others ----

alone() { cluster_ctl --node wit1 "$@"; }
check a_data_node_tells_the_status_in_its_place until_ 10 alone status
passed_on() { alone dict get prefs one --user anna@example.org | grep -xF "$secret"; }
check and_answers_any_other_request passed_on
sed "s/^node = .*//; s/^\[cluster\]/&\nnode = wit1@$(cluster_address wit1)\nnode = bj1@$(cluster_address bj1)/" "$CLUSTER_CONF" >"$MQ_TMP/first.conf"
goes_on() { "$CLUSTER_BIN/clusterctl" --config "$MQ_TMP/first.conf" dict get prefs one --user anna@example.org | grep -xF "$secret"; }
check clusterctl_goes_on_to_the_next_node goes_on

# ---- what data nodes need ----

# refused WHAT: bj1 does not start, and says so with MQ-LOG-KEY.
refused() {
    cluster_stop "$1"
    timeout 20 "$CLUSTER_BIN/mailquorumd" --config "$CLUSTER_DIR/$1/mailquorumd.conf" >"$MQ_TMP/refused" 2>&1
    local code=$?
    cat "$MQ_TMP/refused"
    [[ $code -eq 78 ]] && grep -q "message=MQ-LOG-KEY .*$2" "$MQ_TMP/refused"
}
key=$CLUSTER_DIR/bj1/log.key
chmod 644 "$key"
check a_key_that_others_may_read_is_refused refused bj1 "chmod 600 $key"
chmod 600 "$key"
mv "$key" "$MQ_TMP/log.key"
"$CLUSTER_BIN/clusterctl" cert log-key --out "$CLUSTER_DIR/bj1" >/dev/null
check and_one_of_another_cluster refused bj1 'copy log.key from another data node'
cat "$MQ_TMP/log.key" >>"$key"
cluster_start bj1
check with_the_old_key_as_well_it_starts cluster_wait 30 home
others_wait() {
    cluster_ctl status -o wide >"$MQ_TMP/status"
    grep 'the replica of mail on sh1: OUTDATED: .*sealed' "$MQ_TMP/status"
}
check its_new_key_seals write three
check which_others_lack_and_status_says_so until_ 20 others_wait
cluster_stop sh1
cp "$key" "$CLUSTER_DIR/sh1/log.key"
cluster_start sh1
check with_it_they_go_on cluster_wait 30
check all_copies_are_equal cluster_ctl verify --deep

cluster_stop wit1
printf '[raft]\nlog_key = %s\n' "$key" >>"$W/mailquorumd.conf"
check a_witness_with_a_key_is_refused refused wit1 'is a witness'
clean_log() { ! grep -E 'AddressSanitizer|LeakSanitizer|runtime error|must failed' "$CLUSTER_DIR"/*/log; }
check no_sanitizer_had_anything_to_say clean_log
