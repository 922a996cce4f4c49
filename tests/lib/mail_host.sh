# shellcheck shell=bash
# mail_host.sh: gives a script a directory for a private Dovecot, and cleans up that Dovecot and the
# cluster at the end. Source it together with dovecot.sh and cluster.sh.
#
#   mail_host_begin NAME [HOOK]
#                         sets HOST to a directory in $MQ_MAIL_TMP or /tmp that Dovecot's users may
#                         enter. The path is short, because a unix socket name has at most 107
#                         bytes. Put the Dovecot into $HOST/d.
#
# However the script ends, HOOK runs first and stops what the script itself has started. Then the
# cleanup kills the cluster, stops Dovecot and removes HOST. The exit code does not change.

mail_host_begin() {
    MAIL_HOST_HOOK=${2:-}
    HOST=$(mktemp -d "${MQ_MAIL_TMP:-/tmp}/$1.XXXXXX") && chmod 711 "$HOST" || exit 1
    trap mail_host_end_ EXIT
    trap 'exit 1' TERM INT
}

mail_host_end_() {
    trap - EXIT
    [[ -z $MAIL_HOST_HOOK ]] || "$MAIL_HOST_HOOK"
    cluster_cleanup
    [[ ! -f $HOST/d/dovecot.conf ]] || dovecot_stop "$HOST/d"
    rm -rf "$HOST"
}
