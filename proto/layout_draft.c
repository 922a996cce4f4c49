#include "proto/layout_draft.h"

#include <stdlib.h>

/* ---- copying ---- */

static Mq__LayoutNode *put_node(struct layout_draft *d, const Mq__LayoutNode *n)
{
    if (n->node == 0 || n->node > NODES_MAX || layout_node(&d->message, n->node) != NULL) {
        return NULL;
    }
    d->nodes[n->node] = *n;
    return d->node_list[d->message.n_nodes++] = &d->nodes[n->node];
}

static void put_member(struct layout_draft *d, Mq__LayoutShard *s, node_id node, uint64_t replica)
{
    Mq__LayoutMember *m = &d->members[s->shard][node];
    if (layout_member(s, node) == NULL) {
        s->members[s->n_members++] = m;
    }
    mq__layout_member__init(m);
    m->node = node;
    m->replica = replica;
}

static Mq__LayoutShard *put_shard(struct layout_draft *d, const Mq__LayoutShard *from)
{
    Mq__Layout *f = &d->message;
    if (from->shard >= SHARDS_MAX || layout_shard(f, from->shard) != NULL) {
        return NULL;
    }
    Mq__LayoutShard *s = &d->shards[from->shard];
    *s = *from;
    s->members = d->member_list[s->shard];
    s->n_members = 0;
    for (size_t i = 0; i < from->n_members; i++) {
        if (layout_node(f, from->members[i]->node) == NULL) {
            return NULL;
        }
        put_member(d, s, from->members[i]->node, from->members[i]->replica);
    }
    f->next_shard = s->shard >= f->next_shard ? s->shard + 1 : f->next_shard;
    return f->shards[f->n_shards++] = s;
}

struct layout_draft *layout_draft_new(const Mq__Layout *before)
{
    static const Mq__Layout nothing = MQ__LAYOUT__INIT;
    const Mq__Layout *f = before != NULL ? before : &nothing;
    struct layout_draft *d = calloc(1, sizeof(*d));
    bool whole = d != NULL && f->n_former_nodes <= FORMER_NODES_MAX;
    if (whole) {
        d->message = *f;
        d->message.version += before != NULL;
        d->message.reason = d->reason;
        d->message.nodes = d->node_list;
        d->message.shards = d->shard_list;
        d->message.former_nodes = d->former_nodes;
        d->message.n_nodes = d->message.n_shards = 0;
    }
    for (size_t i = 0; whole && i < f->n_former_nodes; i++) {
        d->former_nodes[i] = f->former_nodes[i];
    }
    for (size_t i = 0; whole && i < f->n_nodes; i++) {
        whole = put_node(d, f->nodes[i]) != NULL;
    }
    for (size_t i = 0; whole && i < f->n_shards; i++) {
        whole = put_shard(d, f->shards[i]) != NULL;
    }
    if (!whole) {
        free(d);
        return NULL;
    }
    return d;
}

/* ---- editing ---- */

static uint64_t draw_id(struct random *random)
{
    return 1 + random_below(random, UINT64_MAX);
}

Mq__LayoutNode *layout_draft_add_node(struct layout_draft *d)
{
    Mq__LayoutNode n = MQ__LAYOUT_NODE__INIT;
    do {
        n.node++;
    } while (layout_node(&d->message, n.node) != NULL);
    return put_node(d, &n);
}

Mq__LayoutShard *layout_draft_add_shard(struct layout_draft *d, struct random *random)
{
    Mq__LayoutShard s = MQ__LAYOUT_SHARD__INIT;
    s.shard = d->message.next_shard;
    s.epoch_number = 1;
    s.epoch_id = draw_id(random);
    s.preference = s.shard < SHARDS_MAX ? d->preference[s.shard] : NULL;
    return put_shard(d, &s);
}

void layout_draft_set_role(struct layout_draft *d, Mq__LayoutShard *shard, node_id node,
                           struct random *random)
{
    put_member(d, shard, node, draw_id(random));
}

/* Keeps the order of the others. */
#define REMOVE(list, n, item)                 \
    do {                                      \
        size_t kept = 0;                      \
        for (size_t at = 0; at < (n); at++) { \
            (list)[kept] = (list)[at];        \
            kept += (list)[at] != (item);     \
        }                                     \
        (n) = kept;                           \
    } while (0)

void layout_draft_remove_node(struct layout_draft *d, node_id node)
{
    Mq__Layout *f = &d->message;
    if (!layout_had_node(f, d->nodes[node].name) && f->n_former_nodes < FORMER_NODES_MAX) {
        d->former_nodes[f->n_former_nodes++] = d->nodes[node].name;
    }
    for (size_t i = 0; i < f->n_shards; i++) {
        Mq__LayoutShard *s = f->shards[i];
        s->changed = s->changed || layout_member(s, node) != NULL;
        REMOVE(s->members, s->n_members, &d->members[s->shard][node]);
    }
    REMOVE(f->nodes, f->n_nodes, &d->nodes[node]);
}

void layout_draft_remove_shard(struct layout_draft *d, shard_id shard)
{
    REMOVE(d->message.shards, d->message.n_shards, &d->shards[shard]);
}
