# shellcheck shell=bash
# The first address of each name is dead: the cluster bootstraps itself, and the feed reports
# needs: mounts
# /etc/hosts is replaced for our programs alone. $HOST may forbid to run programs.
bin=$(mktemp -d "$MQ_TMP/bin.XXXXXX")
{ cat /etc/hosts && printf '127.0.0.2 two.test\n127.0.0.1 two.test\n'; } >"$HOST/hosts"
for program in mailquorumd mailfeed clusterctl; do
    printf '#!/bin/bash\nexec unshare -m bash -c "%s" %s "$@"\n' \
        "mount --bind $HOST/hosts /etc/hosts && exec \\\"\\\$0\\\" \\\"\\\$@\\\"" "$CLUSTER_BIN/$program" >"$bin/$program"
done
chmod 755 "$bin/"*
CLUSTER_BIN=$bin
cluster_init "$HOST" three || fail "no cluster"
rm -r "$CLUSTER_DIR"
sed -i 's/^address = 127.0.0.1:\(.*\)/address = two.test:\1\nlisten = 127.0.0.1:\1/' "$HOST/topology.ini"
"$CLUSTER_BIN/clusterctl" init --from "$HOST/topology.ini" --out "$CLUSTER_DIR" >"$HOST/init.log" || fail "no cluster with names"
cluster_address() { echo "two.test:$(sed -n 's/^listen = .*://p' "$CLUSTER_DIR/$1/mailquorumd.conf")"; }
cluster_start bj1 sh1 sz1
cluster_wait 30 || fail "it does not found itself"
site
site_user
site_mail "$CASE" INBOX 2
site_feed
holds "$CASE" 'INBOX 2'
