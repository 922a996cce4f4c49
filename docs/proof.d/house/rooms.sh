#!/bin/bash
# the include graph of node/, and how many statements the clean-up of the code has saved
set -uo pipefail
export LC_ALL=C

# FILE HEADER, without endings: a .c file and its headers are one file here.
graph() {
    grep -rE '^ *# *include "node/' node --include='*.[ch]' |
        sed -E 's/^([^:]*)\.[ch]:.*"(.*)\.h".*/\1 \2/; s/_internal//g' | awk '$1 != $2' | sort -u
}

# The commits of the clean-up. The commits between these ranges add capabilities, so they do not
# count. The first range also mends faults, and their statements count against the clean-up.
CLEAN_UP=(b6acef6..04e6d46 ef1c8e7~..ef1c8e7 a2399db~..a2399db a41cc49~..a41cc49 ee85e81~..ee85e81
    d15c139..cbdb115)

# statements COMMIT: the semicolons of the product's C code, outside comments and literals.
statements() {
    git archive "$1" base proto storage raft node ctl | tar -xO --wildcards '*.[ch]' |
        perl -0777 -ne 's{/\*.*?\*/|//[^\n]*|(["\x27])(?:\\.|(?!\1).)*\1}{}gs; print tr/;//'
}

includes=$(graph)
broken=$(tests/house/includes.sh)
top=$(grep -rl '^#include "node/node.h"' node --include='*.[ch]' | sort)
echo "node/: $(wc -l <<<"$includes") includes between $(tr ' ' '\n' <<<"$includes" | sort -u | wc -l) files"
echo "files in circles: $(grep -c 'part of a circle' <<<"$broken")"
echo "includes that point up: $(grep -c 'higher room' <<<"$broken")"
echo "files that include node.h: $(grep -c . <<<"$top")"
sed 's/^/    /' <<<"$top"
echo "$broken"

cp -a base proto storage raft node ctl "$MQ_TMP" || exit 1
echo '#include "node/request/service.h"' >>"$MQ_TMP/node/data/view.h"
echo "with an include of node/request/ in node/data/view.h:"
found=$(tests/house/includes.sh "$MQ_TMP") && { echo "the planted include is not found"; exit 1; }
echo "    ${found//$'\n'/$'\n'    }"
grep -q '^node/data/view.h:.*higher room' <<<"$found" || exit 1
[[ $broken == *'no violation'* && $(grep -c . <<<"$top") -eq 3 ]] || { echo "node/ has circles, or includes that point up"; exit 1; }

saved=0
echo "statements of the product, before and after the commits of the clean-up:"
for range in "${CLEAN_UP[@]}"; do
    before=$(statements "${range%..*}") && after=$(statements "${range#*..}") ||
        { echo "git lacks the commits $range; run this in a full clone"; exit 77; }
    printf '    %-18s %d %d %+5d\n' "$range" "$before" "$after" $((after - before))
    saved=$((saved + before - after))
done
[[ $saved -gt 0 ]] || { echo "the clean-up has added $((-saved)) statements"; exit 1; }
echo "no circle, no include that points up, 3 files include node.h; a planted include is found;" \
    "$saved statements fewer"
