#!/bin/bash
# mend: copy restore, repair and seed make home and copy equal again, and lose nothing.
# seconds: 130
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${CLUSTER_BIN:-$MQ_BUILD_ASAN/bin}
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/two_sites.sh
. tests/lib/suite.sh
two_sites_suite mend
ANNA=anna@beijing.test BO=bo@beijing.test CHEN=chen@beijing.test DORA=dora@beijing.test
formats=(maildir sdbox mdbox)
: "${TWO_SITES_KINDS:=$(dovecot_version)/${formats[RANDOM % 3]}}"
echo "stores: $TWO_SITES_KINDS"
TWO_SITES_DOVECOT=dovecot_attributes TWO_SITES_FEED=$'[feed]\nlease_ttl = 2s'
two_sites_start "$D" $ANNA $BO $CHEN $DORA || exit 1

ids() { at "$1" -f tab fetch -u "$2" "$3" all | sort; } # SITE USER FIELDS: of each message
has_all() { ! comm -13 <(ids "$1" "$2" "$3") "$4" | grep .; } # and a FILE with such lines
nothing_twice() { ! ids beijing "$1" 'mailbox guid' | uniq -d | grep .; }
no_work_folder() { ! { at beijing mailbox list -u "$1" && at shanghai mailbox list -u "$1"; } | grep mailquorum; }
order() { cluster_ctl copy "$1" "$2" --confirm "$2" --reason test; }
plan_has() { cluster_ctl -o json copy "$1" "$2" --plan | jq -e ".data | $3" >/dev/null; }
all_is_well() { until_ 90 mended "$1" && becomes_equal "$1" && nothing_twice "$1" && no_work_folder "$1"; }
lose_disk() { # SITE USER
    install -d -o "$DOVECOT_MAIL_UID" "$D/empty" && mv "$D/$1/home/$2" "$D/dead-$1-$2" && put "$D/empty" "$D/$1/home/$2"
}

users_have_mail() {
    local user
    for user in $ANNA $BO $CHEN $DORA; do
        deliver beijing $user 30 && at beijing mailbox create -s -u $user Work Work/2026 Empty &&
            at beijing flags add -u $user '\Seen Urgent' mailbox INBOX uid 3:9 &&
            at beijing copy -u $user Work mailbox INBOX uid 1:20 &&
            at beijing copy -u $user Work/2026 mailbox INBOX uid 21:30 || return 1
    done
    set_attributes beijing $ANNA && deliver beijing $ANNA 70 && becomes_equal $ANNA $BO $CHEN $DORA &&
        until_ 60 all_mail_is_twice
}
check "four users have mail at both sites" users_have_mail

# ---- the disk of a home dies ---------------------------------------------------------------------

deliveries_go_on() {
    local i
    for ((i = 0; ; i++)); do
        [[ -d $D && ! -e $D/enough ]] || break
        printf 'Subject: late %d\n\nx\n' $i | at beijing save -u $ANNA -m INBOX && echo "late $i" >>"$D/accepted"
        sleep 0.2
    done
}
uidvalidity() { at "$1" mailbox status -u $ANNA uidvalidity INBOX Work Empty | sort; }
status_names() { [[ $(cluster_ctl status | tr -s ' \n' ' ') == *"$1"* ]]; }

a_new_disk_takes_mail() {
    ids beijing $ANNA 'mailbox uid guid date.received' >"$D/old" && uidvalidity beijing >"$D/uidvalidity" &&
        attributes_at beijing $ANNA >"$D/attributes" || return 1
    two_sites_kill beijing
    lose_disk beijing $ANNA && deliver beijing $ANNA 100 && at beijing mailbox create -u $ANNA Work Work/New &&
        at beijing flags add -u $ANNA '\Flagged Later' mailbox INBOX uid 1:4 &&
        at beijing move -u $ANNA Work mailbox INBOX uid 5:6 && at beijing move -u $ANNA Work/New mailbox INBOX uid 7 &&
        at beijing expunge -u $ANNA mailbox INBOX uid 8 && ids beijing $ANNA 'mailbox guid' >"$D/new" &&
        two_sites_feed beijing && until_ 60 status_names 'copy restore' && plan_has restore $ANNA '.messages == 130'
}
restore_survives_kills() {
    local folder kills=0
    deliveries_go_on &
    order restore $ANNA || return 1
    for folder in '????????*' scripts '????????*' '????????*'; do
        two_sites_kill_at beijing $ANNA "$folder" "0.$((RANDOM % 3))$((RANDOM % 10))" && kills=$((kills + 1))
        sleep "0.$((RANDOM % 10))"
    done
    SUITE_NOTE=", $kills kills"
    until_ 120 mended $ANNA
}
old_and_new_mail_is_there() {
    touch "$D/enough"
    wait
    all_is_well $ANNA && has_all beijing $ANNA 'mailbox uid guid date.received' "$D/old" &&
        has_all beijing $ANNA 'mailbox guid' "$D/new" && has_all beijing $ANNA hdr.subject <(sort "$D/accepted") &&
        diff "$D/uidvalidity" <(uidvalidity beijing) && diff "$D/attributes" <(attributes_at beijing $ANNA) &&
        [[ $(at beijing search -u $ANNA mailbox INBOX keyword Urgent seen | wc -l) -eq 7 &&
            $(at beijing search -u $ANNA mailbox INBOX keyword Later flagged | wc -l) -eq 4 ]]
}
check "a home has a new disk and takes mail, and status names the command" a_new_disk_takes_mail
check "copy restore ends, although mail comes and the feed is killed" restore_survives_kills
check "the old mail has its UIDs, flags and scripts, and the new mail is there once" old_and_new_mail_is_there

