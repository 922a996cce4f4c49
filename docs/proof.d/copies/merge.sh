#!/bin/bash
# Why there is no mode merge: with writers at both sites, Dovecot's two-way sync changes UIDs
#
# Both stores of a user get mail, while one two-way run follows the other. This is the best that a
# copier could do. The proof passes as long as the reason holds.
set -uo pipefail
export LC_ALL=C
cd "$(dirname "$0")/../../.." || exit 1
. tests/lib/dovecot.sh
D=$(mktemp -d /tmp/mqcm.XXXXXX) && chmod 711 "$D" # Dovecot has users of its own
trap 'dovecot_stop "$D/one"; dovecot_stop "$D/other"; rm -rf "$D"' EXIT
EACH=200

at() { doveadm -c "$D/$1/dovecot.conf" "${@:2}"; }
merge() { at one sync -u anna "tcp:$D/other/run/doveadm-server" 2>/dev/null; }
# Prints each message as a client sees it right after its delivery.
write() {
    local i
    for ((i = 0; i < EACH; i++)); do
        printf 'Subject: %s-%d-\n\nx\n' "$1" $i | at "$1" save -u anna
        at "$1" -f flow fetch -u anna 'hdr.subject uid' subject "$1-$i-" | head -n 1
    done >"$D/$1.seen" 2>/dev/null
}

for store in one other; do dovecot_start "$D/$store" && dovecot_user "$D/$store" anna || exit 1; done
sleep 1 # Dovecot reads its users once a second
at one mailbox status -u anna uidnext INBOX >/dev/null && merge
write one &
write other &
while [[ -n $(jobs -r) ]]; do merge; done
merge
merge || { echo "dsync fails"; exit 1; }
at one -f flow fetch -u anna 'hdr.subject uid' all | sort >"$D/end"
changed=$(sort "$D"/*.seen | comm -23 - "$D/end" | wc -l) twice=$(cut -d' ' -f1 "$D/end" | uniq -d | wc -l)
echo "of $((2 * EACH)) messages, $changed got another UID after a client had seen them, and $twice exist twice"
[[ $((changed + twice)) -gt 0 ]]
