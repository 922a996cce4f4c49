#!/bin/bash
# The sources follow .clang-format. Other versions than clang-format 14 format differently, so CMake
# adds this test only where that version is installed (Debian 12).
source "$(dirname "$0")/lib/house.bash"

mapfile -t files < <(source_files "$PRODUCT tests" '*.[ch]')
# Many files for each process: its start takes ten times as long as a file.
printf '%s\n' "${files[@]}" |
    xargs -P "$(nproc)" -n 100 clang-format-14 --dry-run --ferror-limit=1 2>&1 |
    sed -nE 's/^([^: ]+:[0-9]+):[0-9]+: (warning|error):.*/\1: clang-format-14 would change it/p' |
    verdict "${#files[@]}"