held() { cluster_ctl -o json home show "$1" | jq -e '.data.messages_held > 0' >/dev/null; }
an_accident_is_undone() {
    deliver beijing $DORA 100 && becomes_equal $DORA && until_ 60 all_mail_is_twice &&
        ids beijing $DORA 'mailbox guid' >"$D/old" && at beijing expunge -u $DORA mailbox INBOX uid 10:120 &&
        until_ 60 held $DORA && at beijing mailbox delete -u $DORA Work/2026 &&
        order restore $DORA && until_ 90 mended $DORA &&
        cluster_ctl held release $DORA --confirm $DORA --reason test &&
        all_is_well $DORA && has_all beijing $DORA 'mailbox guid' "$D/old"
}
check "copy restore brings held deletions back" an_accident_is_undone

# ---- somebody has used the copy ------------------------------------------------------------------

a_used_copy_is_repaired() {
    ids beijing $BO 'mailbox uid guid' >"$D/old"
    deliver shanghai $BO 3 && ids shanghai $BO 'mailbox guid' >"$D/new" && deliver beijing $BO 2 &&
        at shanghai expunge -u $BO mailbox Work uid 4 && at shanghai mailbox delete -u $BO Work/2026 &&
        until_ 60 plan_has repair $BO '.messages >= 3 and .messages_missing >= 11' && order repair $BO || return 1
    two_sites_kill_at shanghai $BO aside "0.0$((RANDOM % 10))"
    all_is_well $BO && has_all beijing $BO 'mailbox uid guid' "$D/old" && has_all beijing $BO 'mailbox guid' "$D/new"
}
a_copy_with_a_new_disk_and_stray_mail_is_repaired() {
    two_sites_kill shanghai
    lose_disk shanghai $BO && deliver shanghai $BO 2 && ids shanghai $BO 'mailbox guid' >"$D/new" &&
        two_sites_feed shanghai && until_ 60 plan_has repair $BO '.messages == 2' && order repair $BO &&
        all_is_well $BO && has_all beijing $BO 'mailbox guid' "$D/new"
}
check "copy repair keeps stray mail, and fills gaps" a_used_copy_is_repaired
check "copy repair takes the mail of an INBOX that the copy has made" a_copy_with_a_new_disk_and_stray_mail_is_repaired

# ---- a copy that came on a disk ------------------------------------------------------------------

# The record must never have known the messages that are deleted here.
a_seed_is_completed() {
    [[ ${TWO_SITES_KINDS% *} == "${TWO_SITES_KINDS#* }" ]] || { SUITE_NOTE=', not with different stores'; return 0; }
    two_sites_kill beijing
    two_sites_kill shanghai
    deliver beijing $CHEN 10 && cp -a "$D/beijing/home/$CHEN" "$D/image" && put "$D/image" "$D/shanghai/home/$CHEN" &&
        at beijing expunge -u $CHEN mailbox INBOX uid 33,39,40 && deliver beijing $CHEN 5 &&
        at shanghai expunge -u $CHEN mailbox Work uid 2 && ids beijing $CHEN 'mailbox uid guid' >"$D/old" &&
        two_sites_feed shanghai && until_ 60 plan_has seed shanghai '.messages == 10' && order seed shanghai &&
        two_sites_feed beijing && all_is_well $CHEN && grep -q "gate.discards user=$CHEN" "$D/feed-shanghai.log" &&
        diff "$D/old" <(ids beijing $CHEN 'mailbox uid guid')
}
status_is_ok() { until_ 90 all_mail_is_twice || { cluster_ctl status; return 1; }; }
check "copy seed completes an old image, and changes nothing at home" a_seed_is_completed
check "status has nothing left to say" status_is_ok
