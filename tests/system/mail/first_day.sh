#!/bin/bash
# what status, Nagios and lost-site say is true after each event of a first day with two mail hosts
#
# Two data centres have a Dovecot (virtual users, LMTP, Sieve, quota, a public namespace, and
# settings that expunge when somebody looks) and a Postfix each, and mail from before. The cluster
# is made from packaging/examples/three.ini, as docs/quickstart.md says. After each event
#   - the first line of `clusterctl status` says what is wrong, or that nothing is,
#   - `--nagios` has the state that fits,
#   - `report lost-site` counts the messages that Dovecot has at this site only,
# and on the way there no line is worse than the worse one of before and after: no false alarm.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=$MQ_BUILD/bin
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/postfix.sh
. tests/lib/mail_host.sh
. tests/lib/suite.sh
. tests/lib/members.sh
postfix_available || { echo "Postfix and root are needed"; exit 77; }
[[ $(dovecot_version) =~ ^2\.[34]$ ]] || { echo "Dovecot 2.3 or 2.4 is needed"; exit 77; }

declare -A FEED=() SITE=([mx1]=beijing [mx2]=shanghai) NODE=([mx1]=bj1 [mx2]=sh1)
FROZEN=''
# shellcheck disable=SC2086 # a list of pids
thaw() { [[ -z $FROZEN ]] || kill -CONT $FROZEN 2>/dev/null; FROZEN=''; }
freeze() { # PID, and all its children
    kill -STOP "$1" && FROZEN="$1 $(dovecot_descendants_ "$1")"
    # shellcheck disable=SC2086 # a list of pids
    kill -STOP $FROZEN 2>/dev/null
}
end_hosts() {
    local host
    thaw
    [[ ${#FEED[@]} -eq 0 ]] || kill "${FEED[@]}" 2>/dev/null
    for host in mx1 mx2; do
        [[ ! -f $HOST/$host/dovecot.conf ]] || dovecot_stop "$HOST/$host"
        postfix_stop "$HOST/$host-postfix"
    done
}
mail_host_begin mqfd end_hosts
STEPS=0 LINE='' SEEN=''
fail() {
    echo "FAILED: $*"
    tail -n 5 "$HOST"/mx?.log | cut -c1-300
    exit 1
}

# ---- the truth, from Dovecot ----

# The messages in the users' own mailboxes, by user and GUID. Of a Dovecot that does not run: those
# that it had before.
mail_of() {
    local host=$1 user
    dovecot_use "$HOST/$host"
    if [[ -z $FROZEN ]] && doveadm -c "$DOVECOT_CONF" user '*' >"$HOST/users-$host" 2>/dev/null && [[ -s $HOST/users-$host ]]; then
        while read -r user; do
            dovecot_adm -f tab fetch -u "$user" 'guid mailbox' all 2>/dev/null |
                awk -F'\t' -v user="$user" 'NR > 1 && $2 !~ /^Public/ { print user, $1 }'
        done <"$HOST/users-$host" | sort >"$HOST/mail-$host"
    fi
    cat "$HOST/mail-$host"
}
only_at() { # HOST OTHER
    comm -23 <(mail_of "$1") <(mail_of "$2") | wc -l
}

# ---- what is said ----

severity() { # of a first line
    case $1 in OK* | GREEN*) echo 0 ;; BLUE*) echo 1 ;; YELLOW*) echo 2 ;; ORANGE*) echo 3 ;; *) echo 4 ;; esac
}
look() {
    cluster_ctl status >"$HOST/status" 2>&1
    LINE=$(awk 'NR > 1 && !/^  / { exit } { sub(/^ */, ""); printf "%s ", $0 }' "$HOST/status")
    if [[ $SEEN != *"$LINE"* ]]; then SEEN+="$LINE"$'\n'; fi
}
lost_site() { cluster_ctl -o json report lost-site "$1" 2>/dev/null | jq -r '.data.totals.messages'; }
true_now() { # LINE STATE
    local nagios
    look
    nagios=$(cluster_ctl status --nagios)
    [[ $LINE =~ $1 && $nagios == "MAILQUORUM $2 - "* ]] &&
        [[ $(lost_site beijing) -eq $(only_at mx1 mx2) && $(lost_site shanghai) -eq $(only_at mx2 mx1) ]]
}
# A lead that moves home later would hide the counts of its shard for a second.
true_and_settled() { # LINE STATE
    local missing=nothing
    [[ $1 == ^ORANGE* ]] || missing=$(cluster_missing_ home)
    true_now "$@" && [[ $missing == nothing ]]
}

once() {
    echo "^YELLOW ([0-9]+ users are served. )?MAIL_ONCE:" \
        "$1 messages? [^ ]* exists? at one site only"
}

