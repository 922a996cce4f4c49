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
#include "proto/revoked.h"

#define LOOK_MS 200u
#define DEAD_MS 10000u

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

/* True when the node has in each shard the role that the layout wants. A shard that has long had no
 * leader counts only if `needed`: a leaving node that is heard may still give it a vote. */
static bool has_roles(const struct steward *s, const struct admin *admin, node_id node, bool needed)
{
    const Mq__Layout *f = admin->self->layout->message;
    Mq__NodeView *own = own_view_new(admin->own_view);
    bool all = own != NULL;
    for (size_t i = 0; all && i < f->n_shards; i++) {
        bool dead = s->looked_ms - s->led_ms[f->shards[i]->shard] >= DEAD_MS;
        all = (dead && !needed) || has_role_in(admin, own, f->shards[i], node);
    }
    mq__node_view__free_unpacked(own, NULL);
    return all;
}

/* Changes n, and says what has happened. NULL: nothing. */
static const char *advance(const struct steward *s, const struct admin *admin, Mq__LayoutNode *n)
{
    uint64_t age_ms;
    const Mq__NodeView *said = view_find(admin->views, n->node, &age_ms);
    if (n->maintenance == MAINTENANCE_LEAVES) {
        return has_roles(s, admin, n->node, said != NULL) ? "has left the cluster" : NULL;
    }
    if (n->joining && n->disk == 0 && said != NULL && said->blank_disk != 0) {
        n->disk = said->blank_disk;
        return "has come with an empty data directory";
    }
    if (n->joining && n->disk != 0 && has_roles(s, admin, n->node, false)) {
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

void steward_revoke(struct request *r, const Mq__Revocation *revocation)
{
    const struct self *self = r->service->self;
    Mq__AdminResult result = MQ__ADMIN_RESULT__INIT;
    enum status s = revocation->before_ms > clock_wall_ms(&clock_system)
                        ? STATUS_INVALID
                        : revoked_add(self->revoked, revocation);
    if (s != OK && s != STATUS_EXISTS) {
        request_refuse(r, s,
                       s == STATUS_FULL ? "the list of revoked certificates is full. What to do: "
                                          "replace the CA"
                                        : "that is no name, or a time in the future. What to do: "
                                          "check the clock of this machine");
        return;
    }
    task_finish(r, MQ__OUTCOME__OUTCOME_APPLIED, OK, "", &result);
    connection_close_revoked(self->loop);
}

/* Our list has all entries of the layout, so it can take the place of the layout's. */
static bool record_revocations(struct steward *s, struct service *service)
{
    const Mq__Layout *f = service->self->layout->message;
    struct revoked *ours = service->self->revoked;
    for (size_t i = 0; i < ours->n; i++) {
        const Mq__Revocation *r = ours->list[i];
        bool news = r->before_ms > revoked_before_ms(f->revoked, f->n_revoked, r->kind, r->name);
        struct layout_draft *next = news ? layout_draft_new(f) : NULL;
        if (next != NULL) {
            text_format(next->reason, sizeof(next->reason), "certificates of %s %s are revoked",
                        tls_identity_kind_name((enum tls_identity_kind)r->kind), r->name);
            next->message.revoked = ours->list;
            next->message.n_revoked = ours->n;
            propose(s, service, &next->message);
            free(next);
            return true;
        }
    }
    return false;
}

void steward_tick(struct steward *s, struct service *service, uint64_t now_ms)
{
    const struct admin *admin = service->admin;
    const struct self *self = admin->self;
    const Mq__Layout *f = self->layout->message;
    if (s->proposing || now_ms - s->looked_ms < LOOK_MS || !self->bootstrapped || self->stopping ||
        self->me->role == ROLE_WITNESS) {
        return;
    }
    s->looked_ms = now_ms;
    for (shard_id id = 0; id < SHARDS_MAX; id++) {
        bool fine = s->led_ms[id] == 0 || layout_shard(f, id) == NULL ||
                    shards_leader(admin->shards, id) != 0;
        s->led_ms[id] = fine ? now_ms : s->led_ms[id];
    }
    if (record_revocations(s, service) ||
        shards_leader(admin->shards, SHARD_DIRECTORY) != self->me->node) {
        return;
    }
    for (size_t i = 0; i < f->n_nodes; i++) {
        Mq__LayoutNode n = *f->nodes[i];
        const char *news = advance(s, admin, &n);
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
