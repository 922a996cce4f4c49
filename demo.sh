#!/bin/bash
# demo: runs two data centres with real mail on this machine. One of them burns, and its users read
# on at the other one. Then it returns, and they go home.
#
#   ./demo.sh            installs what is missing, builds, runs the demo and cleans up
#   ./demo.sh -v         also shows the details: nodes, plans, the loss report and the events
#   ./demo.sh --keep     leaves everything running, and prints what to try
#   MQ_DEMO_BIN=DIR/bin  uses these programs, instead of installing and building
#
# The demo needs root, a cgroup and a network namespace. Without one of them it exits with 77.
# It neither reads nor changes the mail configuration of this machine.

# tests/system/demo.py has the story.
set -uo pipefail
cd "$(dirname "$0")" || exit 1

die() { printf 'demo: %s\n' "${@:2}" >&2; exit "$1"; }
lacks() { die 77 "$@" 'Nothing was installed or built.'; }

for argument in "$@"; do
    [[ $argument == -v || $argument == --keep ]] || { sed -n '2,11s/^# \?//p' demo.sh; exit 64; }
done

ELSEWHERE='Run the demo on a real or virtual machine, or in a container of docker run --privileged.'
[[ $EUID -eq 0 ]] || lacks 'Postfix and Dovecot can be started by root only: sudo ./demo.sh'
[[ -w /sys/fs/cgroup/cgroup.procs || -w /sys/fs/cgroup/unified/cgroup.procs ||
    -w /sys/fs/cgroup/pids/cgroup.procs ]] ||
    lacks 'mailguard stops Dovecot by its cgroup, but /sys/fs/cgroup has no writable cgroup.' \
        "$ELSEWHERE"
unshare --net true 2>/dev/null ||
    lacks 'The mail servers need a network of their own, but unshare --net fails.' "$ELSEWHERE"

if [[ -z ${MQ_DEMO_BIN:-} ]]; then
    echo 'The demo installs what is missing, and builds. The first time takes some minutes.'
    tools/install-deps.sh demo || die 1 'The packages above could not be installed.'
    said=$({ cmake --preset release && cmake --build --preset release \
        --target mailquorumd mailfeed mailguard clusterctl; } 2>&1) ||
        die 1 "$(tail -n 20 <<<"$said")" 'The build has failed.'
fi

# The mail hosts use the standard ports, which a mail server of this machine may hold. With the
# kernel's max_dgram_qlen of 10, a Postfix that logs to a file can deadlock.
umask 022 # Dovecot and Postfix read their files as other users
LC_ALL=C exec unshare --net sh -ec '
    ip link set lo up
    [ ! -w /proc/sys/net/unix/max_dgram_qlen ] || echo 512 >/proc/sys/net/unix/max_dgram_qlen
    exec "$@"' - /usr/bin/python3 -B tests/system/demo.py "${MQ_DEMO_BIN:-build/release/bin}" "$@"
