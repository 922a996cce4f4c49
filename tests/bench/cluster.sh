# shellcheck shell=bash
# cluster.sh: a whole cluster on loopback, for suites, proofs and the bench. Sourced.
#
#   cluster_init DIR LAYOUT    writes the topology, certificates and configurations to DIR/cluster.
#                              LAYOUT is one of:
#                                five     beijing 2, shanghai 2, witness 1; the shards are
#                                         mail-beijing and mail-shanghai
#                                three    one node per site; one shard, `mail`
#                                witness  like three, but the third node keeps no mail
#                                one      bj1 alone; one shard, `mail`
#                              Needs the programs in $CLUSTER_BIN. Sets CLUSTER_DIR, CLUSTER_NODES
#                              (names) and CLUSTER_DATA (the nodes that take commands: all but a
#                              witness).
#   cluster_set NODE|all SECTION 'key = value' ...   more settings, before a start
#   cluster_start NODE...      starts the nodes, not as session leaders. The pid is in
#                              DIR/cluster/NODE/pid, and the log is beside it. Nodes named in
#                              $CLUSTER_NEXT run the next release (CMakeLists.txt).
#   cluster_kill NODE...       kill -9, at once for all, and waits until they are gone
#   cluster_stop NODE...       SIGTERM, waits up to 20 s
#   cluster_pid NODE           its pid
#   cluster_address NODE...    host:port,host:port
#   cluster_ctl ...            clusterctl as the administrator
#   cluster_leader SHARD       prints the name of the shard's leader; fails if there is none within
#                              20 s
#   cluster_wait SECONDS [home]
#                              waits until every shard has a leader and every voter is up and
#                              follows. With `home`, each leader must be in its preferred site.
#   cluster_user USER SHARD    assigned, and waits until the shard knows it
#   cluster_users_by_hand      users and queues that a mail host reports get no shard by themselves
#   cluster_feed HOST SITE STORE NODE...   prints the first sections of a mailfeed.conf, with a new
#                              certificate for this mail host
#   cluster_links PROXY DIR    before a start: makes every node connect to every other node through
#                              its own link of the link proxy, named FROM-TO
#   cluster_link LINE...       sends commands to the link proxy, such as 'bj1-sh1 cut' or '* heal'
#                              (tests/tools/linkproxy.c)
#   cluster_cleanup            kills what is left (for a trap)
#
# Where the machine is slow, they wait $MQ_PATIENCE times as long.
# CLUSTER_CA, CLUSTER_CERT, CLUSTER_KEY: the administrator's, for programs of ours.

cluster_free_port() {
    local port tries
    for tries in {1..100}; do
        port=$((20000 + (RANDOM * 32768 + RANDOM) % 12000))
        [[ " ${CLUSTER_PORTS_TAKEN:-} " != *" $port "* ]] || continue
        if ! (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then
            CLUSTER_PORTS_TAKEN="${CLUSTER_PORTS_TAKEN:-} $port"
            CLUSTER_PORT=$port
            return 0
        fi
    done
    echo "no free port after $tries tries" >&2
    return 1
}

cluster_topology_() {
    local node site role extra=''
    printf '[cluster]\nname = %s\n\n' "${CLUSTER_NAME:-mail-demo}"
    while read -r node site role; do
        cluster_free_port || return 1
        printf '[node %s]\nsite = %s\nrole = %s\naddress = 127.0.0.1:%s\nsocket = %s/%s/sock\n\n' "$node" "$site" "$role" \
            "$CLUSTER_PORT" "$CLUSTER_DIR" "$node"
    done
    if [[ $1 == five ]]; then
        printf '[shard mail-beijing]\npreference = beijing shanghai\nshared_dict = yes\n\n'
        printf '[shard mail-shanghai]\npreference = shanghai beijing\n\n'
        printf '[directory]\npreference = beijing shanghai\n'
    elif [[ $1 == one ]]; then
        printf '[shard mail]\npreference = beijing\nshared_dict = yes\n'
    else
        printf '[shard mail]\npreference = beijing shanghai\nshared_dict = yes\n%s' "$extra"
    fi
}

cluster_init() {
    local dir=$1 layout=$2 nodes
    mkdir -p "$dir" || return 1
    CLUSTER_DIR=$(cd "$dir" && pwd)/cluster
    case $layout in
        five) nodes=$'bj1 beijing data\nbj2 beijing data\nsh1 shanghai data\nsh2 shanghai data\nwit1 witness witness' ;;
        three) nodes=$'bj1 beijing data\nsh1 shanghai data\nsz1 shenzhen data' ;;
        witness) nodes=$'bj1 beijing data\nsh1 shanghai data\nwit1 witness witness' ;;
        one) nodes='bj1 beijing data' ;;
        *) echo "cluster_init: five, three, witness or one, not '$layout'" >&2; return 1 ;;
    esac
    CLUSTER_NODES=$(cut -d' ' -f1 <<<"$nodes" | tr '\n' ' ')
    CLUSTER_NODES=${CLUSTER_NODES% }
    CLUSTER_DATA=$(sed -n 's/ data$//p' <<<"$nodes" | cut -d' ' -f1 | tr '\n' ' ')
    cluster_topology_ "$layout" <<<"$nodes" >"$dir/topology.ini" || return 1
    "$CLUSTER_BIN/clusterctl" init --from "$dir/topology.ini" --out "$CLUSTER_DIR" >"$dir/init.log" 2>&1 || {
        cat "$dir/init.log" >&2
        return 1
    }
    cluster_use "$CLUSTER_DIR"
}

