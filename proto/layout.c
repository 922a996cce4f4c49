#include "proto/layout.h"

Mq__LayoutNode *layout_node(const Mq__Layout *f, node_id node)
{
    for (size_t i = 0; i < f->n_nodes; i++) {
        if (f->nodes[i]->node == node) {
            return f->nodes[i];
        }
    }
    return NULL;
}

Mq__LayoutShard *layout_shard(const Mq__Layout *f, shard_id shard)
{
    for (size_t i = 0; i < f->n_shards; i++) {
        if (f->shards[i]->shard == shard) {
            return f->shards[i];
        }
    }
    return NULL;
}

Mq__LayoutMember *layout_member(const Mq__LayoutShard *shard, node_id node)
{
    for (size_t i = 0; i < shard->n_members; i++) {
        if (shard->members[i]->node == node) {
            return shard->members[i];
        }
    }
    return NULL;
}

bool layout_had_node(const Mq__Layout *f, const char *name)
{
    for (size_t i = 0; i < f->n_former_nodes; i++) {
        if (strcmp(f->former_nodes[i], name) == 0) {
            return true;
        }
    }
    return false;
}

bool layout_succeeds(const Mq__Layout *f, ProtobufCBinaryData cluster_id)
{
    for (size_t i = 0; i < f->n_recovered_from; i++) {
        if (binary_equal(f->recovered_from[i], cluster_id)) {
            return true;
        }
    }
    return false;
}

bool binary_equal(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}
