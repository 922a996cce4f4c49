# shellcheck shell=bash
# suite.sh: the frame of an old test script (see tests/system/programs.py). Sourced.
#
#   suite_begin NAME [HOOK]    Starts counting tests. However the script ends, it calls HOOK (to
#                              clean up) and prints the closing line. The exit code is 0 only if no
#                              test failed. An early exit with an error counts as one more failure.
#   check NAME COMMAND...      Runs a test, which passes if COMMAND succeeds. The output goes to
#                              $MQ_TMP/out, and is shown if the test fails.
#   ok NAME, failed NAME       Record a test whose outcome the suite has determined itself.
#   skip NAME WHY
#   until_ SECONDS COMMAND...  Succeeds if COMMAND succeeds in time. On a slow machine it waits
#                              $MQ_PATIENCE times as long.
#   ends CODE COMMAND...       Succeeds if COMMAND exits with CODE. A program must exit within 30 s.
#
# MQ_TMP exists after suite_begin. If the command of a `check` sets SUITE_NOTE, `check` prints that
# note after the test's name.

suite_begin() {
    SUITE_NAME=$1 SUITE_HOOK=${2:-} SUITE_PASSED=0 SUITE_FAILED=0 SUITE_SKIPPED=0 SUITE_NOTE=''
    MQ_TMP=${MQ_TMP:-$(mktemp -d)}
    trap suite_end_ EXIT
    trap 'exit 1' TERM INT
}

suite_end_() {
    local code=$?
    trap - EXIT
    [[ -z $SUITE_HOOK ]] || "$SUITE_HOOK"
    [[ $code -eq 0 || $SUITE_FAILED -gt 0 ]] || SUITE_FAILED=1
    echo "suite $SUITE_NAME: $SUITE_PASSED passed, $SUITE_FAILED failed, $SUITE_SKIPPED skipped"
    exit $((SUITE_FAILED > 0)) # a bare exit in this trap would give the code from before it
}

ok() {
    SUITE_PASSED=$((SUITE_PASSED + 1))
    echo "ok $* ($SECONDS s)$SUITE_NOTE"
    SUITE_NOTE=''
}
failed() {
    SUITE_FAILED=$((SUITE_FAILED + 1))
    echo "FAILED $* ($SECONDS s)"
}
skip() {
    SUITE_SKIPPED=$((SUITE_SKIPPED + 1))
    echo "skipped $1: $2"
}

check() {
    local name=$1
    shift
    if "$@" >"$MQ_TMP/out" 2>&1; then
        ok "$name"
    else
        failed "$name"
        tail -n 60 "$MQ_TMP/out"
    fi
}

until_() {
    local end=$((SECONDS + $1 * ${MQ_PATIENCE:-1})) began=$SECONDS
    shift
    while ! "$@"; do
        [[ $SECONDS -le $end ]] || return 1
        # A look starts programs. A long wait must not take the processor from the product.
        if ((SECONDS - began < 2)); then sleep 0.2; else sleep 0.7; fi
    done
}

ends() {
    local want=$1 code
    shift
    if [[ $(type -t "$1") == file ]]; then set -- timeout $((30 * ${MQ_PATIENCE:-1})) "$@"; fi
    "$@" </dev/null
    code=$?
    [[ $code -eq $want ]] || { echo "exit code $code, not $want: $*"; return 1; }
}
