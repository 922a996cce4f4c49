#!/bin/bash
# rejoin: a lost site comes back with mail that was never copied. It goes to the new home.
# seconds: 90
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${CLUSTER_BIN:-$MQ_BUILD_ASAN/bin}
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/two_sites.sh
. tests/lib/suite.sh
two_sites_suite rejoin
ANNA=anna@beijing.test
two_sites_start "$D" $ANNA || exit 1

ids() { at "$1" -f tab fetch -u $ANNA "$2" all | sort; } # SITE FIELDS: of each message
last_uids() { at beijing -f tab fetch -u $ANNA uid mailbox INBOX | tail -n "$1" | paste -sd,; }
home_is() { cluster_ctl -o json home show $ANNA | jq -e ".data.home == \"$1\" and .data.next == null" >/dev/null; }
plan_has() { cluster_ctl -o json store rejoin beijing --plan | jq -e ".data.messages == $1" >/dev/null; }

a_site_is_lost_with_mail_that_was_not_copied() {
    deliver beijing $ANNA 60 && at beijing mailbox create -s -u $ANNA Work &&
        at beijing copy -u $ANNA Work mailbox INBOX uid 1:20 && until_ 60 mail_equal $ANNA >/dev/null || return 1
    two_sites_kill beijing
    deliver beijing $ANNA 60 && at beijing copy -u $ANNA Work mailbox INBOX uid "$(last_uids 40)" &&
        at beijing flags add -u $ANNA '\Seen \Answered' mailbox INBOX uid 1:20 &&
        at beijing mailbox create -s -u $ANNA Late && at beijing copy -u $ANNA Late mailbox INBOX uid 1:5 &&
        at beijing expunge -u $ANNA mailbox INBOX uid 40,41 &&
        comm -23 <(ids beijing 'mailbox guid') <(ids shanghai 'mailbox guid') >"$D/stranded" &&
        [[ $(wc -l <"$D/stranded") -eq 105 ]] && dovecot_kill "$D/beijing"
}
its_user_gets_another_home() {
    cluster_ctl home set $ANNA --to shanghai --old-host-is-off 'killed by this test' --confirm shanghai --reason test &&
        until_ 60 home_is shanghai && deliver shanghai $ANNA 10 &&
        at shanghai flags add -u $ANNA '\Flagged' mailbox INBOX uid 10:30 && at shanghai expunge -u $ANNA mailbox INBOX uid 50:52
}
newest() { at "$1" -f tab fetch -u $ANNA guid mailbox INBOX | tail -n 1; }
new_mail_arrived() { [[ $(newest beijing) == $(newest shanghai) ]]; }
the_store_returns_and_loses_nothing() {
    two_sites_dovecot beijing && two_sites_feed beijing && until_ 60 plan_has 105 &&
        until_ 60 new_mail_arrived && plan_has 105 &&
        [[ -z $(comm -13 <(ids beijing 'mailbox guid') "$D/stranded") ]]
}

the_home_goes_on() {
    while [[ -d $D && ! -e $D/enough ]]; do
        deliver shanghai $ANNA 1
        sleep 0.3
    done
}
all_are_home() { [[ -z $(comm -13 <(ids shanghai 'mailbox guid') "$D/stranded") ]]; }
# Each kill comes at another moment: the copy collects the mail, or the home gets it or moves it.
kill_feeds_on_the_way() {
    local site kills=0
    for site in beijing shanghai shanghai; do
        two_sites_kill_at "$site" $ANNA rejoin 0.0$((RANDOM % 10)) && kills=$((kills + 1))
    done
    SUITE_NOTE=", $kills kills"
    [[ $kills -gt 0 ]]
}
stranded_mail_comes_home() {
    ids shanghai 'mailbox uid guid' >"$D/before"
    the_home_goes_on &
    cluster_ctl store rejoin beijing --confirm beijing --reason test && kill_feeds_on_the_way && until_ 120 all_are_home
}
no_message_is_lost_or_twice_and_no_uid_changes() {
    touch "$D/enough"
    wait
    [[ -z $(comm -23 "$D/before" <(ids shanghai 'mailbox uid guid')) && -z $(ids shanghai 'mailbox guid' | uniq -d) ]]
}
the_store_is_an_exact_copy_again() { until_ 90 mail_equal $ANNA && until_ 60 plan_has 0 && until_ 60 mended $ANNA; }
check "a site is lost, and 105 of its messages were not copied, some in a new folder" a_site_is_lost_with_mail_that_was_not_copied
check "its user gets another home, which goes on" its_user_gets_another_home
check "the lost store returns, and keeps what only it has" the_store_returns_and_loses_nothing
check "store rejoin brings this mail home, although feeds are killed" stranded_mail_comes_home
check "no message is lost or twice at home, and no UID has changed" no_message_is_lost_or_twice_and_no_uid_changes
check "the store is an exact copy again" the_store_is_an_exact_copy_again
