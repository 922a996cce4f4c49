#!/bin/bash
# words: real clusters lose nodes, sites, links and power. `status` and `explain` must name what
# happened, say which failures the cluster survives, and say what to do. They must also exit with
# the right code.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${MQ_BUILD_GCC:-build/gcc}/bin
TOOLS=${MQ_BUILD_GCC:-build/gcc}
source tests/lib/cluster.sh
source tests/lib/suite.sh
suite_begin words cluster_cleanup

cluster_init "$MQ_TMP" five || exit 1
# The witness soon cuts what a site behind a cut link lacks. Its log has two segments or more, as in
# a real cluster.
cluster_set all raft 'segment_bytes = 4MB' 'log_retain = 3MB' 'witness_log = 9MB'
cluster_links "$TOOLS/linkproxy" "$MQ_TMP" || exit 1
# between A B VERB: both links of two nodes
between() { cluster_link "$1-$2 $3" "$2-$1 $3"; }

# says SECONDS CODE|CODE NODE,... COMMAND... -- PATTERN...: repeats COMMAND against those nodes
# until it exits with one of the codes and prints every PATTERN.
says() {
    local began=${EPOCHREALTIME/./} end=$((SECONDS + $1 * ${MQ_PATIENCE:-1})) want="|$2|" node code pattern all command=() nodes=()
    for node in ${3//,/ }; do nodes+=(--node "$node"); done
    shift 3
    while [[ $1 != -- ]]; do command+=("$1"); shift; done
    shift
    while :; do
        cluster_ctl "${command[@]}" "${nodes[@]}" --timeout 5s >"$MQ_TMP/said" 2>&1
        code=$?
        all=yes
        for pattern in "$@"; do grep -qE -- "$pattern" <<<"$(tr '\n' ' ' <"$MQ_TMP/said" | tr -s ' ')" || all="no: $pattern"; done
        if [[ $want == *"|$code|"* && $all == yes ]]; then
            SUITE_NOTE="; right after $(((${EPOCHREALTIME/./} - began) / 1000)) ms"
            return 0
        fi
        [[ $SECONDS -le $end ]] || break
        sleep 0.2
    done
    echo "ended with $code, wanted $want; said all: $all"
    cat "$MQ_TMP/said"
    return 1
}
# shows SECONDS CODE|CODE NODE,... FLAG... -- PATTERN...: the same for the long screen of status.
# The short one must have the first PATTERN if that is about the first line, and at most 12 lines.
shows() {
    local flags=() seconds=$1 codes=$2 asked=$3 first=.
    shift 3
    while [[ $1 != -- ]]; do flags+=("$1"); shift; done
    [[ $2 != ^* ]] || first=$2
    says "$seconds" "$codes" "$asked" status "${flags[@]}" -- "$first" || return 1
    cat "$MQ_TMP/said"
    [[ $(wc -l <"$MQ_TMP/said") -le 12 ]] &&
        says "$seconds" "$codes" "$asked" status -o wide "${flags[@]}" "$@"
}
# Nothing to do, but perhaps on this machine's disk.
calm() {
    local end=$((SECONDS + 20 * ${MQ_PATIENCE:-1}))
    while [[ $SECONDS -le $end ]]; do
        cluster_ctl status --node "$1" -o json >"$MQ_TMP/said" 2>&1
        ! jq -e '.source.consistency == "quorum" and .data.survives.text == "survives the loss of any 1 site or any 2 nodes" and
            ([.messages[] | select(.id != "DISK_LOW" and .severity != "blue")] | length == 0)' "$MQ_TMP/said" >/dev/null || return 0
        sleep 0.2
    done
    cat "$MQ_TMP/said"
    return 1
}
whole() { cluster_wait 40 home && calm "$1"; }

# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
check a_whole_cluster_is_calm whole sh1
check its_lag_will_never_reach_the_limit says 10 '0|10' sh1 lag --eta -- 'ETA>5.00s' \
    'mail-beijing bj. .*never'
check a_leader_is_explained says 10 '0|10' sh1 explain mail-shanghai -- \
    'led by sh. \(shanghai\) since ' 'wit1 NO, a witness only votes'
check as_json_every_candidate_has_its_conditions until_ 20 bash -c '
    "$1" --config "$2" explain mail-shanghai -o json | jq -e ".data.candidates | length == 5 and
        all(.conditions | length == 6) and ([.[] | select(.may_lead)] | length == 4)"' _ "$CLUSTER_BIN/clusterctl" "$CLUSTER_CONF"

check a_local_view_of_it_is_calm_too shows 10 '0|10' sh1 --local -- '^(OK|BLUE|YELLOW) ' \
    'LOCAL VIEW: this is what sh1 knows by itself' 'sh1 hears 5 of 5 nodes'

# ---- a node is killed ----
leader=$(cluster_leader mail-beijing)
cluster_kill "$leader"
check a_killed_node_is_down shows 20 10 sh1,sh2 -- \
    "^YELLOW .*$leader \(beijing\) has been DOWN since .*no mailquorumd runs there" \
    'NOT of site shanghai' "next: start mailquorumd on $leader" 'do not: empty' \
    '4 of 5 nodes are up, 3 of 3 shards have a leader'
check and_who_leads_instead_is_explained says 20 10 sh1,sh2 explain mail-beijing -- \
    "$leader was not heard" "$leader NO, not heard for"
check as_json_the_finding_has_since_and_what_not_to_do until_ 20 bash -c '
    "$1" --config "$2" status -o json | jq -e ".severity == \"yellow\" and (.messages[0] | .id == \"NODE_DOWN\" and .since != null and
        .do_not != null and .hint != null) and .data.survives.any_nodes == 1"' _ "$CLUSTER_BIN/clusterctl" "$CLUSTER_CONF"
