# shellcheck shell=bash
# A user gets a shard while the feed runs: the mail is recorded at once, and the advice goes.
site
dovecot_user "$HOST/d" "$CASE"
site_mail "$CASE" INBOX 2
cluster_ctl config set users.shard "$CASE=none *=home" --confirm users.shard --reason test >/dev/null || fail "no rule"
site_feed 'sweep_interval = 10m'
says "clusterctl user assign $CASE SHARD"
began=$SECONDS
cluster_user "$CASE" mail || fail "user $CASE"
holds "$CASE" 'INBOX 2'
no_advice() { ! grep -q "user assign $CASE" <<<"$(cluster_ctl status -o wide)"; }
until no_advice; do
    [[ $((SECONDS - began)) -lt $((60 * ${MQ_PATIENCE:-1})) ]] || fail 'status still asks for the assignment'
    sleep 0.2
done
