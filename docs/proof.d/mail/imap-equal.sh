#!/bin/bash
# After 1,000 random IMAP operations, the other site's nodes hold what a real Dovecot reports.
#
# The proof first checks that reading a mail store does not change it. Then it runs three seeds,
# each in three modes: with Dovecot's hints, without them, and with random kills of feed and nodes.
# Each run has 1,000 operations, and the proof counts the full synchronisations. OPS and SEEDS make
# the proof shorter.
#
# The proof uses this machine's Dovecot (2.3 or 2.4). It also builds and runs in a Debian 13
# container, with the Dovecot 2.4 of that release.
set -uo pipefail
cd "$(dirname "$0")/../../.." || exit 1
. tests/lib/debian13.sh
. tests/lib/dovecot.sh
OPS=${OPS:-1000}
seeds=("$((MQ_SEED % 1000003))" "$(((MQ_SEED / 7) % 1000003))" "$(((MQ_SEED / 49) % 1000003))")
[[ -z ${SEEDS:-} ]] || read -ra seeds <<<"$SEEDS"
runs=0 failed=0 operations=0 records=0 full=0 most=0 feeds=0 nodes=0

# take FILE: adds up what the last lines of runs say.
take() {
    local line
    while IFS= read -r line; do
        [[ $line =~ :\ ([0-9]+)\ operations.*,\ ([0-9]+)\ records.*,\ ([0-9]+)\ full\ synchronisations\ of\ at\ most\ ([0-9]+).*feed\ killed\ ([0-9]+)\ times,\ nodes\ ([0-9]+) ]] || continue
        runs=$((runs + 1)) operations=$((operations + BASH_REMATCH[1])) records=$((records + BASH_REMATCH[2]))
        full=$((full + BASH_REMATCH[3])) most=$((most + BASH_REMATCH[4])) feeds=$((feeds + BASH_REMATCH[5])) nodes=$((nodes + BASH_REMATCH[6]))
    done <"$1"
}

all_runs() { # BUILD DIR
    local seed mode code=0
    MQ_FEED_BIN=$1/bin MQ_FEED_FAKE=$1 tests/suites/feed.sh looks || code=1
    for seed in "${seeds[@]}"; do
        for mode in plain nohints killed; do
            MQ_SEED=$seed tests/cluster/imap_equal.sh "$1" five "$OPS" "$mode" "$2/$mode-$seed" || code=1
            rm -rf "$2/$mode-$seed"
        done
    done
    return $code
}

if [[ ${1:-} == runs-only ]]; then # inside the container
    all_runs "$2" "$3"
    exit
fi
echo "seeds ${seeds[*]}, Dovecot $(dovecot --version)"
all_runs "$MQ_BUILD" "$MQ_TMP" 2>&1 | tee "$MQ_TMP/here"
[[ ${PIPESTATUS[0]} -eq 0 ]] || failed=1
take "$MQ_TMP/here"
here="Dovecot $(dovecot_version): $runs runs"

before=$runs SEEDS=${seeds[*]}
debian13_run "$MQ_TMP/debian13" 'mailquorumd mailfeed clusterctl imap_random feed_fake_cluster' 'OPS SEEDS MQ_SEED' \
    'docs/proof.d/mail/imap-equal.sh runs-only build/release /tmp/out'
case $? in
    0) ;;
    77) there="Debian 13 skipped, $DEBIAN13_WHY" ;;
    *) failed=1 ;;
esac
if [[ -z ${there:-} ]]; then
    take "$MQ_TMP/debian13"
    there="Debian 13's $(sed -n 's/^Dovecot \([0-9.]*\).*/Dovecot \1/p' "$MQ_TMP/debian13" | head -n 1): $((runs - before)) runs"
fi
[[ $runs -gt 0 ]] || failed=1
echo "imap-equal: $here; $there; seeds ${seeds[*]}: $operations operations, $records records equal on the other site's nodes, $full full synchronisations of at most $most, feed killed $feeds times and nodes $nodes times; $([[ $failed -eq 0 ]] && echo 'nothing differed' || echo 'SOMETHING FAILED')"
[[ $failed -eq 0 ]]