# after EVENT LINE STATE: LINE is a regular expression.
after() {
    local event=$1 before worst i line
    before=$(severity "$LINE") SEEN=''
    until_ 90 true_and_settled "$2" "$3" || {
        cat "$HOST/status"
        cluster_missing_ home
        cluster_ctl status --nagios
        fail "after \"$event\": wanted '$2' and $3; lost-site says $(lost_site beijing) and $(lost_site shanghai)," \
            "Dovecot says $(only_at mx1 mx2) and $(only_at mx2 mx1)"
    }
    for i in 1 ${MQ_FULL:+2 3}; do true_now "$2" "$3" || { cat "$HOST/status"; fail "after \"$event\" the truth does not last"; }; done
    worst=$(severity "$LINE")
    [[ $worst -ge $before ]] || worst=$before
    while IFS= read -r line; do
        [[ -z $line || $(severity "$line") -le $worst ]] || fail "a false alarm after \"$event\": $line"
    done <<<"$SEEN"
    STEPS=$((STEPS + 1))
    printf '%-34s %s\n' "$event" "$LINE"
}

# ---- two existing mail hosts ----

message() { printf 'From: a@example.org\r\nSubject: %s\r\n\r\ntext %s\r\n' "$1" "$RANDOM"; }
# Dovecot looks at its passwd-file once a second.
new_user() {
    local host
    for host in "${@:2}"; do
        dovecot_user "$HOST/$host" "$1"
        until_ 10 doveadm -c "$HOST/$host/dovecot.conf" user "$1" >/dev/null 2>&1 || fail "Dovecot of $host does not know $1"
    done
}
deliver() { # HOST USER, through its Postfix and by LMTP
    message hello | postfix_send "$HOST/$1-postfix" a@example.org "$2@example.org" && postfix_wait_idle "$HOST/$1-postfix" 20
}
# Every mailbox of the user, from mx1 to mx2, as a site copies them today.
copy() {
    local user
    for user in "$@"; do
        # doveadm tells its children by the environment which configuration is meant.
        doveadm -c "$HOST/mx1/dovecot.conf" backup -u "$user" "$(command -v env)" -i PATH="$PATH" \
            doveadm -c "$HOST/mx2/dovecot.conf" dsync-server -u "$user" || fail "doveadm backup of $user"
    done
}
plugins='mail_plugins = quota
plugin {
  quota = count:User quota
  quota_rule = *:storage=1G
  quota_vsizes = yes
  sieve = file:~/sieve;active=~/active.sieve
}
protocol lmtp {
  mail_plugins = quota sieve
}'
[[ $(dovecot_version) == 2.3 ]] || plugins='mail_plugins {
  quota = yes
}
quota "User quota" {
  quota_storage_size = 1G
}
sieve_script personal {
  path = ~/sieve
  active_path = ~/active.sieve
}
protocol lmtp {
  mail_plugins {
    sieve = yes
  }
}'
for host in mx1 mx2; do
    DOVECOT_PUBLIC=yes DOVECOT_TRAPS=yes DOVECOT_LINES="$plugins
$(dovecot_without_domains)" dovecot_start "$HOST/$host" || fail "Dovecot of $host"
    postfix_start "$HOST/$host-postfix" || fail "Postfix of $host"
    postfix_route "$HOST/$host-postfix" example.org "lmtp:inet:127.0.0.1:$DOVECOT_LMTP_PORT"
done
for user in anna bo chen; do new_user "$user" mx1 mx2; done
dovecot_use "$HOST/mx1"
echo 'require ["fileinto", "mailbox"]; fileinto :create "Lists"; keep;' | dovecot_adm sieve put -u bo -a lists
for user in anna bo chen; do
    deliver mx1 "$user" || fail "no mail for $user"
    dovecot_adm mailbox create -u "$user" Sent
    message sent | dovecot_adm save -u "$user" -m Sent
done
dovecot_adm mailbox create -u anna Public/News && message news | dovecot_adm save -u anna -m Public/News

# ---- the quickstart ----

sed -e '/^install_directory/d' packaging/examples/three.ini >"$HOST/topology.ini"
for node in bj1 sh1 wit1; do
    cluster_free_port || exit 1
    sed -i "s/^address = $node:7410/address = 127.0.0.1:$CLUSTER_PORT/" "$HOST/topology.ini"
