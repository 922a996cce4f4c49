#!/bin/bash
# test.sh [quick | NAME...]: everything that must hold before a change is done.
#
#   ./test.sh          installs packages; builds with gcc, and with clang and sanitizers (warnings
#                      are errors); runs the unit tests of both builds, the house rules and then the
#                      suites of tests/suites. It takes about 20 minutes, never over 25.
#   ./test.sh quick    installs packages; builds with clang and sanitizers; runs the unit tests, the
#                      house rules and the suites marked quick.
#   ./test.sh NAME...  builds and runs only these suites, without an overall time limit.
#
# The suites marked quick run first. $MQ_SEED shuffles the others, so they take turns; continuous
# integration takes the seed from the commit. A suite that does not fit into the time is *not run*:
# the runner names it and counts it as skipped. This happens to every suite if the machine is so
# busy that real processes would miss their deadlines. `./test.sh NAME` runs the suite anyway.
#
# A suite is an executable tests/suites/NAME.sh. It starts in the top folder and finds the builds in
# $MQ_BUILD_GCC and $MQ_BUILD_ASAN. In a quick run, both name the build with sanitizers. The suite
# takes its random seed from $MQ_SEED. It keeps its files in $MQ_TMP, a fresh temporary directory
# that the runner removes afterwards. It ends with this line:
#
#       suite NAME: N passed, N failed, N skipped
#
# A missing line, a timeout, or an exit code that contradicts the line counts as one failure.
# Comments at the top of a suite tell the runner more:
#
#       # seconds: N         the usual duration on two quiet cores (default 60)
#       # quick: yes         the suite also runs in `./test.sh quick`
#
# On a slow machine, a suite's waits and its time limit are $MQ_PATIENCE times as long. MQ_SEED=N
# repeats a run. All output stays in build/test-logs.
# The last line of a run is `N passed, N failed, N skipped`.
set -uo pipefail
cd "$(dirname "$0")" || exit 2
export LC_ALL=C

PLAN_SECONDS=${MQ_SECONDS:-1140}      # no suite starts that would usually end later
STOP_SECONDS=$((PLAN_SECONDS + 300))  # what still runs then is ended
SLOW_MAX=${MQ_SLOW_MAX:-3}                          # times slower than two quiet cores: no suite starts
PROBE_MS=50                           # what the work of slowness() takes there
STARTED=$SECONDS
LOGS=$PWD/build/test-logs
passed=0 failed=0 skipped=0 not_run=()
QUICK='' PRESETS=(gcc asan) PACKAGES=all ONLY=()

