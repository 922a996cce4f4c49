#include "node/data/view.h"

#include <string.h>

#include "proto/net/loop.h"
#include "node/data/layout.h"
#include "node/self.h"
#include "proto/unknown.h"
#include "proto/unpack.h"

#define VERSION_BYTES_MAX 11u

void views_init(struct views *v, struct self *self)
{
    memset(v, 0, sizeof(*v));
    v->self = self;
}

void views_deinit(struct views *v)
{
    for (uint32_t i = 0; i <= NODES_MAX; i++) {
        view_forget(v, i);
    }
}

/* Clears the texts of a witness, because a hacked one could put advice on an operator's screen. A
 * version stays if it has only digits and dots. */
static void keep_numbers(Mq__NodeView *view)
{
    char *version = view->version, none[] = "";
    size_t size = strlen(version);
    view->version =
        size <= VERSION_BYTES_MAX && strspn(version, "0123456789.") == size ? none : version;
    unknown_texts_clear(&view->base);
    view->version = version;
}

enum status view_receive(struct views *v, node_id from, struct bytes payload)
{
    Mq__NodeView *view = payload.size > 0
                             ? unpack(&mq__node_view__descriptor, NULL, payload, FIELDS_LONG_MAX)
                             : NULL;
    if (view == NULL || view->node != from || view->n_shards > SHARDS_MAX ||
        view->n_hears > NODES_MAX || !unknown_fields_ok(&view->base)) {
        mq__node_view__free_unpacked(view, NULL);
        return STATUS_MALFORMED;
    }
    const struct layout_node *sender = layout_find_node(v->self->layout, from);
    if (sender == NULL || sender->role == ROLE_WITNESS) {
        keep_numbers(view);
    }
    mq__node_view__free_unpacked(v->peers[from].view, NULL);
    v->peers[from].view = view;
    if (v->self->loop->now_ms - v->peers[from].received_ms > VIEW_AGE_MS_MAX) {
        v->peers[from].since_ms = v->self->loop->now_ms;
    }
    v->peers[from].received_ms = v->self->loop->now_ms;
    return OK;
}

const Mq__NodeView *view_find(const struct views *v, node_id node, uint64_t *out_age_ms)
{
    const struct peer_view *p = node <= NODES_MAX ? &v->peers[node] : NULL;
    *out_age_ms = UINT64_MAX;
    if (p == NULL || p->view == NULL) {
        return NULL;
    }
    uint64_t now = v->self->loop->now_ms;
    *out_age_ms = now > p->received_ms ? now - p->received_ms : 0;
    return *out_age_ms <= VIEW_AGE_MS_MAX ? p->view : NULL;
}

const Mq__ShardView *view_shard_of(const Mq__NodeView *v, shard_id shard)
{
    for (size_t i = 0; v != NULL && i < v->n_shards; i++) {
        if (v->shards[i]->shard == shard) {
            return v->shards[i];
        }
    }
    return NULL;
}

const Mq__ReplicaView *view_replica_of(const Mq__ShardView *s, node_id node)
{
    for (size_t i = 0; s != NULL && i < s->n_replicas; i++) {
        if (s->replicas[i]->node == node) {
            return s->replicas[i];
        }
    }
    return NULL;
}

const Mq__ReplicaView *view_replica(const struct views *v, node_id node, shard_id shard)
{
    uint64_t age_ms;
    return view_replica_of(view_shard_of(view_find(v, node, &age_ms), shard), node);
}

void view_forget(struct views *v, node_id node)
{
    mq__node_view__free_unpacked(v->peers[node].view, NULL);
    v->peers[node].view = NULL;
}

const Mq__NodeView *view_last(const struct views *v, node_id node)
{
    return node <= NODES_MAX ? v->peers[node].view : NULL;
}
