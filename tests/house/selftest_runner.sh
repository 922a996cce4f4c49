#!/bin/bash
# Runs test.sh with fake suites. test.sh must skip and name a suite for which it has no time, and
# must leave no suite out for long. A suite that fails or hangs must count as a failure. The builds
# and unit tests here are programs that always succeed.
source "$(dirname "$0")/lib/house.bash"

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
mkdir -p "$tmp"/{bin,tools,tests/suites}
cp "$SOURCE/test.sh" "$tmp"
cd "$tmp" || exit 2
printf '#!/bin/sh\n' | tee tools/install-deps.sh bin/cmake >/dev/null
cat >bin/ctest <<'END'
#!/bin/bash
while [[ $1 != --output-junit ]]; do shift; done
echo '<testsuite tests="2" failures="0" disabled="0" skipped="0">' >"$2"
END
chmod +x tools/install-deps.sh bin/*

# suite NAME SECONDS HEAD [COMMAND]
suite() {
    printf '#!/bin/bash\n# seconds: %s\n# %s\n%s\necho "suite %s: 1 passed, 0 failed, 0 skipped"\n' "$2" "$3" "${4:-}" "$1" >"tests/suites/$1.sh"
    chmod +x "tests/suites/$1.sh"
}
# The plan is 10,000 s. Even a busy machine that is 10 times slower then has time for every suite,
# except the one that is meant not to fit.
run() { PATH=$tmp/bin:$PATH MQ_SLOW_MAX=1000 MQ_SECONDS=${PLAN:-10000} MQ_SEED=${SEED:-1} ./test.sh "$@" >said 2>&1; }

violations=()
expect() { # WHAT: the command before it succeeded
    [[ $? -eq 0 ]] || violations+=("test.sh:1: not so: $1: $(tail -n 3 said | tr '\n' ' ')")
}

suite first 1 'quick: yes'
suite second 1 -
suite third 1000000 -
run && grep -q '^suite second: 1 passed' said && grep -q '^third: not run, it usually takes 1000000 s' said &&
    grep -q '^not run: third ' said && [[ $(tail -n 1 said) == *' passed, 0 failed, 1 skipped' ]]
expect "what has no time is named and skipped"
run third && [[ $(tail -n 1 said) == '1 passed, 0 failed, 0 skipped' ]]
expect "a suite that is asked for runs alone, whatever it takes"
! run fourth && grep -q "no suite 'fourth'.* second " said
expect "an unknown suite is refused, and those that exist are named"

suite third 1 - 'exit 1'
! run third && [[ $(tail -n 1 said) == '0 passed, 1 failed, 0 skipped' ]]
expect "a suite without a closing line has failed"
suite third 1 - 'sleep 3000'
! MQ_GRACE_SECONDS=0 run third && grep -q 'suite third: FAILED, exit code 124' said
expect "a suite that hangs has failed"

# Seeds whose order begins with b, c and a.
rm tests/suites/{second,third}.sh
for name in a b c; do suite $name 1 -; done
declare -A leads=()
for SEED in 1 3 4; do
    run
    leads[$(grep '^suite' said | sed -n '2s/^suite \([a-z]*\):.*/\1/p')]=1
    [[ $(grep -m 1 '^suite' said) == 'suite first:'* ]]
    expect "quick suites come first"
done
[[ ${#leads[@]} -ge 3 ]]
expect "the slow ones take turns: ${!leads[*]}"
{ [[ ${#violations[@]} -eq 0 ]] || printf '%s\n' "${violations[@]}"; } | verdict 1
