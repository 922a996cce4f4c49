# shellcheck shell=bash
# mail_load.sh: simulates people who use mail during a failure: senders over SMTP and readers over
# IMAP. Each keeps one connection open and writes a ledger of what the server acknowledged. The demo
# and the suites source this file.
#
#   mail_sender PORT NAME COUNT PAUSE LEDGER ADDRESS...
#                     sends COUNT messages, to each ADDRESS in turn, PAUSE seconds apart. The
#                     Message-ID is <NAME-I@load.test>. Each 250 reply to the end of data adds a
#                     line to LEDGER: EPOCH_MS MESSAGE_ID ADDRESS QUEUE_ID. The sender stops when
#                     the connection ends, or on SIGTERM.
#   mail_reader PORT USER PASSWORD COUNT PAUSE LEDGER
#                     runs COUNT rounds. A round flags the newest message, moves the oldest to
#                     Archive and saves a draft. Each OK adds a line to LEDGER: EPOCH_MS
#                     flag|move|draft UID. The reader stops as a sender does.
#   mail_uids PORT USER PASSWORD
#                     logs in and prints the UIDs in the INBOX, one per line
#
# mail_sender and mail_reader return 0 if the server acknowledged everything, and 1 if the
# connection ended earlier. An operation without a line in LEDGER may or may not have happened.

mail_now_() { printf '%s' "${EPOCHREALTIME/[.,]/}" | cut -c1-13; }

# SMTP: reads one reply (its last line in MAIL_REPLY), which must begin with CODE.
mail_reply_() {
    local code=$1 line
    while IFS= read -r -t 30 -u "$MAIL_FD" line; do
        MAIL_REPLY=${line%$'\r'}
        [[ $MAIL_REPLY == ???-* ]] || { [[ $MAIL_REPLY == "$code"* ]]; return; }
    done
    return 1
}
mail_say_() { printf '%s\r\n' "$@" >&"$MAIL_FD"; }

mail_send_one_() {
    local id=$1 address=$2
    mail_say_ 'MAIL FROM:<sender@load.test>' && mail_reply_ 250 || return 1
    mail_say_ "RCPT TO:<$address>" && mail_reply_ 250 || return 1
    mail_say_ DATA && mail_reply_ 354 || return 1
    mail_say_ "From: sender@load.test" "To: $address" "Message-ID: <$id>" "Subject: $id" "Date: $(date -R)" '' "Text of $id." .
    mail_reply_ 250
}

mail_sender() {
    local port=$1 name=$2 count=$3 pause=$4 ledger=$5 i id address
    shift 5
    trap - EXIT
    trap 'exit 1' PIPE TERM
    exec {MAIL_FD}<>"/dev/tcp/127.0.0.1/$port" || return 1
    mail_reply_ 220 && mail_say_ "EHLO $name.load.test" && mail_reply_ 250 || return 1
    for ((i = 1; i <= count; i++)); do
        id=$name-$i@load.test
        address=${*:$(((i - 1) % $# + 1)):1}
        mail_send_one_ "$id" "$address" || return 1
        echo "$(mail_now_) $id $address ${MAIL_REPLY##* }" >>"$ledger"
        sleep "$pause"
    done
    mail_say_ QUIT
}

# IMAP: one command, its untagged lines in MAIL_LINES; false unless it is OK.
mail_imap_() {
    local line
    MAIL_TAG=$((MAIL_TAG + 1)) MAIL_LINES=()
    mail_say_ "a$MAIL_TAG $1"
    while IFS= read -r -t 30 -u "$MAIL_FD" line; do
        line=${line%$'\r'}
        case $line in
            "a$MAIL_TAG OK"*) return 0 ;;
            "a$MAIL_TAG "*) return 1 ;;
            +*) mail_say_ "$2" ;;
            *) MAIL_LINES+=("$line") ;;
        esac
    done
    return 1
}

mail_uids_() {
    mail_imap_ 'UID SEARCH ALL' || return 1
    MAIL_UIDS=()
    local line
    for line in "${MAIL_LINES[@]}"; do
        # shellcheck disable=SC2206 # words
        [[ $line != '* SEARCH'* ]] || MAIL_UIDS=(${line#\* SEARCH})
    done
}

mail_reader() {
    local port=$1 user=$2 password=$3 count=$4 pause=$5 ledger=$6 i draft uid
    trap - EXIT
    trap 'exit 1' PIPE TERM
    MAIL_TAG=0
    exec {MAIL_FD}<>"/dev/tcp/127.0.0.1/$port" || return 1
    IFS= read -r -t 30 -u "$MAIL_FD" _ && mail_imap_ "LOGIN $user $password" || return 1
    mail_imap_ 'CREATE Archive'
    mail_imap_ 'CREATE Drafts'
    mail_imap_ 'SELECT INBOX' || return 1
    for ((i = 1; i <= count; i++)); do
        mail_uids_ || return 1
        if [[ ${#MAIL_UIDS[@]} -gt 1 ]]; then
            uid=${MAIL_UIDS[-1]}
            mail_imap_ "UID STORE $uid +FLAGS (\\Flagged)" || return 1
            echo "$(mail_now_) flag $uid" >>"$ledger"
            uid=${MAIL_UIDS[0]}
            mail_imap_ "UID MOVE $uid Archive" || return 1
            echo "$(mail_now_) move $uid" >>"$ledger"
        fi
        draft="Subject: draft $i of $user"$'\r\n\r\n'"unfinished"
        mail_imap_ "APPEND Drafts (\\Draft) {${#draft}}" "$draft" || return 1
        echo "$(mail_now_) draft $i" >>"$ledger"
        sleep "$pause"
    done
    mail_imap_ LOGOUT
}

mail_uids() {
    MAIL_TAG=0
    exec {MAIL_FD}<>"/dev/tcp/127.0.0.1/$1" || return 1
    IFS= read -r -t 30 -u "$MAIL_FD" _ && mail_imap_ "LOGIN $2 $3" && mail_imap_ 'EXAMINE INBOX' &&
        mail_uids_ && mail_imap_ LOGOUT && printf '%s\n' "${MAIL_UIDS[@]}"
}
