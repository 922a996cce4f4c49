#!/bin/bash
# A dead voter, the witness and an emptied node are replaced under load, also with a second fault
#
# Each of the three is replaced five times: without another fault, and with one in the middle.
#   kill    of the directory's leader, and of the new node, as soon as that is admitted
#   freeze  of the directory's leader, for 3 s
#   cut     no node reaches the new one for 3 s
#   full    the disk of the new node, for 3 s
# After each time Shanghai is killed. The rest is a majority only with the new node, and must write.
set -uo pipefail
CLUSTER_BIN=$MQ_BUILD/bin
. tests/lib/cluster.sh
. tests/lib/suite.sh
. tests/lib/members.sh
DISK=$MQ_TMP/disk ROUNDS=0
trap 'members_end; umount -l "$DISK" 2>/dev/null' EXIT
mkdir "$DISK" && mount -t tmpfs -o size=600m none "$DISK" || { echo "root is needed for a small disk"; exit 77; }

# The others reach the node through the link proxy, and it has the small disk for itself.
prepare() { # NODE
    LISTEN=$(cluster_address "$1") CLUSTER_LINKS=$CLUSTER_DIR/control
    cluster_free_port || return 1
    "$MQ_BUILD/linkproxy" --control "$CLUSTER_LINKS" "new=$CLUSTER_PORT:$LISTEN" >/dev/null &
    CLUSTER_PROXY=$!
    cluster_stop "$1" && order member move "$1" --address "127.0.0.1:$CLUSTER_PORT" && cluster_start "$1" && is_well
}
start_empty() { # NODE
    rm -rf "$DISK/data" "$CLUSTER_DIR/$1/log"
    sed -i "s,^listen = .*,listen = $LISTEN,; s,^data_directory = .*,data_directory = $DISK/data," "$CLUSTER_DIR/$1/mailquorumd.conf"
    cluster_start "$1"
}
machine() { invite replace "$1" && start_empty "$1"; }
disk() { start_empty "$1" && until_ 20 finding DISK_EMPTY && order member replace "$1" --no-wait; }

fault() { # KIND NODE LEADER
    timeout $((30 * MQ_PATIENCE)) sh -c "until grep -q bootstrap.done '$CLUSTER_DIR/$2/log'; do sleep 0.01; done" || return 1
    case $1 in
        kill) cluster_kill "$2" "$3" && cluster_start "$2" "$3" ;;
        freeze) kill -STOP "$(cluster_pid "$3")" && sleep 3 && kill -CONT "$(cluster_pid "$3")" ;;
        cut) cluster_link 'new cut' && sleep 3 && until_ 5 finding MEMBER_CHANGE && cluster_link 'new heal' ;;
        full)
            mount -o remount,size=$(($(df --output=used "$DISK" | tail -n 1) + 8192))k "$DISK"
            cat /dev/zero >"$DISK/ballast"
            sleep 3 && rm "$DISK/ballast" && mount -o remount,size=600m "$DISK" || return 1
            cluster_running "$2" || cluster_start "$2" # as systemd would
            ;;
    esac
}
survives() { cluster_kill sh1 sh2 && writes && cluster_start sh1 sh2 && is_well; }
once() { # NODE LOSS FAULT
    local leader
    cluster_kill "$1" && sleep 2 && leader=$(cluster_leader directory) && "$2" "$1" && fault "$3" "$1" "$leader" &&
        settles && voters 5 && is_well && survives
}
quietly() { "$@" >"$MQ_TMP/out" 2>&1 || { tail -n 30 "$MQ_TMP/out"; members_logs; echo "failed: $*"; exit 1; }; }

cases=('bj1 machine' 'wit1 machine' 'bj2 disk') kinds=(none kill freeze cut full)
[[ -n $MQ_FULL ]] || cases=("${cases[MQ_SEED % 3]}") kinds=("${kinds[MQ_SEED % 5]}")
for case in "${cases[@]}"; do
    read -r node loss <<<"$case"
    quietly members_start "$MQ_TMP/$node" five
    quietly prepare "$node"
    members_load
    for kind in "${kinds[@]}"; do
        quietly once "$node" "$loss" "$kind"
        echo "$node has lost its $loss; second fault: $kind; replaced ($SECONDS s)"
        ROUNDS=$((ROUNDS + 1))
    done
    members_load_holds || exit 1
    members_end
done
echo "$ROUNDS replacements under load: nothing acknowledged is lost, and after each the cluster survived the loss of a site"
