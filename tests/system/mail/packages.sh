#!/bin/bash
# docs/quickstart.md works verbatim on fresh Debian 12 (three nodes) and Debian 13 (five nodes).
#
# The proof uses systemd where containers can run it. It also checks that a purge asks first.
#
# packages.sh [12|13|all]. The machines are containers on one network: `admin`, the nodes, and `mx1`
# with Debian's Dovecot. The proof prepares only what the quickstart asks for: host names, ssh as
# root, and a Dovecot with two users.
#
# MQ_NO_SYSTEMD=1 acts as if systemd could not start. A small replacement for systemctl then runs
# each unit's ExecStart= as the unit's user.
# MQ_PACKAGES=DIR uses packages that section 1 built earlier on the requested release. The proof
# then skips section 1, and the verdict says so.
set -uo pipefail
export LC_ALL=C
. tests/lib/machines.sh
machines_begin "mqq$$"
SAID=() SKIPPED=''

cleanup() {
    machines_end
    docker network rm "$RUN" >/dev/null 2>&1
}
trap cleanup EXIT

# ---- machines ------------------------------------------------------------------------------------

# Builds Debian images with systemd and sshd, as an administrator's machine has them. The image of
# mx1 also has Dovecot. The images stay for the next run.
images() {
    local packages='systemd systemd-sysv dbus openssh-server openssh-client ca-certificates' kind
    for kind in machine mailhost; do
        [[ $kind == machine ]] || packages+=' dovecot-core dovecot-imapd'
        docker build -q -t "mailquorum-$kind:$1" - >/dev/null 2>"$MQ_TMP/image.log" <<END || { tail -n 5 "$MQ_TMP/image.log"; return 1; }
FROM mailquorum-base:$1
RUN apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $packages >/dev/null && \
    rm -rf /var/lib/apt/lists/* && rm -f /etc/ssh/ssh_host_*
END
    done
}

networked() { machine "$1" "$2" --network "$RUN" --network-alias "$1"; }

# Installs a replacement systemctl on a machine without systemd. It supports start, stop, restart,
# enable --now and is-active. It runs a unit's ExecStart= as the unit's User=.
by_hand() {
    on "$1" 'cat >/usr/local/sbin/systemctl && chmod 755 /usr/local/sbin/systemctl' <<'END'
#!/bin/bash
set -u
words=() now=
for word in "$@"; do case $word in --now) now=1 ;; -*) ;; *) words+=("${word%.service}") ;; esac; done
verb=${words[0]:-} unit=${words[1]:-}
file=$(ls {/etc,/usr/lib,/lib}/systemd/system/"$unit.service" 2>/dev/null | head -n 1)
pid=/run/by-hand-$unit.pid
value() { sed -n "s/^$1=//p" "$file" | tail -n 1; }
alive() { [[ -f $pid ]] && kill -0 "$(cat "$pid")" 2>/dev/null; }
start() {
    local condition user
    condition=$(value ConditionPathExists) user=$(value User)
    if alive || [[ -n $condition && ! -e $condition ]]; then return 0; fi
    for folder in /var/lib /run; do
        [[ -z $user ]] || install -d -o "$user" -g "$user" "$folder/mailquorum"
    done
    # No process listens for --ask here. So root starts mailfeed, which starts its own helper.
    [[ $unit != mailfeed ]] || user=''
    # shellcheck disable=SC2046 # the words of a command line
    setsid setpriv ${user:+--reuid "$user" --regid "$user" --init-groups} $(value ExecStart | sed 's/^[-+!@]*//; s/ --ask [^ ]*//') \
        >>"/var/log/$unit" 2>&1 </dev/null &
    echo $! >"$pid"
    sleep 1
    alive
}
stop() { if alive; then kill "$(cat "$pid")"; while alive; do sleep 0.2; done; fi; rm -f "$pid"; }
[[ -n $file || $verb == is-active ]] || exit 0
case $verb in
    enable) [[ -z $now ]] || start ;;
    start) start ;;
    stop) stop ;;
    restart) stop; start ;;
    is-active) alive && echo active || { echo inactive; exit 3; } ;;
