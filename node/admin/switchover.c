/* Moves the lead of a shard to another node, on request.
 *
 *   plan: preconditions, hash -> apply with that hash -> transfer -> wait until the new leader is
 *   known
 *
 * It loses nothing: Raft transfers the lead only to a voter that has all entries. A transfer may
 * fail silently. After some election timeouts the answer says so, and nothing has changed. */
#include "node/admin/admin.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "node/admin/plan.h"
#include "node/config.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "node/events.h"
#include "proto/net/loop.h"
#include "node/self.h"
#include "proto/words.h"

#define LAG_ENTRIES_MAX   256u
#define TRANSFER_TIMEOUTS 3u

struct switchover {
    struct task task;
    struct request *request;
    struct plan plan;
    node_id to;
    shard_id shard;
    uint64_t started_ms, give_up_ms;
};

/* What must not change between plan and apply. */
static void cover(struct plan *p, const struct shard_view *v, const struct shard_options *o,
                  node_id to)
{
    plan_cover(p, v->shard);
    plan_cover(p, v->epoch.number);
    plan_cover(p, v->epoch.id);
    plan_cover(p, v->term);
    plan_cover(p, v->replica);
    plan_cover(p, to);
    for (uint32_t i = 0; i < o->members_n; i++) {
        plan_cover(p, o->members[i].replica);
        plan_cover(p, o->members[i].node);
    }
}

static bool target_runs(struct admin *admin, node_id to, shard_id shard, char *text, size_t size)
{
    const Mq__ReplicaView *r = view_replica(admin->views, to, shard);
    struct sentence s;
    if (r == NULL) {
        snprintf(text, size, "it does not report the state of its replica");
        return false;
    }
    sentence_init(&s, text, size);
    sentence_add(&s, "its replica: ");
    words_of_replica(r->state, r->fetched_percent, r->details, &s);
    return r->state == SHARD_RUNNING;
}

static void preconditions_of_member(struct plan *p, struct admin *admin, const struct shard_view *v,
                                    const struct shard_member *m)
{
    char text[160];
    const struct shard_peer_view *peer = NULL;
    for (uint32_t k = 0; k < v->peers_n; k++) {
        if (v->peers[k].node == m->node) {
            peer = &v->peers[k];
        }
    }
    uint64_t fresh = 2 * admin->self->config->election_timeout_ms;
    bool data = m->role == ROLE_DATA;
    plan_precondition(p, "data_voter", data && peer != NULL && peer->voter, "%s",
                      data && peer != NULL && !peer->voter ? "it has no vote now"
                      : data                               ? "it is a data voter"
                             : "it is a witness or a standby, and never leads");
    bool alive = peer != NULL && peer->contact_known && peer->contact_age_ms <= fresh;
    plan_precondition(
        p, "alive", alive,
        alive ? "it answered %" PRIu64 " ms ago" : "it has not answered lately (%" PRIu64 " ms)",
        peer != NULL ? peer->contact_age_ms : 0);
    bool near = peer != NULL && peer->match_known && peer->lag_entries <= LAG_ENTRIES_MAX;
    plan_precondition(p, "caught_up", near, "it is %s behind, %u are allowed",
                      COUNT(peer != NULL ? peer->lag_entries : 0, "entry", "entries"),
                      LAG_ENTRIES_MAX);
    bool runs = target_runs(admin, m->node, v->shard, text, sizeof(text));
    plan_precondition(p, "replica_good", runs, "%s", text);
}

static void make_plan(struct admin *admin, struct node_shard *ns, const struct layout_node *target,
                      struct plan *p)
{
    struct shard_view v;
    const struct shard_options *o = shard_get_options(ns->shard);
    plan_init(p);
    shard_get_view(ns->shard, clock_monotonic_ms(&clock_system), &v);
    plan_precondition(p, "leader_settled", v.own_term_committed, "%s",
                      v.own_term_committed ? "the leader has committed in its own term"
                                           : "the leader has not committed in its own term yet");
    plan_precondition(
        p, "another_node", target->node != admin->self->me->node, "%s",
        target->node != admin->self->me->node ? "it is not the leader now" : "it leads already");
    uint32_t i = 0;
    while (i < o->members_n && o->members[i].node != target->node) {
        i++;
    }
    plan_precondition(
        p, "member", i < o->members_n, "%s",
        i < o->members_n ? "it has a replica of the shard" : "it has no replica of the shard");
    if (i < o->members_n && target->node != admin->self->me->node) {
        preconditions_of_member(p, admin, &v, &o->members[i]);
    }
    cover(p, &v, o, target->node);
    snprintf(p->effect, sizeof(p->effect),
             "%s leads shard %s instead of %s; writes wait a moment; nothing is lost", target->name,
             o->name, admin->self->me->name);
    snprintf(p->undo, sizeof(p->undo), "clusterctl shard lead %s --to %s", o->name,
             admin->self->me->name);
    p->message.shard = v.shard;
    p->message.from = (char *)(uintptr_t)admin->self->me->name;
    p->message.to = (char *)(uintptr_t)target->name;
    p->message.pause_ms = 50;
}

