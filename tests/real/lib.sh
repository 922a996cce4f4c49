# shellcheck shell=bash
# lib.sh: what the cases in this folder may call. tests/real/run.sh starts a cluster, and runs each
# case in a shell of its own.
#
# A case is tests/real/NAME.sh. Its first line is `# shellcheck shell=bash`, its second says what
# it proves. A line `# needs: 2.4` (or 2.3) keeps it from the other Dovecot, `# needs: Postfix`
# from a machine without one, and `# needs: mounts` from a container that may not mount. It starts
# a Dovecot as a real site has it, fills it, starts a feed, and states what the node shall hold.
# `fail` ends it. At its end the mail store must be as it was when the feed came.
#
# All cases of a run share the cluster, and so the names of users: call them $CASE, or
# $CASE-something.
#
#   site [LINES]          starts a Dovecot of its own with these lines behind the common
#                         configuration (tests/lib/dovecot.sh). $DOVECOT is its version, 2.3 or 2.4.
#                         Set SEPARATOR before, if the site's is not /
#   site_user [USER...]   makes them known to Dovecot and to the cluster; without names: $CASE
#   site_mail USER FOLDER [N [FLAG...]]   saves N messages (1) into the folder, which is made if
#                                         need be
#   site_feed [LINES]     starts mailfeed, with these lines in its section [dovecot]; from here on
#                         the mail store must not change
#   site_feed_stop        ends it; site_feed starts it again
#   site_postfix [LINES]  starts a Postfix of its own in $HOST/p, with these lines in main.cf, and a
#                         sink that takes mail. Mail for ok.test goes there, and mail for slow.test
#                         waits
#   site_feed_postfix [LINES]   as site_feed; mailfeed follows this Postfix, too
#   site_queue TO...      sends a message to these addresses, and sets ID: its name in the queue
#   fate_is ID STATE      waits until the node says this of a message: its outcome, or its state
#   site_changes          call it after the case itself has changed the mail store, while the feed
#                         runs
#   holds USER ['FOLDER N'...]   waits until the node holds these folders with so many messages, and
#                         says of each folder and message what doveadm says: GUID, UID, flags, size,
#                         date. Folders have / as separator
#   folders_are USER ['FOLDER N'...]   does the node hold these folders now? For cases in which it
#                         cannot hold all that doveadm says
#   says TEXT             waits until `clusterctl status` says this (a regular expression)
#   says_not TEXT         waits until it does not
#   no_problem            waits for two more sweeps, in which the feed complains of nothing
#   logs TEXT             waits until the feed's log has it
#   fail WHY              ends the case

fail() {
    echo "$*"
    [[ ! -f $HOST/feed.log ]] || grep -v event=feed.status "$HOST/feed.log" | tail -n 12 | cut -c1-500
    exit 1
}

site() {
    DOVECOT_LINES=${1:-} dovecot_start "$HOST/d" || fail "Dovecot does not start"
}

site_user() {
    local user
    for user in "${@:-$CASE}"; do
        dovecot_user "$HOST/d" "$user"
        until_ 5 dovecot_adm user "$user" >/dev/null 2>&1
        cluster_user "$user" mail || fail "user $user"
    done
}

