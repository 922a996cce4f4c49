#!/bin/bash
# Who may include what: the rooms (docs/building.md), also those inside node/, and the one place
# that knows each library. No files of node/ include each other in a circle.
source "$(dirname "$0")/lib/house.bash"

mapfile -t files < <(source_files 'base proto storage raft node ctl' '*.c' '*.h')
[[ ${#files[@]} -gt 0 ]] || { echo "house includes: no file yet"; exit 77; }

# A .c file and its headers are one file here.
circles() {
    grep -HE '^ *# *include "node/' "${files[@]}" |
        sed -E 's/^([^:]*)\.[ch]:.*"(.*)\.h".*/\1 \2/; s/_internal//g' |
        tsort 2>&1 >/dev/null | sed -n 's/^tsort: \(node.*\)/\1: is part of a circle of includes/p' |
        sort -u
}

rules() {
    awk '
    BEGIN {
        rooms["base"] = "base"; rooms["proto"] = "base proto"
        rooms["storage"] = "base proto storage"; rooms["raft"] = "base proto raft"
        rooms["node"] = "base proto storage raft node"; rooms["ctl"] = "base proto ctl"
        # node/*.h < data < net < request < admin < the node itself. The programs beside a mail
        # server use only the lowest of these floors, and connections. Mailboxes, queues and bodies
        # do not know each other; node/feed/*.c puts them together.
        floors["data"] = 2; floors["net"] = 3; floors["request"] = 4; floors["admin"] = 5
        floors["local"] = 7; floors["bodies"] = 8; floors["feed"] = 9; top["feed"] = 10
        # header (a regular expression) -> the files that may include it, and the rule in words
        library("uv(/.*)?\\.h", "^node/", "only node/ knows libuv")
        library("lmdb\\.h", "^storage/env(_[a-z_]+)?\\.[ch]$", "only storage/env.* knows LMDB")
        library("raft(/.*)?\\.h", "^raft/(engine|guard)(_[a-z_]+)?\\.[ch]$", "only raft/engine.* and raft/guard.* know libraft")
        library("openssl/.*", "^(proto/(tls|seal)|ctl/cert)(_[a-z_]+)?\\.[ch]$", "only proto/tls.*, proto/seal.* and ctl/cert.* know OpenSSL")
        library("protobuf-c/.*", "^(proto|storage|raft|node|ctl)/", "base/ knows no wire format")
        library("xxhash\\.h", "^(storage|raft|node)/", "xxhash belongs to storage/, raft/ and node/")
        library("(jansson|ini)\\.h", "^(node|ctl)/", "jansson and inih belong to node/ and ctl/")
        library("(pthread|threads)\\.h", "^(base|node)/", "threads are behind base/executor")
        library("(fcntl|unistd|poll|time|netdb|sys/(socket|epoll|time|random|mman|un|stat|file)|netinet/.*|arpa/.*)\\.h",
                "^(base|node|ctl)/|^storage/env(_[a-z_]+)?\\.[ch]$|_main\\.c$|^proto/tls(_[a-z_]+)?\\.[ch]$",
                "disk, network and time are reached through tables")
    }
    function library(header, users, why) { header_of[++n] = "^" header "$"; users_of[n] = users; why_of[n] = why }
    function floor_of(file) {
        if (file !~ /^node\//) return 0
        if (file ~ /^node\/(node|peer_session|[a-z_]+_main)\./) return 6
        if (file ~ /^node\/[^\/]+$/) return 1
        deep = split(file, folders, "/")
        return deep == 3 && folders[2] in top ? top[folders[2]] : floors[folders[2]]
    }
    function folder(file) { sub(/\/[^\/]*$/, "", file); return file }
    function points_up(file, header) {
        from = floor_of(file); to = floor_of(header)
        return to > from || (from == 9 && to == 9 && folder(file) != folder(header)) ||
               (from > 6 && to > 1 && to < 7 && header !~ /^node\/net\/(acceptor|connection|lookup|places|refused_lines)\.h$/)
    }
    function bad(what) { printf "%s:%d: %s\n", FILENAME, FNR, what }
    FNR == 1 {
        room = FILENAME; sub(/\/.*/, "", room)
        first = 1
        own = FILENAME; sub(/\.c$/, ".h", own)
        has_own = FILENAME ~ /\.c$/ && (getline line < own) > 0
        close(own)
    }
    /^[ \t]*#[ \t]*include/ {
        name = $0; sub(/^[ \t]*#[ \t]*include[ \t]*/, "", name)
        quoted = name ~ /^"/
        sub(/^["<]/, "", name); sub(/[">].*/, "", name)
        if (first && has_own && !(quoted && name == own)) bad("the own header comes first: \"" own "\"")
        first = 0
        if (quoted) {
            target = name; sub(/\/.*/, "", target)
            if (name !~ /\//) bad("say where \"" name "\" lives, from the top folder")
            else if (!(target in rooms)) bad("a room may not include \"" name "\"")
            else if ((" " rooms[room] " ") !~ (" " target " ")) bad(room "/ may not use " target "/: \"" name "\"")
            else if (points_up(FILENAME, name)) bad("\"" name "\" is of a higher room of node/")
            next
        }
        for (i = 1; i <= n; i++)
            if (name ~ header_of[i] && FILENAME !~ users_of[i]) bad("<" name ">: " why_of[i])
        if (FILENAME ~ /^raft\/rules\// && name !~ /^(std(bool|int|def|arg)|string|limits|inttypes)\.h$/)
            bad("<" name ">: a rule sees only data")
    }' "${files[@]}"
}

{ circles; rules; } | verdict "${#files[@]}"
