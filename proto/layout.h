/* Questions to a layout of the cluster (mq.Founding). */
#ifndef MQ_PROTO_LAYOUT_H
#define MQ_PROTO_LAYOUT_H

#include "base/identity.h"
#include "proto/command.pb-c.h"

/* NULL: there is none. */
Mq__FoundingNode *layout_node(const Mq__Founding *f, node_id node);
Mq__FoundingShard *layout_shard(const Mq__Founding *f, shard_id shard);
Mq__FoundingMember *layout_member(const Mq__FoundingShard *shard, node_id node);
/* For its ids. */
bool binary_equal(ProtobufCBinaryData a, ProtobufCBinaryData b);

#endif