# Points the CLUSTER_ variables at files made before.
cluster_use() {
    CLUSTER_DIR=$1
    CLUSTER_CA=$CLUSTER_DIR/operator/ca.crt CLUSTER_CERT=$CLUSTER_DIR/operator/operator.crt
    CLUSTER_KEY=$CLUSTER_DIR/operator/operator.key
    CLUSTER_CONF=$CLUSTER_DIR/operator/clusterctl.conf
}

cluster_set() {
    local node=$1 section=$2 line
    shift 2
    if [[ $node == all ]]; then
        for node in $CLUSTER_NODES; do cluster_set "$node" "$section" "$@"; done
        return
    fi
    { printf '\n[%s]\n' "$section" && printf '%s\n' "$@"; } >>"$CLUSTER_DIR/$node/mailquorumd.conf"
}

cluster_start() {
    local node bin
    for node in "$@"; do
        bin=$CLUSTER_BIN
        [[ " ${CLUSTER_NEXT:-} " != *" $node "* ]] || bin=$CLUSTER_BIN/../next
        # shellcheck disable=SC2086 # CLUSTER_WRAP: words before the program (strace, valgrind, env)
        ${CLUSTER_WRAP:-} "$bin/mailquorumd" --config "$CLUSTER_DIR/$node/mailquorumd.conf" \
            >>"$CLUSTER_DIR/$node/log" 2>&1 </dev/null &
        echo $! >"$CLUSTER_DIR/$node/pid"
        disown $!
    done
}

cluster_pid() { cat "$CLUSTER_DIR/$1/pid" 2>/dev/null; }

cluster_running() { kill -0 "$(cluster_pid "$1")" 2>/dev/null; }

cluster_gone_() {
    local node tries=$1
    shift
    for node in "$@"; do
        while cluster_running "$node"; do
            ((tries-- > 0)) || { echo "$node ($(cluster_pid "$node")) does not end" >&2; return 1; }
            sleep 0.02
        done
        rm -f "$CLUSTER_DIR/$node/pid"
    done
}

