#!/bin/bash
# No shell script has a finding of shellcheck. A script of tests/bench has no warning.
source "$(dirname "$0")/lib/house.bash"

# SC1091  a sourced file is checked by itself
# SC2015  `a && b || fail` is meant as it is written
# SC2016  awk, jq and sed get their $ in single quotes
# SC2317, SC2329  shellcheck does not see that a trap calls a function
ALL=SC1091,SC2015,SC2016,SC2317,SC2329
# The benchmarks split lists of words on purpose, share variables, and pass the word `done`.
OLD=SC1010,SC2034,SC2046,SC2154,SC2206

check() { xargs -r -P "$(nproc)" -n 10 shellcheck --format=gcc "$@" 2>&1; true; }

files=$(scripts sh bash)
{
    grep -vE "$BENCHMARKS" <<<"$files" | check --exclude=$ALL
    grep -E "$BENCHMARKS" <<<"$files" | check --exclude=$ALL,$OLD --severity=warning
} | verdict "$(wc -w <<<"$files")"
