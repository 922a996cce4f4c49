#!/bin/bash
# Five real processes run for twenty seconds under load and kill -9. The ledger of all answers must
# agree with the stored data. This is a shorter form of the two-minute
# `docs/proof.sh cluster/ledger`, with sanitizers. It checks no performance figure.
# Two of the five run the next release, as in the middle of an upgrade.
# seconds: 40
set -uo pipefail
CLUSTER_NEXT='bj2 sh1' LEDGER_RATE=400 tests/cluster/ledger.sh "$MQ_BUILD_ASAN" 20 5 1 1 "$MQ_TMP"
code=$?
if [[ $code -eq 0 ]]; then echo "suite ledger: 1 passed, 0 failed, 0 skipped"; else echo "suite ledger: 0 passed, 1 failed, 0 skipped"; fi
exit "$code"
