# shellcheck shell=bash disable=SC2034 # the tests use these variables
# house.bash: shared code of the house tests. Each test runs as `NAME.sh [SOURCE [BUILD]]`. The
# defaults are the tree that contains the test, and that tree's build/gcc. A test prints one line
# per violation (`file:line: what and which rule`), then the number of files that it checked. It
# exits with 1 if it found a violation.
set -uo pipefail
export LC_ALL=C
RULE=$(basename "$0" .sh)
HOUSE=$(cd "$(dirname "$0")" && pwd)
SOURCE=${1:-$(cd "$HOUSE/../.." && pwd)}
BUILD=${2:-$SOURCE/build/gcc}
PRODUCT='base proto storage raft node mailhost ctl'
# The benchmarks in shell.
BENCHMARKS='^tests/bench/(.*\.sh|[^.]*)$'
cd "$SOURCE" || exit 2

# Lists our own files below the given folders that match the given names:
#   source_files 'base proto' '*.c' '*.h'
source_files() {
    local folders=() folder names=() pattern
    for folder in $1; do [[ ! -d $folder ]] || folders+=("$folder"); done
    shift
    for pattern in "$@"; do names+=(-o -name "$pattern"); done
    [[ ${#folders[@]} -gt 0 ]] || return 0
    find "${folders[@]}" -type f \( "${names[@]:1}" \) | sort
}

# Lists all files of the project, also those that are not committed yet.
our_files() {
    if [[ -e .git ]]; then
        git ls-files --cached --others --exclude-standard | grep -vxFf <(git ls-files --deleted)
    else
        find . -path ./build -prune -o -type f -printf '%P\n'
    fi
}

# scripts WORD...: the files that have one of the words as extension or as interpreter.
scripts() {
    local IFS='|'
    our_files | grep -E "\.($*)$"
    our_files | grep -E '(^|/)(debian/[^/]*|[^./]*)$' | xargs -r awk -v line="^#!.*[/ ]($*)( |$)" \
        '$0 ~ line { print FILENAME } { nextfile }'
}

# verdict CHECKED: the violations come on standard input. A test that has checked no file fails.
verdict() {
    local found
    found=$(cat)
    if [[ -n $found ]]; then
        printf '%s\n' "$found"
        echo "house $RULE: $(wc -l <<<"$found") violations"
        exit 1
    fi
    echo "house $RULE: no violation in $1 files"
    exit $(($1 == 0))
}

# Source text without comments and the insides of strings, line numbers kept: `file:line:text`.
code_of() {
    awk '
        FNR == 1 { inside = 0 }
        {
            text = $0; out = ""
            while (text != "") {
                if (inside) {
                    at = index(text, "*/")
                    if (!at) { text = ""; break }
                    text = substr(text, at + 2); inside = 0
                } else if (match(text, /"([^"\\]|\\.)*"|\047([^\047\\]|\\.)*\047|\/\*|\/\//)) {
                    token = substr(text, RSTART, RLENGTH)
                    out = out substr(text, 1, RSTART - 1)
                    text = substr(text, RSTART + RLENGTH)
                    if (token == "/*") inside = 1
                    else if (token == "//") text = ""
                    else out = out "\"\""
                } else { out = out text; text = "" }
            }
            print FILENAME ":" FNR ":" out
        }' "$@"
}