cluster_start "$leader"
check back_all_is_whole whole sh1

# ---- a node is frozen, and goes on ----
leader=$(cluster_leader mail-shanghai)
other=$([[ $leader == sh1 ]] && echo sh2 || echo sh1)
kill -STOP "$(cluster_pid "$leader")"
check a_stopped_node_is_frozen shows 20 10 bj1,bj2 -- \
    "^YELLOW .*$leader \(shanghai\) has been FROZEN since .*nothing answers" "kill -CONT" \
    "do not: start a second"
check why_it_was_replaced says 20 10 bj1,bj2 explain mail-shanghai -- "led by $other" \
    "$leader was not heard"
sleep 3 # as long a stop as is worth a word; what follows is waited for
kill -CONT "$(cluster_pid "$leader")"
check it_says_itself_that_it_stood_still shows 20 '0|10' bj1,bj2 -- "$leader stood still for"
check gone_on_all_is_whole whole bj1

# ---- the data centres do not hear each other ----
for a in bj1 bj2; do for b in sh1 sh2; do between $a $b cut; done; done
check cut_data_centres_are_named shows 30 10 bj1,bj2,wit1 -- \
    '^ORANGE .*no connection between beijing and shanghai since' \
    'each site serves the shards that it leads' \
    'survives the loss of site beijing or shanghai, but NOT of site witness' \
    '[35] of 5 nodes are up, 3 of 3 shards have a leader'
check the_other_site_s_leader_is_known_by_hearsay says 20 10 bj1,bj2,wit1 explain mail-shanghai -- \
    'led by sh'
# This site cannot reach the directory's leader, so its view is not confirmed. It must still report
# the cut link.
check the_site_without_the_directory_s_leader_names_the_cut_too shows 20 12 sh1 -- \
    '^ORANGE DC_LINK_CUT .*no connection between beijing and shanghai' \
    'view of sh1 is not confirmed: it does not hear bj., which leads the directory.* its side of the network: mail-shanghai'
check and_explains_who_leads says 20 12 sh1 explain mail-shanghai -- 'led by sh'
cluster_link '* heal'
check healed_all_is_whole whole sh1

# ---- ... for longer than the witness keeps what one of them lacks, and then the other burns ----
cluster_user anna mail-beijing || exit 1
for a in bj1 bj2; do for b in sh1 sh2; do between $a $b cut; done; done
# Shanghai lacks the incident in the directory. The witness must not cut it with the mail.
check the_second_cut_is_named shows 30 10 bj1,wit1 -- '^ORANGE .*no connection between'
check and_it_is_an_incident says 30 0 bj1 incident show -- 'has been open for'
check what_is_acknowledged_in_one_site "$TOOLS/writer" --nodes "$(cluster_address bj1 bj2)" --ca \
    "$CLUSTER_CA" --cert "$CLUSTER_CERT" --key "$CLUSTER_KEY" --user anna --fill 100000 --value 200
check is_said_to_be_there_alone shows 20 10 bj1,wit1 -- \
    'survives the loss of site shanghai, but NOT of site beijing or witness' \
    'ORANGE SOLE_SITE: beijing alone holds [0-9]+ entr(y|ies) of mail-beijing' \
    'do not: stop nodes of beijing'
cluster_kill bj1 bj2
check nobody_promises_that_nothing_is_lost shows 30 11 sh1,sh2,wit1 -- \
    '^RED QUORUM_LOST: no quorum for mail-beijing: ' \
    'next: bring back at least 1 of bj1 bj2. Only their disks may have what sh1 sh2 must fetch'
cluster_link '* heal'
cluster_start bj1 # one of its disks is enough
check with_one_of_its_disks_the_shard_serves shows 60 10 sh1,sh2 -- '^YELLOW NODE_DOWN .*bj2' \
    '3 of 3 shards have a leader'
