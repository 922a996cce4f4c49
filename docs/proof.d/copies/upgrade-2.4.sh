#!/bin/bash
# docs/from-replicator.md, word by word from the replicator to Dovecot 2.4: no mail is lost
#
# The mail hosts mx1 and mx2 are mount namespaces of this machine: each has its own /etc/dovecot,
# /var/lib/dovecot, mail and mailfeed. `ssh` and `systemctl` are functions that lead there. A user
# gets mail all the time. The upgrade to Debian 13 replaces Dovecot's programs only.
set -uo pipefail
export LC_ALL=C
cd "$(dirname "$0")/../../.." || exit 1
CLUSTER_BIN=$MQ_BUILD/bin
. tests/lib/cluster.sh
. tests/lib/debian13.sh
. tests/lib/dovecot.sh
. tests/lib/mail_host.sh
. tests/lib/suite.sh
[[ $(dovecot_version) == 2.3 && $(id -u) -eq 0 ]] || { echo "Dovecot 2.3 and root are needed"; exit 77; }
NEW=$(debian13_dovecot) || { echo "docker is needed for Dovecot 2.4"; exit 77; }
declare -A MACHINE=() ADDRESS=([mx1]=127.0.0.11 [mx2]=127.0.0.12)
SENDER=''

end_hosts() {
    local host
    [[ -z $SENDER ]] || kill "$SENDER" 2>/dev/null
    for host in "${!MACHINE[@]}"; do
        ssh "root@$host" "systemctl stop mailfeed; systemctl stop dovecot"
        kill "${MACHINE[$host]}"
    done 2>/dev/null
}
mail_host_begin mqrep end_hosts
fail() {
    echo "FAILED: $*"
    tail -n 5 "$HOST"/mx?/var/log/* | cut -c1-300
    exit 1
}

# ---- two mail hosts ----------------------------------------------------------------------------

ssh() { # root@HOST COMMAND
    local host=${1#root@}
    shift
    PATH=$HOST/bin:$PATH nsenter -m -u -t "${MACHINE[$host]}" -w/ bash -c "$*"
}

# What a machine has at these places, this host has in $HOST/NAME.
places='etc/dovecot run/dovecot var/lib/dovecot var/log srv etc/mailquorum'
boot() { # HOST
    local own=$HOST/$1 place
    for place in $places; do mkdir -p "$own/$place"; done
    cp -a /etc/dovecot/. "$own/etc/dovecot"
    # shellcheck disable=SC2016 # for the shell inside
    setsid unshare -m -u bash -c 'for place in $2; do
            mkdir -p "/$place" && mount --bind "$1/$place" "/$place" || exit 1
        done
        mount --bind "$1/../hosts" /etc/hosts && hostname "${1##*/}" && touch "$1/up" &&
            exec sleep infinity' - "$own" "$places" &
    MACHINE[$1]=$!
    until_ 10 test -e "$own/up" || fail "no namespace for $1"
}

# Debian's configuration with what its administrator has added.
dovecot_before() { # HOST OTHER
    cat >"$HOST/$1/etc/dovecot/local.conf" <<END
log_path = /var/log/dovecot
listen = ${ADDRESS[$1]}
ssl = no
first_valid_uid = 1
END
    cat >"$HOST/$1/etc/dovecot/conf.d/99-site.conf" <<END
mail_location = maildir:~/Maildir
passdb {
  driver = passwd-file
  args = /etc/dovecot/users
}
userdb {
  driver = passwd-file
  args = /etc/dovecot/users
}
namespace inbox {
  separator = /
}
END
    cat >"$HOST/$1/etc/dovecot/conf.d/99-replication.conf" <<END
mail_plugins = \$mail_plugins notify replication
service replicator {
  process_min_avail = 1
  unix_listener replicator-doveadm {
    mode = 0600
    user = nobody
  }
}
service aggregator {
  fifo_listener replication-notify-fifo {
    user = nobody
  }
  unix_listener replication-notify {
    user = nobody
  }
}
service doveadm {
  inet_listener {
    port = 12345
  }
}
doveadm_port = 12345
doveadm_password = secret
plugin {
  mail_replica = tcp:$2
}
END
    # Debian's own files know users of the system only.
    sed -i 's/^!include auth-system/#&/' "$HOST/$1/etc/dovecot/conf.d/10-auth.conf"
    local user
    for user in anna bo; do
        echo "$user@example.org:{PLAIN}secret:$(id -u nobody):$(id -g nobody)::/srv/$user"
    done >"$HOST/$1/etc/dovecot/users"
    chmod 777 "$HOST/$1/srv"
}

mkdir -p "$HOST/bin"
cat >"$HOST/bin/systemctl" <<END
#!/bin/bash
# start, stop or restart dovecot or mailfeed
pid=/run/dovecot/master.pid stop='doveadm stop'
[[ \$2 == dovecot ]] || pid=/etc/mailquorum/pid stop='pkill -F /etc/mailquorum/pid'
if [[ \$1 != start ]] && pgrep -F \$pid >/dev/null 2>&1; then
    number=\$(<\$pid)
    \$stop
    while kill -0 \$number 2>/dev/null; do sleep 0.1; done