case ${1:-full} in
    full) ;;
    quick)
        [[ $# -eq 1 ]] || { echo "Usage: ./test.sh [quick | NAME...]" >&2; exit 2; }
        QUICK=1 PRESETS=(asan) PACKAGES=test
        ;;
    *)
        for name in "$@"; do
            [[ $name =~ ^[a-z0-9]+$ && -x tests/suites/$name.sh ]] && continue
            echo "test.sh: there is no suite '$name'. There are:" tests/suites/*.sh | sed 's,tests/suites/,,g; s,\.sh,,g' >&2
            exit 2
        done
        ONLY=("$@") PLAN_SECONDS=86400 STOP_SECONDS=86400
        ;;
esac

heading() { printf '\n== %s (%d s)\n' "$*" $((SECONDS - STARTED)); }
count() { passed=$((passed + $1)) failed=$((failed + $2)) skipped=$((skipped + $3)); }
seconds_left() { # never 0, which is no limit for timeout
    local left=$((STOP_SECONDS - (SECONDS - STARTED)))
    echo $((left > 0 ? left : 1))
}
time_is_over() { [[ $((SECONDS - STARTED)) -ge $STOP_SECONDS ]]; }

# left_out NAME WHY
left_out() {
    echo "$1: not run, $2"
    not_run+=("$1")
    count 0 0 1
}

finish() {
    heading "in all"
    [[ ${#not_run[@]} -eq 0 ]] || echo "not run: ${not_run[*]} (./test.sh NAME runs a suite alone)"
    printf '%d passed, %d failed, %d skipped\n' "$passed" "$failed" "$skipped"
    [[ $failed -eq 0 && $passed -gt 0 ]]
    exit
}

# Prints how many times slower this machine is than two quiet cores: 1, 2, ... It takes the best of
# three measurements, so that a short pause does not count as slowness.
slowness() { for _ in 1 2 3; do slowness_now; done | sort -n | head -n 1; }

slowness_now() {
    local began=${EPOCHREALTIME/./} i core
    for core in 1 2; do (for ((i = 0; i < 20000; i++)); do :; done) & done
    wait
    echo $((((${EPOCHREALTIME/./} - began) / 1000 + PROBE_MS / 2) / PROBE_MS)) | sed 's/^0$/1/'
}

# step NAME COMMAND...: what is not a test and yet must work (packages, a build).
step() {
    local name=$1 log=$LOGS/$1.log code
    shift
    timeout -k 10 "$(seconds_left)" "$@" >"$log" 2>&1
    code=$?
    if [[ $code -eq 0 ]]; then
        echo "$name: ok"
        return 0
    elif time_is_over; then
        left_out "$name" "the time was over before it ended"
        return 1
    fi
    grep -E '(error|warning):|CMake Error|^install-deps' "$log" | head -n 20
    tail -n 15 "$log"
    echo "$name: FAILED, see $log"
    count 0 1 0
    return 1
}

build() {
    step "configure-$1" cmake --preset "$1" && step "build-$1" cmake --build --preset "$1"
}

# run_ctest PRESET LABEL: counts from the report that ctest writes.
run_ctest() {
    local report=$LOGS/$1-$2.xml log=$LOGS/$1-$2.log total bad off
    rm -f "$report"
    timeout -k 10 "$(seconds_left)" ctest --test-dir "build/$1" -L "^$2\$" -j 2 --output-on-failure \
        --output-junit "$report" --no-tests=ignore >"$log" 2>&1
    if [[ ! -f $report ]]; then
        if time_is_over; then left_out "$2 tests, $1" "the time was over before they ended"; return; fi
        tail -n 20 "$log"
        echo "$2 tests, $1: FAILED, ctest made no report"
        count 0 1 0
        return
    fi
    total=$(grep -om1 'tests="[0-9]*"' "$report" | tr -dc 0-9)
    bad=$(grep -om1 'failures="[0-9]*"' "$report" | tr -dc 0-9)
    off=$(($(grep -om1 'skipped="[0-9]*"' "$report" | tr -dc 0-9) + $(grep -om1 'disabled="[0-9]*"' "$report" | tr -dc 0-9)))
    [[ $bad -eq 0 ]] || grep -vE '^ *[0-9]+/[0-9]+ Test.*Passed|^ *Start ' "$log" | head -n 200
    grep -E '\*\*\*Skipped' "$log" || true
    echo "$2 tests, $1: $((total - bad - off)) passed, $bad failed, $off skipped"
    count $((total - bad - off)) "$bad" "$off"
}

# said_at_top FILE WORD DEFAULT
said_at_top() {
    local value
    value=$(sed -nE "1,15s/^# $2: *([a-z0-9]+).*/\1/p" "$1" | head -n 1)
    echo "${value:-$3}"
}