cluster_start bj2
check and_with_both_all_is_whole whole sh1

# ---- one way between the data centres: what beijing sends to shanghai is lost ----
for a in bj1 bj2; do for b in sh1 sh2; do cluster_link "$a-$b forward-silent" "$b-$a backward-silent"; done; done
check the_deaf_site_names_it shows 30 12 sh1 -- \
    "^ORANGE (ASYMMETRIC|DC_LINK_CUT) .*\
(no message from beijing has reached shanghai|no connection between)" \
    'does not hear bj., which leads the directory'
cluster_link '* heal'
check both_ways_again_all_is_whole whole sh1

# ---- one way: bj1 is heard and hears nobody ----
for other in bj2 sh1 sh2 wit1; do cluster_link "$other-bj1 forward-silent" "bj1-$other backward-silent"; done
check a_deaf_node_is_named shows 30 10 sh1,sh2 -- \
    '^ORANGE ASYMMETRIC .*no message of another node has reached bj1 since' \
    'next: look at the network towards bj1'
check and_it_says_itself_that_it_has_no_quorum shows 30 12 bj1 -- \
    '^RED NO_QUORUM .*bj1 hears 1 of 5 nodes \(bj1\), which is no majority' \
    'bring back ANY 2 of bj2 sh1 sh2 wit1' 'NO QUORUM VIEW'
check without_a_quorum_nobody_leads says 30 12 bj1 explain mail-beijing -- \
    'without a majority the leader is not known'
cluster_link '* heal'
check hearing_again_all_is_whole whole sh1

# ---- a site is lost, then the witness too ----
cluster_kill bj1 bj2
check a_lost_site_is_gone shows 20 10 sh1,sh2 -- \
    '^ORANGE .*beijing has been DOWN since .*\(0 of 2 nodes heard by sh1 sh2 wit1\)' \
    'survives no further loss' 'next: bring back any node of beijing \(bj1 bj2\)' \
    'the loss of one more node stops ' '3 of 5 nodes are up, 3 of 3 shards have a leader'
check and_why_its_shard_is_away says 20 10 sh1,sh2 explain mail-beijing -- 'led by sh' \
    'prefers beijing. Who could lead there: bj1 NO, not heard .*bj2 NO, not heard'
check a_copy_that_is_down_is_ahead_of_every_forecast says 20 10 sh1 lag --eta -- \
    'mail-beijing sh. .*bj1 \+1 down' 'mail-shanghai sh. .*bj1 \+1 down'
only_silence_is_found() {
    cluster_ctl --node sh1 verify "$@" -o json >"$MQ_TMP/said"
    local code=$?
    cat "$MQ_TMP/said"
    [[ $code -eq 10 ]] && jq -e '.severity == "yellow" and (.messages | length > 0 and all(.id == "NOT_VERIFIED")) and
        ([.data.rows[] | select(.node | startswith("sh")) | .ok] | length == 6 and all)' "$MQ_TMP/said" >/dev/null
}
check what_is_left_is_verified_and_nothing_named_that_is_only_silent until_ 20 \
    only_silence_is_found --timeout 5s
check so_it_is_from_every_pair until_ 20 only_silence_is_found --deep \
    --timeout "$((5 * ${MQ_PATIENCE:-1}))s"
cluster_kill wit1
check without_a_majority_it_says_so shows 20 12 sh1 -- \
    "^RED NO_QUORUM .*sh1 hears 2 of 5 nodes \(sh1 sh2\), which is no majority. \
It has not heard bj1 bj2 wit1 since" \
    'bring back ANY 1 of bj1 bj2 wit1'
check its_local_view_says_so_too shows 10 12 sh1 --local -- \
    '^RED NO_QUORUM .*sh1 hears 2 of 5 nodes'
voters_counted() {
    cluster_ctl "$@" --node bj1 --node sh1 --node wit1 -o json --timeout 9s >"$MQ_TMP/said"
    cat "$MQ_TMP/said"
    jq -e '.data.shards | length == 3 and all(.voters == 5 and .voters_up == 2)' "$MQ_TMP/said" >/dev/null
}
check and_every_voter_is_counted_though_nobody_hears_it until_ 20 voters_counted shards
cluster_start wit1
check any_one_of_them_heals_it shows 40 10 sh1,sh2 -- '^ORANGE .*beijing has been DOWN'

# ---- and the power of all ----
cluster_kill sh1 sh2 wit1
check nobody_answers shows 20 30 sh1,sh2 -- .
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
check after_a_power_cut_all_is_whole_by_itself whole sh1
check and_all_copies_are_equal cluster_ctl verify --deep
