#!/bin/bash
# Replicated time stays near the median when the clocks of any minority of voters jump.
#
# The jumps range from seconds to years. No session may end early.
#
#   core/clocks [MINUTES]
set -uo pipefail
jobs=$(nproc)
from=$((MQ_SEED % 1000000))
minutes=${1:-10}
"$MQ_BUILD/sim" --clocks --minutes "$minutes" --jobs "$jobs" --from "$from" | tee "$MQ_TMP/sim" | grep -v '^    '
code=${PIPESTATUS[0]}
number() { grep -oE "$1 [0-9]+" "$MQ_TMP/sim" | tail -n 1 | tr -dc 0-9; }
steps=$(number "clocks stepped") worlds=$(number worlds) violations=$(number violations)

echo "planted: each node takes its own clock for that of all others (the old rule)"
"$MQ_BUILD/sim" --plant own-clock-alone --minutes 2 --jobs "$jobs" --from "$from" | tail -n 1
found=${PIPESTATUS[0]}
echo "$worlds worlds, $steps steps of clocks, $violations violations; the old rule was $([[ $found -eq 0 ]] && echo found || echo MISSED)"
[[ $code -eq 0 && $found -eq 0 && $violations -eq 0 && $steps -ge $((10 * minutes)) ]]
