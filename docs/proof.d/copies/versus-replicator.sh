#!/bin/bash
# Delay and processor time of copying, as ratios to those of the replicator of Dovecot 2.3
#
# Two pairs of Dovecots with 200 users get the same load in turn. One pair has the replicator, the
# other one two feeds. Processor time is that of both mail hosts: all processes of Dovecot, the
# delivery included, and the feeds with all that they start. The nodes are counted separately,
# because they are other machines. Arguments: rounds (5), seconds of each (10), rates ('20 100').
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
    two_sites_end
    rm -rf "$D"
    D=''
}
trap clean_up EXIT
trap 'exit 1' TERM INT

defaults() { :; }
tuned() { printf 'service doveadm {\n service_count = 1000\n}\n'; }
replicator() { # OTHER
    cat <<END
mail_plugins = notify replication
stats_writer_socket_path = stats-writer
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
  mail_replica = tcp:$D/$1/run/doveadm-server
}
END
}

start() { # SETTINGS
    local user
    D=$(mktemp -d /tmp/mqvr.XXXXXX) && chmod 711 "$D" # Dovecot has users of its own
    TWO_SITES_DOVECOT=$1 two_sites_start "$D" "${USERS[@]}" &&
        DOVECOT_LINES=$(replicator other && $1) dovecot_start "$D/one" &&
        DOVECOT_LINES=$(replicator one && $1) dovecot_start "$D/other" || return 1
    for user in "${USERS[@]}"; do dovecot_user "$D/one" "$user" && dovecot_user "$D/other" "$user"; done
    sleep 1 # Dovecot reads its users once a second
    # First copies are not measured.
    tests/bench/copy-delay "$D/one" "$D/other" 100 15 >/dev/null &&
        tests/bench/copy-delay "$D/beijing" "$D/shanghai" 100 15 >/dev/null && until_ 120 all_mail_is_twice
}

# Prints p50, p99, and the processor time of the mail hosts and of the nodes, in ms a message.
measure() { # HOME COPY RATE [FEED...]
    local hosts=("$(<"$D/$1/run/master.pid")" "$(<"$D/$2/run/master.pid")" "${@:4}") nodes=() node before delays
    for node in $CLUSTER_NODES; do nodes+=("$(cluster_pid "$node")"); done
    before="$(processor_ms "${hosts[@]}") $(processor_ms "${nodes[@]}")"
    delays=$(tests/bench/copy-delay "$D/$1" "$D/$2" "$3" "$seconds") && until_ 120 all_mail_is_twice || return 1
    echo "$delays $before $(processor_ms "${hosts[@]}") $(processor_ms "${nodes[@]}")" |
        awk '{ printf "%s %s %.1f %.1f", $1, $2, ($6 - $4) / $3, ($7 - $5) / $3 }'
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
            ours=$(measure beijing shanghai "$rate" "${TWO_SITES_PID[@]}") && theirs=$(measure one other "$rate") ||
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
