#!/bin/bash
# No function of the product has more than 70 lines between its braces. The brace of a function has
# its own line; this check finds functions by that.
#
# No line of C, protobuf, Markdown, Python or shell has more than 100 columns. In the shell scripts
# of tests/bench, this holds only for the comments of a .sh file.
#
# No room of ctl/ has more than 25 files.
source "$(dirname "$0")/lib/house.bash"

functions() {
    source_files "$PRODUCT" '*.[ch]' | xargs awk -v most=70 '
        function bad(line, what) { print FILENAME ":" line ": " what }
        FNR == 1 { open = 0 }
        /^[A-Za-z_].*\)[ \t]*\{[ \t]*$/ { bad(FNR, "the brace of a function has its own line") }
        /^\{/ { open = FNR; next }
        /^\}/ {
            lines = FNR - open - 1
            if (open && lines > most) bad(open, name " has " lines " lines, at most " most)
            open = 0
        }
        /^[A-Za-z_].*\(/ { name = $0; sub(/\(.*/, "", name); sub(/.*[ *]/, "", name) }'
}

columns() {
    BENCHMARKS=$BENCHMARKS awk '
        length($0) <= 100 { next }
        FILENAME ~ ENVIRON["BENCHMARKS"] && !(FILENAME ~ /\.sh$/ && /^[ \t]*#/) { next }
        { gsub(/[\200-\277]/, "") } # columns, not bytes
        length($0) > 100 { print FILENAME ":" FNR ": " length($0) " columns, at most 100" }' "$@"
}

rooms() {
    source_files ctl '*' | sed 's,[^/]*$,,' | sort | uniq -c |
        awk '$1 > 25 { print $2 ":1: " $1 " files, at most 25" }'
}

mapfile -t files < <(our_files | grep -E '\.([ch]|inc|proto|md)$'; scripts sh bash py python3)
{ functions; columns "${files[@]}"; rooms; } | verdict "${#files[@]}"
