# shellcheck shell=bash
# rot.sh: damages the stores of a three-node cluster on loopback, one at a time. Source it after
# cluster.sh and suite.sh.
#
#   rot_cluster TOOLS      starts the cluster in $MQ_TMP/rot, with user anna and some rows
#   rot_round TOOLS SEED   stops a node, damages one of its stores (tests/tools/rot.c), and starts
#                          it again. While others write, the node may exit once more. The round then
#                          restarts it, as systemd would, and counts that in ROT_RESTARTS. At the
#                          end, all copies must be intact and equal, and must hold everything that
#                          was acknowledged before. The round prints what happened, and fails if any
#                          check fails.

rot_writer_() {
    "$1/writer" --nodes "$(cluster_address $CLUSTER_DATA)" --ca "$CLUSTER_CA" --cert "$CLUSTER_CERT" --key "$CLUSTER_KEY" --user anna "${@:2}"
}

rot_cluster() {
    cluster_init "$MQ_TMP/rot" three || return 1
    cluster_set all raft 'checkpoint_interval = 500ms'
    # shellcheck disable=SC2086 # a list of names
    cluster_start $CLUSTER_NODES
    cluster_wait 60 && cluster_user anna mail && rot_writer_ "$1" --fill 20000 | tail -n 1
}

# Like systemd: a node that has ended by itself is started again.
rot_keep_() {
    cluster_running "$1" && return 0
    ROT_RESTARTS=$((ROT_RESTARTS + 1))
    cluster_start "$1"
}

rot_whole_() { # NODE: all copies are whole, by all their pages
    rot_keep_ "$1"
    cluster_ctl verify --deep --timeout 60s >"$MQ_TMP/rot/verify" 2>&1 && [[ $(cluster_missing_ '') == nothing ]]
}

rot_round() {
    local tools=$1 seed=$2 node file said end files
    read -ra files <<<"$CLUSTER_NODES"
    node=${files[seed % 3]}
    ROT_RESTARTS=0
    cluster_ctl dict set prefs "seed$seed" "$seed" --user anna --timeout 30s || { echo "seed $seed: no write before"; return 1; }
    cluster_stop "$node" || return 1
    mapfile -t files < <(find "$CLUSTER_DIR/$node/data/shards" -name data.mdb | sort)
    file=${files[seed / 3 % ${#files[@]}]}
    said="$node, $(cut -d/ -f2 <<<"${file#"$CLUSTER_DIR/$node/data/"}"): $("$tools/rot" "$seed" "$file")" || return 1
    cluster_start "$node"
    rot_writer_ "$tools" --fill 300 --name "w$seed" >"$MQ_TMP/rot/writer" 2>&1 || { echo "seed $seed: $said: no write meanwhile"; return 1; }
    end=$((SECONDS + 150))
    until rot_whole_ "$node"; do
        [[ $SECONDS -le $end ]] || { echo "seed $seed: $said: not whole: $(cluster_missing_ '')"; cat "$MQ_TMP/rot/verify"; return 1; }
        sleep 0.1
    done
    [[ $(cluster_ctl dict get prefs "seed$seed" --user anna --timeout 30s) == "$seed" ]] || { echo "seed $seed: $said: a write is lost"; return 1; }
    echo "seed $seed: $said: $ROT_RESTARTS restarts"
    [[ $ROT_RESTARTS -le 1 ]]
}
