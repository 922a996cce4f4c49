/* What the other nodes say of themselves: every node sends each other node an mq.NodeView every
 * 200 ms (FRAME_PEER_VIEW, node/admin/own_view.h). The last view of each node is kept with its age.
 * A view older than VIEW_AGE_MS_MAX counts as unknown, never as the present state. */
#ifndef MQ_NODE_VIEW_H
#define MQ_NODE_VIEW_H

#include "base/buffer.h"
#include "base/identity.h"
#include "proto/api.pb-c.h"
#include "raft/rules/observation.h"

struct self;

#define VIEW_AGE_MS_MAX SAID_MS_MAX

struct peer_view {
    Mq__NodeView *view; /* owned; NULL = never */
    uint64_t received_ms;
    uint64_t since_ms; /* since then views have come without a break */
};

struct views {
    struct self *self;
    struct peer_view peers[NODES_MAX + 1];
};

void views_init(struct views *v, struct self *self);
void views_deinit(struct views *v);
/* FRAME_PEER_VIEW of a peer. MALFORMED: close the connection. */
enum status view_receive(struct views *v, node_id from, struct bytes payload);
/* NULL: the node was never heard, or its view is too old. *out_age_ms is the age of the last view
 * (UINT64_MAX: there was none). */
const Mq__NodeView *view_find(const struct views *v, node_id node, uint64_t *out_age_ms);
/* That node's replica of the shard, as the node itself describes it. NULL: the node is not heard,
 * or has no replica. */
const Mq__ReplicaView *view_replica(const struct views *v, node_id node, shard_id shard);
/* Its last view, however old, as history. NULL = never heard. */
const Mq__NodeView *view_last(const struct views *v, node_id node);
void view_forget(struct views *v, node_id node);
/* Parts of any view. Both take NULL, and return it if there is no such part. */
const Mq__ShardView *view_shard_of(const Mq__NodeView *v, shard_id shard);
const Mq__ReplicaView *view_replica_of(const Mq__ShardView *s, node_id node);

#endif
