#!/bin/bash
# Accidents at home do not reach the copy, and everyday deletions do. Two real Dovecots are joined
# through the brake of the gate (node/bodies/brake.h). With MQ_TAPES=DIRECTORY, that directory gets
# the streams of all runs (tests/recorded/dsync).
# seconds: 60
set -uo pipefail
. tests/lib/suite.sh
. tests/lib/dovecot.sh
suite_begin brake clean
if [[ ! $(dovecot_version) =~ ^2\.[34]$ || $(id -u) -ne 0 ]]; then
    skip brake "Dovecot 2.3 or 2.4, and root for its socket, are needed"
    exit 0
fi
joint=$MQ_BUILD_ASAN/dsync_joint
dir=$(mktemp -d /tmp/mqbrake.XXXXXX)
chmod 755 "$dir"
home=$dir/home copy=$dir/copy
clean() {
    dovecot_stop "$home"
    dovecot_stop "$copy"
    rm -rf "$dir"
}
dovecot_start "$home" || exit 1
dovecot_start "$copy" || exit 1

at() { # SITE COMMAND...: doveadm of the home or the copy
    local conf=$1/dovecot.conf
    shift
    doveadm -c "$conf" "$@"
}
listing() { at "$1" -f tab fetch -u "$user" 'mailbox uid guid flags size.physical' all | sort; }
same() { diff <(listing "$home") <(listing "$copy"); }
kept() { diff "$dir/kept" <(listing "$copy"); }

serial=0
mail() { # FOLDER N: so many messages arrive at home
    local maildir=$home/home/$user/Maildir i
    [[ $1 == INBOX ]] || { at "$home" mailbox create -u "$user" "$1" 2>/dev/null; maildir+=/.$1; }
    mkdir -p "$maildir"/{cur,new,tmp}
    for ((i = 0; i < $2; i++)); do
        printf 'Subject: %s\n\n.\nCe\t1\n..\n.' $((++serial)) \
            >"$maildir/new/$EPOCHSECONDS.M${serial}P1.home"
    done
    chown -R "$DOVECOT_MAIL_UID:$DOVECOT_MAIL_GID" "$home/home/$user"
}

# What the record has at home: what Dovecot there says now.
record() {
    at "$home" -f tab mailbox status -u "$user" 'messages uidnext guid' '*' |
        awk -F '\t' 'NR > 1 { print $4, $2, $3 }' | LC_ALL=C sort >"$dir/record"
}
run() { # [held]: sets `end`, and the state for the next run
    local said tape=
    [[ -z ${MQ_TAPES:-} ]] || tape=$MQ_TAPES/$user.$((++tapes))
    said=$("$joint" "$home/run/doveadm-server" "$copy/run/doveadm-server" "$user" "$state" \
        "${1:--}" ${tape:+"$tape"} <"$dir/record")
    echo "$said"
    end=${said%% *} state=''
    [[ $end != done ]] || state=${said#* }
}
first() { # USER FOLDER...: a new user with 30 messages in each folder, and his copy
    user=$1 state='' tapes=0
    shift
    local site folder
    for site in "$home" "$copy"; do
        dovecot_user "$site" "$user"
        until_ 10 at "$site" user "$user" || return # it looks at its users once a second
    done
    for folder; do mail "$folder" 30; done
    record
    run && run && [[ $end == done ]] && same && listing "$copy" >"$dir/kept"
}
expunge() { at "$home" expunge -u "$user" mailbox "$@"; }

everyday() {
    first everyday INBOX Trash || return
    expunge INBOX uid 3:7
    mail INBOX 2
    run
    [[ $end == done ]] && same || return # the record is a moment old
    expunge Trash all
    run
    [[ $end == ended ]] || return
    record
    run
    [[ $end == done ]] && same
}

fetched() {
    first fetched INBOX || return
    mail INBOX 20
    expunge INBOX all
    run
    [[ $end == ended ]] && kept || return
    record
    run
    [[ $end == done ]] && same
}

# Each of them deletes 5 messages, and the record never learns of it.
in_a_row() {
    local folder
    first row A B C INBOX || return
    for folder in A B C INBOX; do
        expunge $folder uid 1:5
        run
    done
    [[ $(listing "$copy" | grep -c .) -ge 112 ]] # 120 and the title, less BRAKE_SLACK
}

damaged() { # FILE...: with and without a state
    rm -rf "$@"
    mail INBOX 1
    run
    [[ $end == ended || $end == failed ]] && kept || return
    run
    [[ $end == ended ]] && kept
}

held_and_released() {
    record
    run held
    [[ $end == done ]] || return
    mail INBOX 2
    at "$home" flags add -u "$user" '\Flagged' mailbox INBOX uid 31
    expunge INBOX uid 30
    run held
    [[ $end == done && $(listing "$copy" | grep -c INBOX) -eq 33 ]] || return
    record
    mail INBOX 1
    run
    [[ $end == ended ]] || return # the state would hide the deletions
    run
    [[ $end == done ]] && same
}

messages_gone() {
    first messages INBOX || return
    damaged $(find "$home/home/$user/Maildir" -name '*P1.home*' | sort | head -n 15) &&
        held_and_released
}

messages_and_index_gone() {
    first index INBOX || return
    damaged "$home/home/$user"/Maildir/dovecot.index* \
        $(find "$home/home/$user/Maildir" -name '*P1.home*' | sort | head -n 15) &&
        held_and_released
}

folder_deleted() {
    first folder INBOX Work || return
    at "$home" mailbox delete -u "$user" Work
    run
    [[ $end == ended ]] && kept || return
    record
    run
    [[ $end == done ]] && same
}

layout_lost() {
    first layout INBOX A B || return
    rm -rf "$home/home/$user"/Maildir/{.A,.B,dovecot.list*,dovecot.mailbox*}
    run
    [[ $end == done ]] && kept || return
    record
    state=''
    run
    [[ $end == done ]] && kept
}

name_again() { # [held]
    first "again$1" INBOX Work || return
    at "$home" mailbox delete -u "$user" Work
    mail Work 2
    record
    run "$1"
    [[ $end == done ]] || return
    diff <(listing "$home" | grep Work) <(listing "$copy" | grep $'^Work\t') || return
    [[ $(listing "$copy" | grep -c '^Work-') -eq 30 ]] || return
    state=''
    run
    [[ $end == done ]] && same
}

inbox_replaced() {
    first inbox INBOX || return
    mv "$home/home/$user/Maildir" "$home/home/$user/away"
    mail INBOX 2
    record
    run
    run
    [[ $end == ended ]] && kept || return
    rm -rf "$home/home/$user/Maildir"
    mv "$home/home/$user/away" "$home/home/$user/Maildir"
    mail INBOX 1
    record
    run
    [[ $end == done ]] && same
}

check "a few deletions pass at once, and an emptied Trash when the record has it" everyday
check "an INBOX that POP3 has emptied is emptied when the record has it" fetched
check "many runs with one record add up to no large loss" in_a_row
check "half of the messages are removed: the copy keeps them until they are released" messages_gone
check "the same, with the index" messages_and_index_gone
check "a deleted folder is deleted when the record has it" folder_deleted
check "a lost layout leaves the copy alone" layout_lost
check "the name of a deleted folder is used again" name_again ""
check "the same, while deletions are held" name_again held
check "an empty INBOX in place of the old one is not copied" inbox_replaced
check "neither Dovecot has logged an error of dsync" \
    bash -c "! grep -E 'dsync.*Error|Panic' '$home/dovecot.log' '$copy/dovecot.log'"
