#!/bin/bash
# loss: runs two mail hosts in two sites of one cluster, each with a Dovecot and a feed. Each site's
# knowledge of the other must match what the stores really hold. So must the output of
# `clusterctl report lost-site`.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${CLUSTER_BIN:-$MQ_BUILD_GCC/bin}
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/suite.sh
D=$(mktemp -d /tmp/mqls.XXXXXX)
RANDOM=$((${MQ_SEED:-1} % 32768))
echo "seed ${MQ_SEED:-1}"
USERS=(anna bo carl dora emil)
COPIED=(anna carl)
declare -A feed=()

clean_up() {
    local site
    for site in "${!feed[@]}"; do kill "${feed[$site]}" && kill -CONT "${feed[$site]}"; done 2>/dev/null
    cluster_cleanup
    for site in beijing shanghai; do [[ ! -f $D/$site/dovecot.conf ]] || dovecot_stop "$D/$site"; done
    rm -rf "$D"
}
suite_begin loss clean_up
bad() {
    failed "$@"
    tail -n 5 "$D"/*.log
    exit 1
}
if [[ ! $(dovecot_version) =~ ^2\.[34]$ ]] || ! command -v jq >/dev/null; then
    skip loss "Dovecot 2.3 or 2.4 and jq are needed"
    exit 0
fi

# until SECONDS WHAT COMMAND...: the command's output is in $D/said.
until_ok() {
    local until=$((SECONDS + $1 * MQ_PATIENCE)) what=$2
    shift 2
    until "$@" >"$D/said" 2>&1; do
        if [[ $SECONDS -ge $until ]]; then
            cat "$D/said"
            bad "$what"
        fi
        sleep 0.2
    done
}

start_feed() { # SITE NODES
    dovecot_use "$D/$1"
    {
        cluster_feed "mx-$1" "$1" "$1-store" "${@:2}"
        printf 'lease_ttl = 3s\n'
        printf '[postfix]\nenabled = no\n[dovecot]\nconfig = %s\nusers_file = %s\nsweep_interval = 1s\n' "$DOVECOT_CONF" "$DOVECOT_USERS_FILE"
    } >"$D/$1.conf"
    MQ_LOG_TIME=1 "$CLUSTER_BIN/mailfeed" "$D/$1.conf" >>"$D/feed-$1.log" 2>&1 </dev/null &
    feed[$1]=$!
}

save() { # USER MAILBOX N
    local i
    for ((i = 0; i < $3; i++)); do
        printf 'From: a@b\r\nSubject: n%d\r\n\r\n%*s\r\n' "$i" $((RANDOM % 3000 + 1)) x | dovecot_adm save -u "$1" -m "$2" || bad "save $1"
    done
}

# Copies Beijing's users to Shanghai, as an administrator would. A copy that was changed needs a
# second run.
copy_all() {
    local user tries
    for user in "${COPIED[@]}"; do
        for tries in 1 2 3 failed; do
            [[ $tries != failed ]] || bad "backup $user: $(cat "$D/said")"
            doveadm -c "$D/beijing/dovecot.conf" backup -u "$user" /usr/bin/env -i PATH="$PATH" \
                doveadm -c "$D/shanghai/dovecot.conf" dsync-server -u "$user" >"$D/said" 2>&1 && break
        done
    done
}

# held SITE USER...: lists the messages in that site's Dovecot: user, mailbox GUID, UID, GUID, size
# and time of saving.
held() {
    local site=$1 user
    shift
    for user in "$@"; do
        doveadm -c "$D/$site/dovecot.conf" -f tab fetch -u "$user" 'mailbox-guid uid guid size.virtual date.saved.unixtime' mailbox '*' 2>/dev/null |
            awk -F'\t' -v user="$user" 'NR > 1 { print user, $1, $2, $3, $4, $5 }'
    done
}
# What Beijing has and Shanghai has not.
lost_truth() {
    held shanghai "${COPIED[@]}" >"$D/held-shanghai"
    held beijing "${USERS[@]}" | awk -v there="$D/held-shanghai" '
        BEGIN { while ((getline line <there) > 0) { split(line, f, " "); has[f[1] " " f[2] " " f[3]] = 1 } }
        !(($1 " " $2 " " $3) in has)' | sort
}
# The messages of a report in $D/report.json as lost_truth writes them, without the last column.
lost_listed() {
    jq -r '.data.mailboxes[] | .user as $u | .guid as $g | .messages[] | "\($u) \($g) \(.uid) \(.guid) \(.size_bytes)"' "$D/report.json" | awk '
        BEGIN { for (i = 1; i < 256; i++) byte[sprintf("%02x", i)] = sprintf("%c", i) }
        { out = ""; for (i = 1; i < length($4); i += 2) out = out byte[substr($4, i, 2)]; $4 = out; print }' | sort
}
report() { cluster_ctl --node "$1" -o json report lost-site beijing >"$D/report.json"; }
report_equals_truth() { # NODE
    report "$1" || { cat "$D/report.json"; return 1; }
    lost_truth | cut -d' ' -f1-5 >"$D/truth"
    lost_listed >"$D/listed"
    diff "$D/truth" "$D/listed" | head -n 10
    cmp -s "$D/truth" "$D/listed" && [[ $(jq -r .data.totals.messages "$D/report.json") -eq $(wc -l <"$D/truth") ]]
}

# ---- two sites -----------------------------------------------------------------------------------

cluster_init "$MQ_TMP" five || bad "no cluster"
# shellcheck disable=SC2086 # names, parted by blanks
cluster_start $CLUSTER_NODES
cluster_wait 30 home || bad "the cluster does not start"
cluster_users_by_hand >/dev/null || bad "the rules for users"
chmod 755 "$D"
for site in beijing shanghai; do
    dovecot_start "$D/$site" || bad "Dovecot does not start"
done
for user in "${USERS[@]}" stranger; do dovecot_user "$D/beijing" "$user"; done
for user in "${COPIED[@]}"; do dovecot_user "$D/shanghai" "$user"; done
dovecot_use "$D/beijing"
for user in "${USERS[@]}"; do
    cluster_user "$user" mail-beijing || bad "user $user"
    dovecot_adm mailbox create -u "$user" Work
    dovecot_adm mailbox create -u "$user" Empty
    save "$user" INBOX 5
    save "$user" Work 3
done
copy_all
start_feed beijing bj1 bj2
start_feed shanghai sh1 sh2

# ---- what the feeds say of themselves ------------------------------------------------------------

# The exit code of clusterctl speaks of the whole cluster: the text is what is looked at here.
ctl_json() { cluster_ctl -o json "$@" || true; }
feeds_are() { ctl_json ${2:+--node "$2"} feed list | jq -e "[.data.feeds[] | $1] | all and length == 2"; }
stranger_named() { { cluster_ctl feed show mx-beijing || true; } | tr -s ' \n' ' ' | grep 'MQ-FEED-UNASSIGNED .*stranger'; }
# It has no INBOX, which is another problem.
assigned() { ctl_json feed show mx-beijing | jq -e '.data.feeds[0].problems | all(.id != "MQ-FEED-UNASSIGNED")'; }
for node in bj1 sh2; do
    until_ok 30 "feed list on $node" feeds_are '.silent == false and .users >= 1 and .sweep_end != null' "$node"
done
ok "every data node knows both feeds"
until_ok 20 "the stranger" stranger_named
cluster_ctl status -o wide >"$D/said"
if [[ $? -eq 10 ]] && grep -q 'MQ-FEED-UNASSIGNED' "$D/said"; then ok "a user without a shard is a problem in status"; else cat "$D/said"; bad "status"; fi
cluster_user stranger mail-beijing
until_ok 20 "the problem goes" assigned
ok "and goes when the user has one"

# ---- what each site knows of the other, and what would be lost -----------------------------------

# A feed may report an empty mailbox after all messages.
all_is_reported() {
    report_equals_truth bj1 || return 1
    jq -c '.data | {nothing, users: [.users[].user], totals}' "$D/report.json"
    jq -e '.data.nothing == false and ([.data.users[].user] | sort) == ["bo", "dora", "emil"] and .data.totals.mailboxes == 9' "$D/report.json"
}
until_ok 30 "the loss report after the first copies, with users and mailboxes" all_is_reported
[[ $(wc -l <"$D/truth") -eq 24 ]] || bad "three users with eight messages each are not copied"
ok "24 messages, 9 mailboxes and 3 users exist in Beijing only, as the stores say"
nothing_in_shanghai() { ctl_json report lost-site shanghai | jq -e '.data.nothing and .data.unproved == ["users-unreported", "no-queue"] and .data.totals.messages_held_there == 16 and (.data.windows[] | select(.at_lost_site) | .reported_up_to != null)'; }
until_ok 20 "nothing would be lost with Shanghai" nothing_in_shanghai
ok "with Shanghai nothing would be lost, and the positions say so; not known are the user of whom nothing was reported, and its mail queue"

dovecot_use "$D/beijing"
for user in anna bo; do save "$user" INBOX 2; done
dovecot_adm expunge -u carl mailbox Work uid 2
dovecot_adm flags add -u anna '\Flagged' mailbox INBOX uid 1
dovecot_use "$D/shanghai"
dovecot_adm flags add -u anna '\Draft' mailbox INBOX uid 2
dovecot_adm expunge -u anna mailbox Work uid 1
until_ok 30 "after new mail" report_equals_truth sh2
[[ $(wc -l <"$D/truth") -eq 29 ]] || bad "4 new ones, and 1 that the copy lost"
ok "new mail, an expunge at home and one in the copy: 29 messages, asked from the other site"
follows_home() {
    ctl_json mailbox show anna INBOX --messages | jq -e '[.data.messages[] | select(.uid <= 2) | .flags] == [["\\Flagged"], []]' &&
        ctl_json mailbox show carl Work | jq -e '.data.mailbox.messages == 2 and ([.data.mailbox.stores[] | select(.lead) | .store] == ["beijing-store"])'
}
until_ok 20 "the record follows the store at home" follows_home
ok "flags and expunges of home count, those of a copy do not"
store_listed() { ctl_json store list | jq -e '.data.stores[] | select(.store == "shanghai-store" and .shard == "mail-beijing") | .messages_missing == 3 and .behind_seconds != null'; }
until_ok 20 "store list" store_listed
counters() { ctl_json status | jq -e '.data.rpo.sites | map({(.site): .messages_only_there}) | add == {beijing: 29, shanghai: 0}'; }
until_ok 20 "status has the counters" counters
ok "store list and status say the same from counters"
[[ $(cluster_ctl -o csv report lost-site beijing | grep -c '^message,') -eq 29 ]] || bad "csv"
ok "and the csv has a row each"
home_is() { ctl_json home show anna | jq -e --arg home "$1" --arg next "$2" '.data.home == $home and (.data.next // "") == $next'; }
until_ok 20 "the home of anna" home_is beijing-store ''
lacks() { ctl_json home show anna | jq -e '.data.stores[] | select(.store == "shanghai-store") | .messages_missing == 3 and .missing_since != null'; }
until_ok 20 "what the copy of anna lacks" lacks
jq -e '.data.copies_behind_seconds > 0' "$D/report.json" >/dev/null || bad "since when copies lack messages"
cluster_ctl failover anna --to shanghai-store --confirm anna --reason test >"$D/said" 2>&1 &&
    bad "two homes that take mail"
kill -STOP "${feed[shanghai]}" # or it would carry the plan out
cluster_ctl failover anna --to shanghai-store --confirm anna --reason test --old-host-is-off test \
    --no-wait >"$D/said" 2>&1 || bad "failover"
until_ok 20 "the next home" home_is beijing-store shanghai-store
cluster_ctl failover anna --to beijing-store --confirm anna --reason test >"$D/said" 2>&1 ||
    bad "failover back"
until_ok 20 "the plan is taken back" home_is beijing-store ''
kill -CONT "${feed[shanghai]}"
ok "anna's home is where she was reported first; another one is planned, and the plan is taken back"
copy_all
until_ok 30 "after copying again" report_equals_truth bj2
[[ $(wc -l <"$D/truth") -eq 26 ]] || bad "anna's two are copied now"
ok "what is copied is no longer listed"

# ---- deleted at home, and still in the copy ------------------------------------------------------

dovecot_use "$D/beijing"
dovecot_adm mailbox delete -u carl -s Work
only_copied() {
    ctl_json mailbox show carl Work | jq -e '[.data.mailbox.stores[] | [.store, .lead]] == [["shanghai-store", true]]' &&
        ctl_json report lost-site shanghai | jq -e '.data.totals.messages == 0'
}
until_ok 20 "the copy of a mailbox that is deleted at home" only_copied
ok "a mailbox deleted at home is known as the copy's alone, and its mail counts as no loss"
copy_all
really_gone() { ctl_json mailbox list carl | jq -e '[.data.mailboxes[].name] | sort == ["Empty", "INBOX"]'; }
until_ok 20 "its copy is deleted as well" really_gone
until_ok 20 "nothing would be lost with Shanghai again" report_equals_truth bj1
ok "and is gone when the copy is"

# ---- the site burns ------------------------------------------------------------------------------

kill -KILL "${feed[beijing]}" && wait "${feed[beijing]}" 2>/dev/null
unset 'feed[beijing]'
sleep 1.1 # the second in which mail was saved is the finest that Dovecot tells
dovecot_use "$D/beijing"
for user in anna bo; do save "$user" INBOX 1; done
lost_truth >"$D/burned"
cluster_kill bj1 bj2
dovecot_stop "$D/beijing"
mv "$D/beijing" "$D/burned.d"
until_ok 30 "a report without the site" report sh1
lost_listed >"$D/listed"
cut -d' ' -f1-5 "$D/burned" >"$D/truth"
[[ -z $(comm -13 "$D/truth" "$D/listed") ]] || bad "a line of the report is not true"
comm -23 "$D/truth" "$D/listed" >"$D/unlisted"
[[ $(wc -l <"$D/unlisted") -eq 2 ]] || bad "two messages came after the last report"
position=$(jq -r '[.data.windows[] | select(.at_lost_site and .shard == "mail-beijing")][0].reported_up_to | sub("\\.[0-9]+Z$"; "Z") | fromdate' "$D/report.json")
while read -r user box uid _; do
    saved=$(awk -v k="$user $box $uid" 'index($0, k " ") == 1 { print $6 }' "$D/burned")
    [[ $saved -ge $position ]] || bad "a lost message that is not listed lies before the stated position: $saved < $position"
done <"$D/unlisted"
ok "the site is gone: each line is true, and what is not listed lies in the window that is stated"
silent() { { cluster_ctl --node sh1 status -o wide || true; } | grep 'FEED_SILENT.*mx-beijing'; }
until_ok 40 "the silent feed is named" silent
ok "the feed that is silent is named in status"
cluster_kill sh2
cluster_start sh2
told() {
    ctl_json --node sh2 --local feed list |
        jq -e '[.data.feeds[] | select(.silent) | .host] == ["mx-beijing"]'
}
until_ok 30 "a node that comes back is told of it" told
ok "a node that was started since knows of it from the others"
