#!/bin/bash
# Who may include what: the rooms (docs/design/house.md), and the one place that knows each library.
# No files of a daemon include each other in a circle.
source "$(dirname "$0")/lib/house.bash"

mapfile -t files < <(source_files "$PRODUCT" '*.[ch]' '*.inc')

# A .c file and its headers are one file here.
circles() {
    grep -HE '^ *# *include "(node|mailhost)/' "${files[@]}" |
        sed -E 's/^([^:]*)\.[ch]:.*"(.*)\.h".*/\1 \2/; s/_internal//g' |
        tsort 2>&1 >/dev/null |
        sed -n 's/^tsort: \([a-z]*\/.*\)/\1: is part of a circle of includes/p' | sort -u
}

rules() {
    awk '
    BEGIN {
        # A room may use itself, the rooms that its line names, and all that those may use. The
        # few files that put a program together are a room of their own, PROGRAM/top.
        room("base", "");                     room("proto", "base")
        room("proto/net", "proto");           room("storage", "proto")
        room("raft/rules", "proto");          room("raft", "raft/rules")
        room("node/health", "raft/rules");    room("node", "proto/net storage raft")
        room("node/data", "node");            room("node/net", "node/data")
        room("node/request", "node/net");     room("node/failover", "node/request")
        room("node/admin", "node/failover node/health")
        room("node/top", "node/admin")
        room("mailhost/guard", "proto/net");  room("mailhost/base", "mailhost/guard")
        room("mailhost/helper", "mailhost/base")
        room("mailhost/cluster", "mailhost/base")
        room("mailhost/process", "mailhost/helper")
        room("mailhost/dovecot", "mailhost/process")
        room("mailhost/copy", "mailhost/dovecot mailhost/cluster")
        room("mailhost/mailbox", "mailhost/copy")
        room("mailhost/queue", "mailhost/process mailhost/cluster")
        room("mailhost/lease", "mailhost/copy")
        room("mailhost/shadow", "mailhost/mailbox mailhost/queue")
        room("mailhost", "mailhost/shadow mailhost/lease")
        room("ctl/cli", "proto");             room("ctl/output", "ctl/cli")
        room("ctl/model", "ctl/output");      room("ctl/client", "ctl/model")
        room("ctl/setup", "ctl/client");      room("ctl/cluster", "ctl/setup")
        room("ctl/mail", "ctl/cluster");      room("ctl/watch", "ctl/mail")
        room("ctl/serve", "ctl/mail");        room("ctl", "ctl/watch ctl/serve")
        # header (a regular expression) -> the files that may include it, and the rule in words
        library("uv(/.*)?\\.h", "^(proto/net|node|mailhost)/", "only the daemons know libuv")
        library("lmdb\\.h", "^storage/env(_[a-z_]+)?\\.[ch]$", "only storage/env.* knows LMDB")
        library("raft(/.*)?\\.h", "^raft/(engine|workaround)(_[a-z_]+)?\\.[ch]$",
                "only raft/engine.* and raft/workaround.* know libraft")
        library("openssl/.*", "^(proto/(tls|seal)|ctl/client/cert)(_[a-z_]+)?\\.[ch]$",
                "only proto/tls.*, proto/seal.* and ctl/client/cert.* know OpenSSL")
        library("protobuf-c/.*", "^(proto|storage|raft|node|mailhost|ctl)/",
                "base/ knows no wire format")
        library("xxhash\\.h", "^(storage|raft|node|mailhost)/", "xxhash belongs to the daemons")
        library("zstd\\.h", "^mailhost/shadow/spool_file\\.c$", "only spool_file.c knows zstd")
        library("zlib\\.h", "^mailhost/base/dsync_state\\.c$", "only dsync_state.c knows zlib")
        library("ini\\.h", "^(node|mailhost|ctl)/", "inih belongs to the programs")
        library("event2/.*", "^ctl/serve/", "only ctl/serve/ knows libevent")
        library("spf2/.*", "^ctl/watch/dns\\.c$", "only ctl/watch/dns.c knows libspf2")
        library("jansson\\.h", "^(mailhost|ctl)/", "mailquorumd reads and writes no JSON")
        library("(pthread|threads)\\.h", "^(base|proto/net|node|mailhost)/",
                "threads are behind base/executor")
        library("(fcntl|unistd|poll|time|netdb|netinet/.*|arpa/.*|" \
                "sys/(socket|epoll|time|random|mman|un|stat|file))\\.h",
                "^(base|proto/net|node|mailhost|ctl)/|_main\\.c$|" \
                "^(storage/env|proto/tls)(_[a-z_]+)?\\.[ch]$",
                "disk, network and time are reached through tables")
    }
    function library(header, users, why) {
        header_of[++n] = "^" header "$"; users_of[n] = users; why_of[n] = why
    }
    function room(name, lower,    each, i) {
        may[name] = " " name " "
        for (i = split(lower, each, " "); i > 0; i--) may[name] = may[name] may[each[i]]
    }
    function room_of(file) {
        if (file ~ /^node\/(node|peer_session|[a-z_]+_main)\./) return "node/top"
        sub(/\/[^\/]*$/, "", file)
        return file
    }
    function bad(what) { printf "%s:%d: %s\n", FILENAME, FNR, what }
    FNR == 1 {
        here = room_of(FILENAME)
        if (!(here in may)) bad("tests/house/includes.sh does not know the room " here "/")
        first = 1
        own = FILENAME; sub(/\.c$/, ".h", own)
        has_own = FILENAME ~ /\.c$/ && (getline line < own) > 0
        close(own)
    }
    /^[ \t]*#[ \t]*include/ {
        name = $0; sub(/^[ \t]*#[ \t]*include[ \t]*/, "", name)
        quoted = name ~ /^"/
        sub(/^["<]/, "", name); sub(/[">].*/, "", name)
        if (first && has_own && !(quoted && name == own)) bad("the own header comes first: " own)
        first = 0
        if (quoted) {
            target = room_of(name)
            if (name !~ /\//) bad("say where \"" name "\" lives, from the top folder")
            else if (!index(may[here], " " target " ")) bad(here "/ may not use " target "/")
            next
        }
        for (i = 1; i <= n; i++)
            if (name ~ header_of[i] && FILENAME !~ users_of[i]) bad("<" name ">: " why_of[i])
        if (here ~ /^(raft\/rules|node\/health)$/ &&
            name !~ /^(std(bool|int|def|arg)|string|limits|inttypes)\.h$/)
            bad("<" name ">: a rule sees only data")
    }' "${files[@]}"
}

{ circles; rules; } | verdict "${#files[@]}"
