#!/bin/bash
# queue_rights: the feed's user can read a queue only with the groups that packaging/sysusers.d
# gives it. The reason is that NoNewPrivileges= disables postqueue's set-group-id bit. The script
# exits with 77 without Postfix or without root.
set -uo pipefail
. tests/lib/postfix.sh
postfix_available || exit 77
D=$(mktemp -d /tmp/mqrights.XXXXXX)
chmod 711 "$D"
trap 'postfix_stop "$D/mx1"; rm -rf "$D"' EXIT

groups=$(awk '$1 == "m" && $2 == "mailfeed" { print $3 }' packaging/sysusers.d/mailfeed.conf | while read -r group; do getent group "$group"; done | cut -d: -f1 | paste -sd' ')
[[ -n $groups ]] || { echo "packaging/sysusers.d/mailfeed.conf names no groups"; exit 1; }
postfix_start "$D/mx1" && postfix_closed_port && postfix_route "$D/mx1" closed.test "smtp:[127.0.0.1]:$POSTFIX_CLOSED_PORT" || exit 1
printf 'Subject: waits\n\nbody\n' | postfix_send "$D/mx1" a@example.org b@closed.test || exit 1
postfix_wait_idle "$D/mx1" 30 || exit 1
log=$D/log
install -m 640 -g adm /dev/null "$log" && echo line >"$log"

# as_feed GROUPS: as the unit runs with User= of somebody else and CapabilityBoundingSet=.
as_feed() {
    setpriv --reuid nobody --regid nogroup "$1" --no-new-privs --inh-caps=-all --bounding-set=-all \
        bash -c 'postqueue -c "$0" -j && cat "$1"' "$POSTFIX_CONF" "$log" 2>&1
}
said=$(as_feed "--groups=${groups// /,}")
[[ $said == *'"b@closed.test"'*line ]] || { echo "FAILED with the groups $groups it cannot read: $said"; exit 1; }
said=$(as_feed --clear-groups)
[[ $said == *denied* ]] || { echo "FAILED without them it should not be able to: $said"; exit 1; }
echo "with $groups the queue and the log are read, without them neither"
