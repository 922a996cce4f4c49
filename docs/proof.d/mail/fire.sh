#!/bin/bash
# ./demo.sh destroys a site under load five times in a row, and each loss report is correct.
#
# Every line of the report must be true. A lost message that the report does not list must lie in
# the time window that the report states.
set -uo pipefail
RUNS=${RUNS:-5}
of() { sed -n "s/^  $1: //p" "$MQ_TMP/$2.out" | head -n 1; }
for ((run = 1; run <= RUNS; run++)); do
    started=$SECONDS
    MQ_DEMO_BIN=$MQ_BUILD/bin ./demo.sh >"$MQ_TMP/$run.out" 2>&1 || { cat "$MQ_TMP/$run.out"; echo "run $run: demo.sh failed"; exit 1; }
    took=$((SECONDS - started))
    [[ $took -lt 180 ]] || { echo "run $run took $took s"; exit 1; }
    gap=$(of 'site burnt: longest gap between answers' "$run" | cut -d' ' -f1)
    echo "run $run: $took s; without an answer $gap ms; messages lost: $(of 'messages lost with beijing' "$run"); not listed: $(of '  not listed, all in the window stated' "$run"); queue: $(of 'queued mail lost with beijing' "$run")"
    echo "$gap" >>"$MQ_TMP/gaps"
done
sort -n "$MQ_TMP/gaps" >"$MQ_TMP/sorted"
median=$(sed -n "$(((RUNS + 1) / 2))p" "$MQ_TMP/sorted")
worst=$(tail -n 1 "$MQ_TMP/sorted")
[[ ${worst%.*} -lt 1000 ]] || { echo "Shanghai answered only after $worst ms"; exit 1; }
echo "$RUNS demos in a row: a burnt site costs $median ms without an answer (median; worst $worst); every line of every loss report was true, and each lost message that was not listed lies in the window stated"
