#!/bin/bash
# run.sh BUILD [CASE...]: runs these cases, or all, against the Dovecot of this machine and one
# small cluster. tests/real/lib.sh says what a case is.
# The last line counts; exit 1 when a case failed.
set -uo pipefail
export LC_ALL=C
cd "$(dirname "$0")/../.." || exit 2
CLUSTER_BIN=$(cd "${1:?run.sh BUILD [CASE...]}" && pwd)/bin || exit 2
shift
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/postfix.sh
. tests/lib/mail_host.sh
. tests/lib/mail_truth.sh
. tests/lib/suite.sh
. tests/real/lib.sh
suite_begin real cluster_cleanup
if [[ ! $(dovecot_version) =~ ^2\.[34]$ ]] || ! command -v jq >/dev/null; then
    skip real "Dovecot 2.3 or 2.4 and jq are needed"
    exit 0
fi
mkdir -p "$MQ_TMP/real"
cluster_init "$MQ_TMP/real" one || exit 1
cluster_start bj1
cluster_wait 30 || exit 1
if [[ $# -eq 0 ]]; then
    for file in tests/real/*.sh; do
        name=$(basename "$file" .sh)
        [[ $name =~ ^(lib|run)$ ]] || set -- "$@" "$name"
    done
fi
for name in "$@"; do
    file=tests/real/$name.sh
    needs=$(sed -n 's/^# needs: //p' "$file")
    if [[ $needs == Postfix ]]; then
        postfix_available 2>/dev/null || { skip "$name" "Postfix and root are needed"; continue; }
    elif [[ $needs == mounts ]]; then
        unshare -m mount --version >/dev/null 2>&1 || { skip "$name" "no mounts of its own are allowed here"; continue; }
    elif [[ -n $needs && $needs != "$(dovecot_version)" ]]; then
        echo "$name is about Dovecot $needs"
        continue
    fi
    check "$name: $(sed -n '2s/^# *//p' "$file")" run_case "$file"
done
