#!/bin/bash
# docs/messages.md explains every message id in the code, every finding of the rules, every message
# of clusterctl and every status, and nothing else. docs/design explains every rule that the code
# names, and docs/allowances.md every maximum that a client could use up.
source "$(dirname "$0")/lib/house.bash"

mapfile -t files < <(source_files "$PRODUCT" '*.[ch]')
known=$(mktemp)
code=$(grep -hoE '\bMQ-[A-Z]+(-[A-Z]+)*\b' "${files[@]}" | sort -u)
headings=$(sed -nE 's/^### (MQ-[A-Z-]+).*/\1/p' docs/messages.md | sort)

# Each rule that the code names (U21, K3) is a heading in docs/design. The files and tests that
# these pages name exist.
design() {
    local pages=(docs/design/*.md)
    {
        sed -nE 's/^### ([FIKUW][0-9]+) .*/\1/p' "${pages[@]}"
        source_files "$PRODUCT tests docs" '*.[ch]' '*.sh' '*.py' |
            xargs grep -HnowE '[FIKUW][0-9]{1,2}'
    } | awk -F: 'NF == 1 { known[$1]; next }
        !($3 in known) { print $1 ":" $2 ": docs/design does not explain " $3 }'
    {
        find base proto storage raft node mailhost ctl tests docs tools docker packaging debian
        find tests/unit -name '*.c' \
            -exec sed -nE 's/^static void ([A-Za-z0-9_]+)\(void\)$/\1/p' {} +
        grep -HnoE '`(([a-z]+/)+[a-z_0-9.]*|[A-Za-z0-9]+(_[A-Za-z0-9]+){4,})`' "${pages[@]}"
    } | awk -F'[:`]+' 'NF == 1 { known[$1]; next } { sub(/\/$/, "", $3) }
        !($3 in known) { print $1 ":" $2 ": there is no " $3 }'
}

# Each name on standard input has a heading.
have_headings() {
    sort -u | comm -23 - <(sed -nE 's/^### ([A-Z_]+)\b.*/\1/p' docs/messages.md | sort -u) |
        sed 's,^,docs/messages.md:1: no heading for ,'
}

# What clusterctl finds by itself has a heading. A status by which a command fails is in a list.
clusterctl() {
    perl -0777 -ne 'while (/\bscreen_message\(\s*[^,]+,([^;]*?),\s*(?:SEVERITY_|severity)/sg) {
        my $ids = $1; print "$1\n" while $ids =~ /"([A-Z_]+)"/g }' ctl/*.c ctl/*/*.c | have_headings
    sed -nE 's/^ *X\(([A-Z_]+),.*/\1/p' base/status.h | grep -vx OK | sort | comm -23 - <(
        sed '1,/^## When a command fails/d' docs/messages.md | grep -oE '`[A-Z_]+`' | tr -d '`' |
            sort -u) | sed 's,^,docs/messages.md:1: the list does not have ,'
}

# A setting that a text names, as "[raft] log_key", exists.
settings() {
    perl -0777 -ne 'print "$1 $2\n" while /\bSETTING_[A-Z_]+\(\s*"([a-z]+)",\s*"([a-z_]+)"/g' \
        "${files[@]}" | sort -u >"$known"
    grep -noE '\[(dovecot|feed|limits|postfix|raft|routing|serve|tls)\] [a-z_]+' \
        "${files[@]}" docs/*.md README.md |
        awk -F: -v known="$known" 'BEGIN { while ((getline line <known) > 0) is[line] }
            { key = $3; gsub(/[][]/, "", key) }
            key !~ / (and|are|in|is|of|or)$/ && !(key in is) {
                print $1 ":" $2 ": there is no setting " $3
            }'
    rm -f "$known"
}

maxima() {
    cat storage/*.h node/*.h node/{net,data,request,admin}/*.h proto/net/*.h |
        grep -oE '^#define +[A-Z0-9_]+_MAX\b' | awk '{ print $2 }' | sort -u >"$known"
    grep -oE '`[A-Z0-9_]+_MAX`' docs/allowances.md | tr -d '`' | sort -u | comm -23 "$known" - |
        sed 's/$/ is missing/'
    rm -f "$known"
}

{
    comm -23 - <(uniq <<<"$headings") <<<"$code" | sed 's/^/docs\/messages.md:1: no heading for /'
    comm -13 - <(uniq <<<"$headings") <<<"$code" | sed 's/^/docs\/messages.md:1: no code says /'
    uniq -d <<<"$headings" | sed 's/^/docs\/messages.md:1: two headings for /'
    design
    clusterctl
    settings
    maxima | sed 's/^/docs\/allowances.md:1: /'
    sed -n '/finding_name(/,/};/p' node/health/finding.c | grep -oE '"[A-Z_]+"' | tr -d '"' |
        have_headings
} | verdict "${#files[@]}"
