#!/bin/bash
# restore: with real mail, a user moves to another shard. Then the cluster of five is saved,
# destroyed, and restored on three other machines.
set -uo pipefail
export LC_ALL=C CLUSTER_BIN=${MQ_BUILD_ASAN:-build/asan}/bin
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/two_sites.sh
. tests/lib/suite.sh
. tests/lib/members.sh
two_sites_suite restore
USERS=(anna@beijing.test bo@beijing.test chen@shanghai.test)
two_sites_start "$D" "${USERS[@]}" || exit 1

ROUNDS=0
recorded() { [[ $(cluster_ctl -o json mailbox list "$1" | jq '[.data.mailboxes[].messages] | add') -eq $((3 * ROUNDS)) ]]; }
mail_is_copied() {
    local user site
    ROUNDS=$((ROUNDS + 1))
    for user in "${USERS[@]}"; do site=${user#*@} && deliver "${site%.test}" "$user" 3 || return 1; done
    for user in "${USERS[@]}"; do until_ 60 recorded "$user" || return 1; done
    becomes_equal "${USERS[@]}" && until_ 60 all_mail_is_twice
}
check mail_is_copied mail_is_copied

moved() {
    cluster_ctl user move bo@beijing.test mail-shanghai && mail_is_copied &&
        cluster_ctl user show bo@beijing.test | grep mail-shanghai &&
        cluster_ctl home list --store beijing | grep bo@
}
check a_user_who_moves_to_the_shard_of_the_other_site_keeps_the_home moved

records() {
    local user
    cluster_ctl -o json user list | jq -c .data && cluster_ctl dict get prefs colour &&
        cluster_ctl -o json home list | jq -c '.data.homes[] | [.user, .store, .generation]' || return 1
    for user in "${USERS[@]}"; do
        cluster_ctl -o json mailbox show "$user" INBOX --messages | jq -c '.data.messages[]' || return 1
    done
}
saved_and_destroyed() {
    local node
    cluster_ctl dict set prefs colour green && records >"$D/before" && cluster_ctl snapshot save "$D/snap" || return 1
    cp -p "$CLUSTER_DIR/bj1/log.key" "$D/kept.key" || return 1
    for node in $CLUSTER_NODES; do cluster_kill "$node" && rm -r "${CLUSTER_DIR:?}/$node"; done
}
check it_is_saved_and_destroyed saved_and_destroyed

restore() {
    "$CLUSTER_BIN/clusterctl" snapshot restore "$1" --from "$2" --out "$D/new" \
        --ca "$D/cluster/ca" --log-key "$D/kept.key"
}
CLUSTER_NODES='b9 s9 w9'
CLUSTER_DIR=$D/new cluster_topology_ five <<<$'b9 beijing data\ns9 shanghai data\nw9 witness witness' >"$D/new.ini"
refusals() {
    head -c -9 "$D/snap" >"$D/short" && sed 's/mail-shanghai/other/' "$D/new.ini" >"$D/other.ini" &&
        ! restore "$D/short" "$D/new.ini" && ! restore "$D/snap" "$D/other.ini" && [[ ! -e $D/new ]]
}
check a_damaged_file_and_other_shards_are_refused refusals
without_key() {
    ! "$CLUSTER_BIN/clusterctl" snapshot restore "$D/snap" --from "$D/new.ini" --out "$D/new" \
        2>"$D/said" && grep -e --log-key "$D/said" && [[ ! -e $D/new ]]
}
check it_needs_the_log_key without_key

restored() {
    restore "$D/snap" "$D/new.ini" >"$D/restored" && cluster_use "$D/new" && [[ ! -e $D/new/w9/shard-1.seed ]] &&
        cluster_start b9 s9 w9 && is_well && records | diff "$D/before" - && SUITE_NOTE=" $(wc -l <"$D/before") lines"
}
check its_records_are_equal restored

feeds_find_it() {
    local site
    for site in beijing shanghai; do
        two_sites_kill $site
        sed -i "/^nodes = ..2@/d; s/^nodes = .*/nodes = ${site:0:1}9@$(cluster_address "${site:0:1}9")/" "$D/feed-$site.conf"
        sed -n "/^ *sed -i/s|mailfeed.conf|$D/feed-$site.conf|p" "$D/restored" | sh || return 1
        "$CLUSTER_BIN/mailfeed" "$D/feed-$site.conf" >>"$D/feed-$site.log" 2>&1 </dev/null &
        TWO_SITES_PID[$site]=$!
        disown
    done
    mail_is_copied
}
check the_feeds_find_it_with_their_old_certificates feeds_find_it

lives_on() {
    cluster_kill b9 s9 w9 && rm -r "$D"/new/*/*.seed "$D/new/b9/data" && cluster_start b9 s9 w9 &&
        until_ 30 follow_hint DISK_EMPTY && is_well && mail_is_copied
}
check it_restarts_and_replaces_a_node_without_the_seeds lives_on
