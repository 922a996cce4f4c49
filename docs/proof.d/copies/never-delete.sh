#!/bin/bash
# Eight accidents at the home of mail take nothing from the copy, and an ordinary day holds nobody
#
# Each message has a name of its own. After each accident the names are looked for in the files of
# both stores. A message may only be missing if the users deleted it.
set -uo pipefail
cd "$(dirname "$0")/../../.." || exit 1
export LC_ALL=C
CLUSTER_BIN=$MQ_BUILD/bin
. tests/lib/cluster.sh
. tests/lib/dovecot.sh
. tests/lib/two_sites.sh
. tests/lib/suite.sh
[[ $(dovecot_version) == 2.3 ]] || { echo "Dovecot 2.3 is needed"; exit 77; } # userdb_mail
RANDOM=$((MQ_SEED % 32768))
D=$(mktemp -d /tmp/mqnd.XXXXXX) && chmod 711 "$D" # Dovecot has users of its own
ENCRYPTED_USERS=25 ENCRYPTED_FOLDERS=20
FAST=6000    # messages that are deleted at 50 a second
accidents=0 failed=0
declare -A deleted=()
clean_up() {
    [[ $failed -eq 0 ]] || grep -hv 'event=feed.status\|full_compare' "$D"/feed-*.log | tail -n 60
    two_sites_end
    rm -rf "$D"
}
trap clean_up EXIT
trap 'exit 1' TERM INT

volume=volume@beijing.test layout=layout@beijing.test half=half@beijing.test fast=fast@beijing.test
stray=stray@beijing.test old=old@beijing.test moves=moves@beijing.test
day=(one@beijing.test trash@beijing.test pop3@beijing.test)
encrypted=()
for ((i = 0; i < ENCRYPTED_USERS; i++)); do encrypted+=("locked$i@beijing.test"); done

# ---- messages with names -----------------------------------------------------------------------