esac
END
}

# Who may log in where: admin as root, everywhere. Names are those of the network.
ssh_everywhere() {
    local machine public
    on admin 'mkdir -p -m 700 ~/.ssh && ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519 && printf "Host *\n  StrictHostKeyChecking accept-new\n  LogLevel ERROR\n" >~/.ssh/config'
    public=$(on admin 'cat ~/.ssh/id_ed25519.pub')
    for machine in "${MACHINES[@]}"; do
        on "$machine" "mkdir -p -m 700 ~/.ssh && echo '$public' >>~/.ssh/authorized_keys && ssh-keygen -A >/dev/null 2>&1" || return 1
        if [[ -n $SYSTEMD ]]; then
            on "$machine" 'systemctl reset-failed ssh; systemctl restart ssh'
        else
            on "$machine" 'mkdir -p /run/sshd && /usr/sbin/sshd'
        fi || return 1
        on admin "ssh root@$machine true" || return 1
    done
}

# ---- the quickstart ------------------------------------------------------------------------------

# blocks SECTION TAG...: prints the code blocks of that section that apply to every setup or have
# one of the tags. Section 0 is the text before the first section.
blocks() {
    awk -v want="$1" -v tags=" ${*:2} " '
        /^## [0-9]/ { section = $2 + 0 }
        /^<!-- run/ { tag = $3; sub(/^<!-- run: */, ""); sub(/ *-->.*/, ""); on = $0 ~ /^<!--/ ? 1 : index(tags, " " $0 " ") > 0; next }
        /^```sh$/ && on && section == want { inside = 1; next }
        /^```/ { if (inside) print ""; inside = 0; on = 0; next }
        inside { print }' docs/quickstart.md
}

# section N TAG...: runs the blocks of section 0 and then those of section N in one shell on admin.
# The shell stops at the first command that fails.
section() {
    local code started=$SECONDS
    { echo 'set -e'; blocks 0 "${@:2}"; blocks "$@"; } >"$MQ_TMP/section"
    on admin 'mkdir -p /srv/quickstart && cat >/srv/quickstart/section' <"$MQ_TMP/section"
    timeout 1200 docker exec -e DEBIAN_FRONTEND=noninteractive -w /srv/mailquorum "$RUN-admin" bash /srv/quickstart/section \
        >"$MQ_TMP/said" 2>&1 </dev/null
    code=$?
    if [[ $code -ne 0 ]]; then
        tail -n 40 "$MQ_TMP/said"
        fail "section $1 of the quickstart ended with $code"
        return 1
    fi
    holds "section $1 of the quickstart ran verbatim ($(grep -c . "$MQ_TMP/section") lines, $((SECONDS - started)) s)"
}

# ---- what must hold ------------------------------------------------------------------------------

nothing_runs() {
    local node
    for node in $NODES; do
        [[ $(on "$node" 'systemctl is-active mailquorumd') != active ]] || { fail "$node: the service runs before it is configured"; return; }
        # Not even when somebody starts it: the condition, not luck.
        on "$node" 'systemctl start mailquorumd'
        [[ $(on "$node" 'systemctl is-active mailquorumd') != active ]] || { fail "$node: it started without a configuration"; return; }
    done
    holds "installed is not started, and without a configuration it cannot be"
}

backports_alone() {
    local found
    [[ $1 == 12 ]] || return 0
    found=$(on bj1 "dpkg-query -W -f '\${Package} \${Version}\n' | grep bpo")
    [[ $(wc -l <<<"$found") -eq 1 && $found == libraft0\ 0.22* ]] || { fail "from backports came: $found"; return; }
    holds "from backports came $found and nothing else"
}

