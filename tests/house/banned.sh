#!/bin/bash
# Calls that no file of ours makes, those that belong to one place only, and retired words.
source "$(dirname "$0")/lib/house.bash"

mapfile -t files < <(source_files "$PRODUCT tests" '*.[ch]' '*.inc')

# The words are now layout, repair, problem and deletion filter. Only a key in the db is older.
words() {
    source_files "$PRODUCT docs" '*.[ch]' '*.proto' '*.md' |
        xargs grep -HniE '(^|[^a-z])(founding|mend(s|ed|ing)?|troubles?|brakes?)([^a-z]|$)' |
        sed -E '/\.data = "founding"/d; s/^([^:]*:[0-9]+):.*/\1: a retired word/' || true
}

{ words; code_of "${files[@]}" | awk -F: '
    # calls(NAMES, WHY): reports a call of one of the NAMES in this line.
    function calls(names, why,    call) {
        if (!match($0, "[^A-Za-z0-9_.>](" names ")[ \t]*\\(")) return
        call = substr($0, RSTART, RLENGTH); gsub(/[^A-Za-z0-9_]/, "", call)
        print $1 ":" $2 ": " call "(): " why
    }
    {
        calls("strcpy|strcat|sprintf|vsprintf|gets|strtok|alloca|atoi|atol|atoll|system|" \
              "rand|srand|tmpnam|mktemp", "banned everywhere")
    }
    $1 !~ /^(tests\/|base\/must\.[ch]$)/ { calls("assert|abort", "our mistakes go through must()") }
    $1 ~ /^(proto|storage|raft|node\/health)\// && $1 !~ /^proto\/net\// {
        calls("time|clock_gettime|gettimeofday|uv_hrtime|uv_now|getenv|secure_getenv|" \
              "random|getrandom|getentropy|drand48",
              "time, chance and environment come as arguments or through tables")
    }'; } | verdict "${#files[@]}"