site_mail() {
    local user=$1 folder=$2 n=${3:-1} i
    [[ $folder == INBOX ]] || dovecot_adm mailbox create -u "$user" "$folder" 2>/dev/null
    for ((i = 1; i <= n; i++)); do
        printf 'From: a@example.org\r\nSubject: %s %d\r\n\r\n%*s\r\n' "$folder" "$i" $((RANDOM % 300 + 1)) x |
            dovecot_adm save -u "$user" -m "$folder" || fail "no message for $user in $folder"
    done
    [[ $# -le 3 ]] || dovecot_adm flags add -u "$user" "${*:4}" mailbox "$folder" all || fail "no flags in $folder"
}

site_feed() {
    {
        cluster_feed "$CASE" beijing "$CASE" bj1
        printf 'lease_ttl = 3s\n'
        [[ ${1:-} == *'[postfix]'* ]] || printf '[postfix]\nenabled = no\n'
        printf '[dovecot]\nconfig = %s\nsweep_cpu = 100\n' "$DOVECOT_CONF"
        [[ ${1:-} == *sweep_interval* ]] || printf 'sweep_interval = 1s\n'
        [[ ${1:-} == *users_file* || ${1:-} == *iterate* ]] || printf 'users_file = %s\n' "$DOVECOT_USERS_FILE"
        [[ ${1:-} == *pull_deadline* ]] || printf 'pull_deadline = %ds\n' $((30 * ${MQ_PATIENCE:-1}))
        printf '%s\n' "${1:-}"
    } >"$HOST/feed.conf"
    site_changes
    MQ_LOG_TIME=1 "$CLUSTER_BIN/mailfeed" "$HOST/feed.conf" >>"$HOST/feed.log" 2>&1 </dev/null &
    feed=$!
}

site_feed_stop() {
    [[ -n $feed ]] || return 0
    kill "$feed" 2>/dev/null
    wait "$feed" 2>/dev/null
    feed=''
}

site_postfix() {
    POSTFIX_EXTRA=${1:-} postfix_start "$HOST/p" && postfix_closed_port && postfix_sink_start "$HOST/ok" ||
        fail "Postfix does not start"
    postfix_route "$HOST/p" ok.test "smtp:[127.0.0.1]:$POSTFIX_SINK_PORT"
    postfix_route "$HOST/p" slow.test "smtp:[127.0.0.1]:$POSTFIX_CLOSED_PORT"
}

site_feed_postfix() {
    site_feed "[postfix]
interval = 1s
config_directories = $HOST/p/etc
${1:-}"
    cluster_ctl queue assign "$CASE" mail >/dev/null
}

site_queue() {
    local before
    before=$(postfix_ids "$HOST/p")
    echo 'Subject: x' | postfix_send "$HOST/p" s@src.test "$@" || fail "Postfix takes no mail"
    until_ 5 new_id_ "$before"
}

# A listing can miss a message that moves between two queues, or show it twice.
new_id_() { ID=$(postfix_ids "$HOST/p" | grep -vxF "$1" | sort -u) && [[ -n $ID ]]; }

site_changes() { mail_store "$HOST/d/home" >"$HOST/before"; }

site_end_() {
    site_feed_stop
    postfix_sink_stop "$HOST/ok"
    [[ ! -d $HOST/p ]] || postfix_stop "$HOST/p"
    [[ ! -d $HOST/out ]] || postfix_stop "$HOST/out"
}

# run_case FILE: in a shell of its own.
run_case() (
    CASE=$(basename "$1" .sh) SEPARATOR=/ feed=''
    DOVECOT=$(dovecot_version)
    unset CLUSTER_NODES # the end of a case does not end the cluster
    mail_host_begin mqr site_end_
    # shellcheck source=/dev/null
    . "$1" || fail "the case ended with $?"
    site_feed_stop
    mail_store "$HOST/d/home" >"$HOST/after"
    cmp -s "$HOST/before" "$HOST/after" || {
        diff "$HOST/before" "$HOST/after" | head -n 8
        fail "the mail store changed while the feed ran"
    }
)

# ---- what must hold ----

folders_are() {
    local user=$1
    shift
    printf '%s\n' "$@" | sort >"$HOST/expected"
    cluster_ctl -o json --node bj1 --local mailbox list "$user" 2>/dev/null | jq -r '.data.mailboxes[] | "\(.name) \(.messages)"' | sort >"$HOST/folders"
    cmp -s "$HOST/expected" "$HOST/folders"
}

holds() {
    local user=$1
    until_ 20 folders_are "$@" || { diff "$HOST/expected" "$HOST/folders"; fail "the node holds other folders of $user (>) than it should (<)"; }
    MAIL_SEPARATOR=$SEPARATOR mail_same "$HOST" 20 bj1 -- "$user" || fail "the record of $user"
}

fate_() { cluster_ctl -o json queue show "$CASE" "$1" 2>/dev/null | jq -r '.data.items[0] | if .closed then .outcome else .state end'; }
fate_equals_() { [[ $(fate_ "$1") == "$2" ]]; }
fate_is() { until_ 20 fate_equals_ "$@" || fail "$1 is $(fate_ "$1"), not $2: $(grep " $1: " "$HOST/p/log/mail.log")"; }

status_says_() {
    cluster_ctl status -o wide >"$HOST/status" 2>&1
    tr -s ' \n' ' ' <"$HOST/status" | grep -qE -- "$1"
}
status_lacks_() { ! status_says_ "$1"; }
says_not() { until_ 20 status_lacks_ "$1" || { cat "$HOST/status"; fail "clusterctl status goes on saying: $1"; }; }
says() { until_ 20 status_says_ "$1" || { cat "$HOST/status"; fail "clusterctl status does not say: $1"; }; }

sweeps_() { grep -o 'event=feed.status sweep=[0-9]*' "$HOST/feed.log" | tail -n 1 | grep -o '[0-9]*$' || echo 0; }
swept_() { [[ $(sweeps_) -ge $1 ]]; }
no_problem() {
    local from
    from=$(wc -l <"$HOST/feed.log")
    until_ 30 swept_ $(($(sweeps_) + 2)) || fail "no sweep ended"
    ! tail -n +$((from + 1)) "$HOST/feed.log" | grep -E 'event=feed\.(visit|sweep_listing|mailbox)_failed|event=feed\.(listing_incomplete|mailbox_skipped|user_refused)' ||
        fail "the feed goes on complaining"
}

logged_() { grep -qE -- "$1" "$HOST/feed.log"; }
logs() { until_ 20 logged_ "$1" || fail "the feed's log has no line like: $1"; }
