# shellcheck shell=bash
# two_sites.sh: two mail hosts that copy their mail to each other, beside a cluster of five nodes.
# For suites and proofs. Sourced, after cluster.sh and dovecot.sh.
#
#   two_sites_suite NAME          suite_begin, with a directory D for two_sites_start
#   two_sites_start DIR USER...   USER is NAME@beijing.test or NAME@shanghai.test, which is also the
#                                 home. Each site has a Dovecot with all users, and a mailfeed.
#                                 TWO_SITES_FEED has more lines for mailfeed.conf, and
#                                 TWO_SITES_DOVECOT is a command that prints more for dovecot.conf.
#                                 TWO_SITES_KINDS='2.3/maildir 2.4/mdbox' chooses version and format
#                                 for Beijing and Shanghai. TWO_SITES_UNPAIRED=yes: no [copy] to
#   two_sites_feed SITE           starts its mailfeed (again); the log is DIR/feed-SITE.log
#   two_sites_pair                clusterctl copy pair
#   two_sites_kinds SEED          four lines for TWO_SITES_KINDS: each pair of versions and each
#                                 format. Dovecot 2.4 beside 2.3 needs root and docker
#   two_sites_kill SITE           kill -9 of its mailfeed
#   two_sites_end                 stops all; for a trap
#   on SITE COMMAND...            with the Dovecot programs of this site
#   two_sites_dovecot SITE        starts its Dovecot again
#   at SITE ...                   doveadm there
#   deliver SITE USER N           N messages into the INBOX
#   mail_at SITE USER             all that a client could notice there, as sorted lines
#   mail_equal USER...            is that the same at both sites?
#   becomes_equal USER...         waits for that, and shows the difference if it stays
#   set_attributes SITE USER      a Sieve script, METADATA and an ACL (dovecot_attributes)
#   attributes_at SITE USER       prints them
#   all_mail_is_twice             does the record say so?
#   processor_ms PID...           that these processes and all their children have used
#   two_sites_kill_at SITE USER FOLDER SECONDS
#                                 waits until the user has a work folder whose name ends with the
#                                 pattern FOLDER, kills the feed there so long after, and starts it
#                                 again. Fails if the user's mend ends before
#   mended USER                   has the order to repair, restore or seed ended?
#   put FROM TO                   replaces a directory, which Dovecot may make again at any moment

