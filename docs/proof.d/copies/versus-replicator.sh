#!/bin/bash
# Delay and processor time of copying, as ratios to those of the replicator of Dovecot 2.3
#
# Two pairs of Dovecots with 200 users get the same load in turn. One pair has the replicator, the
# other one two feeds. Processor time is that of both mail hosts: all processes of Dovecot, the
# delivery included, and the feeds with all that they start. The nodes are counted separately,
# because they are other machines. Arguments: rounds (5), seconds of each (10), rates ('20 100').
#
# Both pairs use TLS, as two sites would. REPLICATOR=plain gives the replicator a unix socket.
set -uo pipefail
cd "$(dirname "$0")/../../.." || exit 1
rounds=${1:-5} seconds=${2:-10} rates=${3:-20 100}
export LC_ALL=C
CLUSTER_BIN=$MQ_BUILD/bin
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/two_sites.sh
. tests/lib/suite.sh
[[ $(dovecot_version) == 2.3 && $(id -u) -eq 0 ]] || { echo "Dovecot 2.3 and root are needed"; exit 77; }
USERS=(u{1..200}@beijing.test)
TWO_SITES_SWEEP=10s # the default
D='' verdict='' missed=0

clean_up() {
    [[ -n $D ]] || return 0
    dovecot_stop "$D/one" && dovecot_stop "$D/other"
    kill -CONT "${TWO_SITES_PID[@]}"
    two_sites_end
    rm -rf "$D"
    D=''
}
trap clean_up EXIT
trap 'exit 1' TERM INT

defaults() { :; }
tuned() { printf 'service doveadm {\n service_count = 1000\n}\n'; }
# Each host needs a name of its own. dsync chooses by it where to lock, so with one name the runs of
# the two directions block each other.
replicator() { # OTHER PORT OTHER_PORT
    local replica=tcps:localhost:$3
    [[ ${REPLICATOR:-} != plain ]] || replica=tcp:$D/$1/run/doveadm-server
    [[ ${REPLICATOR:-} == plain ]] || printf '%s\n' 'ssl = yes' "ssl_cert = <$D/cert" "ssl_key = <$D/key" \
        "ssl_client_ca_file = $D/cert" 'doveadm_password = secret' \
        'service doveadm {' 'inet_listener {' "port = $2" 'ssl = yes' '}' '}'
    cat <<END
import_environment = DOVECOT_HOSTDOMAIN=host$2.test
mail_plugins = notify replication
service aggregator {
  fifo_listener replication-notify-fifo {
    mode = 0666
  }
  unix_listener replication-notify {
    mode = 0666
  }
}
service replicator {
  process_min_avail = 1
}
plugin {
  mail_replica = $replica
}
END
}

# A sync of the replicator sometimes hangs for minutes. Its figures leave out these messages.
load() { # HOME COPY RATE SECONDS
    if [[ $1 == one ]]; then
        tests/bench/copy-delay "$D/$1" "$D/$2" "$3" "$4" || echo "  the replicator has left messages behind" >&2
    elif ! tests/bench/copy-delay "$D/$1" "$D/$2" "$3" "$4" || ! until_ 120 all_mail_is_twice; then
        { two_sites_logs && cluster_ctl status; } >&2
        return 1
    fi
}

start() { # SETTINGS
    local store one other
    D=$(mktemp -d /tmp/mqvr.XXXXXX) && chmod 711 "$D" # Dovecot has users of its own
    TWO_SITES_DOVECOT=$1 two_sites_start "$D" "${USERS[@]}" &&
        cluster_free_port && one=$CLUSTER_PORT && cluster_free_port && other=$CLUSTER_PORT &&
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \
            -keyout "$D/key" -out "$D/cert" 2>/dev/null &&
        DOVECOT_LINES=$(replicator other "$one" "$other" && $1) dovecot_start "$D/one" &&
        DOVECOT_LINES=$(replicator one "$other" "$one" && $1) dovecot_start "$D/other" || return 1
    for store in one other; do
        sed "s,/beijing/home/,/$store/home/," "$D/beijing/passwd" >"$D/$store/passwd" && cp "$D/beijing/users" "$D/$store"
        dovecot_passwd_changed "$D/$store"
    done
    # First copies are not measured.
    load one other 200 7 >/dev/null && load beijing shanghai 200 7 >/dev/null
}

# Prints p50, p99, and the processor time of the mail hosts and of the nodes, in ms a message.
measure() { # HOME COPY RATE [FEED...]
    local hosts=("$(<"$D/$1/run/master.pid")" "$(<"$D/$2/run/master.pid")" "${@:4}") nodes=() node before delays
    for node in $CLUSTER_NODES; do nodes+=("$(cluster_pid "$node")"); done
    before="$(processor_ms "${hosts[@]}") $(processor_ms "${nodes[@]}")"
    delays=$(load "$1" "$2" "$3" "$seconds") || return 1
    echo "$delays $before $(processor_ms "${hosts[@]}") $(processor_ms "${nodes[@]}")" |
        awk '{ printf "%s %s %.1f %.1f", $1, $2, ($6 - $4) / $3, ($7 - $5) / $3 }'
}

# Our sweeps must not slow the replicator down. Afterwards the two feeds sweep at different times,
# because real hosts do not share their processors.
measure_replicator() { # RATE
    kill -STOP "${TWO_SITES_PID[@]}"
    measure one other "$1"
    kill -CONT "${TWO_SITES_PID[beijing]}" && sleep 3 && kill -CONT "${TWO_SITES_PID[shanghai]}" &&
        sleep 2 && until_ 60 all_mail_is_twice >&2
}

# The median over all rounds of ours / theirs.
ratio() { # COLUMN
    awk -v c="$1" '{ printf "%.2f\n", $c / $(c + 4) }' "$D/rounds" | sort -n | sed -n "$((rounds / 2 + 1))p"
}
judge() { # WHAT COLUMN AT_MOST
    verdict+=" $1 $(ratio "$2")"
    awk "BEGIN { exit !($(ratio "$2") <= $3) }" || { verdict+=" (MISSED: at most $3)" missed=1; }
}

for settings in defaults tuned; do
    start $settings || { echo "the first copies failed"; exit 1; }
    for rate in $rates; do
        for ((round = 0; round < rounds; round++)); do
            ours=$(measure beijing shanghai "$rate" "${TWO_SITES_PID[@]}") && theirs=$(measure_replicator "$rate") ||
                { echo "some messages did not arrive" >&2; exit 1; }
            echo "$ours ${theirs% *}"
        done >"$D/rounds"
        awk '{ printf "  ms, ours/theirs: p50 %s/%s, p99 %s/%s, processor %s/%s, nodes %s\n", $1, $5, $2, $6, $3, $7, $4 }' "$D/rounds"
        echo "$settings, $rate a second: p50 $(ratio 1), p99 $(ratio 2), processor $(ratio 3)"
        case $settings/$rate in
            defaults/20) verdict+=' with defaults' && judge p50 1 0.5 && judge processor 3 0.7 ;;
            tuned/20) verdict+='; with service_count = 1000' && judge p50 1 1 && judge p99 2 0.5 ;;
        esac
    done
    clean_up
done
echo "ratios to the replicator at 20 deliveries a second:$verdict"
exit $missed
