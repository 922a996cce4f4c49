#!/bin/bash
# mailfeed follows Dovecot 2.3, Dovecot 2.4 and Postfix from a systemd sandbox that stops attacks.
#
# An attacker who takes over mailfeed cannot write a crontab, read a node's key, or read the memory
# of another process.
#
# boxed.sh [12|13|all]. The mail host is a container with systemd, and the cluster runs beside it. A
# program tries the three attacks in the sandbox of each unit. It also runs without a sandbox, where
# it must succeed.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=$MQ_BUILD/bin
. tests/lib/cluster.sh
. tests/lib/machines.sh

machines_begin "mqboxed$$"
finish() {
    cluster_cleanup
    machines_end
}
trap finish EXIT
SAID=()

# ---- the mail host -------------------------------------------------------------------------------

image() {
    local libraries='libssl3 libuv1'
    [[ $1 == 12 ]] || libraries='libssl3t64 libuv1t64'
    docker build -q -t "mailquorum-boxed:$1" - >/dev/null 2>"$MQ_TMP/image.log" <<IMAGE || { tail -n 5 "$MQ_TMP/image.log"; return 1; }
FROM mailquorum-base:$1
RUN apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends systemd systemd-sysv dbus dovecot-core dovecot-imapd postfix $libraries liblmdb0 libjansson4 libinih1 libprotobuf-c1 libxxhash0 liblz4-1 && rm -rf /var/lib/apt/lists/*
IMAGE
}

# This Postfix delivers nothing, so sent mail waits in the queue. It opens no port, because the
# container uses the host's network.
postfix_before() {
    on mx1 'postconf -e "relayhost = [127.0.0.1]:1" "mydestination =" "inet_interfaces = loopback-only" && postconf -MX smtp/inet &&
        systemctl restart postfix && printf "Subject: waits\n\nx\n" | sendmail -f anna@example.org bo@far.example'
}

install_feed() {
    local etc=$1
    docker cp "$MQ_TMP/tree/." "$RUN-mx1:/" && on mx1 "systemd-sysusers && mkdir -p $etc && install -d -m 1730 /var/spool/cron/crontabs" &&
        docker cp "$CLUSTER_DIR/hosts/." "$RUN-mx1:$etc" && docker cp "$CLUSTER_CA" "$RUN-mx1:$etc/ca.crt" && docker cp "$CLUSTER_DIR/bj1/node.key" "$RUN-mx1:$etc/node.key" &&
        on mx1 "cat >$etc/mailfeed.conf" <<CONF && on mx1 "chown root: $etc/*; chown mailfeed: $etc/mx1.key; chown mailquorum: $etc/node.key
            systemctl daemon-reload && systemctl start mailfeed"
$(sed "s,$CLUSTER_DIR/hosts,$etc,; s,$CLUSTER_CA,$etc/ca.crt,; /^user =/d" "$MQ_TMP/feed.conf")
[dovecot]
iterate = yes
sweep_interval = 1s
[postfix]
enabled = yes
interval = 1s
CONF
}

# ---- who has taken over a process ----------------------------------------------------------------

# attack PID KEY: prints a line for each attack that succeeds. PID is a Dovecot process that knows
# passwords.
attack() {
    on mx1 'cat >/usr/local/bin/attack && chmod 755 /usr/local/bin/attack' <<'PERL'
#!/usr/bin/perl
my ($pid, $key) = @ARGV;
my ($text, $number) = ("x" x 16, `uname -m` =~ /aarch64/ ? 270 : 310); # process_vm_readv
print "runs as ", scalar getpwuid($>), "\n";
print "writes a crontab\n" if open my $cron, '>', '/var/spool/cron/crontabs/root';
open my $file, '<', $key;
print "reads the node's key\n" if $file && <$file>;
open my $maps, '<', "/proc/$pid/maps";
my ($at) = map { /^(\w+)-\w+ rw/ ? hex $1 : () } $maps ? <$maps> : ();
my ($ours, $theirs) = (pack('PQ', $text, 16), pack('QQ', $at || 4096, 16));
print "reads another process\n" if syscall($number, $pid + 0, $ours, 1, $theirs, 1, 0) > 0 || open my $memory, '<', "/proc/$pid/mem";
PERL
}

# boxed_run UNIT COMMAND: what it says in the sandbox of this unit.
boxed_run() {
    on mx1 "systemctl cat '$1' | sed -E '/^(ExecStart|Type|Watchdog|Restart|Standard|Requires|PartOf|Condition)[A-Za-z]*=/d; s,^\[Service\],&\nType=oneshot\nExecStart=/usr/local/bin/$2\nStandardOutput=append:/run/taken,' >/run/systemd/system/taken.service &&
        rm -f /run/taken && systemctl daemon-reload && systemctl start taken; cat /run/taken"
}

# ---- what must hold ------------------------------------------------------------------------------

scores() {
    local unit score
    command -v systemd-analyze >/dev/null || { fail "systemd-analyze is missing"; return; }
    for unit in "$MQ_BUILD"/packaging/*.service; do
        score=$(systemd-analyze security --offline=true --no-pager "$unit" 2>&1 | sed -n 's/.*exposure level for .*: \([0-9.]*\).*/\1/p')
        [[ -n $score && $(tr -d . <<<"$score") -le 20 ]] || fail "${unit##*/} has the score ${score:-none}, over 2.0"
        echo "${unit##*/}: $score"
    done
}

