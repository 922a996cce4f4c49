#!/bin/bash
# Each kind of certificate may make exactly the requests that docs/security.md allows.
#
# Each certificate tries every request, on its own object and on another's. Each refusal must leave
# a log line that names the requester.
set -uo pipefail
export CLUSTER_BIN=$MQ_BUILD/bin
. tests/lib/cluster.sh
trap cluster_cleanup EXIT
fail() { echo "$*"; exit 1; }
certificate() { "$CLUSTER_BIN/clusterctl" cert issue "$@" --ca "$CLUSTER_DIR/ca" --out "$MQ_TMP/certificates" >"$MQ_TMP/cert.log" 2>&1 || fail "$(cat "$MQ_TMP/cert.log")"; }

cluster_init "$MQ_TMP" three || fail 'no cluster'
# shellcheck disable=SC2086 # a list of names
cluster_start $CLUSTER_NODES
cluster_wait 30 home || fail 'the cluster does not start'
cluster_user anna mail || fail 'no user'
certificate host mx1 --site beijing --store store1
for role in viewer operator admin; do certificate operator "$role" --role "$role"; done

"$MQ_BUILD/rights_matrix" "$(cluster_address bj1)" "$CLUSTER_CA" "$MQ_TMP/certificates" docs/security.md | tee "$MQ_TMP/said" || fail 'the cluster does not do what the document says'

# A copy of the whole state has a protocol of its own.
for name in mx1 viewer operator admin; do
    sed "s,^certificate = .*,certificate = $MQ_TMP/certificates/$name.crt,; s,^key = .*,key = $MQ_TMP/certificates/$name.key," "$CLUSTER_CONF" >"$MQ_TMP/$name.conf"
    "$CLUSTER_BIN/clusterctl" --config "$MQ_TMP/$name.conf" snapshot save "$MQ_TMP/$name.snap" >"$MQ_TMP/copy" 2>&1
    code=$?
    [[ $name == admin ]] || ! [[ -e $MQ_TMP/$name.snap ]] || fail "$name got a copy"
    [[ $name != admin || $code -eq 0 ]] || fail "an administrator gets no copy: $(cat "$MQ_TMP/copy")"
done

requests=$(awk '{ for (i = 2; i <= NF; i++) if ($i == "requests,") n += $(i - 1) } END { print n }' "$MQ_TMP/said")
denied=$(awk '{ for (i = 2; i <= NF; i++) if ($i == "denied") n += $(i - 1) } END { print n }' "$MQ_TMP/said")
echo "$requests requests, $denied of them denied, as the document says"