static void wait(struct task *t, uint64_t now_ms)
{
    struct switchover *w = container_of(t, struct switchover, task);
    struct admin *admin = w->request->service->admin;
    struct node_shard *ns = shards_find(admin->shards, w->shard);
    char text[200];
    bool moved = ns != NULL && !ns->leads && ns->leader != 0;
    if (!moved && now_ms < w->give_up_ms) {
        return;
    }
    const struct layout_node *leader =
        ns != NULL ? layout_find_node(admin->self->layout, ns->leader) : NULL;
    w->plan.message.pause_ms = now_ms - w->started_ms;
    list_remove(&t->link);
    if (moved && ns->leader == w->to) {
        snprintf(text, sizeof(text), "%s leads now", leader->name);
        plan_finish(w->request, &w->plan, MQ__OUTCOME__OUTCOME_APPLIED, OK, text);
    } else if (moved) {
        snprintf(text, sizeof(text), "%s leads now, not the node you named",
                 leader != NULL ? leader->name : "another node");
        plan_finish(w->request, &w->plan, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_CONFLICT, text);
    } else {
        plan_finish(w->request, &w->plan, MQ__OUTCOME__OUTCOME_UNKNOWN, STATUS_UNKNOWN_OUTCOME,
                    "the new leader is not known yet. What to do: clusterctl status");
    }
    log_info("event=switchover.ended shard=%u leader=%s took_ms=%" PRIu64, w->shard,
             leader != NULL ? leader->name : "none", now_ms - w->started_ms);
    free(w);
}

static void apply(struct request *r, struct node_shard *ns, struct plan *p, node_id to,
                  const char *reason)
{
    struct admin *admin = r->service->admin;
    struct switchover *w = calloc(1, sizeof(*w));
    enum status s = w == NULL ? STATUS_NO_MEMORY : shard_transfer(ns->shard, to);
    if (s != OK) {
        free(w);
        plan_finish(r, p, MQ__OUTCOME__OUTCOME_REFUSED, s, NULL);
        return;
    }
    events_add(admin->self->events, "MQ-EVENT-SWITCHOVER", EVENT_BLUE, p->message.from, NULL,
               "switchover of shard %u from %s to %s begun: %.100s", r->shard, p->message.from,
               p->message.to, reason);
    log_info("event=switchover.started shard=%u to=%s reason=\"%.100s\"", r->shard, p->message.to,
             reason);
    plan_copy(&w->plan, p);
    w->to = to;
    w->request = r;
    w->shard = r->shard;
    w->started_ms = admin->self->loop->now_ms;
    w->give_up_ms = w->started_ms + TRANSFER_TIMEOUTS * admin->self->config->election_timeout_ms;
    if (w->give_up_ms + 100 > r->deadline_ms && r->deadline_ms > w->started_ms + 200) {
        w->give_up_ms = r->deadline_ms - 100;
    }
    w->task.tick = wait;
    list_push_back(&r->service->admin->tasks, &w->task.link);
    loop_again(admin->self->loop);
}

void switchover_start(struct request *r, const Mq__AdminSwitchover *a)
{
    struct admin *admin = r->service->admin;
    struct node_shard *ns = shards_find(admin->shards, r->shard);
    const struct layout_node *target = layout_find_name(admin->self->layout, a->to);
    struct plan p;
    if (target == NULL) {
        request_refuse(r, STATUS_NOT_FOUND, "no such node. What to do: clusterctl members");
        return;
    }
    make_plan(admin, ns, target, &p);
    if (plan_agreed(r, &p, a->apply, a->plan_hash)) {
        apply(r, ns, &p, target->node, a->reason);
    }
}
