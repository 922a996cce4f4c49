/* Fetches a snapshot of one shard from one node, on a separate connection. The nodes fetch
 * snapshots from each other in the same way (proto/peer.proto, FRAME_SNAPSHOT_*). The stream keeps
 * one frame in memory.
 *
 * snapshot_stream_run dials, starts TLS with the ALPN for snapshots, and sends the request. It
 * calls head() once, then data() for each piece in order. It returns OK after the last piece.
 *
 * It fails with UNREACHABLE, TLS, TIMEOUT, any status that head() or data() returns, or:
 *   NOT_FOUND  The node's checkpoint is older than min_index.
 *   DENIED     Our certificate is not an administrator's. Every node will answer the same.
 *   CLOSED     The node refuses: it has no such shard or epoch, or it is not ready. */
#ifndef MQ_CTL_CLIENT_SNAPSHOT_STREAM_H
#define MQ_CTL_CLIENT_SNAPSHOT_STREAM_H

#include "ctl/client/caller.h"
#include "proto/peer.pb-c.h"

struct snapshot_stream_ops {
    enum status (*head)(void *arg, const Mq__SnapshotHead *head, struct error *e);
    enum status (*data)(void *arg, uint64_t offset, struct bytes data, bool last, struct error *e);
};

/* address: host:port to use when the configuration does not know the node. */
enum status snapshot_stream_run(struct caller *c, const char *node, const char *address,
                                const Mq__SnapshotRequest *request, uint64_t deadline_at_ms,
                                const struct snapshot_stream_ops *ops, void *arg, struct error *e);

#endif
