#!/bin/bash
# 1,000,000 messages in 2,000 mailboxes are copied from nothing; a huge Maildir delays nobody
#
# Argument: the number of users (200). Each has 10 Maildir folders with 500 messages of 2 kB. Both
# Dovecots share one disk here, so they do not sync it: the rate is that of the processors.
set -uo pipefail
cd "$(dirname "$0")/../../.." || exit 1
export LC_ALL=C
CLUSTER_BIN=$MQ_BUILD/bin
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/two_sites.sh
. tests/lib/suite.sh
mapfile -t USERS < <(seq -f 'u%g@beijing.test' "${1:-200}")
MESSAGES=$((${#USERS[@]} * 5000)) HUGE=huge@beijing.test FEED_KIB_MAX=65536
D=$(mktemp -dt mqcs.XXXXXX) && chmod 711 "$D" # Dovecot has users of its own
trap 'two_sites_end; rm -rf "$D"' EXIT
trap 'exit 1' TERM INT
fail() {
    two_sites_logs
    echo "$*"
    exit 1
}

fill() { # USER MESSAGES FOLDER...: the user's mail appears at once
    perl -MFile::Path=make_path -e 'my ($top, $n, @folders) = @ARGV; my $i;
        for my $folder (@folders) {
            make_path(map { "$top/$folder/$_" } qw(cur new tmp));
            for (1 .. $n) {
                my $text = sprintf "Subject: %d\n\n%s", ++$i, join "", ("y" x 70 . "\n") x 28;
                open my $file, ">", sprintf("$top/$folder/cur/1700000000.M${i}P$$.host,S=%d,W=%d:2,S", length $text, 30 + length $text) or die $!;
                print $file $text;
            }
        }' "$D/new/Maildir" "${@:2}" && chown -R "$DOVECOT_MAIL_UID" "$D/new" && put "$D/new" "$D/beijing/home/$1"
}
left() { { cluster_ctl -o json copy status || true; } | jq '[.data.stores[].messages_left] | add'; }
left_is() { sleep 2 && [[ $(left) == "$1" ]]; }
hosts_ms() { processor_ms "${TWO_SITES_PID[@]}" "$(<"$D/beijing/run/master.pid")" "$(<"$D/shanghai/run/master.pid")"; }
unsynced() { echo 'mail_fsync = never'; }

TWO_SITES_UNPAIRED=yes TWO_SITES_SWEEP=10s TWO_SITES_DOVECOT=unsynced
two_sites_start "$D" "${USERS[@]}" $HUGE || exit 1
for user in "${USERS[@]}"; do fill "$user" 500 . .Box{1..9} || exit 1; done
until_ 1800 left_is $MESSAGES || fail "the record has $(left) of $MESSAGES messages"
echo "$MESSAGES messages are recorded ($SECONDS s)"

began=$SECONDS before_ms=$(hosts_ms)
two_sites_pair >/dev/null || exit 1
until until_ 60 left_is 0; do
    cluster_ctl copy status | grep '^beijing'
    [[ $((SECONDS - began)) -lt 3600 ]] || fail "the first copy does not end"
done
rate=$((MESSAGES / (SECONDS - began))) processor_us=$((($(hosts_ms) - before_ms) * 1000 / MESSAGES))
files=$(find "$D/shanghai/home" -type f -name '[0-9]*,S=*' | wc -l)
[[ $files -eq $MESSAGES ]] && mail_equal "${USERS[RANDOM % ${#USERS[@]}]}" || fail "the copy has $files files, or differs"
echo "they are copied: $rate a second, $processor_us microseconds of processor each ($SECONDS s)"

# The delay of 20 small users: alone, and while the huge one is copied and gets mail.
mkdir "$D/small" && ln -s ../beijing/run "$D/small/run" && printf '%s\n' "${USERS[@]:0:20}" >"$D/small/users"
delay_ms() { tests/bench/copy-delay "$D/small" "$D/shanghai" 5 20 | cut -d. -f1; }
huge_is_under_way() { [[ -d $D/shanghai/home/$HUGE/Maildir/cur && $(left) -gt 1000 ]]; }
alone=$(delay_ms) && fill $HUGE 100000 . &&
    until_ 300 huge_is_under_way && first=$(delay_ms) && until_ 900 left_is 0 || fail "the huge Maildir is not copied"
for _ in {1..20}; do deliver beijing $HUGE 1 && sleep 1; done &
later=$(delay_ms) && wait $! && until_ 300 left_is 0 || fail "new mail is not copied"

kib=$(for pid in "${TWO_SITES_PID[@]}"; do awk '/^VmHWM/ { print $2 }' "/proc/$pid/status"; done | sort -n | tail -n 1)
echo "$MESSAGES messages copied at $rate a second, $processor_us microseconds of processor each, at most" \
    "$((kib / 1024)) MiB a feed; p50 of other users: $alone ms alone, $first ms beside the first copy of" \
    "100,000 messages in one Maildir, $later ms while that one gets mail"
# Four times: the huge user takes no lane of the others, but it does share the processors.
[[ $kib -le $FEED_KIB_MAX && $first -le $((4 * alone)) && $later -le $((4 * alone)) ]]
