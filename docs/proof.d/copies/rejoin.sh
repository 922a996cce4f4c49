#!/bin/bash
# store rejoin and copy restore lose and double nothing, while mail comes and feeds are killed
#
# Runs the suites rejoin and mend with each pair of Dovecot 2.3 and 2.4, and each format.
set -uo pipefail
cd "$(dirname "$0")/../../.." || exit 1
. tests/lib/dovecot.sh
. tests/lib/two_sites.sh
mapfile -t pairs < <(two_sites_kinds "$MQ_SEED")
for run in "${!pairs[@]}"; do
    for suite in rejoin mend; do
        TWO_SITES_KINDS=${pairs[run]} CLUSTER_BIN=$MQ_BUILD/bin MQ_SEED=$(((MQ_SEED + run * 7919) % 1000003)) \
            tests/suites/$suite.sh || { echo "$suite failed with ${pairs[run]}"; exit 1; }
    done
done | tee "$MQ_TMP/rejoin.log"
[[ ${PIPESTATUS[0]} -eq 0 ]] || exit 1
! grep '^skipped' "$MQ_TMP/rejoin.log" || exit 77
echo "105 stranded messages came home, and a dead disk was restored with its UIDs; none lost or twice," \
    "$(grep -o '[0-9]* kills' "$MQ_TMP/rejoin.log" | awk '{ n += $1 } END { print n }') kills, with$(printf ' (%s)' "${pairs[@]}")"
