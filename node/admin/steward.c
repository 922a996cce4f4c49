#include "node/admin/steward.h"

#include <stdlib.h>

#include "base/text.h"
#include "node/admin/own_view.h"
#include "node/admin/task.h"
#include "node/data/layout_watch.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "node/self.h"
#include "proto/layout_draft.h"

#define LOOK_MS 200u

/* Only the leader with the highest term counts, and only if it has our layout. */
static bool has_role_in(const struct admin *admin, const Mq__NodeView *own,
                        const Mq__LayoutShard *shard, node_id node)
{
    const Mq__ShardView *leader = NULL;
    uint64_t term = 0, age_ms;
    for (size_t i = 0; i < shard->n_members; i++) {
        node_id member = shard->members[i]->node;
        const Mq__NodeView *v =
            member == own->node ? own : view_find(admin->views, member, &age_ms);
        const Mq__ShardView *said = view_shard_of(v, shard->shard);
        if (said != NULL && said->term >= term) {
            term = said->term;
            leader = said->leader == member && v->layout == own->layout ? said : leader;
        }
    }
    for (size_t i = 0; leader != NULL && i < leader->n_replicas; i++) {
        if (leader->replicas[i]->node == node && leader->replicas[i]->pending) {
            return false;
        }
    }
    return leader != NULL && leader->term == term;
}

/* True when the node has in each shard exactly the role that the layout wants. */
static bool has_roles(const struct admin *admin, node_id node)
{
    const Mq__Layout *f = admin->self->layout->message;
    Mq__NodeView *own = own_view_new(admin->own_view);
    bool all = own != NULL;
    for (size_t i = 0; all && i < f->n_shards; i++) {
        all = has_role_in(admin, own, f->shards[i], node);
    }
    mq__node_view__free_unpacked(own, NULL);
    return all;
}

/* Changes n, and says what has happened. NULL: nothing. */
static const char *advance(const struct admin *admin, Mq__LayoutNode *n)
{
    uint64_t age_ms;
    const Mq__NodeView *said = view_find(admin->views, n->node, &age_ms);
    if (n->maintenance == MAINTENANCE_LEAVES) {
        return has_roles(admin, n->node) ? "has left the cluster" : NULL;
    }
    if (n->joining && n->disk == 0 && said != NULL && said->blank_disk != 0) {
        n->disk = said->blank_disk;
        return "has come with an empty data directory";
    }
    if (n->joining && n->disk != 0 && has_roles(admin, n->node)) {
        n->joining = n->replaces = false;
        return "has joined the cluster";
    }
    if (n->until_ms != 0 && clock_wall_ms(&clock_system) >= n->until_ms) {
        n->maintenance = MAINTENANCE_NONE;
        n->until_ms = 0;
        return "takes part again, because the stated time is over";
    }
    return NULL;
}

static void on_proposed(struct request *r, const struct response *a)
{
    (void)a; /* the next look finds what is left to do */
    ((struct steward *)r->arg)->proposing = false;
}

static void propose(struct steward *s, struct service *service, const Mq__Layout *next)
{
    struct block *b = layout_command(service->self, next);
    struct request *r = b == NULL
                            ? NULL
                            : request_new_own(service, MQ__OP__OP_SUBMIT, SHARD_DIRECTORY,
                                              (struct bytes){b->data, b->size},
                                              s->looked_ms + REQUEST_DEADLINE_MS, on_proposed, s);
    block_unref(b);
    if (r != NULL) {
        s->proposing = true;
        request_advance(r);
    }
}

static bool is_our_turn(const struct admin *admin)
{
    const struct self *self = admin->self;
    const struct layout_node *leader =
        layout_find_node(self->layout, shards_leader(admin->shards, SHARD_DIRECTORY));
    return self->bootstrapped && !self->stopping && self->me->role != ROLE_WITNESS &&
           leader != NULL && (leader == self->me || leader->role == ROLE_WITNESS);
}

void steward_tick(struct steward *s, struct service *service, uint64_t now_ms)
{
    const struct admin *admin = service->admin;
    const Mq__Layout *f = admin->self->layout->message;
    if (s->proposing || now_ms - s->looked_ms < LOOK_MS || !is_our_turn(admin)) {
        return;
    }
    s->looked_ms = now_ms;
    for (size_t i = 0; i < f->n_nodes; i++) {
        Mq__LayoutNode n = *f->nodes[i];
        const char *news = advance(admin, &n);
        struct layout_draft *next = news != NULL ? layout_draft_new(f) : NULL;
        if (next != NULL) {
            text_format(next->reason, sizeof(next->reason), "%s %s", n.name, news);
            *next->message.nodes[i] = n;
            if (n.maintenance == MAINTENANCE_LEAVES) {
                layout_draft_remove_node(next, n.node);
            }
            propose(s, service, &next->message);
            free(next);
            return;
        }
    }
}