# As systemd sees it: notified, watched, the sentence, the user.
service_state() {
    local said
    [[ -n $SYSTEMD ]] || return 0
    said=$(on bj1 'systemctl show mailquorumd -p Type,ActiveState,User,WatchdogUSec,NRestarts,StatusText --value' | paste -sd'|')
    echo "bj1: $said"
    [[ $said == *notify* && $said == *active* && $said == *mailquorum* && $said == *20s* && $said =~ running\;\ [0-9]+\ of\ [0-9]+\ peers ]] ||
        fail "systemd does not know how mailquorumd is: $said"
    reports() { [[ $(on mx1 'systemctl show mailfeed -p StatusText --value') == "reporting to"* ]]; }
    eventually 30 reports
    said=$(on mx1 'systemctl show mailfeed -p Type,ActiveState,NRestarts,StatusText --value' | paste -sd'|')
    echo "mx1: $said"
    [[ $said == *notify* && $said == *active* && $said == *"reporting to"*users* ]] || fail "systemd does not know how mailfeed is: $said"
}

# The first block of docs/monitoring.md.
console_and_doctor_run() {
    [[ -n $SYSTEMD ]] || return 0
    on admin "cd /srv/mailquorum &&
        $(awk '/^```$/ {exit} in_block; /^```sh/ {in_block=1}' docs/monitoring.md)" ||
        { fail "the console does not start"; return; }
    has() {
        on bj1 "bash -c 'exec 3<>/dev/tcp/127.0.0.1/7480
            printf \"GET $1 HTTP/1.0\r\n\r\n\" >&3; cat <&3'" |
            grep "$2" >/dev/null
    }
    eventually 60 has /metrics '^mailquorum_up 1' && eventually 60 has /v1/doctor 'checks passed' ||
        { fail "the console: $(on bj1 'journalctl -u mailquorum-console -n 9')"; return; }
    on bj1 'systemctl is-active mailquorum-doctor.timer && ! systemctl start mailquorum-doctor' &&
        [[ $(on admin 'clusterctl events') == *MQ-EVENT-DOCTOR* ]] ||
        { fail "the doctor: $(on bj1 'journalctl -u mailquorum-doctor -n 9')"; return; }
    holds "the console and the daily doctor run in their sandboxes"
}

watchdog_restarts() {
    [[ -n $SYSTEMD ]] || return 0
    on sh1 'kill -STOP $(systemctl show mailquorumd -p MainPID --value)'
    restarted() { [[ $(on sh1 'systemctl show mailquorumd -p NRestarts --value') -ge 1 ]]; }
    eventually 90 restarted || { fail "a node that stands still is not restarted"; return; }
    [[ -z $(on sh1 'find /var/lib/systemd/coredump /var/crash /var/lib/mailquorum -name "*core*" -type f 2>/dev/null') ]] || fail "a core was left"
    eventually 60 on admin 'clusterctl status --exit-when-healthy --timeout 20s' || { fail "the cluster is not whole after it"; return; }
    holds "a node that stands still is killed by the watchdog and started again; the cluster is whole after it"
}

bad_configuration_stays_down() {
    [[ -n $SYSTEMD ]] || return 0
    on wit1 'systemctl stop mailquorumd && cp -p /etc/mailquorum/mailquorumd.conf /srv/good && echo "[raft]
hartbeat = 1s" >>/etc/mailquorum/mailquorumd.conf && systemctl start mailquorumd'
    sleep 5
    local said
    said=$(on wit1 'systemctl show mailquorumd -p ActiveState,ExecMainStatus,NRestarts --value' | paste -sd'|')
    [[ $said == *failed* && $said == *78* ]] || fail "a mistake in the configuration: $said"
    on wit1 'cp -p /srv/good /etc/mailquorum/mailquorumd.conf && systemctl reset-failed mailquorumd && systemctl start mailquorumd'
    eventually 60 on admin 'clusterctl status --exit-when-healthy --timeout 20s' || { fail "the witness did not come back"; return; }
    holds "a mistake in the configuration ends it with 78, and it is not tried again"
}

