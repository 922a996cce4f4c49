#!/bin/bash
# 1,000 simulated clusters lose a site for good and still serve everything that was acknowledged.
#
# The lost site can be any site, and another site is behind at that moment.
#
#   site.sh [SEEDS]
set -uo pipefail
seeds=${1:-1000}
from=$((MQ_SEED % 1000000))
"$MQ_BUILD/sim" --sites --count "$seeds" --seconds 10 --jobs "$(nproc)" --from "$from" | tee "$MQ_TMP/sim" | grep -v '^    '
code=${PIPESTATUS[0]}
number() { grep -oE "$1 [0-9]+" "$MQ_TMP/sim" | tail -n 1 | tr -dc 0-9; }
acknowledged=$(number acknowledged) destroyed=$(number 'sites destroyed') no_room=$(number 'for want of room')
"$MQ_BUILD/sim" --minutes 2 --plant witness-cuts-early --jobs "$(nproc)" --from "$from" >"$MQ_TMP/plant"
plant=$?
echo "planted: a witness that keeps nothing for a site that is behind: $([[ $plant -eq 0 ]] && echo found || echo MISSED)"
echo "$destroyed sites destroyed, each while another one was cut off, slow, down or fetching its copy: $acknowledged writes acknowledged, $(number violations) violations, $no_room writes refused for want of room; the old rule of cutting is $([[ $plant -eq 0 ]] && echo found || echo MISSED)"
[[ $code -eq 0 && $plant -eq 0 && $destroyed -ge $seeds && $((no_room * 100)) -le $acknowledged ]]
