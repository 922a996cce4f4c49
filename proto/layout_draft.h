/* A layout of the cluster (mq.Layout) that can be edited. It is one allocation: free() it. All
 * texts are borrowed, from the layout before or from the caller. */
#ifndef MQ_PROTO_LAYOUT_DRAFT_H
#define MQ_PROTO_LAYOUT_DRAFT_H

#include "base/random.h"
#include "proto/layout.h"

#define FORMER_NODES_MAX 256

struct layout_draft {
    Mq__Layout message;
    char reason[256];
    /* The message points here. Nodes and shards lie at their numbers, members at their nodes. */
    Mq__LayoutNode nodes[NODES_MAX + 1], *node_list[NODES_MAX];
    Mq__LayoutShard shards[SHARDS_MAX], *shard_list[SHARDS_MAX];
    Mq__LayoutMember members[SHARDS_MAX][NODES_MAX + 1], *member_list[SHARDS_MAX][NODES_MAX];
    char *preference[SHARDS_MAX][NODES_MAX];
    char *former_nodes[FORMER_NODES_MAX];
};

/* The next version of `before`, or with NULL an empty first one. Returns NULL without memory, and
 * if a number in `before` is out of its range. */
struct layout_draft *layout_draft_new(const Mq__Layout *before);
/* Both return NULL when no number is left. */
Mq__LayoutNode *layout_draft_add_node(struct layout_draft *d);
Mq__LayoutShard *layout_draft_add_shard(struct layout_draft *d, struct random *random);
/* Gives the node a new replica of the shard, in the place of any that it has. */
void layout_draft_set_role(struct layout_draft *d, Mq__LayoutShard *shard, node_id node,
                           struct random *random);
void layout_draft_remove_node(struct layout_draft *d, node_id node);
void layout_draft_remove_shard(struct layout_draft *d, shard_id shard);

#endif