cluster_kill() {
    local node pids=()
    for node in "$@"; do cluster_running "$node" && pids+=("$(cluster_pid "$node")"); done
    [[ ${#pids[@]} -eq 0 ]] || kill -KILL "${pids[@]}" 2>/dev/null
    cluster_gone_ 500 "$@"
}

cluster_stop() {
    local node pids=()
    for node in "$@"; do cluster_running "$node" && pids+=("$(cluster_pid "$node")"); done
    [[ ${#pids[@]} -eq 0 ]] || kill -TERM "${pids[@]}" 2>/dev/null
    cluster_gone_ 1000 "$@"
}

cluster_address() {
    local node out=()
    for node in "$@"; do out+=("$(sed -n 's/^listen = //p' "$CLUSTER_DIR/$node/mailquorumd.conf")"); done
    (IFS=, && echo "${out[*]}")
}

# The search for leaks doubles the cost of a call. The unit tests of ctl/ do that search.
cluster_ctl() {
    ASAN_OPTIONS=detect_leaks=0 "$CLUSTER_BIN/clusterctl" --config "$CLUSTER_CONF" "$@"
}

cluster_leader() {
    local leader end=$((SECONDS + 20 * ${MQ_PATIENCE:-1}))
    while :; do
        leader=$({ cluster_ctl shards -o json 2>/dev/null || true; } | jq -re --arg s "$1" '.data.shards[] | select(.name == $s) | .leader // empty' 2>/dev/null)
        [[ -z $leader ]] || break
        [[ $SECONDS -le $end ]] || return 1
        sleep 0.1
    done
    echo "$leader"
}

# One word: what is still missing, or nothing.
cluster_missing_() {
    cluster_ctl shards -o json 2>/dev/null | jq -r --arg home "$1" '
        [.data.shards[] |
            if .leader == null then "\(.name) has no leader"
            elif .voters_up < .voters then "\(.name): \(.voters_up) of \(.voters) voters"
            elif $home == "home" and .site != .preference[0] then "\(.name) is led from \(.site)"
            else ([.replicas[] | select(.state != null and .state != "ok")] | if length > 0 then "\(.[0].node): \(.[0].state)" else empty end)
            end] | if length == 0 then "nothing" else .[0] end' 2>/dev/null
}

cluster_wait() {
    local seconds=$(($1 * ${MQ_PATIENCE:-1})) home=${2:-} missing='' end node
    end=$((SECONDS + seconds))
    while [[ $SECONDS -le $end ]]; do
        missing=$(cluster_missing_ "$home")
        [[ $missing != nothing ]] || return 0
        sleep 0.3
    done
    echo "the cluster is not whole after $seconds s: ${missing:-no answer}" >&2
    for node in ${CLUSTER_NODES:-}; do
        cluster_running "$node" && echo "$node runs:" || echo "$node does not run:"
        tail -n 4 "$CLUSTER_DIR/$node/log" | cut -c1-240
    done >&2
    return 1
}

cluster_user() {
    local tries said
    for tries in $(seq $((100 * ${MQ_PATIENCE:-1}))); do
        if said=$(cluster_ctl user assign "$1" "$2" 2>&1); then return 0; fi
        sleep 0.1
    done
    echo "user $1 was not assigned to $2 after $tries tries: $said" >&2
    return 1
}

cluster_users_by_hand() {
    cluster_ctl config set users.shard '*=none' --confirm users.shard --reason test
}

cluster_feed() {
    local host=$1 site=$2 store=$3 files=$CLUSTER_DIR/hosts node
    shift 3
    [[ -f $files/$host.crt ]] || "$CLUSTER_BIN/clusterctl" cert issue host "$host" --site "$site" --store "$store" \
        --ca "$CLUSTER_DIR/ca" --out "$files" >&2 || return 1
    # Tests delete much at once, and compare the record with the store.
    printf '[dovecot]\nmass_deletions = %s\n' "${CLUSTER_DELETIONS:-delete}"
    printf '[tls]\nca = %s\ncertificate = %s\nkey = %s\n[feed]\nuser = daemon\n' "$CLUSTER_CA" "$files/$host.crt" "$files/$host.key"
    for node in "$@"; do printf 'nodes = %s@%s\n' "$node" "$(cluster_address "$node")"; done
}

# Each node gets a bootstrap file whose addresses are the proxy's ports. The nodes connect to the
# addresses in that file, and the identity of the layout does not change.
cluster_links() {
    local proxy=$1 dir=$2 from to real args=()
    for from in $CLUSTER_NODES; do
        for to in $CLUSTER_NODES; do
            [[ $from != "$to" ]] || continue
            real=$(cluster_address "$to")
            cluster_free_port || return 1
            args+=("$from-$to=$CLUSTER_PORT:$real")
            # ports have five digits, so the length of the protobuf string stays
            perl -pi -e "s/\Q$real\E/127.0.0.1:$CLUSTER_PORT/g" "$CLUSTER_DIR/$from/bootstrap.pb"
        done
    done
    CLUSTER_LINKS=$dir/control
    "$proxy" --control "$CLUSTER_LINKS" "${args[@]}" >"$dir/proxy.log" 2>&1 &
    CLUSTER_PROXY=$!
    for _ in $(seq $((100 * ${MQ_PATIENCE:-1}))); do
        if grep -q ready "$dir/proxy.log"; then return 0; fi
        sleep 0.1
    done
    echo "the link proxy is not ready" >&2
    return 1
}
cluster_link() { printf '%s\n' "$@" >"$CLUSTER_LINKS"; }

cluster_cleanup() {
    local node
    [[ -z ${CLUSTER_PROXY:-} ]] || kill "$CLUSTER_PROXY" 2>/dev/null
    [[ -n ${CLUSTER_DIR:-} ]] || return 0
    for node in ${CLUSTER_NODES:-}; do
        [[ ! -f $CLUSTER_DIR/$node/pid ]] || kill -KILL "$(cluster_pid "$node")" 2>/dev/null
    done
    return 0
}