done
"$CLUSTER_BIN/clusterctl" init --from "$HOST/topology.ini" --out "$HOST/mail-prod" >/dev/null || fail "clusterctl init"
CLUSTER_NODES='bj1 sh1 wit1'
cluster_use "$HOST/mail-prod"
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
cluster_ctl status --exit-when-healthy --timeout "${MQ_PATIENCE:-1}m" >/dev/null || fail "the cluster does not found itself"
# A slow machine must not turn the short stops below into outages (HOME_DOWN).
until_ 30 cluster_ctl config set copy.delay_max 30m --confirm copy.delay_max --reason test >/dev/null || fail "copy.delay_max"
start_feed() {
    "$CLUSTER_BIN/mailfeed" "$HOST/mail-prod/mail-$1/mailfeed.conf" >>"$HOST/$1.log" 2>&1 </dev/null &
    FEED[$1]=$!
    disown $!
}
look
for host in mx1 mx2; do
    # What differs from a host of its own: the servers are not where Debian has them.
    printf '[feed]\nuser = daemon\n[dovecot]\nconfig = %s\nsweep_interval = 1s\n[postfix]\nconfig_directories = %s\ninterval = 1s\n' \
        "$HOST/$host/dovecot.conf" "$HOST/$host-postfix/etc" >>"$HOST/mail-prod/mail-$host/mailfeed.conf"
    start_feed "$host"
done
after 'two mail hosts are attached' "$(once 7)" WARNING
copy anna bo chen
safe='all recorded mail exists at two sites'
after 'doveadm backup copies all mail' "$safe" OK

# ---- the day ----

deliver mx1 anna || fail "no mail for anna"
after 'anna gets a message' "$(once 1)" WARNING
copy anna
after 'it is copied' "$safe" OK

dovecot_stop "$HOST/mx1"
after 'Dovecot of mx1 is stopped' 'YELLOW .*Dovecot on mx1 does not answer' WARNING
dovecot -c "$HOST/mx1/dovecot.conf" || fail "Dovecot does not start again"
after 'it runs again' "$safe" OK
freeze "$(<"$HOST/mx1/run/master.pid")"
after 'Dovecot of mx1 is frozen' 'YELLOW .*mx1.*(Dovecot|look at all mailboxes)' WARNING
thaw
after 'it goes on' "$safe" OK

postfix_stop "$HOST/mx2-postfix"
after 'Postfix of mx2 is stopped' 'YELLOW .*Postfix on mx2 does not run' WARNING
postfix_start "$HOST/mx2-postfix" || fail "Postfix does not start again"
after 'it runs again' "$safe" OK

cluster_stop bj1
after 'node bj1 is stopped' '^ORANGE .*site beijing .*told to stop' WARNING
cluster_start bj1
after 'it runs again' "$safe" OK
kill -STOP "$(cluster_pid sh1)"
after 'node sh1 is frozen' '^ORANGE .*site shanghai' WARNING
kill -CONT "$(cluster_pid sh1)"
after 'it goes on' "$safe" OK

cluster_kill bj1 && rm -r "$CLUSTER_DIR/bj1/data" && cluster_start bj1
after 'the disk of bj1 has died' '^ORANGE .*bj1 has come back with an empty data directory' WARNING
follow_hint DISK_EMPTY >"$HOST/said" 2>&1 || fail "the hint does not help: $(<"$HOST/said")"
after 'the printed command replaces it' "$safe" OK
cluster_kill sh1
after 'the machine sh1 has died' '^ORANGE .*site shanghai' WARNING
# Each step is named by the one before.
names() { { "${@:2}" 2>&1 || true; } | tr -s '\n ' ' ' | grep -q -e "$1" || fail "${*:2} does not say $1"; }
names 'clusterctl member replace' cluster_ctl status
names 'add --ca DIR' cluster_ctl member replace sh1
names 'clusterctl join sh1.join' cluster_ctl member replace sh1 --ca "$CLUSTER_DIR/ca" --out "$HOST" --confirm sh1 --reason lost
rm -r "$CLUSTER_DIR/sh1"
names 'mailquorumd --config' "$CLUSTER_BIN/clusterctl" join "$HOST/sh1.join" --out "$CLUSTER_DIR/sh1"
cluster_start sh1
after 'a new machine joins' "$safe" OK

new_user dora mx1
deliver mx1 dora || fail "no mail for dora"
after 'dora comes, at one site' "$(once 1)" WARNING
new_user dora mx2
copy dora
after 'and at the other' "$safe" OK
sed -i '/^chen:/d' "$HOST/mx2/passwd" && dovecot_passwd_changed "$HOST/mx2"
rm -rf "$HOST/mx2/home/chen"
after 'chen is deleted at one site' "$(once 2)" WARNING

kill "${FEED[mx2]}"
cluster_kill sh1
dovecot_kill "$HOST/mx2"
postfix_kill "$HOST/mx2-postfix"
after 'shanghai is lost' '^ORANGE .*site shanghai' WARNING
cluster_start sh1
dovecot -c "$HOST/mx2/dovecot.conf" || fail "Dovecot does not start again"
postfix_start "$HOST/mx2-postfix" || fail "Postfix does not start again"
start_feed mx2
after 'it comes back' "$(once 2)" WARNING
echo "after $STEPS events of a first day status, Nagios and lost-site said what Dovecot says; no false alarm on the way"
