#!/bin/bash
# Each house rule finds its planted violations and names their places. The rule accepts the same
# tree without them. This test does not source lib/, because it makes its own trees.
set -uo pipefail
export LC_ALL=C
house=$(cd "$(dirname "$0")" && pwd)
top=$(mktemp -d)
trap 'rm -rf "$top"' EXIT
passed=0 failed=0 expected=()

# add FILE TEXT [PLACE]: appends the text. If PLACE is given, the next `finds` must print it.
add() {
    [[ $1 != */* || -d ${1%/*} ]] || mkdir -p "${1%/*}"
    printf '%b\n' "$2" >>"$1"
    expected+=("${@:3}")
}

# A small tree that breaks no rule.
mkdir "$top/clean" && cd "$top/clean" || exit 2
add base/hold.h '/* hold.h */\nvoid hold(void);'
add base/hold.c '#include "base/hold.h"\n\n#include <stdio.h>\n'
add base/hold.c 'void hold(void)\n{\n    printf("system(1) %d", 1);\n}'
add base/status.h '/* clang-format off */\n    X(OK, "ok")\n    X(BUSY, "busy")'
add raft/rules/lag.h 'int lag(int a);'
add raft/rules/lag.c '#include "raft/rules/lag.h"\n\n#include <string.h>\n'
add raft/rules/lag.c 'int lag(int a)\n{\n    return a;\n}'
add storage/apply.h 'int apply(void *p);'
add storage/apply.c '#include "storage/apply.h"\n\n#include <stdlib.h>\n'
add storage/apply.c 'int apply(void *p)\n{\n    free(p);\n    return 0;\n}'
add storage/env.h '#include <lmdb.h>'
add raft/engine.h '#include <raft.h>\n#include "proto/peer.pb-c.h"'
add node/loop.h '#include <uv.h>\n#include "raft/engine.h"\n#include "storage/env.h"'
add node/admin/good.h '#include "node/data/a.h"'
add mailhost/good.h '#include "proto/net/a.h"'
add ctl/good.h '/* strcpy(a, b)\n * gets(x) */\n// rand()\nint my_system(int a), b = x.system(3);'
add ctl/errors.h '/* early() returns BUSY. */\n\nenum status early(void);'
add ctl/errors.h '/* Both return BUSY. */\nenum status one(void);\nenum status two(void);\n'
add ctl/errors.h 'enum status three(void); /* the errors of one() */'
add tools/good.sh '#!/bin/sh\necho "$1"'
add tools/good.py "print('$(printf '%091d' 0)')"
add tests/bench/old.sh "#!/bin/sh\necho \$1 $(printf '%0100d' 0)"
mkdir tests/unit docker packaging debian
add node/health/finding.c 'const char *finding_name(void)\n{\n    return "STUCK";\n}'
add docs/messages.md '### STUCK\n## When a command fails\n`BUSY`'
add docs/design/engine.md '### U1 A rule\n\nCode: `raft/engine.h`.'
cp "$house"/../../.{clang-format,flake8} .

clean_tree() {
    cd "$top" && rm -rf s b && cp -r clean s && mkdir b && cd s || exit 2
    expected=()
}

# What a rule reads of a build.
prepare() {
    local file program
    case $1 in
        purity)
            for file in raft/rules/lag.c storage/apply.c base/hold.c; do
                mkdir -p "../b/mq_${file%%/*}.dir/${file%/*}"
                gcc -std=gnu89 -iquote . -w -c "$file" -o "../b/mq_${file%%/*}.dir/$file.o"
            done ;;
        linked)
            mkdir ../b/bin
            for program in mailquorumd:node mq-replay:node mailfeed:mailhost clusterctl:ctl \
                mailguard:mailhost/guard; do
                mkdir -p "${program#*:}"
                add "${program#*:}/${program%:*}.c" 'int a;'
                # shellcheck disable=SC2086 # a list of files
                gcc -g -r "${program#*:}/${program%:*}.c" ${ALSO:-} -o "../b/bin/${program%:*}"
            done ;;
        analyser) cp "$house"/../../base/{error,must,status}.h base ;;
    esac
}

