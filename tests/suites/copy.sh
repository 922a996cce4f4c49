#!/bin/bash
# copy: mail goes from the Dovecot of one store to that of another, and the check before it.
# seconds: 45
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${CLUSTER_BIN:-$MQ_BUILD_ASAN/bin}
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/suite.sh
D=$(mktemp -d /tmp/mqcp.XXXXXX)
chmod 711 "$D" # Dovecot has users of its own
RANDOM=$((${MQ_SEED:-1} % 32768))
FEEDS=()

clean_up() {
    local store
    [[ ${#FEEDS[@]} -eq 0 ]] || kill "${FEEDS[@]}" 2>/dev/null
    cluster_cleanup
    for store in home copy; do [[ ! -f $D/$store/dovecot.conf ]] || dovecot_stop "$D/$store"; done
    rm -rf "$D"
}
suite_begin copy clean_up
if [[ ! $(dovecot_version) =~ ^2\.[34]$ ]]; then
    skip copy "Dovecot 2.3 or 2.4 is needed"
    exit 0
fi

at() { doveadm -c "$D/$1/dovecot.conf" "${@:2}"; }

# join USER RUNS [early]: what the runs said is in $D/said.
join() { "$MQ_BUILD_ASAN/dsync_join" "$D/home/dovecot.conf" "$D/copy/dovecot.conf" "$@" >"$D/said"; }

# All that a client could notice, of all mailboxes.
mail_of() {
    at "$1" fetch -u "$2" 'mailbox uid guid flags date.received size.physical' all
    at "$1" -f flow mailbox status -u "$2" 'guid uidvalidity uidnext messages' '*'
    at "$1" mailbox list -s -u "$2"
}
equal() {
    mail_of home "$1" >"$D/home.mail"
    mail_of copy "$1" | diff "$D/home.mail" - && [[ -s $D/home.mail ]]
}

# ---- dsync by Dovecot's own socket ---------------------------------------------------------------

# fill USER N: a mailbox with N messages
fill() {
    local i
    mkdir -p "$D/new/"{new,cur,tmp}
    for ((i = 0; i < $2; i++)); do
        printf 'From: bo@example.org\nSubject: message %d\n\nNumber %d.\n' "$i" "$i" >"$D/new/new/$i"
    done
    chmod -R a+rwX "$D/new"
    at home import -u "$1" "maildir:$D/new" '' all
}
new_mail_is_copied() { join anna 1 && [[ $(at copy mailbox status -u anna messages INBOX) == 'INBOX messages=200' ]] && equal anna; }

changes_are_copied() {
    at home flags add -u anna '\Seen Urgent' mailbox INBOX uid 1:50 && at home expunge -u anna mailbox INBOX uid 60:69 &&
        at home mailbox create -s -u anna Work && at home move -u anna Work mailbox INBOX uid 70:79 && join anna 2 && equal anna
}

# Without a state each run lists every message.
the_state_saves_bytes() {
    local -a bytes
    join anna 2 && mapfile -t bytes < <(sed -n 's/ bytes$//p' "$D/said")
    echo "${bytes[*]}"
    [[ ${#bytes[@]} -eq 2 && ${bytes[1]} -lt $((bytes[0] / 2)) ]]
}

# The copy counts each message that it gets, and the home each command. So flags can close the gap.
modseq() { at "$1" -f flow mailbox status -u anna highestmodseq Few | sed 's/.*=//'; }
flags_hide_behind_equal_totals() {
    local flags=('\Seen' '\Answered' '\Flagged' '\Draft') i gap
    at home mailbox create -u anna Few && at home copy -u anna Few mailbox INBOX uid 1:10 && join anna 1 &&
        gap=$(($(modseq copy) - $(modseq home))) || return 1
    for ((i = 0; i < gap; i++)); do at home flags replace -u anna "${flags[i % 4]}" mailbox Few uid 1; done
    SUITE_NOTE=", HIGHESTMODSEQ $(modseq home) and $(modseq copy)"
    join anna 1 && equal anna
}

unknown_users_are_named() {
    ! join only-copy 1 && grep -x 'home no_user. Dovecot does not know this user' "$D/said" &&
        ! join only-home 1 && grep -x 'copy no_user. Dovecot does not know this user' "$D/said"
}

no_command_is_taken() { ! join anna 1 early && cat "$D/said" && ! at copy mailbox list -u anna | grep SMUGGLED && join anna 1 && equal anna; }
nothing_is_left() { ! ls -d "$D"/*/run/mailfeed-*; }

for store in home copy; do
    dovecot_start "$D/$store" && dovecot_user "$D/$store" anna && dovecot_user "$D/$store" "only-$store" || exit 1
done
fill anna 200 || exit 1
check "new mail is copied" new_mail_is_copied
check "flags, expunges, moves and folders are copied" changes_are_copied
check "the next run uses the state of the last" the_state_saves_bytes
check "a run without a state copies flags, although the totals are equal" flags_hide_behind_equal_totals
check "a user whom one Dovecot does not know is named" unknown_users_are_named
check "Dovecot takes no command from the feed" no_command_is_taken
check "no socket is left" nothing_is_left

# ---- clusterctl copy check -----------------------------------------------------------------------

# Nothing is copied yet: no feed has [copy].
feed() { # STORE SITE
    dovecot_use "$D/$1"
    {
        cluster_feed "mx-$1" "$2" "$1" bj1 &&
            printf '[dovecot]\nconfig = %s\nusers_file = %s\nsweep_interval = 1s\n[postfix]\nenabled = no\n' \
                "$DOVECOT_CONF" "$DOVECOT_USERS_FILE"
    } >"$D/$1.feed" || return 1
    "$CLUSTER_BIN/mailfeed" "$D/$1.feed" >"$D/$1.log" 2>&1 </dev/null &
    FEEDS+=($!)
    disown
}
attach_both() {
    cluster_init "$D" one && cluster_start bj1 && cluster_wait 30 && feed home beijing && feed copy shanghai
}

# configure STORE QUOTA [all]: also ACLs, metadata and Sieve. doveadm reads this at once. The plugin
# for Sieve need not be installed, because this test does not deliver by LMTP.
configure() {
    local conf=$D/$1/dovecot.conf
    [[ -f $conf.plain ]] || cp "$conf" "$conf.plain"
    cp "$conf.plain" "$conf"
    if [[ $(dovecot_version) == 2.3 ]]; then
        printf 'mail_plugins = quota\nplugin {\n  quota = count:User quota\n  quota_vsizes = yes\n  quota_rule = *:storage=%s\n}\n' "$2"
        [[ $# -eq 2 ]] || printf 'mail_plugins = acl quota\nplugin {\n  acl = vfile\n}\nmail_attribute_dict = file:%%h/attributes\nprotocol lmtp {\n  mail_plugins = sieve\n}\n'
    else
        printf 'mail_plugins {\n  quota = yes\n}\nquota "User quota" {\n  quota_storage_size = %s\n}\n' "$2"
        [[ $# -eq 2 ]] || printf 'mail_plugins {\n  acl = yes\n}\nacl_driver = vfile\nmail_attribute {\n  dict file {\n    path = ~/attributes\n  }\n}\nprotocol lmtp {\n  mail_plugins {\n    sieve = yes\n  }\n}\n'
    fi >>"$conf"
}

# finds CODE OBJECT...: the command ends with this code, and its findings are about these.
finds() {
    local code=0
    cluster_ctl -o json copy check >"$D/check" || code=$?
    [[ $code -eq $1 && $(jq -r '[.messages[].object] | sort | join(" ")' "$D/check") == "${*:2}" ]]
}
what_would_be_lost_is_found() {
    configure home 2G all && configure copy 1G && until_ 60 finds 10 acl metadata quota sieve users
    cluster_ctl copy check
    grep 'copied: only-home' "$D/check"
}
a_clean_pair_passes() {
    configure home 1G && dovecot_user "$D/home" only-copy && dovecot_user "$D/copy" only-home && until_ 60 finds 0
}
a_name_alone_is_no_user() {
    dovecot_user "$D/home" late && echo late >>"$D/copy/users" && until_ 60 finds 10 users &&
        sed -i '/^late$/d' "$D/copy/users" && dovecot_user "$D/copy" late && until_ 60 finds 0
}

dovecot_use "$D/home" && echo 'Subject: hello' | dovecot_deliver only-home && attach_both || exit 1
check "what a copy would lose is found before anything is copied" what_would_be_lost_is_found
check "two mail hosts that are configured alike pass the check" a_clean_pair_passes
check "a user whom Dovecot gets later than the list of users is found then" a_name_alone_is_no_user
