/* Questions to a layout of the cluster (mq.Layout). */
#ifndef MQ_PROTO_LAYOUT_H
#define MQ_PROTO_LAYOUT_H

#include "base/identity.h"
#include "proto/command.pb-c.h"

/* NULL: there is none. */
Mq__LayoutNode *layout_node(const Mq__Layout *f, node_id node);
Mq__LayoutShard *layout_shard(const Mq__Layout *f, shard_id shard);
Mq__LayoutMember *layout_member(const Mq__LayoutShard *shard, node_id node);
/* For its ids. */
bool binary_equal(ProtobufCBinaryData a, ProtobufCBinaryData b);

#endif
