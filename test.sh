#!/bin/bash
# test.sh: everything that must hold before a change is done. docs/testing.md says more.
#
#   ./test.sh                    builds, unit tests, house rules, linters, and the system tests
#   ./test.sh quick              one build, unit tests, house rules, and a few system tests
#   ./test.sh AREA[/NAME]...     only these system tests
#   ./test.sh --full [AREA[/NAME]...]
#                                system tests at their full size, benchmarks and containers
#   ./test.sh list               names the system tests
#
# MQ_SEED=N repeats the random choices of a run. Logs stay in build/test-logs.
# The last line is `N passed, N failed, N skipped`.
set -uo pipefail
cd "$(dirname "$0")" || exit 2
export LC_ALL=C UBSAN_OPTIONS=print_stacktrace=1 MQ_SEED=${MQ_SEED:-$(date +%s)}
LOGS=$PWD/build/test-logs
passed=0 failed=0 skipped=0

list() {
    local file name
    for file in tests/system/*/test_*.py; do
        name=$(sed 's,^tests/system/,,; s,/test_,/,; s,\.py$,,; y,_,-,' <<<"$file")
        printf '%s\n    %s\n' "$name" "$(sed 's/"""//g; q' "$file")"
    done
}

heading() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }

finish() {
    heading "in all, with MQ_SEED=$MQ_SEED"
    if [[ $EUID -eq 0 && $skipped -gt 0 ]]; then
        echo "Root can install what a test needs, so each skipped test counts as failed."
        failed=$((failed + skipped)) skipped=0
    fi
    echo "$passed passed, $failed failed, $skipped skipped"
    exit $((failed > 0 || passed == 0))
}

# step NAME COMMAND...: installs or builds. Nothing can be tested if that fails.
step() {
    local log=$LOGS/$1.log
    heading "$1"
    "${@:2}" >"$log" 2>&1 && return
    grep -E '(error|warning):|CMake Error' "$log" | head -n 20
    tail -n 15 "$log"
    echo "FAILED, see $log"
    failed=$((failed + 1))
    finish
}

build() { cmake --preset "$1" && cmake --build --preset "$1"; }

# count REPORT CODE: adds up a JUnit report. A runner can fail without a failed test.
count() {
    local all bad off
    all=$(grep -so '<testcase ' "$1" | wc -l)
    bad=$(grep -soE '<(failure|error)[ />]' "$1" | wc -l)
    off=$(grep -so '<skipped' "$1" | wc -l)
    passed=$((passed + (all > bad + off ? all - bad - off : 0))) skipped=$((skipped + off))
    failed=$((failed + (bad == 0 && $2 != 0 ? 1 : bad)))
}

# run_ctest PRESET LABEL
run_ctest() {
    local log=$LOGS/$2-$1
    heading "$2 tests, $1"
    ctest --test-dir "build/$1" -L "^$2\$" -j "$(nproc)" --output-on-failure --no-tests=error \
        --output-junit "$log.xml" >"$log.log" 2>&1
    count "$log.xml" $?
    grep -vE '^ *[0-9]+/[0-9]+ Test.*Passed|^ *Start |sec\*proc|^$' "$log.log" | tail -n 200
}

# Most system tests wait for timers, so up to four of them share a core (tests/system/conftest.py).
presets=(gcc asan) labels=(unit house lint) options=(-n $((4 * $(nproc)))) paths=()
case ${1:-} in
    list) list; exit ;;
    quick)
        presets=(asan) labels=(unit house) options+=(-m quick)
        export MQ_BUILD_GCC=$PWD/build/asan
        shift ;;
    # The full sizes judge times, so they run one after the other.
    --full) presets+=(release) labels=() options=(--full --capture=tee-sys); shift ;;
esac
for name in "$@"; do
    path=tests/system/$name labels=()
    [[ $name != */* ]] || path=tests/system/${name%%/*}/test_$(tr .- __ <<<"${name#*/}").py
    [[ -e $path ]] || { echo "There is no test '$name'. ./test.sh list names them." >&2; exit 2; }
    paths+=("$path")
done

mkdir -p "$LOGS" && rm -f "$LOGS"/*.xml
step packages tools/install-deps.sh all
for preset in "${presets[@]}"; do step "build-$preset" build "$preset"; done
for label in "${labels[@]}"; do
    for preset in "${presets[@]}"; do
        run_ctest "$preset" "$label"
        [[ $label == unit ]] || break
    done
done
heading "system tests"
/usr/bin/python3 -m pytest "${paths[@]:-tests/system}" "${options[@]}" -v -rfEs \
    --junit-xml="$LOGS/system.xml"
count "$LOGS/system.xml" $?
finish