fi
[[ \$1 != stop ]] || exit 0
if [[ \$2 == dovecot ]]; then exec dovecot; fi
setsid $(realpath "$CLUSTER_BIN")/mailfeed /etc/mailquorum/mailfeed.conf \\
    >>/etc/mailquorum/log 2>&1 </dev/null &
echo \$! >\$pid
END
chmod 755 "$HOST/bin/systemctl"
{ cat /etc/hosts && echo "127.0.0.11 mx1" && echo "127.0.0.12 mx2"; } >"$HOST/hosts"
boot mx1 && boot mx2
dovecot_before mx1 mx2
dovecot_before mx2 mx1
for host in mx1 mx2; do ssh root@$host systemctl start dovecot || fail "Dovecot of $host"; done

# ---- a cluster, and the feeds ------------------------------------------------------------------

sed -e '/^install_directory/d' packaging/examples/three.ini >"$HOST/topology.ini"
for node in bj1 sh1 wit1; do
    cluster_free_port || exit 1
    sed -i "s/^address = $node:7410/address = 127.0.0.1:$CLUSTER_PORT/" "$HOST/topology.ini"
done
"$CLUSTER_BIN/clusterctl" init --from "$HOST/topology.ini" --out "$HOST/mail-prod" >/dev/null ||
    fail "clusterctl init"
CLUSTER_NODES='bj1 sh1 wit1'
cluster_use "$HOST/mail-prod"
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
cluster_ctl status --exit-when-healthy --timeout 1m >/dev/null || fail "the cluster does not start"
clusterctl() { cluster_ctl "$@"; }

attach() { # HOST
    local own=$HOST/$1/etc/mailquorum
    cp "$HOST/mail-prod/mail-$1/"* "$own"
    # What differs from a machine of its own: one network for both, and no user mailfeed.
    sed -i "s/^\[feed\]/[postfix]\nenabled = no\n&\nuser = daemon/
        s/^\[dovecot\]/&\nsweep_interval = 2s/" "$own/mailfeed.conf"
    printf '[copy]\nlisten = %s:7411\n' "${ADDRESS[$1]}" >>"$own/mailfeed.conf"
    ssh "root@$1" systemctl start mailfeed
}

# ---- the guide ---------------------------------------------------------------------------------

blocks() { # of a section
    awk -v want="$1" '/^## [0-9]/ { section = $2 + 0 } /^<!-- run/ { on = 1; next }
        /^```sh$/ && on { inside = section == want; next } /^```/ { inside = on = 0 } inside' docs/from-replicator.md
}
section() {
    blocks "$1" >"$HOST/block"
    [[ -s $HOST/block ]] || fail "section $1 has no commands"
    (set -e && . "$HOST/block") >"$HOST/said" 2>&1 </dev/null
}
run() {
    local since=$SECONDS
    section "$1" # before ||, bash would ignore its set -e
    [[ $? -eq 0 ]] || { cat "$HOST/said"; fail "section $1 of the guide"; }
    echo "section $1 ran, $((SECONDS - since)) s"
    sed 's/^/    /' "$HOST/said"
}

# One message after the other, to the home.
send() {
    local n
    for ((n = 1; ; n++)); do
        [[ ! -e $HOST/enough ]] || break
        printf 'Subject: message %d\n\nbody\n' "$n" |
            ssh root@mx1 doveadm save -u anna@example.org -m INBOX 2>/dev/null && echo "message $n" >>"$HOST/sent"
        sleep 0.5
    done
}
mail_of() {
    ssh "root@$1" "doveadm -f flow fetch -u anna@example.org 'uid hdr.subject' mailbox INBOX all" | sort
}
both_have_all() {
    [[ $(mail_of mx1) == "$(mail_of mx2)" ]] &&
        diff <(sort "$HOST/sent") <(mail_of mx2 | sed 's/.*subject=//' | sort)
}
both_are_known() { grep -q 'remove doveadm_port' <(clusterctl copy check 2>&1); }

send &
SENDER=$!
until_ 20 test -s "$HOST/sent" || fail "no mail arrives"
run 1
attach mx1 && attach mx2 && until_ 60 both_are_known || fail "the feeds"
run 2
grep -q 'remove doveadm_port' "$HOST/said" || fail "the check does not name doveadm_port"
run 3
run 4
run 5
is_complete() { [[ $(clusterctl status) =~ the\ record\ is\ [0-9] ]]; }
until_ 20 is_complete || fail "bo has no mail, and so the stores never count as reported"
# A client downloads nothing again as long as these stay.
client_view() { ssh root@mx1 doveadm mailbox status -u anna@example.org uidvalidity INBOX && mail_of mx1; }
client_view | sort >"$HOST/before"
for host in mx2 mx1; do
    run 6
    ssh root@$host "mount --bind $NEW/dovecot /usr/sbin/dovecot && mount --bind $NEW/doveadm /usr/bin/doveadm"
    run 7
    [[ $(ssh root@$host dovecot --version) == 2.4* ]] || fail "$host does not run Dovecot 2.4"
done
! client_view | sort | comm -13 - "$HOST/before" | grep . || fail "clients would download mail again"
touch "$HOST/enough"
wait "$SENDER"
SENDER=''
until_ 60 both_have_all || { diff <(mail_of mx1) <(mail_of mx2); fail "a message is missing"; }
echo "all $(grep -c . "$HOST/sent") messages are at both hosts, once, and under the same numbers as before, with Dovecot 2.4"
