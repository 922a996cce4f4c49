#!/bin/bash
# The linker's view of the rooms: no program contains code of another program. The debug information
# of a program names each source file that the linker has put into it.
source "$(dirname "$0")/lib/house.bash"

# contains PROGRAM OWN FOREIGN: it has files of the folder OWN, and none of the folders FOREIGN.
contains() {
    local files
    files=$(readelf --debug-dump=info --dwarf-depth=1 "$BUILD/bin/$1" |
        sed -n "/DW_AT_name/ { s,.*: ,,; s,^$PWD/,,; s,^\(\.\./\)*,,; p }")
    grep -q "^$2/" <<<"$files" || echo "CMakeLists.txt:1: $1 shows no file of $2/"
    sed -nE "\,^($3)/, s/\$/:1: is linked into $1/p" <<<"$files"
}

{
    contains mailquorumd node 'mailhost|ctl|tests'
    contains mq-replay node 'mailhost|ctl|tests'
    contains mailfeed mailhost 'node|raft|storage|ctl|tests'
    contains mailguard mailhost/guard 'node|raft|storage|ctl|tests|gen|mailhost/(base|helper)'
    contains clusterctl ctl 'node|raft|storage|mailhost|tests'
} | verdict 5
