#!/bin/bash
# newcomers: users get a shard without a command, also when two sites report them at once and the
# leader of the directory is killed meanwhile.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${CLUSTER_BIN:-$MQ_BUILD_GCC/bin}
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/suite.sh
D=$(mktemp -d /tmp/mqnc.XXXXXX)
USERS=$(echo n{1..10})
feeds=()

clean_up() {
    [[ ${#feeds[@]} -eq 0 ]] || kill "${feeds[@]}" 2>/dev/null
    cluster_cleanup
    for site in beijing shanghai; do
        [[ ! -f $D/$site/dovecot.conf ]] || dovecot_stop "$D/$site"
    done
    rm -rf "$D"
}
suite_begin newcomers clean_up
if [[ ! $(dovecot_version) =~ ^2\.[34]$ ]] || ! command -v jq >/dev/null; then
    skip newcomers "Dovecot 2.3 or 2.4 and jq are needed"
    exit 0
fi

save() { printf 'Subject: hello\r\n\r\nx\r\n' | dovecot_adm save -u "$1" -m INBOX 2>"$D/said"; }
new_user() { # SITE USER
    dovecot_use "$D/$1"
    dovecot_user "$D/$1" "$2"
    until_ 20 save "$2" || cat "$D/said" # Dovecot looks at its passwd-file once a second
}
start_feed() { # SITE NODES
    dovecot_use "$D/$1"
    {
        cluster_feed "mx-$1" "$1" "$1-store" "${@:2}"
        printf 'lease_ttl = 3s\n[postfix]\nenabled = no\n[dovecot]\nconfig = %s\nusers_file = %s\nsweep_interval = 1s\n' \
            "$DOVECOT_CONF" "$DOVECOT_USERS_FILE"
    } >"$D/$1.conf"
    "$CLUSTER_BIN/mailfeed" "$D/$1.conf" >>"$D/feed-$1.log" 2>&1 </dev/null &
    feeds+=($!)
}
users() { cluster_ctl -o json user list "$@" | jq -r '.data.users[] | "\(.user) \(.shard)"'; }
shard_is() { [[ $(users "$1") == "$1 $2" ]]; }
somebody_came() { [[ -n $(users) ]]; }
# Each store has reported its INBOX of the user.
reported() { # USER STORES
    [[ $(cluster_ctl -o json mailbox list "$1" | jq '[.data.mailboxes[]?.stores[]] | length') -eq $2 ]]
}
all_are_reported() { for user in $USERS; do reported "$user" 2 || return 1; done; }

chmod 755 "$D"
cluster_init "$MQ_TMP" five || exit 1
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
check the_cluster_serves cluster_wait 60
for site in beijing shanghai; do
    dovecot_start "$D/$site" || exit 1
    for user in $USERS; do new_user "$site" "$user" || exit 1; done
done
start_feed beijing bj1 bj2
start_feed shanghai sh1 sh2
check users_appear_without_a_command until_ 30 somebody_came
leader=$(cluster_leader directory)
cluster_kill "$leader"
check both_sites_report_all_users_while_a_leader_dies until_ 60 all_are_reported
cluster_start "$leader"
check every_user_is_there_once test "$(users | wc -l)" -eq 10
new_user beijing anna
new_user shanghai chen
check a_user_of_beijing_is_at_home_there until_ 30 shard_is anna mail-beijing
check a_user_of_shanghai_is_at_home_there until_ 30 shard_is chen mail-shanghai
check a_user_stays ends 20 cluster_ctl user assign chen mail-beijing
removed() { cluster_ctl user remove "$1" --confirm "$1" --reason test; }
named_in_status() { grep -qE "$1" <<<"$(cluster_ctl status -o wide | tr -s ' \n' ' ')"; }
echo chne >>"$D/shanghai/users"
check a_mistyped_name_is_a_problem until_ 30 named_in_status 'MQ-FEED-USER-UNKNOWN'
check and_has_no_shard test -z "$(users chne)"
sed -i /chne/d "$D/shanghai/users"
check until_it_is_corrected until_ 30 eval '! named_in_status MQ-FEED-USER-UNKNOWN'
cluster_user dora mail-shanghai || exit 1
new_user beijing dora
check a_wrong_assignment until_ 30 reported dora 1
check can_be_undone removed dora
check and_the_feed_reports_the_user_anew until_ 30 reported dora 1
check where_the_user_belongs shard_is dora mail-beijing
check a_plan_changes_nothing ends 0 cluster_ctl user remove dora --plan
check a_renamed_user cluster_ctl user rename dora dora.li
check keeps_the_mailboxes reported dora.li 1
check a_rule_names_a_shard_that_there_is ends 20 cluster_ctl config set users.shard '*=mail-bejing' \
    --confirm users.shard --reason test
# As many rules as a list may have, with as many bytes.
rules=$(printf '*@department-%d.of-the-university-of-beijing.test=mail-beijing ' {10..41})
rules=${rules% }
set_rules() { cluster_ctl config set users.shard "$1" --confirm users.shard --reason test; }
rules_are() { [[ $(cluster_ctl -o json config get users.shard | jq -r '.data.settings[0].value') == "$1" ]]; }
undo_by_its_hint() {
    local hint
    hint=$(set_rules '*=none' | sed -n 's/^undo: clusterctl \(.*\) --plan$/\1/p')
    eval "cluster_ctl $hint --confirm users.shard --reason test" && rules_are "$rules"
}
check a_site_may_have_many_rules set_rules "$rules"
check a_change_of_them_is_undone_as_printed undo_by_its_hint
check a_plan_with_too_many_bytes_is_refused ends 64 cluster_ctl config set users.shard "${rules//@/@the-old-}" --plan
cluster_users_by_hand >/dev/null || exit 1
sleep 1
new_user beijing stranger
check without_a_rule_nobody_comes until_ 30 grep -q 'event=feed.user_unassigned user=stranger' "$D/feed-beijing.log"
status_names() { grep -q "$1" <<<"$(cluster_ctl status -o wide)"; }
check and_status_names_the_user until_ 30 status_names MQ-FEED-UNASSIGNED
