#!/bin/bash
# Random IMAP operations at two sites, with kills and cuts: both stores end up equal
#
# Arguments: the number of runs (4), and the operations of each (1000). Four runs have each pair of
# Dovecot 2.3 and 2.4, and each format. Half of the users are at home in Beijing, half in Shanghai.
# Feeds, nodes and Dovecots are killed with -9 at random, and connections between feeds are reset.
set -uo pipefail
cd "$(dirname "$0")/../../.." || exit 1
runs=${1:-4} operations=${2:-1000}
export LC_ALL=C
CLUSTER_BIN=$MQ_BUILD/bin
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/two_sites.sh
. tests/lib/suite.sh
SITES=(beijing shanghai)
USERS=({anna,bo}@beijing.test {li,mei}@shanghai.test)
declare -A killed=([feed]=0 [node]=0 [dovecot]=0 [cut]=0)
D='' clients=()
export CLUSTER_DELETIONS=delete # no administrator looks at what is held

if ! ss -K dst 127.0.0.1 dport = 1 >/dev/null 2>&1; then
    echo "ss -K does not work here (root and CONFIG_INET_DIAG_DESTROY are needed)"
    exit 77
fi

clean_up() {
    [[ ${#clients[@]} -eq 0 ]] || kill "${clients[@]}" 2>/dev/null
    [[ -z $D ]] || { two_sites_end && rm -rf "$D"; }
}
trap clean_up EXIT
trap 'exit 1' TERM INT

# The clients of one site: half of the operations, for its own users.
start_clients() { # SITE SEED
    dovecot_use "$D/$1"
    "$MQ_BUILD/imap_random" --port "$DOVECOT_IMAP_PORT" --seed "$2" \
        --ops $((operations / 2)) --pause-ms 80 $(printf '%s\n' "${USERS[@]}" | grep "@$1") &
    clients+=($!)
}
clients_run() { kill -0 "${clients[@]}" 2>/dev/null; }

one_accident() {
    local site=${SITES[RANDOM % 2]} nodes node
    read -ra nodes <<<"$CLUSTER_NODES"
    case $((RANDOM % 8)) in
        0 | 1)
            two_sites_kill "$site"
            sleep "0.$((RANDOM % 10))"
            two_sites_feed "$site"
            killed[feed]=$((killed[feed] + 1)) ;;
        2)
            node=${nodes[RANDOM % ${#nodes[@]}]}
            cluster_kill "$node"
            sleep "0.$((RANDOM % 10))"
            cluster_start "$node"
            killed[node]=$((killed[node] + 1)) ;;
        3)
            dovecot_kill "$D/$site"
            two_sites_dovecot "$site"
            killed[dovecot]=$((killed[dovecot] + 1)) ;;
        *)
            ss -K state established dst 127.0.0.1 dport = "${TWO_SITES_PORT[$site]}" >/dev/null 2>&1
            killed[cut]=$((killed[cut] + 1)) ;;
    esac
}

change_attributes() {
    local user site
    for user in "${USERS[@]}"; do site=${user#*@} && set_attributes "${site%.test}" "$user" || return 1; done
}
attributes_equal() {
    local user
    for user in "${USERS[@]}"; do diff <(attributes_at beijing "$user") <(attributes_at shanghai "$user") || return 1; done
}

one_run() { # SEED
    local pid user from
    RANDOM=$(($1 % 32768)) clients=()
    D=$(mktemp -d /tmp/mqce.XXXXXX) && chmod 711 "$D" # Dovecot has users of its own
    TWO_SITES_DOVECOT=dovecot_attributes two_sites_start "$D" "${USERS[@]}" && until_ 5 change_attributes || return 1
    start_clients beijing "$1"
    start_clients shanghai $(($1 + 1))
    while clients_run; do
        sleep "$((RANDOM % 3)).$((RANDOM % 10))"
        one_accident
    done
    for pid in "${clients[@]}"; do wait "$pid" || return 1; done
    clients=() from=$SECONDS
    cluster_wait 60 || return 1
    until_ 120 mail_equal "${USERS[@]}" >"$D/differs" || { mail_equal "${USERS[@]}"; return 1; }
    change_attributes && until_ 120 attributes_equal >/dev/null || { attributes_equal; return 1; }
    echo "equal after $((SECONDS - from)) s"
    # What a killed Dovecot could not read is read again after an hour, or when somebody asks.
    for user in "${USERS[@]}"; do cluster_ctl mailbox touch "$user" INBOX >/dev/null; done
    until_ 120 all_mail_is_twice || { cluster_ctl status; return 1; }
    echo "status is OK after $((SECONDS - from)) s"
}

messages=0 seeds=()
mapfile -t pairs < <(two_sites_kinds "$MQ_SEED")
for ((run = 0; run < runs; run++)); do
    seed=$(((MQ_SEED + run * 7919) % 1000003))
    seeds+=("$seed")
    TWO_SITES_KINDS=${pairs[run % 4]}
    echo "run $((run + 1)) of $runs, seed $seed, $TWO_SITES_KINDS"
    if ! one_run "$seed"; then
        two_sites_logs
        echo "copies/equal: seed $seed: the stores differ, or the cluster is not OK"
        exit 1
    fi
    for user in "${USERS[@]}"; do
        messages=$((messages + $(at beijing -f tab fetch -u "$user" uid all | grep -c '^[0-9]')))
    done
    two_sites_end
    rm -rf "$D"
    D=''
done
echo "copies/equal: $runs runs of $operations operations, seeds ${seeds[*]},$(printf ' (%s)' "${pairs[@]:0:runs}"): $messages messages" \
    "equal at both sites; killed: ${killed[feed]} feeds, ${killed[node]} nodes," \
    "${killed[dovecot]} Dovecots; ${killed[cut]} connections cut"