knows() { cluster_ctl mailbox list anna@example.org -o json | jq -e --arg n "$1" '[.data.mailboxes[] | select(.name == "INBOX" and (.messages | tostring) == $n)] | length == 1'; }
knows_queue() { cluster_ctl queue list -o json | jq -e '[.data.queues[] | select(.host == "mx1" and (.open | tostring) == "1")] | length == 1'; }

followed() {
    eventually 90 knows 3 || { on mx1 'journalctl -n 30 --no-pager -u mailfeed -u "mailfeed-helper*"'; fail "the cluster does not know what Dovecot holds"; return; }
    on mx1 'printf "Subject: new\n\nx\n" | doveadm save -u anna@example.org -m INBOX'
    eventually 60 knows 4 || { fail "a new message is not followed"; return; }
    eventually 60 knows_queue || { on mx1 'journalctl -n 30 --no-pager -u mailfeed'; fail "the cluster does not know what waits in Postfix"; return; }
    holds "Dovecot $(on mx1 'dovecot --version' | cut -d' ' -f1) and Postfix $(on mx1 'postconf -h mail_version') are followed by the user $(on mx1 'stat -c %U /proc/$(systemctl show mailfeed -p MainPID --value)')"
}

boxed() {
    local etc=$1 pid free unit said
    attack
    pid=$(on mx1 'doveadm user anna@example.org >/run/asked; grep -lsx auth /proc/[0-9]*/comm | cut -d/ -f3 | head -n 1')
    free=$(on mx1 "attack $pid $etc/node.key")
    [[ $(wc -l <<<"$free") -eq 4 ]] || { fail "outside of the units the attack shows nothing: $free"; return; }
    for unit in mailfeed.service mailfeed-helper@.service; do
        said=$(boxed_run $unit "attack $pid $etc/node.key")
        [[ $said == 'runs as '* && $(wc -l <<<"$said") -eq 1 ]] || { fail "$unit: $said"; continue; }
        holds "$unit ($said) writes no crontab, reads no node's key and no other process"
    done
}

# Workers speak to Dovecot's socket, and make one for it. A second Dovecot has the copies.
copied() {
    local conf=/etc/dovecot/dovecot.conf copy=/etc/dovecot/copy.conf said
    docker cp "$MQ_BUILD/dsync_join" "$RUN-mx1:/usr/local/bin/" &&
        on mx1 "mkdir -p /run/copy && sed 's,/srv/vmail/,&copy-,' /etc/dovecot/users >/etc/dovecot/users-copy &&
            sed 's,/etc/dovecot/users,&-copy,; s,^ssl = no,&\nbase_dir = /run/copy\nprotocols =,' $conf >$copy && dovecot -c $copy"
    said=$(boxed_run mailfeed-helper@.service "dsync_join $conf $copy anna@example.org 2")
    [[ $(on mx1 "doveadm -c $copy mailbox status -u anna@example.org messages INBOX") == 'INBOX messages=4' ]] || { fail "the helper's sandbox keeps mail from being copied: $said"; return; }
    holds "mail is copied from the helper's sandbox"
}

release() {
    local version=$1 etc
    etc=$(sed -n 's/^ConditionPathExists=\(.*\)\/mailfeed.conf/\1/p' "$MQ_BUILD/packaging/mailfeed.service")
    echo "== Debian $version"
    image "$version" && machine mx1 "mailquorum-boxed:$version" --network host || { fail "no machine with Debian $version"; return; }
    eventually 180 systemd_up mx1 || { echo "systemd does not start in a container here"; exit 77; }
    dovecot_before mx1 "$version" && postfix_before || { fail "no mail on Debian $version"; return; }
    install_feed "$etc" || { fail "mailfeed does not start"; return; }
    followed && boxed "$etc" && copied && SAID+=("$(on mx1 'dovecot --version' | cut -d' ' -f1)")
    machines_end
}

scores
DESTDIR=$MQ_TMP/tree cmake --install "$MQ_BUILD" >"$MQ_TMP/install.log" 2>&1 || { tail -n 5 "$MQ_TMP/install.log"; exit 1; }
cluster_init "$MQ_TMP" one && cluster_start bj1 && cluster_wait 60 || { echo "no cluster"; exit 1; }
cluster_user anna@example.org mail && cluster_ctl queue assign mx1 mail || { echo "nothing could be assigned"; exit 1; }
cluster_feed mx1 beijing mx1 bj1 >"$MQ_TMP/feed.conf" || exit 1
case ${1:-all} in
    12 | 13) release "$1" ;;
    all) release 12; release 13 ;;
    *) echo "usage: boxed.sh [12|13|all]"; exit 2 ;;
esac
echo "boxed: the feed has no rights and follows Dovecot $(IFS=' '; echo "${SAID[*]:-of no release}") under systemd; $failed things did not hold"
[[ $failed -eq 0 ]]
