#!/bin/bash
# tls: tries every wrong way to connect to a node's TLS port, using openssl. The node must refuse
# each, log the reason and keep serving. The suite then tests the files that a node starts with, a
# change of certificates while it runs, and what our own clients refuse.
set -uo pipefail
export LC_ALL=C
CLUSTER_BIN=${MQ_BUILD_ASAN:-build/asan}/bin
source tests/lib/cluster.sh
source tests/lib/suite.sh
server=''

clean_up() {
    cluster_cleanup
    [[ -z $server ]] || kill "$server" 2>/dev/null
    [[ -z ${feed:-} ]] || kill "$feed" 2>/dev/null
    [[ -z ${stays[*]:-} ]] || kill "${stays[@]}" 2>/dev/null
}
suite_begin tls clean_up

cluster_init "$MQ_TMP" three || exit 1
read -r first second _ <<<"$CLUSTER_NODES"
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
check the_cluster_is_whole cluster_wait 60
check a_user_is_there cluster_user alice mail
address=$(cluster_address "$first") log=$CLUSTER_DIR/$first/log
pid=$(cluster_pid "$first")
serves() {
    cluster_running "$first" &&
        timeout 10 "$CLUSTER_BIN/clusterctl" --config "$CLUSTER_CONF" --node "$first" dict set prefs key x --user alice
}

# ---- certificates of every kind ----

C=$MQ_TMP/certificates
mkdir -p "$C"
: >"$C/index.txt"
cat >"$C/ca.conf" <<CONF
[ca]
default_ca = d
[d]
database = $C/index.txt
new_certs_dir = $C
rand_serial = yes
default_md = sha256
policy = p
unique_subject = no
[p]
commonName = optional
CONF
"$CLUSTER_BIN/clusterctl" cert ca init --out "$C/other" --name other >/dev/null 2>&1 || exit 1

# make NAME URIS FROM TO USAGE CA: makes the certificate C/NAME.crt and its key. URIS is
# comma-separated. FROM and TO are YYYYMMDD, and TO may also end in hhmmssZ. If CA is "", the
# certificate is self-signed.
make() {
    local name=$1 uris=$2 from=$3 to=$4 usage=$5 ca=$6 signed=()
    {
        echo 'basicConstraints = critical,CA:false'
        [[ -z $usage ]] || echo "extendedKeyUsage = $usage"
        [[ -z $uris ]] || echo "subjectAltName = URI:${uris//,/,URI:}"
    } >"$C/$name.ext"
    [[ $to == *Z ]] || to=${to}000000Z
    openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$name" -keyout "$C/$name.key" \
        -out "$C/$name.csr" || return 1
    chmod 600 "$C/$name.key"
    if [[ -n $ca ]]; then signed=(-cert "$ca/ca.crt" -keyfile "$ca/ca.key"); else signed=(-selfsign -keyfile "$C/$name.key"); fi
    openssl ca -batch -notext -config "$C/ca.conf" "${signed[@]}" -in "$C/$name.csr" -out "$C/$name.crt" -extfile "$C/$name.ext" \
        -startdate "${from}000000Z" -enddate "$to"
}
both=clientAuth,serverAuth admin='mq://operator/eve?role=admin'
soon=$(date -u -d '+228 hours' +%Y%m%d%H%M%SZ) # nine days and a half
certificates() {
    make good "$admin" 20200101 20450101 "$both" "$CLUSTER_DIR/ca" &&
        make soon "$admin" 20200101 "$soon" "$both" "$CLUSTER_DIR/ca" &&
        make expired "$admin" 20200101 20210101 "$both" "$CLUSTER_DIR/ca" &&
        make early "$admin" 20440101 20450101 "$both" "$CLUSTER_DIR/ca" &&
        make foreign "$admin" 20200101 20450101 "$both" "$C/other" &&
        make alone "$admin" 20200101 20450101 "$both" '' &&
        make mail 'mq://host/mx1?site=s&store=s' 20200101 20450101 "$both" "$CLUSTER_DIR/ca" &&
        make nameless '' 20200101 20450101 "$both" "$CLUSTER_DIR/ca" &&
        make twofold "$admin,mq://node/$second" 20200101 20450101 "$both" "$CLUSTER_DIR/ca" &&
        make king 'mq://operator/eve?role=king' 20200101 20450101 "$both" "$CLUSTER_DIR/ca" &&
        make website "$admin" 20200101 20450101 serverAuth "$CLUSTER_DIR/ca" &&
        make late-node "mq://node/$first" 20200101 20210101 "$both" "$CLUSTER_DIR/ca" &&
        make other-node "mq://node/$second" 20200101 20450101 "$both" "$CLUSTER_DIR/ca" &&
        make new-node "mq://node/$first" 20200101 20450101 "$both" "$CLUSTER_DIR/ca"
}
check certificates_of_every_kind_are_made certificates

