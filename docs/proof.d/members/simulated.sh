#!/bin/bash
# 10,000 simulated runs change members beside other faults; three planted faults are found
#
# Argument: the number of runs. tests/sim/members.c says what happens in them.
set -uo pipefail
sim() { "$MQ_BUILD/sim" --members --seconds 5 --jobs "$(nproc)" --from $((MQ_SEED % 1000000)) "$@"; }
for plant in two-changes-at-once voter-not-caught-up majorities-do-not-meet; do
    seeds=$(sim --plant $plant --minutes 3 | tail -n 1) || { echo "the planted fault $plant was not found"; exit 1; }
    echo "$plant: found in $seeds"
done
sim --count "${1:-10000}" | tee "$MQ_TMP/sim" || exit 1
echo "$(grep -oE '^(worlds|crashes|violations) [0-9]+|^changes of.*' "$MQ_TMP/sim" | paste -sd, | sed 's/, */, /g'); 3 of 3 planted faults found"
