#!/bin/bash
# upgrade.sh BUILD ORDER DIR: a cluster of three changes to the next release under load. ORDER:
#   followers   the followers first, then the leader
#   leader      the leader and a follower, both back to the old release, and then all of them
#
# The next release has a later feature level (proto/level.h). After each step all copies have equal
# digests, and the nodes answer as the cluster's level wants it. When all are upgraded the level is
# raised. Then one node goes back to the old release: it is called OUTDATED, keeps its store, and
# goes on when it is upgraded again. Nothing that was acknowledged is lost.
set -uo pipefail
export LC_ALL=C
[[ $# -eq 3 ]] || { sed -n '2,4s/^# *//p' "$0"; exit 2; }
BUILD=$1 ORDER=$2 DIR=$3 KEY=cluster.feature_level
CLUSTER_BIN=$BUILD/bin CLUSTER_NEXT=''
source tests/lib/cluster.sh
source tests/lib/suite.sh
fail() {
    echo "upgrade: $*"
    cluster_ctl status
    tail -n 4 "$CLUSTER_DIR"/*/log
    exit 1
}

# ---- what the next release changes ----

# This fails only if an outcome is unknown or no session opens, as when the lead moves home.
answers() { # NODE
    "$BUILD/next_level" --node "$(cluster_address "$1")" --ca "$CLUSTER_CA" --cert "$CLUSTER_CERT" \
        --key "$CLUSTER_KEY" --user anna >"$DIR/said" 2>&1
}
# said NODE COMMAND REFUSAL: so it answers the new command, and an increment of what is not there.
said() {
    until_ 20 answers "$1"
    [[ $(sed -n 1p "$DIR/said") == $2* && $(sed -n 2p "$DIR/said") == $3* ]] ||
        fail "$1 answers: $(cat "$DIR/said")"
}
old_level() { said "$1" 'refused VERSION' 'refused CONFLICT: no such entry to increment'; }
new_level() { said "$1" applied 'refused NOT_FOUND: no such entry (test level)'; }

# ---- steps ----

verified() { # a copy that does not answer yet is asked again; one that differs is the end
    cluster_ctl verify --deep --timeout 60s >"$DIR/verify" 2>&1
    local code=$?
    ! grep -E 'DIFFERS|DISPUTED' "$DIR/verify" || fail 'copies differ'
    return $code
}
equal() { # WHAT: all copies are there and equal, and the load goes on
    local acknowledged
    cluster_wait 60 || fail "$1"
    until_ 30 verified || { cat "$DIR/verify"; fail "$1: not verified"; }
    kill -0 "$ledger" 2>/dev/null || fail "the ledger has ended: $(cat "$DIR/ledger")"
    read -r acknowledged _ <"$DIR/state"
    echo "$1: all copies are equal, $acknowledged writes acknowledged"
}
change() { # old|next NODE
    cluster_stop "$2" || fail "$2 does not stop"
    CLUSTER_NEXT=${CLUSTER_NEXT//$2/}
    [[ $1 == old ]] || CLUSTER_NEXT+=" $2"
    cluster_start "$2"
}
upgrade() { change next "$1" && equal "$1 has the next release" && old_level "$1"; }
go_back() { change old "$1" && equal "$1 has the old release again" && old_level "$1"; }

# ---- the level ----

refused() { # WHY: the level can't be raised
    if cluster_ctl config set $KEY 1000 --confirm $KEY --reason proof >"$DIR/set" 2>&1 ||
        ! grep -q "$1" "$DIR/set"; then
        fail "raising the level is not refused with '$1': $(cat "$DIR/set")"
    fi
    sed 's/^/  /' "$DIR/set"
}
status_says() {
    cluster_ctl status -o wide >"$DIR/status" 2>/dev/null
    grep -q "$1" "$DIR/status"
}
raise() {
    local hash
    # If the lead moves during the change, its outcome is unknown.
    cluster_wait 60 home || fail 'the leaders do not move home'
    until_ 20 status_says "config set $KEY 1000 --plan" || fail 'status does not ask to raise it'
    hash=$(cluster_ctl config set $KEY 1000 --plan -o json | jq -r .data.hash)
    cluster_ctl config set $KEY 1000 --apply "$hash" --reason proof >"$DIR/set" 2>&1 ||
        fail "raising the level: $(cat "$DIR/set")"
}
stores() { (cd "$CLUSTER_DIR/$1/data" && find . -name data.mdb | sort); }
leave_behind() {
    local before node
    before=$(stores "$1")
    change old "$1"
    until_ 30 status_says OUTDATED || fail "$1 is not called OUTDATED"
    sed 's/^/  /' "$DIR/status"
    for node in $CLUSTER_NODES; do [[ $node == "$1" ]] || new_level "$node"; done
    change next "$1"
    equal "$1 was left behind, and is upgraded"
    [[ $(stores "$1") == "$before" ]] || fail "$1 has other stores than before: $(stores "$1")"
    new_level "$1"
}

# ---- the cluster ----

cluster_init "$DIR" three || exit 1
clean_up() {
    [[ -z ${ledger:-} ]] || kill -KILL "$ledger" 2>/dev/null
    cluster_cleanup
}
trap clean_up EXIT
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
cluster_wait 60 || fail 'the cluster does not come up'
cluster_user anna mail || exit 1
# shellcheck disable=SC2086
"$BUILD/ledger" --nodes "$(cluster_address $CLUSTER_DATA)" --ca "$CLUSTER_CA" \
    --cert "$CLUSTER_CERT" --key "$CLUSTER_KEY" --users anna --seconds 3600 --workers 32 --links 6 \
    --rate "${LEDGER_RATE:-300}" --seed "$((${MQ_SEED:-1} % 1000000007))" --state "$DIR/state" \
    >"$DIR/ledger" 2>&1 &
ledger=$!
until_ 20 test -s "$DIR/state" || fail 'the ledger does not write'

leader=$(cluster_leader mail) || fail 'nobody leads'
followers=()
for node in $CLUSTER_NODES; do [[ $node == "$leader" ]] || followers+=("$node"); done
equal 'all nodes have the old release'
old_level "$leader"
order=("${followers[@]}" "$leader")
if [[ $ORDER == leader ]]; then
    order=("$leader" "${followers[@]}")
    upgrade "${order[0]}"
    upgrade "${order[1]}"
    go_back "${order[0]}"
    go_back "${order[1]}"
fi
upgrade "${order[0]}"
upgrade "${order[1]}"
refused "${order[2]} understands feature levels up to 1"
upgrade "${order[2]}"
cluster_stop "${order[0]}"
refused "${order[0]} is not heard"
cluster_start "${order[0]}"
equal "${order[0]} was down"
raise
for node in $CLUSTER_NODES; do new_level "$node"; done
equal 'the level is raised'
node=$(cluster_leader mail)
cluster_kill "$node"
cluster_start "$node"
new_level "$node" # though it has yet to read the level
equal "$node was killed"
leave_behind "$(cluster_leader mail)"

kill -TERM "$ledger"
wait "$ledger" || fail "the ledger does not agree: $(cat "$DIR/ledger")"
cat "$DIR/ledger"