# ---- what comes in ----

# client CERTIFICATE OPTIONS...: runs openssl s_client. The exit code is 124 if the node keeps the
# connection open. CERTIFICATE "" connects without a certificate. The node drops an accepted client
# that sends no hello within 5 s.
patience=7
client() {
    local certificate=$1 own=()
    shift
    [[ -z $certificate ]] || own=(-cert "$C/$certificate.crt" -key "$C/$certificate.key")
    timeout "$patience" openssl s_client -connect "$address" -CAfile "$CLUSTER_CA" -no_ign_eof "${own[@]}" "$@" < <(exec sleep 7)
}
# s_client asks for new keys each time that a read of its input begins with "K". The input has no
# pauses, because the node waits only 5 s for a hello, and then logs another reason.
changes_keys() {
    timeout $((patience * MQ_PATIENCE)) openssl s_client -connect "$address" -CAfile "$CLUSTER_CA" \
        -cert "$C/good.crt" -key "$C/good.key" "$@" < <(exec tr '\0' K </dev/zero)
}
refusals() { sed -n 's/.*event=connection.refused .*refused_total=\([0-9]*\).*/\1/p' "$log" | tail -n 1; }

# refused REASON COMMAND...: the node must close the connection that COMMAND makes, and log a reason
# that matches REASON.
refused() {
    local reason=$1 before lines tries
    shift
    sleep 1.1 # of refusals in one second only the first is written down
    before=$(refusals) lines=$(wc -l <"$log")
    "$@"
    [[ $? -ne 124 ]] || { echo 'it was let in, or left to wait'; return 1; }
    for tries in $(seq $((60 * MQ_PATIENCE))); do
        if [[ $(refusals) != "$before" ]] &&
            tail -n +$((lines + 1)) "$log" | grep -E "event=connection.refused message=MQ-CONNECTION-REFUSED .*text=\".*($reason)"; then
            return 0
        fi
        sleep 0.1
    done
    echo "after $tries looks nothing in the log matches: $reason"
    tail -n +$((lines + 1)) "$log"
    return 1
}
let_in() {
    local patience=2
    client "$@"
    [[ $? -eq 124 ]]
}
speak='-alpn mailquorum-client/1' peer='-alpn mailquorum-peer/1'
# shellcheck disable=SC2086 # two words each
{
    check the_right_certificate_is_let_in let_in good $speak
    check new_keys_again_and_again refused 'changes its keys again and again' changes_keys $speak
    check no_certificate refused 'did not return a certificate' client '' $speak
    check an_expired_certificate refused 'certificate has expired' client expired $speak
    check a_certificate_of_tomorrow refused 'not yet valid' client early $speak
    check a_certificate_of_another_CA refused 'unable to get local issuer' client foreign $speak
    check a_certificate_that_signed_itself refused 'self.signed' client alone $speak
    check a_certificate_without_a_name_of_ours refused 'no mq:// name' client nameless $speak
    check a_certificate_with_two_names refused 'more than one mq:// identity' client twofold $speak
    check a_certificate_with_a_role_that_is_none refused 'malformed mq:// name' client king $speak
    check a_certificate_for_servers_only refused 'purpose' client website $speak
    check an_administrator_as_a_peer refused "operator's certificate may not speak mailquorum-peer" client good $peer
    check TLS_1_2 refused 'unsupported protocol|version' client good $speak -tls1_2
    check TLS_1_1 refused 'unsupported protocol|version' client good $speak -tls1_1 -cipher DEFAULT@SECLEVEL=0
    check TLS_1_0 refused 'unsupported protocol|version' client good $speak -tls1 -cipher DEFAULT@SECLEVEL=0
    check a_cipher_that_is_not_ours refused 'no shared cipher' client good $speak -ciphersuites TLS_AES_128_CCM_8_SHA256
    check a_group_that_is_not_ours refused 'no suitable key share|no suitable groups' client good $speak -groups P-521
    check another_protocol_in_ALPN refused 'no application protocol' client good -alpn h2
    check no_ALPN refused 'names no protocol' client good
}
serves_after_them() { [[ $(cluster_pid "$first") -eq $pid ]] && serves; }
check the_node_serves_after_all_of_them serves_after_them

