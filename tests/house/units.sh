#!/bin/bash
# Checks the service units that cmake wrote. `systemd-analyze security`, which needs no daemon,
# rates how much of the machine they can reach. The units must restart only after failures that may
# be temporary. A crash must leave no copy of the keys on disk. The test is skipped if
# systemd-analyze is missing.
source "$(dirname "$0")/lib/house.bash"

units=$BUILD/packaging
[[ -f $units/mailquorumd.service && -f $units/mailfeed.service &&
    -f $units/mailfeed-helper@.service ]] || { echo "house units: $units has no units"; exit 1; }
command -v systemd-analyze >/dev/null ||
    { echo "house units: skipped, systemd-analyze is missing"; exit 77; }

# exposure UNIT MOST: the level times ten.
exposure() {
    local said level
    said=$(systemd-analyze security --offline=true --no-pager "$units/$1" 2>&1 |
        sed -n 's/.*exposure level for .*: \([0-9.]*\).*/\1/p')
    level=$(tr -d . <<<"${said:-99.9}")
    [[ $level -le $2 ]] ||
        echo "packaging/systemd/$1.in:1: exposure $said, at most $(($2 / 10)).$(($2 % 10))"
    echo "$1: exposure ${said:-not said}" >&2
}

has() { grep -qxF "$2" "$units/$1" || echo "packaging/systemd/$1.in:1: no line $2"; }
{
    exposure mailquorumd.service 20
    exposure mailquorumd-backup.service 20
    exposure mailfeed.service 20
    exposure mailfeed-helper@.service 20
    exposure mailguard.service 20
    exposure mailquorum-console.service 20
    exposure mailquorum-doctor.service 20
    has mailguard.service Restart=always
    has mailguard.service WatchdogSec=2 # PAIR_WAIT_MS covers it
    for unit in mailquorumd.service mailfeed.service; do
        for line in Type=notify 'RestartPreventExitStatus=64 78' Restart=on-failure \
            TimeoutStopSec=90 LimitCORE=0 NoNewPrivileges=yes; do
            has $unit "$line"
        done
        grep -q '^ConditionPathExists=/.*\.conf$' "$units/$unit" ||
            echo "packaging/systemd/$unit.in:1: it would start without a configuration"
    done
    has mailquorumd.service User=mailquorum
    has mailquorumd-backup.service User=mailquorum
    has mailquorumd-backup.service LimitCORE=0
    has mailfeed.service User=mailfeed
    has mailfeed.service CapabilityBoundingSet=
    has mailfeed-helper@.service PrivateNetwork=yes
    has mailfeed-helper@.service KillSignal=SIGKILL # SIGTERM would make an IMAP session expunge
    # without netlink no postqueue says anything
    has mailfeed.service 'RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK'
} | verdict 2
