#!/bin/bash
# under load a node without its stores is level after two copies; no admin command slows clients
#
# Three nodes, a store of some 400 MB. First a ledger writes without a pause
# while one node loses all its stores. Then five rounds in turn, 12 s each: clients
# read and write, without and with every command of clusterctl that asks a cluster, one after the
# other in a loop. The medians of the p99 are compared. The list of commands is checked against
# clusterctl's own, so that a new one can't be forgotten. The small size has a twentieth of the
# data, runs each command once, and judges no time.
set -uo pipefail
CLUSTER_BIN=$MQ_BUILD/bin
source tests/lib/cluster.sh
source tests/lib/suite.sh
round_s=12 rows=1000000 load_s=60 failed=0 children=()
[[ -n $MQ_FULL ]] || rows=50000 load_s=3600
clean_up() {
    [[ ${#children[@]} -eq 0 ]] || kill -KILL "${children[@]}" 2>/dev/null
    cluster_cleanup
}
trap clean_up EXIT
complain() { echo "does not hold: $*" && failed=$((failed + 1)); }
now_ms() { echo $(($(date +%s%N) / 1000000)); }
load() { # PROGRAM OPTIONS...
    exec "$MQ_BUILD/$1" --ca "$CLUSTER_CA" --cert "$CLUSTER_CERT" --key "$CLUSTER_KEY" "${@:2}"
}

cluster_init "$MQ_TMP" three || exit 1
cluster_set all raft 'log_retain = 1MB' 'checkpoint_interval = 1s'
[[ -n $MQ_FULL ]] || cluster_set all raft 'heartbeat = 150ms' 'election_timeout = 1s'
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
cluster_wait 60 || exit 1
cluster_user anna mail || exit 1
for i in {00..15}; do cluster_user "bench$i" mail || exit 1; done
# shellcheck disable=SC2086 # a list of names
nodes=$(cluster_address $CLUSTER_DATA)
(load writer --nodes "$nodes" --user anna --name filled --fill $rows) || exit 1
# This program fails when the leader changes, which it may on a busy machine.
fill_mailboxes() { (load bench_load --node "${nodes%%,*}" --op report --clients 64 --seconds 5); }
until_ 60 fill_mailboxes || exit 1

# ---- a node without its stores ----
leader=$(cluster_leader mail)
read -r victim _ <<<"${CLUSTER_NODES/$leader/}"
copies() { # of the shard `mail` that other nodes began to send, by their logs
    cat "$CLUSTER_DIR"/*/log | grep -c 'event=snapshot.serving shard=1 '
}
level() {
    [[ $(cluster_missing_ '') == nothing ]] &&
        cluster_ctl lag --max 1s >/dev/null 2>&1 </dev/null
}
(load ledger --nodes "$nodes" --users anna --seconds $load_s --rate 1000 --workers 64 --links 6) \
    >"$MQ_TMP/ledger" 2>&1 &
ledger=$!
# more log than the cluster keeps, while the copy travels
(load writer --nodes "$nodes" --user anna --name big --value 4000 --rate 300 --seconds $load_s) \
    >"$MQ_TMP/big" &
children+=("$ledger" $!)
sleep 3
cluster_kill "$victim" || exit 1
rm -rf "$CLUSTER_DIR/$victim/data/shards"
earlier=$(copies) # a follower that stood still during the filling has needed these
began=$(now_ms)
cluster_start "$victim"
until_ 50 level || complain "$victim is not level after 50 s: $(cluster_missing_ '')"
took=$(($(now_ms) - began))
kill -0 "$ledger" 2>/dev/null || complain "the load ended before $victim was level"
copies=$(($(copies) - earlier))
echo "$victim lost its stores: level after $took ms and $copies copies"
[[ $copies -ge 1 && $copies -le 2 ]] || complain "$victim needed $copies copies"
[[ -n $MQ_FULL ]] || kill -TERM "${children[@]}"
wait "$ledger" || complain "the ledger: $(tail -n 5 "$MQ_TMP/ledger")"
rate=$(sed -n 's/^acknowledged  *[0-9]*  *\([0-9]*\)\/s.*/\1/p' "$MQ_TMP/ledger")

# ---- every admin command ----
other() { # a node that does not lead
    local node
    read -r node _ <<<"${CLUSTER_NODES/$(cluster_leader mail)/}"
    echo "$node"
}
cat >"$MQ_TMP/commands" <<'END'
status
members
shards
lag
explain mail
events
verify
verify --deep
shard lead mail --to OTHER --confirm mail --reason proof
entry skip mail 7 --plan
member add sz2 --site shenzhen --address 127.0.0.1:9 --ca CA --plan
member replace OTHER --plan
member promote OTHER --plan
member move OTHER --address 127.0.0.1:9 --plan
member remove OTHER --plan
member abort
member watch
drain OTHER
undrain OTHER
site suspend shenzhen --plan
site resume shenzhen
shard add more --site beijing --plan
shard set mail --site shanghai --plan
shard remove mail --plan
user list
user remove anna --plan
user move nobody mail
user rename nobody somebody
home list
home show anna
switchover anna --to gone --plan
failover anna --to gone --plan
failback gone --plan
drill anna --plan
copy pair --plan
copy off --plan
copy status
copy seed gone --plan
repair anna --plan
undelete anna --since 1h --plan
held list
held release anna --plan
user assign carl mail
user show anna
mailbox list bench00
mailbox show bench00 box0000 --messages
mailbox changes bench00 box0000
mailbox touch bench00
feed list
feed show
store list
store forget gone --plan
report lost-site beijing
queue list
queue show mx1 4jYkWb5N1Bz1Sx42
queue assign mx1 mail
queue forget mx1 mx1 --confirm mx1 --reason proof
queue takeover mx1 --plan
trace 4jYkWb5N1Bz1Sx42
emergency on --for 1h
emergency off
dict get filled 00000000000000000000000000000007 --user anna
dict set prefs colour blue --user anna
dict set prefs number 7 --user anna
dict inc prefs number 1 --user anna
dict unset prefs colour --user anna
pause
resume
op list
config get
config set limits.client_requests_max 4096 --confirm limits.client_requests_max --reason proof
doctor
metrics
incident list
incident show
incident close
snapshot save SNAPSHOT
END
table() { # the words of each command that asks a cluster, as clusterctl knows them
    local noun verbs
    for noun in $("$CLUSTER_BIN/clusterctl" complete '' | cut -f1); do
        verbs=$("$CLUSTER_BIN/clusterctl" complete "$noun" '' | cut -f1)
        while read -r verb; do echo "$noun${verb:+ $verb}"; done <<<"$verbs"
    done |
        grep -vE -e '^(init|serve|recover|join.*|help.*|completion .*|cert .*)$' \
            -e '^snapshot (inspect|restore)$'
}
while read -r words; do
    grep -qE "^$words( |\$)" "$MQ_TMP/commands" || complain "clusterctl $words is not tried here"
done < <(table)

# One after the other, again and again; each takes the lock that a quiet round holds. A code that is
# no answer is a failure.
all_commands() {
    local code words
    while read -r words; do
        [[ ! -e $MQ_TMP/enough ]] || return 1
        words=${words/OTHER/$(other)}
        words=${words/SNAPSHOT/$MQ_TMP/snapshot}
        words=${words/ CA / $CLUSTER_DIR/ca }
        {
            flock 8
            # shellcheck disable=SC2086 # words
            cluster_ctl $words --timeout 60s >"$MQ_TMP/said" 2>&1 </dev/null
            code=$?
        } 8>"$MQ_TMP/quiet"
        echo "$code $words" >>"$MQ_TMP/tried"
        if [[ $code -ne 0 && $code -ne 10 && $code -ne 20 ]]; then
            { echo "$words: $code" && head -n 3 "$MQ_TMP/said"; } >>"$MQ_TMP/failed"
        fi
        rm -f "$MQ_TMP/snapshot"
    done <"$MQ_TMP/commands"
}
p99() { sed -n 's/.* p99_ms=\([0-9.]*\).*/\1/p' "$1"; }
round() { # NAME: what clients see meanwhile; one line: p99 of writes and reads, in ms
    local writer reader client=(load writer --nodes "$nodes" --user anna --rate 200)
    ("${client[@]}" --seconds "$round_s" --name "$1") >"$MQ_TMP/writes" &
    writer=$!
    ("${client[@]}" --seconds "$round_s" --name filled --read) >"$MQ_TMP/reads" &
    reader=$!
    wait "$writer" || complain "$1: no write"
    wait "$reader" || complain "$1: no read"
    echo "$1 $(p99 "$MQ_TMP/writes") $(p99 "$MQ_TMP/reads")" | tee -a "$MQ_TMP/rounds"
    grep -ho 'first_refusal=.*' "$MQ_TMP/writes" "$MQ_TMP/reads"
}
if [[ -z $MQ_FULL ]]; then
    all_commands
    [[ ! -s $MQ_TMP/failed ]] || { cat "$MQ_TMP/failed"; complain "commands without an answer"; }
    exit $((failed > 0))
fi
exec 9>"$MQ_TMP/quiet"
flock 9
# clusterctl runs on another machine. Here it gets only the processor time that nobody else wants.
(chrt --idle --pid 0 "$BASHPID" && while all_commands; do :; done) 9>&- &
commands=$!
for _ in 1 2 3 4 5; do
    round quiet
    flock -u 9
    round busy
    flock 9
done
touch "$MQ_TMP/enough"
flock -u 9
wait "$commands"
median() { # KIND COLUMN
    awk -v kind="$1" -v column="$2" '$1 == kind { print $column }' "$MQ_TMP/rounds" | sort -n | sed -n 3p
}
slower() { # COLUMN
    awk -v quiet="$(median quiet "$1")" -v busy="$(median busy "$1")" \
        'BEGIN { printf "%.1f", busy / quiet }'
}
sort "$MQ_TMP/tried" | uniq -c
[[ $(wc -l <"$MQ_TMP/tried") -ge $(wc -l <"$MQ_TMP/commands") ]] ||
    complain "not each command had its turn"
[[ ! -s $MQ_TMP/failed ]] || { cat "$MQ_TMP/failed"; complain "commands without an answer"; }
writes=$(slower 2) reads=$(slower 3)
awk -v w="$writes" -v r="$reads" 'BEGIN { exit !(w <= 3 && r <= 3) }' || complain "admin commands slow clients down"
echo "under $rate acknowledged writes a second a node without its stores is level after $took ms" \
    "and $copies copies; with all $(wc -l <"$MQ_TMP/commands") admin commands in a loop the p99 is" \
    "$writes (writes) and $reads (reads) times that without, by the medians of five rounds" \
    "($(median quiet 2) and $(median quiet 3) ms without); $failed failures"
[[ $failed -eq 0 ]]