# ---- what TLS 1.3 could be talked into ----

# handshake FILE OPTIONS...: a good client writes to FILE what it sees. On a busy machine 2 s can
# end before the handshake does. A second client then gets more time.
handshake() {
    local file=$1 patience
    shift
    for patience in 2 7; do
        # shellcheck disable=SC2086
        client good $speak "$@" | tee "$file"
        ! grep -q 'Verification: OK' "$file" || break
    done
}
no_session() { # nothing to resume: a second connection is a whole handshake again, with the certificate
    handshake "$MQ_TMP/session" -sess_out "$C/session"
    grep -q 'Verification: OK' "$MQ_TMP/session" && ! grep -q 'Post-Handshake New Session Ticket' "$MQ_TMP/session" && [[ ! -s $C/session ]]
}
check a_session_cannot_be_taken_along no_session

# A ticket and a promise of early data from a server of our own, with a certificate of the cluster.
early_data() {
    local port seconds
    cluster_free_port || return 1
    port=$CLUSTER_PORT
    openssl s_server -accept "127.0.0.1:$port" -cert "$C/new-node.crt" -key "$C/new-node.key" -CAfile "$CLUSTER_CA" \
        -alpn mailquorum-client/1 -early_data -max_early_data 16384 -quiet >"$MQ_TMP/server" 2>&1 </dev/zero &
    server=$!
    for _ in $(seq $((50 * MQ_PATIENCE))); do (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null && break; sleep 0.1; done
    for seconds in 3 10; do
        # shellcheck disable=SC2086
        timeout "$seconds" openssl s_client -connect "127.0.0.1:$port" -CAfile "$CLUSTER_CA" \
            $speak -sess_out "$C/early-session" -ign_eof </dev/null >/dev/null 2>&1
        [[ ! -s $C/early-session ]] || break
    done
    kill "$server"
    wait "$server" 2>/dev/null
    server=''
    [[ -s $C/early-session ]] || { echo 'openssl gave no ticket'; return 1; }
    head -c 4000 /dev/urandom >"$C/early-bytes"
    # shellcheck disable=SC2086
    client good $speak -sess_in "$C/early-session" -early_data "$C/early-bytes"
}
early_data_refused() { refused 'early data|bad record|decryption failed|record' early_data; }
check early_data early_data_refused
renegotiates() { # s_client says so itself, in TLS 1.3 there is no such message
    # shellcheck disable=SC2086
    timeout 4 openssl s_client -connect "$address" -CAfile "$CLUSTER_CA" -cert "$C/good.crt" -key "$C/good.key" $speak \
        < <(sleep 1; printf 'R\n'; exec sleep 4)
    [[ $? -ne 124 ]]
}
check renegotiation_ends_the_connection renegotiates
changes_keys() {
    # shellcheck disable=SC2086
    timeout 3 openssl s_client -connect "$address" -CAfile "$CLUSTER_CA" -cert "$C/good.crt" -key "$C/good.key" $speak \
        < <(for _ in {1..300}; do printf 'K\n'; done; exec sleep 4)
    serves
}
check three_hundred_changes_of_keys_do_no_harm changes_keys

# ---- bytes that are no TLS, or too much of it ----

# raw PRINTF-FORMAT: sends these bytes and nothing more. The exit code is 124 if the node keeps the
# connection for 7 s times $MQ_PATIENCE.
# shellcheck disable=SC2059
raw() {
    timeout $((7 * MQ_PATIENCE)) \
        bash -c 'exec 3<>/dev/tcp/${0%:*}/${0##*:} || exit 1; printf "$1" >&3; cat <&3 | head -c 4096 | od -c | head -n 3' \
        "$address" "$1"
}
check plain_HTTP refused 'http request' raw 'GET / HTTP/1.1\r\nHost: x\r\n\r\n'
check plain_SMTP refused 'wrong version number|unknown|packet length' raw 'EHLO mail.example\r\nMAIL FROM:<a@b>\r\n'
check a_record_longer_than_TLS_has refused 'packet length too long|record|length' raw '\x16\x03\x01\xff\xff\x01'
zeros() { printf '\\x00%.0s' $(seq "$1"); }
check a_greeting_longer_than_any refused 'excessive message size' raw "\x16\x03\x01\x01\x00\x01\xff\xff\xff\x03\x03$(zeros 250)"
check SSL_2 refused 'names no protocol|unsupported protocol|version' raw "\x80\x2e\x01\x00\x02\x00\x15\x00\x00\x00\x10$(zeros 37)"
check half_a_handshake refused 'no handshake within' raw '\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03'

# logged_after LINES PATTERN: the node's log has a matching line after its first LINES lines.
logged_after() { tail -n +$(($1 + 1)) "$log" | grep -E "$2"; }

# Many clients begin a handshake and do not continue. The node keeps them until the handshake
# timeout, and still lets other clients in.
half_open() {
    local fds=() fd i lines
    lines=$(wc -l <"$log")
    for ((i = 0; i < 400; i++)); do
        exec {fd}<>"/dev/tcp/${address%:*}/${address##*:}" || break
        printf '\x16\x03\x01\x02\x00\x01' >&"$fd"
        fds+=("$fd")
    done
    echo "$i half-open connections"
    [[ $i -eq 400 ]] && serves && [[ $(cluster_missing_ '') == nothing ]]
    local ok=$?
    sleep 6
    until_ 5 logged_after "$lines" 'connection.refused .*(no handshake within|too many)' || ok=1
    for fd in "${fds[@]}"; do exec {fd}>&-; done 2>/dev/null
    return "$ok"
}
check four_hundred_half_open_connections_keep_nobody_out half_open

# ---- the files a node starts with ----

# starts_not REASON: starts a node with the configuration that the caller prepared. The node must
# exit by itself and print REASON.
starts_not() {
    timeout 20 "$CLUSTER_BIN/mailquorumd" --config "$MQ_TMP/third.conf" >"$MQ_TMP/third.out" 2>&1
    local code=$?
    cat "$MQ_TMP/third.out"
    [[ $code -ne 0 && $code -ne 124 ]] && grep -qE "$1" "$MQ_TMP/third.out"
}
third_with() { # CRT KEY
    sed "s|^certificate = .*|certificate = $1|; s|^key = .*|key = $2|; s|^data_directory = .*|data_directory = $MQ_TMP/third|" \
        "$CLUSTER_DIR/$first/mailquorumd.conf" >"$MQ_TMP/third.conf"
}
cp "$C/new-node.key" "$C/open.key" && chmod 644 "$C/open.key"
third_with "$C/new-node.crt" "$C/open.key"
check a_key_that_others_may_read_is_not_used starts_not 'mode 0644.*chmod 600'
third_with "$C/new-node.crt" "$C/other-node.key"
check nor_a_key_of_another_certificate starts_not 'does not belong to the certificate'
third_with "$C/late-node.crt" "$C/late-node.key"
check nor_an_expired_certificate starts_not 'certificate has expired'
third_with "$C/other-node.crt" "$C/other-node.key"
check nor_the_certificate_of_another_node starts_not "$second"
third_with "$C/foreign.crt" "$C/foreign.key"
check nor_one_of_another_CA starts_not 'unable to get local issuer'

# ---- while it runs ----

hup() { # the node is told to read again. True when its log has a line of EVENT that matches
    local event=$1 lines tries
    lines=$(wc -l <"$log")
    kill -HUP "$pid"
    for tries in $(seq $((100 * MQ_PATIENCE))); do
        if tail -n +$((lines + 1)) "$log" | grep -E "event=$event"; then return 0; fi
        sleep 0.1
    done
    echo "nothing about $event after $tries looks"
    return 1
}
reload() { # CERTIFICATE EVENT: installed, and the node told so
    local name=$1
    install -m 600 "$C/$name.key" "$CLUSTER_DIR/$first/node.key" && install -m 644 "$C/$name.crt" "$CLUSTER_DIR/$first/node.crt" || return 1
    hup "$2"
}
check an_expired_certificate_is_not_taken_over reload late-node 'tls.reload_refused message=MQ-TLS-FILES.*expired'
check nor_that_of_another_node reload other-node 'tls.reload_refused message=MQ-TLS-NAME'
no_peer_lost() {
    local before
    before=$(cat "$CLUSTER_DIR"/*/log | grep -c 'event=peer.disconnected')
    reload new-node 'tls.reloaded' && serves && [[ $(cat "$CLUSTER_DIR"/*/log | grep -c 'event=peer.disconnected') -eq $before ]]
}
check a_new_certificate_is_and_no_peer_is_lost no_peer_lost
shows_it() {
    handshake "$MQ_TMP/shown"
    openssl x509 -in "$MQ_TMP/shown" -noout -serial >"$MQ_TMP/serial" && cat "$MQ_TMP/serial" &&
        [[ $(<"$MQ_TMP/serial") == "$(openssl x509 -in "$C/new-node.crt" -noout -serial)" ]]
}
check and_shown_to_who_comes_next shows_it

