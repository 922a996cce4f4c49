#!/bin/bash
# notify: notify_command gets each change of severity once, whoever leads.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${MQ_BUILD_ASAN:-$PWD/build/asan}/bin
. tests/lib/cluster.sh
. tests/lib/suite.sh
. tests/lib/members.sh
clean_up() {
    [[ $SUITE_FAILED -eq 0 ]] || { members_logs; cat "$PAGES"; }
    members_end
}
suite_begin notify clean_up
PAGES=$MQ_TMP/pages MEMBERS_NODE="notify_command = $MQ_TMP/page"
# shellcheck disable=SC2016 # for that script
printf '#!/bin/sh\necho "$1: $2" >>%s\n' "$PAGES" >"$MQ_TMP/page" && chmod +x "$MQ_TMP/page"
members_start "$MQ_TMP" three || exit 1
told() { tail -n 1 "$PAGES" | grep -E "^$1"; }

cluster_kill sz1
check a_lost_site_is_told until_ 40 told 'orange: .*shenzhen'
another_leader() { # the pause lets it look three times
    until_ 20 cluster_ctl drain "$(cluster_leader directory)" && sleep 7 && [[ -z $(cut -d: -f1 "$PAGES" | uniq -d) ]]
}
check the_next_leader_does_not_repeat_it another_leader
cluster_ctl drain bj1 >/dev/null # so another node must end its alarm
cluster_kill sh1
check a_node_without_a_leader_speaks_for_itself until_ 90 told 'red: .*bj1'
cluster_start sh1 sz1
check the_end_is_told until_ 60 told '(ok|yellow): ' # yellow: the disk of this machine may be slow