maildir() { # SITE USER FOLDER
    local folder=/.${3//\//.}
    [[ $2 != "$layout" ]] || folder=/$3
    [[ $3 != INBOX ]] || folder=''
    echo "$D/$1/home/$2/Maildir$folder"
}

# N messages into a folder, as files.
fill() { # SITE USER FOLDER N
    local dir i name now
    dir=$(maildir "$1" "$2" "$3") now=$(date +%s)
    mkdir -p "$dir"/{cur,new,tmp}
    for ((i = 0; i < $4; i++)); do
        name=$2.${3//\//.}.$((made++))
        printf 'From: li@example.org\nSubject: x\nX-Name: <%s>\n\nx\n' "$name" >"$dir/new/$now.M$made.host"
        echo "$name" >>"$D/names"
    done
    chown -R nobody "$D/$1/home/$2" 2>/dev/null # Dovecot removes temporary files meanwhile
}
made=0

# How many messages of these users are in neither store, those that the users deleted left out?
missing() { # USER...
    local user count=0
    for user in "$@"; do
        count=$((count + $(comm -23 <(grep "^$user\." "$D/names" | sort) \
            <(grep -rhoa '^X-Name: <[^>]*' "$D"/{beijing,shanghai}/home/"$user" 2>/dev/null | cut -c10- | sort -u) | wc -l) - ${deleted[$user]:-0}))
    done
    echo "$count"
}
names_user() { grep -q "$1" <<<"$(cluster_ctl status)"; }
held() { cluster_ctl -o json held list | jq -e "[.data.held[] | select(.user == \"$1\")] | length > 0" >/dev/null; }
some_held() { local user; for user in "$@"; do ! held "$user" || return 0; done; return 1; }
copied() { mail_equal "$@" >/dev/null 2>&1; }
count_at() { at "$1" -f flow mailbox status -u "$2" messages "$3" 2>/dev/null | sed 's/.*messages=//'; }

# What an accident did to a user's mail.
judge() { # WHAT USER...
    local what=$1 lost
    shift
    lost=$(missing "$@")
    accidents=$((accidents + 1))
    [[ $lost -le 0 ]] || { failed=$((failed + 1)) && echo -n "does not hold: "; }
    echo "$what: $lost messages are in neither store ($SECONDS s)"
}
expect() { # WHAT COMMAND...
    local what=$1
    shift
    "$@" || { failed=$((failed + 1)) && echo "does not hold: $what ($SECONDS s)"; }
}

# ---- mail, and its copy --------------------------------------------------------------------------

two_sites_start "$D" $volume $layout $half $fast $stray $old $moves "${day[@]}" "${encrypted[@]}" || exit 1
sed -i "/^$layout:/s,\$,userdb_mail=maildir:~/Maildir:LAYOUT=fs," "$D/beijing/passwd"
dovecot_passwd_changed "$D/beijing"
fill beijing $volume INBOX 40
for folder in INBOX Work Work/2026 Sent; do fill beijing $layout $folder 10; done
fill beijing $half INBOX 2000
fill beijing $fast INBOX $FAST
for user in $stray $old $moves "${day[0]}"; do fill beijing "$user" INBOX 30; done
for folder in INBOX Trash Work; do fill beijing "${day[1]}" $folder 150; done
for user in "${encrypted[@]}"; do
    fill beijing "$user" INBOX 1
    for ((i = 0; i < ENCRYPTED_FOLDERS; i++)); do fill beijing "$user" "Box$i" 4; done
done
all=($volume $layout $half $fast $stray $old $moves "${day[@]}" "${encrypted[@]}")
for user in "${all[@]}"; do
    until_ 120 copied "$user" || { echo "the first copy of $user is not complete"; failed=1; exit 1; }
done
echo "$made messages are at both sites ($SECONDS s)"

# ---- an ordinary day -----------------------------------------------------------------------------

ordinary_day() {
    local i
    at beijing expunge -u "${day[0]}" mailbox INBOX uid 3,7
    at beijing expunge -u "${day[1]}" mailbox Trash all
    for ((i = 0; i < 6; i++)); do # a POP3 client fetches, and deletes
        dovecot_use "$D/beijing"
        for _ in {1..25}; do printf 'Subject: x\n\nx\n' | dovecot_deliver "${day[2]}"; done
        sleep 1
        at beijing expunge -u "${day[2]}" mailbox INBOX all
    done
}
ordinary_day
deleted[${day[0]}]=2 deleted[${day[1]}]=150
for user in "${day[@]}"; do expect "an ordinary day of $user reaches the copy in a minute" until_ 60 copied "$user"; done
expect "an ordinary day holds nobody" eval '! some_held "${day[@]}"'

# ---- accidents ---------------------------------------------------------------------------------

mv "$D/beijing/home/$volume" "$D/away"
for _ in 1 2; do printf 'Subject: x\n\nx\n' | dovecot_deliver $volume; done
expect "status names $volume" until_ 60 names_user $volume
sleep 5
judge 'the volume is not mounted' $volume
put "$D/away" "$D/beijing/home/$volume"

sed -i "/^$layout:/s,userdb_mail=.*,," "$D/beijing/passwd"
dovecot_passwd_changed "$D/beijing"
expect "the folders of $layout are held" until_ 60 held $layout
judge 'the layout is lost' $layout

fill beijing $half INBOX 300 # a run begins
sleep 0.5
find "$(maildir beijing $half INBOX)"/{cur,new} -type f | sort | head -n 1000 | xargs rm -f
expect "the messages of $half are held" until_ 60 held $half
judge 'half of a mailbox is removed with rm' $half

for ((i = 0; i < FAST / 50; i++)); do
    at beijing expunge -u $fast mailbox INBOX uid $((i * 50 + 1)):$((i * 50 + 50)) &
    sleep 1
    wait $!
done
expect "the messages of $fast are held" until_ 60 held $fast
judge "50 messages a second are deleted for $((FAST / 50)) seconds" $fast

for user in "${encrypted[@]}"; do
    find "$D/beijing/home/$user" \( -path '*/cur/*' -o -path '*/new/*' \) -type f | sort >"$D/files"
    while read -r file; do printf 'locked' >"${file%%:*}.locked" && rm -f "$file"; done <"$D/files"
done
expect 'encrypted mailboxes are held' until_ 60 some_held "${encrypted[@]}"
sleep 10
judge "a script encrypts $((ENCRYPTED_USERS * ENCRYPTED_FOLDERS)) mailboxes" "${encrypted[@]}"

fill shanghai $stray INBOX 1
dovecot_use "$D/shanghai"
at shanghai mailbox status -u $stray messages INBOX >/dev/null
fill beijing $stray INBOX 5
new_mail_is_copied() { [[ $(count_at shanghai $stray INBOX) -eq 36 ]]; }
expect "new mail reaches a copy with a stray message" until_ 60 new_mail_is_copied
expect "status names $stray" until_ 90 names_user $stray
judge 'the copy gets a message of its own' $stray

for ((i = 0; i < 10; i++)); do
    fill beijing $moves INBOX 3
    at beijing mailbox create -u $moves "Moved$i" && at beijing move -u $moves "Moved$i" mailbox INBOX uid $((i * 3 + 1)):$((i * 3 + 3))
done
expect "the moved mail of $moves is equal at both sites" until_ 60 copied $moves
judge 'mail moves during runs' $moves

kill -STOP "${TWO_SITES_PID[beijing]}"
cluster_ctl home set $old --to shanghai --old-host-is-off test --confirm shanghai --reason test >/dev/null ||
    expect 'home set' false
home_is_shanghai() { cluster_ctl -o json home show $old | jq -e '.data.home == "shanghai" and .data.next == null' >/dev/null; }
expect "$old has a new home" until_ 90 home_is_shanghai
fill shanghai $old INBOX 5
at beijing expunge -u $old mailbox INBOX uid 1:20
kill -CONT "${TWO_SITES_PID[beijing]}"
new_mail_comes_back() { [[ $(count_at beijing $old INBOX) -ge 15 ]]; }
expect "the old home of $old becomes a copy" until_ 90 new_mail_comes_back
judge 'a feed with an old generation comes back' $old

sleep 30 # deletions that only waited have reached the copy by now
expect "all messages are still there at the end" test "$(missing "${all[@]}")" -le 0

clean_up
trap - EXIT
echo "never-delete: $made messages, $accidents accidents, $failed things did not hold; an ordinary day held nobody"
[[ $failed -eq 0 ]]
