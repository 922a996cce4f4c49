#!/bin/bash
# pair: copy pair, status and off; limits; public folders; two hosts that share one storage.
# seconds: 70
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${CLUSTER_BIN:-$MQ_BUILD_ASAN/bin}
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/two_sites.sh
. tests/lib/suite.sh
two_sites_suite pair
ANNA=anna@beijing.test BOSS=boss@beijing.test
# The mail has the prefix of an old Courier, and an archive on another volume.
namespaces() {
    local place='location = maildir:~/archive'
    [[ $(dovecot_version) == 2.3 ]] || place='mail_path = ~/archive'
    printf 'namespace inbox {\n prefix = INBOX/\n}\nnamespace archive {\n prefix = Archive/\n separator = /\n %s\n}\n' "$place"
    printf 'namespace public {\n subscriptions = yes\n}\n'
}
TWO_SITES_UNPAIRED=yes TWO_SITES_DOVECOT=namespaces DOVECOT_PUBLIC=yes
TWO_SITES_FEED="namespaces = Archive/ Public/=$BOSS
important_users = boss@*
busy_hours = 00:00-24:00
busy_bandwidth_max = 300KB"
two_sites_start "$D" $ANNA $BOSS || exit 1

save() { { printf 'Subject: x\n\n' && head -c "${3:-10}" /dev/urandom | base64; } | at beijing save -u "$1" -m "$2"; }
beijing_has() { { cluster_ctl -o json copy status || true; } | jq -e ".data.stores[] | select(.store == \"beijing\") | $1" >/dev/null; }
says() { [[ $(cluster_ctl "${@:2}" 2>&1 | tr -s ' \n' ' ') == *$1* ]]; }
feed_is_off() { [[ $(grep event=copy.partner "$D/feed-beijing.log" | tail -n 1) == *'to=""' ]]; }
off() { cluster_ctl copy off --confirm beijing --reason test && until_ 30 feed_is_off && until_ 30 beijing_has '.to == null'; }
public_at() { at "$1" -f tab fetch -u $ANNA 'mailbox uid guid' mailbox 'Public/*'; }
public_is_equal() { [[ $(public_at beijing) == *Public/News* && $(public_at beijing) == "$(public_at shanghai)" ]]; }

the_only_choice_is_proposed() {
    local i
    at beijing mailbox create -u $ANNA Archive/2020 Public/News INBOX/Sent &&
        for i in {1..10}; do save $ANNA INBOX 400000; done && save $ANNA Archive/2020 && save $ANNA Public/News &&
        save $BOSS INBOX && until_ 60 beijing_has '.to == null and .messages_left == 13' &&
        until_ 30 cluster_ctl copy check && says 'beijing sends 13 messages*shanghai@mail-shanghai:' copy pair --plan &&
        says 'name two mail stores' copy pair beijing beijing --plan && says 'no feed of store' copy pair beijing rome --plan
}
a_first_copy_is_limited_and_shows_its_progress() {
    two_sites_pair && until_ 60 beijing_has '.eta_seconds > 3 and .bytes_per_second < 600000' &&
        ends 10 cluster_ctl copy status && says 'mail of beijing:*ETA [0-9]' lag --eta &&
        until_ 30 mail_equal $BOSS && ! mail_equal $ANNA >/dev/null
}
all_namespaces_are_copied() {
    becomes_equal $ANNA && [[ $(mail_at shanghai $ANNA) == *Archive/2020* ]] && save $ANNA Public/News &&
        until_ 60 public_is_equal && until_ 60 cluster_ctl copy status
}
public_folders_are_restored() {
    until_ 60 all_mail_is_twice && rm -rf "$D/beijing/public/.News" &&
        cluster_ctl copy restore $BOSS --confirm $BOSS --reason test && until_ 60 mended $BOSS && public_is_equal
}
copying_stops_and_goes_on() {
    off && save $ANNA INBOX && until_ 30 says 'YELLOW MAIL_ONCE*copy pair' status && ! mail_equal $ANNA >/dev/null &&
        two_sites_pair && becomes_equal $ANNA
}
one_storage_is_no_copy() {
    off && sed -i 's,/shanghai/home/,/beijing/home/,' "$D/shanghai/passwd" && dovecot_passwd_changed "$D/shanghai" &&
        two_sites_pair && until_ 60 says 'sees the same files' status && ends 10 cluster_ctl status
}
check "copy pair proposes the only choice, and refuses nonsense" the_only_choice_is_proposed
check "a first copy keeps its limit, shows its progress, and delays no important user" a_first_copy_is_limited_and_shows_its_progress
check "a second namespace and public folders are copied" all_namespaces_are_copied
check "a lost public folder is restored" public_folders_are_restored
check "copy off stops the copying, and copy pair goes on" copying_stops_and_goes_on
check "two hosts with one storage are no two copies" one_storage_is_no_copy
