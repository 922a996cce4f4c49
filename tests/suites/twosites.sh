#!/bin/bash
# twosites: each of two sites has a copy of the other's mail. Accidents at the home do not follow.
# seconds: 110
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${CLUSTER_BIN:-$MQ_BUILD_ASAN/bin}
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/two_sites.sh
. tests/lib/suite.sh
two_sites_suite twosites
ANNA=anna@beijing.test BO=bo@beijing.test LI=li@shanghai.test
# More users than a feed takes over at the same time (TAKEOVER_USERS), and before all others.
UNREADABLE=$(printf 'a%d@beijing.test ' {1..9})
# shellcheck disable=SC2086 # a list of names
two_sites_start "$D" $ANNA $BO $LI $UNREADABLE || exit 1

messages() { at "$1" -f flow mailbox status -u "$2" messages INBOX | sed 's/.*messages=//'; }
has() { [[ $(messages "$1" "$2") -eq $3 ]]; }
status_says() { [[ $(cluster_ctl status) == "$1"* ]]; }

# ---- mail goes both ways ----------------------------------------------------------------------

mail_is_copied_both_ways() {
    deliver beijing $ANNA 30 && deliver shanghai $LI 20 && until_ 90 mail_equal $ANNA $LI
}
changes_follow() {
    at beijing flags add -u $ANNA '\Seen Urgent' mailbox INBOX uid 1:5 && at beijing expunge -u $ANNA mailbox INBOX uid 6 &&
        at beijing mailbox create -s -u $ANNA Work && at beijing move -u $ANNA Work mailbox INBOX uid 10:12 &&
        until_ 90 mail_equal $ANNA && has shanghai $ANNA 26
}
# A slow run subscribes at the copy after the user has unsubscribed at home.
a_late_subscription_of_the_copy_ends() {
    at beijing mailbox create -s -u $ANNA Gone && until_ 90 mail_equal $ANNA || return 1
    two_sites_kill beijing
    at beijing mailbox delete -s -u $ANNA Gone && at shanghai mailbox unsubscribe -u $ANNA Gone &&
        at shanghai mailbox subscribe -u $ANNA Gone
    two_sites_feed beijing && becomes_equal $ANNA
}
status_is_ok_when_mail_exists_twice() { until_ 60 status_says OK; }
mail_that_came_while_the_other_site_was_silent_follows() {
    two_sites_kill shanghai
    deliver beijing $ANNA 5 && ! mail_equal $ANNA >/dev/null && two_sites_feed shanghai && until_ 90 mail_equal $ANNA
}
a_killed_feed_goes_on() {
    deliver beijing $ANNA 40 &
    sleep 1
    two_sites_kill beijing
    wait $! && two_sites_feed beijing && until_ 90 mail_equal $ANNA
}
modseq() { at "$1" -f flow mailbox status -u $ANNA highestmodseq Many | sed 's/.*=//'; }
modseqs_are_level() { [[ $(modseq beijing) -ge $(modseq shanghai) ]]; }
the_home_counts_as_far_as_the_copy() { # where each message of one command counts
    at beijing mailbox create -u $ANNA Many && at beijing copy -u $ANNA Many mailbox INBOX all &&
        until_ 90 mail_equal $ANNA && ! modseqs_are_level && until_ 90 modseqs_are_level
}
check "mail is copied both ways" mail_is_copied_both_ways
check "flags, deletions, folders and subscriptions follow" changes_follow
check "a deleted folder does not stay subscribed at the copy" a_late_subscription_of_the_copy_ends
check "status is OK when all mail exists twice" status_is_ok_when_mail_exists_twice
check "mail that came while the other site was silent follows" mail_that_came_while_the_other_site_was_silent_follows
check "a feed that is killed in the middle goes on" a_killed_feed_goes_on
check "HIGHESTMODSEQ of the home catches up with the copy" the_home_counts_as_far_as_the_copy

# ---- accidents --------------------------------------------------------------------------------

# As a script would do it, behind Dovecot's back.
remove_files() { find "$D/$1/home/$2/Maildir/new" "$D/$1/home/$2/Maildir/cur" -type f | sort | head -n "$3" | xargs rm; }
held() { cluster_ctl -o json held list | jq -e "[.data.held[] | select(.user == \"$1\")] | length $2" >/dev/null; }

# Dovecot may notice the files in two steps, and less than 50 at once are an ordinary day.
has_most() { [[ $(messages "$1" "$2") -gt 150 ]]; }

a_mass_deletion_stays_at_home() {
    deliver beijing $BO 200 && until_ 90 mail_equal $BO && remove_files beijing $BO 160 && deliver beijing $BO 2 &&
        until_ 90 held $BO '> 0' && until_ 90 has_most shanghai $BO
}
a_release_lets_it_follow() {
    local plan
    plan=$(cluster_ctl -o json held release $BO --plan | jq -r '.data.hash // .data.plan.hash') &&
        cluster_ctl held release $BO --apply "$plan" --reason test && until_ 90 mail_equal $BO
}
a_store_that_is_not_mounted_empties_nothing() {
    local had home=$D/shanghai/home/$LI
    had=$(messages beijing $LI)
    mv "$home" "$home.away"
    deliver shanghai $LI 2 # Dovecot makes a new INBOX for them
    sleep 6
    has beijing $LI "$had" || return 1
    put "$home.away" "$home"
    deliver shanghai $LI 1 && until_ 90 mail_equal $LI
}
check "mail that disappears on a large scale stays in the copy, and new mail follows" a_mass_deletion_stays_at_home
check "all of it goes when an administrator has released it" a_release_lets_it_follow
check "a mail store that is not mounted empties no copy" a_store_that_is_not_mounted_empties_nothing

# ---- a site is lost ------------------------------------------------------------------------------

uidnext() { at "$1" -f flow mailbox status -u "$2" uidnext INBOX | sed 's/.*uidnext=//'; }
home_is() { cluster_ctl -o json home show "$1" | jq -e ".data.home == \"$2\" and .data.next == null" >/dev/null; }
no_unreadable_copy_is_a_home() {
    local user
    for user in $UNREADABLE; do ! home_is "$user" shanghai || return 1; done
}

some_copies_become_unreadable() {
    local user
    for user in $UNREADABLE; do deliver beijing "$user" 1 || return 1; done
    for user in $UNREADABLE; do
        until_ 90 mail_equal "$user" && touch "$D/file" && put "$D/file" "$D/shanghai/home/$user" || return 1
    done
}
its_users_get_another_home() {
    local before
    until_ 90 mail_equal $ANNA && some_copies_become_unreadable || return 1
    two_sites_kill beijing
    dovecot_kill "$D/beijing"
    before=$(uidnext shanghai $ANNA)
    cluster_ctl home set --store beijing --to shanghai --old-host-is-off 'killed by this test' \
        --confirm shanghai --reason test && until_ 60 home_is $ANNA shanghai && no_unreadable_copy_is_a_home || return 1
    # No number that the lost site may have given out comes again.
    [[ $(uidnext shanghai $ANNA) -ge $((before + 1000)) ]] && deliver shanghai $ANNA 3
}
the_lost_site_returns_as_a_copy() {
    dovecot -c "$D/beijing/dovecot.conf" && two_sites_feed beijing && until_ 90 mail_equal $ANNA
}
check "the users of a lost site get another home" its_users_get_another_home
check "the lost site returns, and gets the copies" the_lost_site_returns_as_a_copy
