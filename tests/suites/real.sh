#!/bin/bash
# A few cases of tests/real, drawn by seed; docs/proof.sh mail/real-sites runs all
# seconds: 60
set -uo pipefail
echo "seed ${MQ_SEED:=1}"
mapfile -t cases < <(basename -s .sh tests/real/*.sh | grep -vE '^(lib|run)$' | shuf --random-source=<(yes "$MQ_SEED"))
REAL_SECONDS=40 tests/real/run.sh "$MQ_BUILD_ASAN" "${cases[@]}"
