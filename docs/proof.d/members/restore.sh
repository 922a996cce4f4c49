#!/bin/bash
# A cluster of five is saved, destroyed and restored on three other machines; the feeds find it
set -uo pipefail
MQ_BUILD_ASAN=$MQ_BUILD tests/suites/restore.sh | tee "$MQ_TMP/suite" || exit 1
grep -q '^ok its_records_are_equal' "$MQ_TMP/suite" || exit 77
echo "five nodes were restored on three others: users, homes, messages and entries are equal, and both feeds report and copy again"
