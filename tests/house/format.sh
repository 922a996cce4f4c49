#!/bin/bash
# The sources follow .clang-format. Only clang-format 14 (Debian 12) checks this: the settings were
# made with it, and other versions format differently.
# MQ_FORMAT_STRICT=1 turns files that differ from a report into a failure.
source "$(dirname "$0")/lib/house.bash"

command -v clang-format-14 >/dev/null || { echo "house format: no clang-format-14 here"; exit 77; }
mapfile -t files < <(source_files 'base proto storage raft node ctl tests' '*.c' '*.h')
[[ ${#files[@]} -gt 0 ]] || { echo "house format: no file yet"; exit 77; }

# Many files for each process: its start takes ten times as long as a file.
differ=$(printf '%s\0' "${files[@]}" | xargs -0 -P "$(nproc)" -n 50 clang-format-14 --dry-run 2>&1 |
    sed -nE 's/^([^: ]+):([0-9]+):[0-9]+: (warning|error):.*/\1:\2: clang-format-14 would change it/p' | sort -u -t: -k1,1)
if [[ -n $differ && -z ${MQ_FORMAT_STRICT:-} ]]; then
    printf '%s\n' "$differ"
    echo "house format: reported only"
    exit 77
fi
{ [[ -z $differ ]] || printf '%s\n' "$differ"; } | verdict "${#files[@]}"
