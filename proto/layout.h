/* Look-ups in a layout of the cluster (mq.Layout). */
#ifndef MQ_PROTO_LAYOUT_H
#define MQ_PROTO_LAYOUT_H

#include "base/identity.h"
#include "proto/command.pb-c.h"

/* NULL: there is none. */
Mq__LayoutNode *layout_node(const Mq__Layout *f, node_id node);
Mq__LayoutShard *layout_shard(const Mq__Layout *f, shard_id shard);
Mq__LayoutMember *layout_member(const Mq__LayoutShard *shard, node_id node);
/* True when a node of this name was removed once. */
bool layout_had_node(const Mq__Layout *f, const char *name);
#define LAYOUT_RECOVERIES_MAX 16u /* the most ids in Layout.recovered_from */
/* True when this cluster has taken the place of that one. */
bool layout_succeeds(const Mq__Layout *f, ProtobufCBinaryData cluster_id);
/* Compares two ids of a layout. */
bool binary_equal(ProtobufCBinaryData a, ProtobufCBinaryData b);

#endif