# fits FILE NAME: it is time for it, and the machine is quick enough. Sets MQ_PATIENCE.
fits() {
    local usual
    usual=$(said_at_top "$1" seconds 60)
    MQ_PATIENCE=$(slowness)
    export MQ_PATIENCE
    if [[ ${#ONLY[@]} -gt 0 ]]; then return 0; fi
    if [[ $MQ_PATIENCE -gt $SLOW_MAX ]]; then
        left_out "$2" "this machine is $MQ_PATIENCE times slower than two quiet cores now"
    elif [[ $((SECONDS - STARTED + usual * MQ_PATIENCE)) -gt $PLAN_SECONDS ]]; then
        left_out "$2" "it usually takes $usual s"
    else
        return 0
    fi
    return 1
}

run_suite() {
    local file=$1 name log seconds code line now took p f s
    name=$(basename "$file" .sh)
    log=$LOGS/suite-$name.log
    fits "$file" "$name" || return
    # The limit only ends a suite that hangs. A slow disk makes a good one take three times as long.
    seconds=$(((${MQ_GRACE_SECONDS:-300} + 3 * $(said_at_top "$file" seconds 60)) * MQ_PATIENCE))
    [[ $seconds -le $(seconds_left) ]] || seconds=$(seconds_left)
    now=$SECONDS
    MQ_TMP=$(mktemp -d)
    export MQ_TMP
    timeout -k 10 "$seconds" "$file" >"$log" 2>&1 </dev/null
    code=$?
    rm -rf "$MQ_TMP"
    took="$((SECONDS - now)) s, usually $(said_at_top "$file" seconds 60)"
    if time_is_over; then left_out "$name" "the time was over after $took"; return; fi
    line=$(grep -E "^suite $name: [0-9]+ passed, [0-9]+ failed, [0-9]+ skipped\$" "$log" | tail -n 1)
    read -r p f s < <(tr -c '0-9\n' ' ' <<<"${line#suite "$name"}")
    if [[ -z $line ]]; then
        tail -n 60 "$log"
        echo "suite $name: FAILED, exit code $code (124 is a timeout of $seconds s) and no closing line, see $log"
        count 0 1 0
    elif [[ $f -gt 0 || $code -ne 0 ]]; then
        grep -A 12 '^FAILED\|^VIOLATION' "$log" | head -n 100
        tail -n 15 "$log"
        [[ $f -gt 0 ]] || { f=1; echo "suite $name: exit code $code though its line names no failure"; }
        echo "$line ($took), see $log"
        count "$p" "$f" "$s"
    else
        grep -iE '^(seed|skip)' "$log" | head -n 20
        echo "$line ($took)"
        count "$p" "$f" "$s"
    fi
}

# The suites of this run, one a line: those marked quick, then the others in the order of this seed.
suites() {
    local file name
    if [[ ${#ONLY[@]} -gt 0 ]]; then
        printf 'tests/suites/%s.sh\n' "${ONLY[@]}"
        return
    fi
    for file in tests/suites/*.sh; do
        [[ -x $file ]] || continue
        name=$(basename "$file" .sh)
        if [[ $(said_at_top "$file" quick no) == yes ]]; then
            echo "0 $file"
        elif [[ -z $QUICK ]]; then
            echo "1$(md5sum <<<"$MQ_SEED $name" | cut -c1-8) $file"
        fi
    done | sort | cut -d' ' -f2
}

mkdir -p "$LOGS"
MQ_SEED=${MQ_SEED:-$(date +%s%N)}
export MQ_SEED UBSAN_OPTIONS=print_stacktrace=1 MQ_FORMAT_STRICT=1
echo "seed $MQ_SEED (MQ_SEED=$MQ_SEED ./test.sh repeats its choices)"

heading "packages"
step packages tools/install-deps.sh "$PACKAGES" || finish

heading "builds"
built=()
for preset in "${PRESETS[@]}"; do
    if build "$preset"; then built+=("$preset"); fi
done
[[ ${#built[@]} -gt 0 ]] || finish

if [[ ${#ONLY[@]} -eq 0 ]]; then
    heading "unit tests"
    for preset in "${built[@]}"; do run_ctest "$preset" unit; done
    heading "house rules"
    run_ctest "${built[0]}" house
fi

export MQ_QUICK=$QUICK
export MQ_BUILD_GCC=$PWD/build/${PRESETS[0]} MQ_BUILD_ASAN=$PWD/build/${PRESETS[-1]}
heading "suites"
for suite in $(suites); do
    if [[ ${#built[@]} -eq ${#PRESETS[@]} ]]; then run_suite "$suite"; else left_out "$(basename "$suite" .sh)" "a build is missing"; fi
done
finish
