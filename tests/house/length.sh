#!/bin/bash
# No function of a room has more than 70 lines between its braces, and no file has more than 800.
# The brace of a function has its own line; this check finds functions by that.
#
# No line of C, Markdown or a shell comment has more than 100 columns. No sentence there begins with
# the words in `openings`, because its subject would name no thing.
source "$(dirname "$0")/lib/house.bash"

openings='Of those|Whose|What is|Nobody|Read is|By the'

mapfile -t files < <(source_files 'base proto storage raft node ctl tests' '*.c' '*.h')
[[ ${#files[@]} -gt 0 ]] || { echo "house length: no file yet"; exit 77; }

lengths() {
    awk -v rooms="^($ROOMS)/" -v function_max=70 -v file_max=800 '
        function end_file() {
            if (lines > file_max) print file ":" lines ": the file has " lines " lines, at most " file_max
        }
        FNR == 1 { end_file(); file = FILENAME; open = 0 }
        { lines = FNR }
        FILENAME !~ rooms { next }
        /^[A-Za-z_].*\)[ \t]*\{[ \t]*$/ { print FILENAME ":" FNR ": the brace of a function has its own line" }
        /^\{/ { open = FNR; next }
        /^\}/ {
            if (open && FNR - open - 1 > function_max)
                print FILENAME ":" open ": " name " has " FNR - open - 1 " lines, at most " function_max
            open = 0
        }
        /^[A-Za-z_].*\(/ { name = $0; sub(/\(.*/, "", name); sub(/.*[ *]/, "", name) }
        END { end_file() }' "${files[@]}"
}

# Each line that is too long or begins a sentence badly: `file:line: why`.
offenders() {
    {
        find . -maxdepth 1 -type f \( -name '*.md' -o -name '*.sh' \) | sed 's,^\./,,'
        source_files 'base proto storage raft node ctl tests docs tools docker' '*.[ch]' '*.proto' '*.md' '*.sh' '*.bash'
    } | xargs awk -v openings="(^|[^A-Za-z_])($openings)([^A-Za-z_]|\$)" '
        FILENAME ~ /sh$/ && !/^[ \t]*#/ { next }
        {
            text = $0
            if (length(text) > 100) gsub(/[\200-\277]/, "", text) # columns, not bytes
            if (length(text) > 100) print FILENAME ":" FNR ": " length(text) " columns, at most 100"
            else if (text ~ openings) print FILENAME ":" FNR ": the subject of a sentence names a thing"
        }'
}

{ lengths; offenders; } | verdict "${#files[@]}"