# docs/members.md. The pager writes into /run/mailquorum, which the sandbox of a node allows.
a_dead_machine_pages_and_is_replaced() {
    [[ -n $SYSTEMD ]] || return 0
    local node
    for node in $NODES; do
        on "$node" 'printf "#!/bin/sh\necho \$* >>/run/mailquorum/pages\n" >/usr/local/bin/page && chmod 755 /usr/local/bin/page &&
            printf "[node]\nnotify_command = /usr/local/bin/page\n" >>/etc/mailquorum/mailquorumd.conf && systemctl restart mailquorumd'
    done
    on wit1 'systemctl disable --now mailquorumd && rm -r /var/lib/mailquorum /etc/mailquorum/*'
    on sh1 'systemctl stop mailquorumd' # the witness alone is only yellow, as the mail is already
    paged() { for node in $NODES; do ! on "$node" 'grep -sE "^(orange|red)" /run/mailquorum/pages' || return 0; done; false; }
    eventually 90 paged || fail "nobody is paged: $(on bj1 'journalctl -u mailquorumd -n 5')"
    on sh1 'systemctl start mailquorumd' && sleep 10
    on admin "cd /srv/mailquorum && clusterctl member replace wit1 --ca mail-prod/ca --confirm wit1 --reason 'machine lost' &&
        scp wit1.join root@wit1: && rm wit1.join && ssh root@wit1 'clusterctl join wit1.join && rm wit1.join' &&
        clusterctl member watch && clusterctl status --exit-when-healthy --timeout 60s" || { fail "the witness is not replaced"; return; }
    holds "a dead machine pages, and clusterctl join starts its successor"
}

mail_is_known() {
    local want got
    want=$(on mx1 'doveadm -f tab mailbox status -u anna@example.org "messages uidnext" INBOX' | tail -n 1 | cut -f2-)
    got=$(on admin 'clusterctl -o json mailbox show anna@example.org INBOX' | tr ',{' '\n\n' | grep -oE '"(messages|uidnext)": *"?[0-9]+' | tr -dc '0-9\n' | sort -u | paste -sd' ')
    echo "Dovecot: $want; cluster: $got"
    [[ -n $got && $(tr '\t ' '\n\n' <<<"$want" | sort -u | paste -sd' ') == "$got" ]] || { fail "the cluster does not know what Dovecot holds"; return; }
    grep -q 'Archive/2026' <<<"$(on admin 'clusterctl mailbox list anna@example.org')" || { fail "Archive/2026 is not listed"; return; }
    holds "the cluster knows what the Dovecot of mx1 holds"
}

# left MACHINE: lists what remains of Mailquorum on the machine. It ignores dpkg's own records and
# the package files that were copied there.
left() {
    on "$1" "find / -xdev \( -path /proc -o -path /sys -o -path /var/tmp -o -path /var/log -o -path /root \) -prune -o \
        \( -name '*mailquorum*' -o -name '*mailfeed*' -o -name '*mailguard*' -o \
        -name 'clusterctl*' \) -print; getent passwd mailquorum mailquorum-console mailfeed; \
        dpkg-query -W -f '\${Package} \${Status}\n' mailquorumd mailfeed clusterctl 2>/dev/null | grep -v 'not-installed\|unknown ok'"
}

purge_holds() {
    local found node=bj1
    found=$(left mx1 | grep -v '/var/lib/systemd\|/run')
    [[ -z $found ]] || fail "purge of mailfeed left: $found"
    found=$(left wit1)
    [[ -z $found ]] || fail "purge with the data, as preseeded, left: $found"
    [[ -z $found ]] && holds "purge leaves nothing: no file, no user, no service"
    # A non-interactive purge keeps the data and removes the rest.
    on $node 'DEBIAN_FRONTEND=noninteractive apt-get purge -y mailquorumd clusterctl' >"$MQ_TMP/purge" 2>&1 || { tail "$MQ_TMP/purge"; fail "purge"; }
    [[ $(on $node 'ls -A /var/lib/mailquorum | wc -l') -gt 0 ]] || fail "purge deleted data that nobody gave away"
    found=$(left $node | grep -v '^/var/\(lib\|backups\)/mailquorum\|^mailquorum:')
    [[ -z $found ]] && holds "where nobody can answer, purge keeps the data and their owner, and nothing else" || fail "purge left: $found"
    # Somebody answers, on a terminal.
    node=sh1
    # Wait for the question: apt discards earlier input when it takes over the terminal.
    on $node '(for i in {1..120}; do ! grep -q "Delete this node" /run/asked || break; sleep 1; done; sleep 1; echo yes; sleep 2) |
        DEBIAN_FRONTEND=readline TERM=xterm timeout 180 script -qefc "apt-get purge -y mailquorumd clusterctl" /run/asked' >"$MQ_TMP/purge" 2>&1
    grep -q "Delete this node's data in /var/" "$MQ_TMP/purge" ||
        { tail -n 20 "$MQ_TMP/purge"; fail "purge did not ask"; }
    found=$(left $node)
    [[ -z $found ]] && holds "on a terminal purge asks; answered with yes it leaves nothing" || fail "purge, answered with yes, left: $found"
}

