#!/bin/bash
# Three nodes become five in two sites and three again, under load, with no pause over a second
#
# The two old data nodes go, so the leader goes too. A writer sends 500 writes a second. Its pause
# is the longest time between two acknowledgements. The small size has one run, and judges no
# time.
set -uo pipefail
CLUSTER_BIN=$MQ_BUILD/bin
. tests/lib/cluster.sh
. tests/lib/suite.sh
. tests/lib/members.sh
trap members_end EXIT
runs=1 pauses=()
[[ -z $MQ_FULL ]] || runs=5

grow_and_shrink() { # DIR
    local bj2 sh2
    members_start "$1" witness && cluster_free_port && bj2=127.0.0.1:$CLUSTER_PORT &&
        cluster_free_port && sh2=127.0.0.1:$CLUSTER_PORT || return 1
    printf '[cluster]\nnode = bj2@%s\nnode = sh2@%s\n' "$bj2" "$sh2" >>"$CLUSTER_CONF"
    members_client writer --nodes "$(cluster_address bj1 sh1),$bj2,$sh2" --user u1 --rate 500 && sleep 3 &&
        invite add bj2 --site beijing --address "$bj2" && joins bj2 &&
        invite add sh2 --site shanghai --address "$sh2" && joins sh2 && voters 5 &&
        order member remove bj1 && order member remove sh1 && voters 3 && sleep 2 && is_well && members_load_holds
}

for ((run = 1; run <= runs; run++)); do
    grow_and_shrink "$MQ_TMP/$run" >"$MQ_TMP/out" 2>&1 || { tail -n 30 "$MQ_TMP/out"; members_logs; exit 1; }
    echo "run $run: $(tail -n 1 "$MQ_TMP/out")"
    pauses+=("$(tail -n 1 "$MQ_TMP/out" | grep -oP '\bgap_ms=\K[0-9]+')")
    members_end
done
median=$(printf '%s\n' "${pauses[@]}" | sort -n | sed -n "$((runs / 2 + 1))p")
echo "3 nodes became 5 and 3 again, $runs times; longest pauses ${pauses[*]} ms, median $median ms"
[[ -z $MQ_FULL || $median -le 1000 ]]