. tests/lib/debian13.sh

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
    local site user kind kinds=${TWO_SITES_KINDS:-$(dovecot_version)/maildir}
    TWO_SITES=$1
    shift
    declare -gA TWO_SITES_PORT=() TWO_SITES_HINTS=() TWO_SITES_PID=() TWO_SITES_PATH=()
    cluster_init "$TWO_SITES" five || return 1
    # shellcheck disable=SC2086 # a list of names
    cluster_start $CLUSTER_NODES
    cluster_wait 60 home || return 1
    cluster_ctl config set users.shard '*@beijing.test=mail-beijing *@shanghai.test=mail-shanghai' \
        --confirm users.shard --reason 'both sites know all users' >/dev/null || return 1
    for site in beijing shanghai; do
        cluster_free_port && TWO_SITES_PORT[$site]=$CLUSTER_PORT || return 1
        cluster_free_port && TWO_SITES_HINTS[$site]=$CLUSTER_PORT || return 1
        kind=${kinds% *} kinds=${kinds#* } TWO_SITES_PATH[$site]=$PATH
        [[ ${kind%/*} == "$(dovecot_version)" ]] || TWO_SITES_PATH[$site]=$(debian13_dovecot):$PATH || return 1
        DOVECOT_HINTS=127.0.0.1:$CLUSTER_PORT DOVECOT_FORMAT=${kind#*/} DOVECOT_LINES=$(on $site "${TWO_SITES_DOVECOT:-true}") \
            on $site dovecot_start "$TWO_SITES/$site" || return 1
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
        CLUSTER_DELETIONS=${CLUSTER_DELETIONS:-hold} cluster_feed "mail-$site" "$site" "$site" $nodes
        printf '%s\n' '[dovecot]' "doveadm = $(on "$site" type -P doveadm)" "config = $DOVECOT_CONF" \
            "users_file = $DOVECOT_USERS_FILE" "sweep_interval = ${TWO_SITES_SWEEP:-2s}" \
            "hints = 127.0.0.1:${TWO_SITES_HINTS[$site]}" '[postfix]' 'enabled = no' \
            '[copy]' "listen = 127.0.0.1:${TWO_SITES_PORT[$site]}"
        [[ -n ${TWO_SITES_UNPAIRED:-} ]] || echo "to = $other@127.0.0.1:${TWO_SITES_PORT[$other]}"
        echo "${TWO_SITES_FEED:-}"
    } >"$file" 2>/dev/null
    "$CLUSTER_BIN/mailfeed" "$file" >>"$TWO_SITES/feed-$site.log" 2>&1 </dev/null &
    TWO_SITES_PID[$site]=$!
    disown
}

two_sites_pair() {
    cluster_ctl copy pair "beijing@localhost:${TWO_SITES_PORT[beijing]}" "shanghai@localhost:${TWO_SITES_PORT[shanghai]}" \
        --confirm beijing --reason test
}

two_sites_kinds() {
    local formats=(maildir sdbox mdbox) versions=("$(dovecot_version)") home copy n=$(($1 % 9))
    [[ ${versions[0]} == 2.3 && $(id -u) -eq 0 ]] && docker version >/dev/null 2>&1 && versions+=(2.4)
    for home in "${versions[0]}" "${versions[-1]}"; do
        for copy in "${versions[0]}" "${versions[-1]}"; do
            echo "$home/${formats[n % 3]} $copy/${formats[(n + $1 % 9 / 3) % 3]}"
            n=$((n + 1))
        done
    done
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

on() { PATH=${TWO_SITES_PATH[$1]} "${@:2}"; }
two_sites_dovecot() { on "$1" dovecot -c "$TWO_SITES/$1/dovecot.conf"; }
at() { on "$1" doveadm -c "$TWO_SITES/$1/dovecot.conf" "${@:2}"; }

deliver() {
    local i
    dovecot_use "$TWO_SITES/$1"
    for ((i = 0; i < $3; i++)); do
        printf 'From: li@example.org\nSubject: message %d\n\n%*s\n' "$i" $((RANDOM % 2000 + 1)) x | on "$1" dovecot_deliver "$2" || return 1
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

set_attributes() {
    echo "keep; # $RANDOM" | at "$1" sieve put -u "$2" -a filter &&
        at "$1" mailbox metadata set -u "$2" INBOX /private/comment "note $RANDOM" &&
        at "$1" acl set -u "$2" INBOX "user=friend$RANDOM" lookup read
}
attributes_at() {
    at "$1" sieve list -u "$2" && at "$1" sieve get -u "$2" filter &&
        at "$1" mailbox metadata get -u "$2" INBOX /private/comment && at "$1" -f flow acl get -u "$2" INBOX | sort
}

all_mail_is_twice() { [[ $(cluster_ctl status) =~ ^(OK|BLUE)\ all\ recorded\ mail\ exists\ at\ two\ sites ]]; }

processor_ms() {
    local pid each
    for pid in "$@"; do
        for each in "$pid" $(dovecot_descendants_ "$pid"); do cat "/proc/$each/stat" 2>/dev/null; done
    done | sed 's/.*) //' | awk -v hz="$(getconf CLK_TCK)" '{ t += $12 + $13 + $14 + $15 } END { printf "%d\n", t * 1000 / hz }'
}

mended() { cluster_ctl -o json home show "$1" | jq -e '.data.mend == null' >/dev/null; }
put() { until rm -rf "$2" && mv -T "$1" "$2"; do :; done 2>/dev/null; }

two_sites_kill_at() {
    local end=$((SECONDS + 40 * ${MQ_PATIENCE:-1})) top=$TWO_SITES/$1/home/$2/Maildir tries=0
    until compgen -G "$top/.mailquorum-work-$3" || compgen -G "$top/mailboxes/mailquorum-work-$3"; do
        if [[ $SECONDS -ge $end ]] || { ((++tries % 200 == 0)) && mended "$2"; }; then return 1; fi
        sleep 0.005
    done >/dev/null
    sleep "$4"
    two_sites_kill "$1"
    two_sites_feed "$1"
}
