# shellcheck shell=bash
# members.sh: changes of members under load. Sourced, after cluster.sh and suite.sh.
#
#   members_start DIR LAYOUT   a running cluster with the users u1 and u2. Its logs are small, so a
#                              new node needs a copy of the state
#   members_load               starts the ledger (tests/tools/ledger.c) against all data nodes
#   members_load_holds         ends it; succeeds if all that was acknowledged is there, once
#   order NOUN VERB NAME ...   a dangerous command, confirmed
#   invite VERB NODE ...       member add or replace with a join file, and join in a new directory
#   joins NODE                 starts it, and waits for the end of the change
#   shard_has CONDITION        waits until this jq condition holds for each shard
#   voters N                   waits until each shard has N voters
#   finding ID                 does status have it?
#   follow_hint ID             runs the command that status prints for it
#   writes                     can a write be made?

members_settings_() {
    cluster_set "$1" raft 'segment_bytes = 4MB' 'log_retain = 16MB' 'checkpoint_interval = 1s'
    [[ -z ${MEMBERS_NODE:-} ]] || cluster_set "$1" node "$MEMBERS_NODE"
}

members_start() {
    local shards
    cluster_init "$1" "$2" && members_settings_ all || return 1
    # shellcheck disable=SC2086 # a list of names
    cluster_start $CLUSTER_NODES && cluster_wait 60 home || return 1
    mapfile -t shards < <(sed -n 's/^\[shard \(.*\)\]/\1/p' "$1/topology.ini")
    cluster_user u1 "${shards[0]}" && cluster_user u2 "${shards[-1]}"
}

members_logs() {
    local node
    cluster_ctl status
    for node in $CLUSTER_NODES; do
        grep -sv 'event=request\|event=client' "$CLUSTER_DIR/$node/log" | tail -n 8 | sed "s/^/$node: /"
    done
}

members_end() {
    [[ -z ${MEMBERS_LOAD:-} ]] || kill -KILL "$MEMBERS_LOAD" 2>/dev/null
    cluster_cleanup
}

members_client() { # PROGRAM ARGUMENT...
    # shellcheck disable=SC2086 # a list of names
    "$CLUSTER_BIN/../$1" --nodes "$(cluster_address $CLUSTER_DATA)" --ca "$CLUSTER_CA" --cert "$CLUSTER_CERT" \
        --key "$CLUSTER_KEY" "${@:2}" >"$CLUSTER_DIR/load" 2>&1 &
    MEMBERS_LOAD=$!
}
members_load() { members_client ledger --users u1,u2 --seconds 900 --rate 200 --workers 24 --least 10; }
members_load_holds() {
    local code
    kill "$MEMBERS_LOAD" && wait "$MEMBERS_LOAD"
    code=$? MEMBERS_LOAD=''
    tail -n 5 "$CLUSTER_DIR/load"
    return $code
}

# An election may be under way. Then the checks refuse, as they should.
order() { until_ 20 cluster_ctl "$@" --confirm "$3" --reason test --timeout "$((90 * ${MQ_PATIENCE:-1}))s"; }

invite() {
    local file node
    order member "$@" --ca "$CLUSTER_DIR/ca" --out "$CLUSTER_DIR" || return 1
    file=$(echo "$CLUSTER_DIR"/*.join) && node=$(basename "$file" .join)
    cluster_kill "$node"
    rm -rf "$CLUSTER_DIR/$node.old"
    [[ ! -d $CLUSTER_DIR/$node ]] || mv "$CLUSTER_DIR/$node" "$CLUSTER_DIR/$node.old"
    [[ " $CLUSTER_NODES " == *" $node "* ]] || CLUSTER_NODES+=" $node"
    "$CLUSTER_BIN/clusterctl" join "$file" --out "$CLUSTER_DIR/$node" && rm "$file" &&
        cluster_set "$node" node "socket = $CLUSTER_DIR/$node/sock" && members_settings_ "$node"
}

settles() { cluster_ctl member watch --timeout "$((90 * ${MQ_PATIENCE:-1}))s"; }
joins() { cluster_start "$1" && settles; }
# During an election `shards` has no answer.
shard_has_now_() { { cluster_ctl -o json shards || true; } | jq -e "all(.data.shards[]; $1)"; }
shard_has() { until_ 60 shard_has_now_ "$1"; }
voters() { shard_has ".voters == $1"; }
finding() { { cluster_ctl -o json status || true; } | jq -er --arg id "$1" 'first(.messages[] | select(.id == $id)) | .hint // ""'; }
follow_hint() {
    local hint
    hint=$(finding "$1") && eval "cluster_ctl ${hint#clusterctl }"
}
writes() { until_ 20 cluster_ctl dict set prefs probe "$SECONDS" --user u1; }
is_well() { cluster_wait 60 && until_ 30 cluster_ctl verify; }