# finds RULE: the rule names each planted place, and fails. If nothing is planted, it succeeds.
finds() {
    local said code place before=$failed
    prepare "$1"
    said=$("$(compgen -G "$house/$1.*")" "$top/s" "$top/b" 2>&1)
    code=$?
    for place in "${expected[@]}"; do
        [[ $'\n'$said == *$'\n'"$place"* ]] && passed=$((passed + 1)) && continue
        echo "$1 does not name $place"
        failed=$((failed + 1))
    done
    [[ $code -eq $((${#expected[@]} > 0)) ]] && passed=$((passed + 1)) || failed=$((failed + 1))
    [[ $failed -eq $before ]] || printf '%s\n' "$said" "$1 exited with $code"
    clean_tree
}

clean_tree
for rule in includes banned length machine messages purity linked errors shellcheck flake8 analyser
do
    finds "$rule"
done

add storage/env.h '#include "raft/engine.h"'    'storage/env.h:2: storage/ may not use raft/'
add raft/engine.h '#include "storage/env.h"'    'raft/engine.h:3: raft/ may not use storage/'
add base/hold.h '#include "proto/x.h"'          'base/hold.h:3:'
add ctl/a.inc '#include "proto/net/loop.h"'     'ctl/a.inc:1:'
add base/hold.c '#include "hold.h"'             'base/hold.c:9:'
add raft/log.h '#include <raft.h>'              'raft/log.h:1: <raft.h>'
add raft/log.h '#include <raft/uv.h>'           'raft/log.h:2: <raft/uv.h>'
add ctl/a.c '#include <uv.h>'                   'ctl/a.c:1: <uv.h>'
add storage/apply.h '#include <lmdb.h>'         'storage/apply.h:2: <lmdb.h>'
add proto/frame.h '#include <openssl/ssl.h>'    'proto/frame.h:1: <openssl/ssl.h>'
add storage/snapshot.h '#include <pthread.h>'   'storage/snapshot.h:1: <pthread.h>'
add raft/host.c '#include <fcntl.h>'            'raft/host.c:1: <fcntl.h>'
add raft/rules/lag.c '#include <stdlib.h>'      'raft/rules/lag.c:9: <stdlib.h>'
add raft/log.c '#include <string.h>'            'raft/log.c:1: the own header'
add ctl/new/a.h ''                              'ctl/new/a.h:1: tests/house/includes.sh does not'
for pair in proto:proto/net node:node/data node/data:node/net node/request:node/admin \
    node/health:node/data node/admin:mailhost/base mailhost:node/data \
    mailhost/helper:mailhost/copy mailhost/mailbox:mailhost/queue mailhost/queue:mailhost \
    ctl/output:ctl/client; do
    add "${pair%:*}/b.h" "#include \"${pair#*:}/a.h\"" "${pair%:*}/b.h:1: ${pair%:*}/ may not use"
done
add node/data/x.h '#include "node/data/y.h"'
add node/data/y.h '#include "node/data/x.h"'    'node/data/x: is part of a circle'
finds includes

add base/hold.c 'int a = atoi("1");'            'base/hold.c:9: atoi'
add base/hold.c '/* a */ strcpy(a, b); /* b */' 'base/hold.c:10: strcpy'
add tests/lib/x.c 'system("ls");'               'tests/lib/x.c:1: system'
add raft/engine.c 'return time(0);'             'raft/engine.c:1: time'
add node/health/a.c 'return time(0);'           'node/health/a.c:1: time'
add node/a.c 'assert(1);'                       'node/a.c:1: assert'
add node/a.c 'int feed_trouble;'                'node/a.c:2: a retired word'
finds banned

long() { printf 'int %s(void)\n{\n%s\n}' "$2" "$(seq "$1")"; }
files() { mkdir ctl/mail && for n in $(seq "$1"); do : >"ctl/mail/$n.h"; done; }
add base/a.c "$(long 70 fits)"
files 25
finds length
wide=$(printf '%0101d' 0)
add base/a.c "$(long 71 grows)"                 'base/a.c:2: grows has 71 lines'
add base/hold.c 'int f(void) {\n}'              'base/hold.c:9: the brace'
for file in base/b.c README.md tools/a.py tests/house/a.sh tests/system/mail/test_a.py; do
    add "$file" "$wide"                         "$file:1: 101 columns"
done
add docker/run "#!/bin/sh\n$wide"               'docker/run:2: 101 columns'
add tests/bench/old.sh "#$wide"                   'tests/bench/old.sh:3: 102 columns'
files 26
expected+=('ctl/mail/:1: 26 files')
finds length

add raft/engine.h '/* U1, U2 */'                'raft/engine.h:3: docs/design does not explain U2'
add docs/design/engine.md '`raft/gone.c`'       'docs/design/engine.md:4: there is no raft/gone.c'
add docs/design/engine.md '`U1_a_test_is_gone`' 'docs/design/engine.md:5: there is no U1_a_test'
finds messages

slash=/
add tools/x.sh "cd ${slash}work/main"           'tools/x.sh:1:'
add base/hold.c "${slash}tmp/build-x"           'base/hold.c:9:'
add tools/x.sh "FROM docker.${slash#/}io/a"     'tools/x.sh:2:'
finds machine

add raft/rules/lag.c 'f() { time(0); }'         'raft/rules/lag.c:1: uses time'
add raft/rules/lag.c 'g() { return malloc(1); }' 'raft/rules/lag.c:1: uses malloc'
add storage/apply.c 'h() { getenv("A"); }'      'storage/apply.c:1: uses getenv'
add storage/apply.c 'i() { hold(); }'           'base/hold.c:1: uses printf'
finds purity

add mailhost/b.c 'int b;'                       'mailhost/b.c:1: is linked into mailquorumd'
add node/c.c 'int c;'                           'node/c.c:1: is linked into mailfeed'
add raft/d.c 'int d;'                           'raft/d.c:1: is linked into mailfeed'
add storage/e.c 'int e;'                        'storage/e.c:1: is linked into mailfeed'
ALSO='mailhost/b.c node/c.c raft/d.c storage/e.c' finds linked

add ctl/errors.h '\nenum status bare(void);'    'ctl/errors.h:10: bare()'
add ctl/errors.h '/* OK if it works. */\nenum status vague(void);' 'ctl/errors.h:12: vague()'
finds errors

add docker/run '#!/bin/sh\necho $1'             'docker/run:2:'
add tests/bench/old.sh 'cd "$1"'                  'tests/bench/old.sh:3:'
finds shellcheck

add tools/good.py 'print(unknown)'              'tools/good.py:2:'
finds flake8

add storage/apply.c 'void twice(void *p) { apply(p); free(p); }' 'storage/apply.c:10:'
add node/a.c 'this is no C'                     'node/a.c:1: the analyser failed'
finds analyser

if command -v clang-format-14 >/dev/null; then
    finds format
    add base/hold.c 'int  f( void );'           'base/hold.c:9: clang-format-14'
    finds format
fi

echo "house selftest: $passed held, $failed did not"
[[ $failed -eq 0 ]]