# ---- many reloads, and a broken certificate. recovery/revoke has the stolen ones ----

stays=() feed=''
stay() { # CERTIFICATE: a client that stays until the node ends its connection
    ASAN_OPTIONS=detect_leaks=0 "${MQ_BUILD_ASAN:-build/asan}/hostile" --node "$address" --ca "$CLUSTER_CA" --cert "$C/$1.crt" --key "$C/$1.key" --mode stay \
        >"$MQ_TMP/stay.$1" 2>&1 &
    stays+=($!)
}
ends_with_its_certificate() {
    local end i
    end=$(date -u -d "+$((6 * ${MQ_PATIENCE:-1})) seconds" +%Y%m%d%H%M%SZ)
    make brief 'mq://operator/brief?role=admin' 20200101 "$end" "$both" "$CLUSTER_DIR/ca" && stay brief || return 1
    for i in $(seq $((50 * MQ_PATIENCE))); do grep -q connected "$MQ_TMP/stay.brief" && break; sleep 0.1; done
    wait "${stays[-1]}" || return 1
    # The node closes the connection first, and logs the reason afterwards.
    until_ 5 grep 'event=connection.refused .*the certificate of operator brief has expired' "$log"
}
forty_reloads() {
    local i
    stay good
    until_ 10 grep -q connected "$MQ_TMP/stay.good" || return 1
    for ((i = 0; i < 40; i++)); do
        hup 'tls.reloaded' >/dev/null || { echo "reload $i"; return 1; }
        stay good
    done
    wait "${stays[-41]}" && serves # its certificates are 40 reloads old
}
breaks() {
    echo broken >"$CLUSTER_DIR/$first/node.crt"
    hup 'tls.reload_refused message=MQ-TLS-FILES'
}
status_says() {
    timeout 10 "$CLUSTER_BIN/clusterctl" --config "$CLUSTER_CONF" status -o wide >"$MQ_TMP/status"
    grep "$first could not reload its certificates" "$MQ_TMP/status"
}
check a_connection_ends_with_the_certificate_that_opened_it ends_with_its_certificate
check forty_reloads_are_taken_over_and_the_oldest_connections_end forty_reloads
check a_broken_certificate_is_not_taken_over breaks
check status_names_the_node_with_the_broken_certificate until_ 10 status_says
status_says_not() { ! status_says; }
repaired() { reload new-node 'tls.reloaded' && until_ 10 status_says_not; }
check until_it_is_repaired repaired
kill "${stays[@]}" 2>/dev/null

