#!/bin/bash
# ./test.sh passes (gcc and clang, ASan and UBSan) in under 25 minutes.
#
# It names the suites for which it had no time. The proof also applies one log to two stores, in
# different batches and with crashes. The two stores must be equal.
set -uo pipefail
started=$SECONDS
./test.sh >"$MQ_TMP/test.out" 2>&1
code=$?
grep -E '^(unit tests|house tests|suite |not run:)|FAILED' "$MQ_TMP/test.out"
total=$(tail -n 1 "$MQ_TMP/test.out")
took=$((SECONDS - started))
one=$(grep -ohE '[a-z_]*two_stores[a-z_]*' tests/unit/storage/test_store.c | head -n 1)
"$MQ_BUILD/test_store" "$one" | grep "^ok 1 $one" || { echo "the test of two stores fails"; exit 1; }
[[ $code -eq 0 && $took -lt 1500 ]] || { echo "./test.sh ended with $code after $took s: $total"; exit 1; }
echo "./test.sh: $total, in $took s; two stores fed one log with other batches, crashes and restarts have equal digests"