# ---- one release ---------------------------------------------------------------------------------

release() {
    local version=$1 layout=$2 machine
    NODES='bj1 sh1 wit1'
    [[ $layout == three ]] || NODES='bj1 bj2 sh1 sh2 wit1'
    echo "== Debian $version, $layout nodes"
    images "$version" || { fail "the images of Debian $version"; return; }
    docker network create "$RUN" >/dev/null || { fail "no network"; return; }
    SYSTEMD=yes
    [[ -z ${MQ_NO_SYSTEMD:-} ]] || SYSTEMD=''
    networked admin "mailquorum-machine:$version"
    if [[ -n $SYSTEMD ]] && ! eventually 120 systemd_up admin; then
        echo "systemd does not start in a container here ($(docker logs "$RUN-admin" 2>&1 | tail -n 1)): ExecStart= of the units by hand"
        SYSTEMD=''
        docker rm -f "$RUN-admin" >/dev/null
        MACHINES=()
        networked admin "mailquorum-machine:$version"
    fi
    for machine in $NODES; do networked "$machine" "mailquorum-machine:$version"; done
    networked mx1 "mailquorum-mailhost:$version"
    for machine in "${MACHINES[@]}"; do
        if [[ -z $SYSTEMD ]]; then by_hand "$machine"; else eventually 120 systemd_up "$machine" || { fail "$machine does not boot"; return; }; fi
    done
    [[ -z $SYSTEMD ]] || echo "systemd $(on admin 'systemctl --version' | awk 'NR == 1 {print $2}') is the first process of each machine"
    ssh_everywhere || { fail "ssh"; return; }
    dovecot_before mx1 "$version" || { fail "Dovecot of mx1"; return; }
    tar -c --exclude=./build --exclude=./.git --transform 's,^\.,mailquorum,' . | docker cp - "$RUN-admin:/srv"

    if [[ -n ${MQ_PACKAGES:-} ]]; then
        on admin 'mkdir -p /srv/mailquorum/build/deb'
        docker cp "$MQ_PACKAGES/." "$RUN-admin:/srv/mailquorum/build/deb"
        SKIPPED='; section 1 was left out, its packages were there'
    else
        section 1 "$layout" || return
    fi
    section 2 "$layout" "debian$version" || return
    nothing_runs
    backports_alone "$version"
    section 3 "$layout" || return
    section 4 "$layout" || return
    section 5 "$layout" || return
    section 6 "$layout" || return
    mail_is_known
    service_state
    console_and_doctor_run
    watchdog_restarts
    bad_configuration_stays_down
    a_dead_machine_pages_and_is_replaced
    section 8 "$layout" purge || return
    purge_holds
    SAID+=("Debian $version: $layout nodes $([[ -n $SYSTEMD ]] && echo 'under systemd' || echo 'by hand, no systemd in containers here')")
}

case ${1:-all} in
    12) release 12 three ;;
    13) release 13 five ;;
    all)
        release 12 three
        cleanup
        release 13 five ;;
    *) echo "usage: packages.sh [12|13|all]"; exit 2 ;;
esac
cleanup
echo "packages: the quickstart's blocks ran verbatim ($(IFS=';'; echo "${SAID[*]:-nowhere}")); purge leaves nothing and asks before deleting data$SKIPPED; $failed things did not hold"
[[ $failed -eq 0 ]]