feed_log=$MQ_TMP/feed.log
feed_hup() { # EVENT: as hup
    local lines tries
    lines=$(wc -l <"$feed_log")
    kill -HUP "$feed"
    for tries in $(seq $((100 * MQ_PATIENCE))); do
        if tail -n +$((lines + 1)) "$feed_log" | grep -E "event=$1"; then return 0; fi
        sleep 0.1
    done
    echo "nothing about $1 after $tries looks"
    return 1
}
F=$MQ_TMP/feed
feed_begins() {
    chmod 711 "$MQ_TMP" && mkdir "$F" && cp "$CLUSTER_CA" "$C/mail.crt" "$C/mail.key" "$F" ||
        return 1
    [[ $(id -u) -ne 0 ]] || chown -R daemon "$F" || return 1
    cat >"$MQ_TMP/feed.conf" <<CONF
[feed]
user = daemon
nodes = $first@$address
[tls]
ca = $F/$(basename "$CLUSTER_CA")
certificate = $F/mail.crt
key = $F/mail.key
[postfix]
enabled = no
[dovecot]
doveadm = /bin/true
users_file = /dev/null
CONF
    "$CLUSTER_BIN/mailfeed" "$MQ_TMP/feed.conf" >"$feed_log" 2>&1 </dev/null &
    feed=$!
    for _ in $(seq $((100 * MQ_PATIENCE))); do grep 'event=feed.connected' "$feed_log" && return; sleep 0.1; done
    cat "$feed_log"
    return 1
}
feed_reloads() {
    local i
    for ((i = 0; i < 40; i++)); do feed_hup 'tls.reloaded' >/dev/null || { echo "reload $i"; return 1; }; done
    echo broken >"$F/mail.crt"
    feed_hup 'tls.reload_refused message=MQ-TLS-FILES' && ! grep event=feed.disconnected "$feed_log"
}
check a_feed_begins feed_begins
check it_stays_connected_through_forty_reloads_and_a_broken_certificate feed_reloads
kill "$feed" && wait "$feed"
feed=''

