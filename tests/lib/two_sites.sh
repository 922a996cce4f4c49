# shellcheck shell=bash
# two_sites.sh: two mail hosts that copy their mail to each other, beside a cluster of five nodes.
# Only members/restore.sh still uses it. Sourced, after cluster.sh and dovecot.sh.
#
#   two_sites_suite NAME          suite_begin, with a directory D for two_sites_start
#   two_sites_start DIR USER...   USER is NAME@beijing.test or NAME@shanghai.test, which is also the
#                                 home. Each site has a Dovecot with all users, and a mailfeed.
#   two_sites_feed SITE           starts its mailfeed (again); the log is DIR/feed-SITE.log
#   two_sites_kill SITE           kill -9 of its mailfeed
#   two_sites_end                 stops all; for a trap
#   at SITE ...                   doveadm there
#   deliver SITE USER N           N messages into the INBOX
#   mail_at SITE USER             all that a client could notice there, as sorted lines
#   mail_equal USER...            is that the same at both sites?
#   becomes_equal USER...         waits for that, and shows the difference if it stays
#   all_mail_is_twice             does the record say so?

two_sites_suite() {
    D=$(mktemp -d /tmp/mqts.XXXXXX)
    chmod 711 "$D" # Dovecot has users of its own
    TWO_SITES=$D RANDOM=$((${MQ_SEED:-1} % 32768))
    echo "seed ${MQ_SEED:-1}"
    suite_begin "$1" two_sites_suite_end_
    if [[ ! $(dovecot_version) =~ ^2\.[34]$ ]] || ! command -v jq >/dev/null; then
        skip "$1" "Dovecot 2.3 or 2.4 and jq are needed"
        exit 0
    fi
}

two_sites_suite_end_() {
    [[ $SUITE_FAILED -eq 0 ]] || two_sites_logs
    two_sites_end
    rm -rf "$D"
}

two_sites_logs() {
    local site
    for site in beijing shanghai; do
        grep -v 'event=feed.status\|full_compare' "$TWO_SITES/feed-$site.log" | tail -n 30
        grep 'Error\|Fatal\|Panic' "$TWO_SITES/$site/dovecot.log" | tail -n 15
    done
}

two_sites_start() {
    local site user
    TWO_SITES=$1
    shift
    declare -gA TWO_SITES_PORT=() TWO_SITES_HINTS=() TWO_SITES_PID=()
    cluster_init "$TWO_SITES" five || return 1
    # shellcheck disable=SC2086 # a list of names
    cluster_start $CLUSTER_NODES
    cluster_wait 60 home || return 1
    cluster_ctl config set users.shard '*@beijing.test=mail-beijing *@shanghai.test=mail-shanghai' \
        --confirm users.shard --reason 'both sites know all users' >/dev/null || return 1
    for site in beijing shanghai; do
        cluster_free_port && TWO_SITES_PORT[$site]=$CLUSTER_PORT || return 1
        cluster_free_port && TWO_SITES_HINTS[$site]=$CLUSTER_PORT || return 1
        DOVECOT_CONF_D=yes dovecot_start "$TWO_SITES/$site" || return 1
        for user in "$@"; do dovecot_user "$TWO_SITES/$site" "$user"; done
    done
    for site in beijing shanghai; do two_sites_feed "$site" || return 1; done
}

two_sites_feed() {
    local site=$1 other=shanghai nodes='bj1 bj2' file=$TWO_SITES/feed-$1.conf
    [[ $site == beijing ]] || { other=beijing nodes='sh1 sh2'; }
    dovecot_use "$TWO_SITES/$site"
    {
        # shellcheck disable=SC2086 # a list of names
        CLUSTER_DELETIONS=hold cluster_feed "mail-$site" "$site" "$site" $nodes
        printf '%s\n' '[dovecot]' "doveadm = $(type -P doveadm)" "config = $DOVECOT_CONF" \
            "users_file = $DOVECOT_USERS_FILE" "sweep_interval = 2s" \
            "hints = 127.0.0.1:${TWO_SITES_HINTS[$site]}" '[postfix]' 'enabled = no' \
            '[copy]' "listen = 127.0.0.1:${TWO_SITES_PORT[$site]}"
        printf '[feed]\nstate_directory = %s\n[copy]\n' "$TWO_SITES/state-$site"
        echo "to = $other@127.0.0.1:${TWO_SITES_PORT[$other]}"
        echo "kept_directory = $TWO_SITES/$site/kept"
    } >"$file" 2>/dev/null
    "$CLUSTER_BIN/mailfeed" configure --yes "$file" >/dev/null || return 1
    "$CLUSTER_BIN/mailfeed" "$file" >>"$TWO_SITES/feed-$site.log" 2>&1 </dev/null &
    TWO_SITES_PID[$site]=$!
    disown
}

two_sites_kill() { kill -KILL "${TWO_SITES_PID[$1]}" 2>/dev/null; }

two_sites_end() {
    local site
    for site in beijing shanghai; do
        [[ -z ${TWO_SITES_PID[$site]:-} ]] || kill "${TWO_SITES_PID[$site]}" 2>/dev/null
        [[ ! -f $TWO_SITES/$site/dovecot.conf ]] || dovecot_stop "$TWO_SITES/$site"
    done
    cluster_cleanup
}

at() { doveadm -c "$TWO_SITES/$1/dovecot.conf" "${@:2}"; }

deliver() {
    local i
    dovecot_use "$TWO_SITES/$1"
    for ((i = 0; i < $3; i++)); do
        printf 'From: li@example.org\nSubject: message %d\n\n%*s\n' "$i" $((RANDOM % 2000 + 1)) x | dovecot_deliver "$2" || return 1
    done
}

mail_at() {
    at "$1" -f tab fetch -u "$2" 'mailbox uid guid flags date.received size.physical' all |
        perl -F'\t' -lane '$F[3] = join " ", sort grep { $_ ne "\\Recent" } split / /, $F[3]; print join "\t", @F' | sort
    # After a kill, Dovecot may say that a folder without mail of its own does not exist.
    at "$1" -f tab mailbox status -u "$2" 'guid uidvalidity uidnext messages' '*' 2>/dev/null | sort
    at "$1" mailbox list -s -u "$2" | sort
}

mail_equal() {
    local user
    for user in "$@"; do diff <(mail_at beijing "$user" 2>&1) <(mail_at shanghai "$user" 2>&1) || return 1; done
}

becomes_equal() { until_ 90 mail_equal "$@" >/dev/null || mail_equal "$@"; }

all_mail_is_twice() {
    local twice='^(OK|BLUE) (.* served, and )?all recorded mail exists at two sites'
    [[ $(cluster_ctl status) =~ $twice ]]
}
