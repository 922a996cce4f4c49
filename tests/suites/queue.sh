#!/bin/bash
# queue: sends mail through a real Postfix and truncates postqueue's output at random. The cluster's
# items and outcomes must equal those of Postfix. The suite checks the same with the journal, using
# fake programs. It also checks which rights a user other than root needs to read a queue.
# seconds: 60
set -uo pipefail
export CLUSTER_BIN=${CLUSTER_BIN:-$MQ_BUILD_ASAN/bin}
MQ_TMP=${MQ_TMP:-$(mktemp -d)}
passed=0 failed=0 skipped=0
echo "seed ${MQ_SEED:-1}"
run() {
    MQ_TMP=$MQ_TMP/$1 "${@:2}"
    case $? in
        0) passed=$((passed + 1)) ;;
        77) skipped=$((skipped + 1)) ;;
        *) failed=$((failed + 1)) ;;
    esac
}
run rights tests/cluster/queue_rights.sh
if command -v jq >/dev/null; then
    run equal tests/cluster/queue_equal.sh 300
    run journal tests/cluster/queue_said.sh journal
else
    skipped=2
    echo "skip queue: jq is needed"
fi
echo "suite queue: $passed passed, $failed failed, $skipped skipped"
[[ $failed -eq 0 ]]