# ---- who did it ----

# written EVENT IDENTITY REQUEST COMMAND...: runs clusterctl with that certificate. The node must
# log exactly one matching line, with the certificate's serial number. With any_node=yes it may be
# in the log of another node.
logged() { # since line $lines
    if [[ -n ${any_node:-} ]]; then cat "$CLUSTER_DIR"/*/log; else tail -n +$((lines + 1)) "$log"; fi
}
written() {
    local event=$1 identity=$2 request=$3 lines number tries
    shift 3
    lines=$(wc -l <"$log")
    number=$(openssl x509 -in "$C/${identity%%:*}.crt" -noout -serial)
    sed "s|^certificate = .*|certificate = $C/${identity%%:*}.crt|; s|^key = .*|key = $C/${identity%%:*}.key|" "$CLUSTER_CONF" >"$MQ_TMP/own.conf"
    timeout 20 "$CLUSTER_BIN/clusterctl" --config "$MQ_TMP/own.conf" --node "$first" "$@" </dev/null
    for tries in $(seq $((20 * MQ_PATIENCE))); do
        [[ $(logged |
            grep -cE "event=request.$event .*identity=${identity#*:} serial=${number#*=} address=[^ ]+ request=\"$request") -ne 1 ]] || return 0
        sleep 0.1
    done
    echo "after $tries looks there is not one line of it"
    tail -n +$((lines + 1)) "$log"
    return 1
}
eve=good:operator/eve
check who_assigned_a_user written changed $eve 'user_assign: user bob' user assign bob mail
check who_set_a_setting written changed $eve 'config_set: key raft.preference' config set raft.preference no --reason CHG-1 --confirm raft.preference
check who_wrote_a_value written changed $eve 'dict: user alice' dict set prefs key secret --user alice
check who_had_all_disks_read written changed $eve 'verify' verify --deep
check who_assigned_a_queue written changed $eve 'user_assign: user queue/mx1' queue assign mx1 mail
check who_asked_to_look_at_a_user written changed $eve 'touch: user alice' mailbox touch alice
# The snapshot comes from the node that first has a checkpoint which is new enough.
any_node=yes check who_took_a_copy written changed $eve 'snapshot of shard 0' snapshot save "$MQ_TMP/snapshot"
check and_who_was_refused written refused mail:host/mx1 'dict: user alice' dict set prefs key secret --user alice
no_secret() { ! grep secret "$log"; }
check no_value_is_in_the_log no_secret
events_show() { of_events=$(timeout 10 "$CLUSTER_BIN/clusterctl" --config "$CLUSTER_CONF" events -o json); grep 'operator eve (certificate .*user_assign: user bob.*applied' <<<"$of_events"; }
check events_show_who_did_it events_show

# ---- our own, in its last days ----

# of CERTIFICATE: clusterctl with it, as it was asked; what it says on stderr is in $MQ_TMP/warned
of() {
    sed "s|^certificate = .*|certificate = $C/$1.crt|; s|^key = .*|key = $C/$1.key|" "$CLUSTER_CONF" >"$MQ_TMP/own.conf"
    timeout 10 "$CLUSTER_BIN/clusterctl" --config "$MQ_TMP/own.conf" --node "$first" dict set prefs key x --user alice 2>"$MQ_TMP/warned"
}
warns() { of soon && grep -E 'warning: the certificate of operator eve.* expires in 9d' "$MQ_TMP/warned"; }
check clusterctl_warns_of_its_own_certificate_and_does_its_work warns
silent() { of good && [[ ! -s $MQ_TMP/warned ]]; }
check and_says_nothing_while_there_is_time silent

# ---- servers that are none of ours ----

# refuses_server CERTIFICATE REASON OPTIONS...: clusterctl, led to an openssl server
refuses_server() {
    local certificate=$1 reason=$2 code port
    shift 2
    cluster_free_port || return 1
    port=$CLUSTER_PORT
    openssl s_server -accept "127.0.0.1:$port" -cert "$C/$certificate.crt" -key "$C/$certificate.key" -CAfile "$CLUSTER_CA" -Verify 1 \
        -alpn mailquorum-client/1 -quiet "$@" >"$MQ_TMP/server" 2>&1 < <(exec sleep 20) &
    server=$!
    for _ in $(seq $((50 * MQ_PATIENCE))); do (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null && break; sleep 0.1; done
    timeout 15 "$CLUSTER_BIN/clusterctl" --config "$CLUSTER_CONF" --node "127.0.0.1:$port" status >"$MQ_TMP/said" 2>&1
    code=$?
    kill "$server" 2>/dev/null
    wait "$server" 2>/dev/null
    server=''
    cat "$MQ_TMP/said"
    echo "exit code $code"
    [[ $code -eq 31 || $code -eq 30 ]] && grep -qE "$reason" "$MQ_TMP/said"
}
check our_client_refuses_an_administrator_who_plays_a_node refuses_server good "certificate is not a node's"
check and_an_expired_node refuses_server late-node 'expired'
check and_one_of_another_CA refuses_server foreign 'unable to get local issuer'
check and_TLS_1_2 refuses_server new-node 'protocol version|unsupported protocol|version' -tls1_2

check the_node_is_the_same_process_and_serves serves_after_them
check all_are_in_order cluster_wait 30
# shellcheck disable=SC2086
cluster_stop $CLUSTER_NODES
clean_log() { ! grep -E 'AddressSanitizer|runtime error|must failed' "$CLUSTER_DIR"/*/log; }
check no_sanitizer_had_anything_to_say clean_log
