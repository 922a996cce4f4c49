/* Skips an entry that no replica can apply (raft/skip.h).
 *
 *   plan: what the entry is, and the preconditions -> apply with the hash of the plan -> the leader
 *   appends the skip -> wait until the leader's replica is past the entry */
#include "node/admin/admin.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/sentence.h"
#include "node/admin/plan.h"
#include "node/config.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "node/events.h"
#include "proto/net/loop.h"
#include "node/request/audit.h"
#include "node/self.h"
#include "proto/seal.h"
#include "node/health/finding.h"

struct skipping {
    struct task task;
    struct request *request;
    struct plan plan;
    uint64_t index, give_up_ms;
};

/* ---- what the entry is ---- */

static void tell_command(struct plan *p, const struct batch_item *item)
{
    char text[PLAN_LINE_BYTES], author[AUTHOR_TEXT_SIZE];
    struct sentence s;
    Mq__Command *c = mq__command__unpack(NULL, item->command.size, item->command.data);
    sentence_init(&s, text, sizeof(text));
    if (c == NULL) {
        sentence_add(&s, "a command that does not decode");
    } else {
        audit_describe(&c->base, &s);
    }
    mq__command__free_unpacked(c, NULL);
    (void)plan_fact(
        p, "%s, %zu bytes, by %s", text, item->command.size,
        item->author.kind == 0 ? "the leader itself" : author_format(&item->author, author));
}

static void tell_batch(struct plan *p, struct bytes batch)
{
    struct batch_header h;
    struct batch_item item;
    size_t cursor = 0;
    if (batch_decode_header(batch, &h) != OK) {
        (void)plan_fact(p, "the entry is no batch of commands");
        return;
    }
    if (h.skip_index != 0) {
        (void)plan_fact(p, "it skips entry %" PRIu64 ", which these replicas have applied",
                        h.skip_index);
    }
    for (uint32_t i = 0; i < h.count && batch_next(batch, &cursor, &item) == OK; i++) {
        if (p->message.n_facts == PLAN_LINES_MAX - 1 && i + 1 < h.count) {
            (void)plan_fact(p, "and %u more commands", h.count - i);
            return;
        }
        tell_command(p, &item);
    }
}

static void tell_entry(struct plan *p, const struct admin *admin, const struct shard_view *v)
{
    struct seal_place place = {v->stopped_index, v->stopped_term};
    struct block *opened = NULL;
    if (!seal_closed(v->stopped_payload)) {
        tell_batch(p, v->stopped_payload);
    } else if (seal_open(admin->self->seal, place, v->stopped_payload, &opened) != OK) {
        (void)plan_fact(p, "its seal is broken: it is damaged, or no data node made it");
    } else {
        tell_batch(p, (struct bytes){opened->data, opened->size});
    }
    block_unref(opened);
}

/* ---- what must hold ---- */

static void precondition_of_majority(struct plan *p, const struct admin *admin,
                                     const struct shard_view *v)
{
    unsigned voters = 0, reached = 0;
    for (uint32_t i = 0; i < v->peers_n; i++) {
        const struct shard_peer_view *peer = &v->peers[i];
        bool fresh = peer->contact_age_ms <= 2 * admin->self->config->election_timeout_ms;
        voters += peer->voter;
        reached += peer->voter && peer->contact_known && fresh;
    }
    plan_precondition(p, "majority", reached > voters / 2, "%u of %u voters answer, %u are needed",
                      reached, voters, voters / 2 + 1);
}

/* If a replica is past the entry, the others can fetch its snapshot, and nothing is lost. */
static void precondition_of_others(struct plan *p, const struct admin *admin,
                                   const struct shard_options *o, uint64_t index)
{
    char past[PLAN_LINE_BYTES / 2], unheard[PLAN_LINE_BYTES / 3];
    struct sentence a, b;
    struct name_list have = {.s = &a}, silent = {.s = &b};
    sentence_init(&a, past, sizeof(past));
    sentence_init(&b, unheard, sizeof(unheard));
    for (uint32_t i = 0; i < o->members_n; i++) {
        const struct shard_member *m = &o->members[i];
        const Mq__ReplicaView *r = view_replica(admin->views, m->node, o->shard);
        const struct layout_node *node = layout_find_node(admin->self->layout, m->node);
        const char *name = node != NULL ? node->name : "a removed node";
        if (m->node == admin->self->me->node ||
            (m->role == ROLE_WITNESS && o->shard != SHARD_DIRECTORY)) {
            continue;
        }
        if (r == NULL) {
            name_list_add(&silent, name);
        } else if (r->applied_index >= index) {
            name_list_add(&have, name);
        }
    }
    name_list_end(&have);
    name_list_end(&silent);
    plan_precondition(
        p, "nobody_applied_it", have.n == 0, "%s%s%s%s",
        have.n == 0 ? "no replica that answers is past it" : past,
        have.n == 0 ? "" : " applied it: wait, the others fetch a snapshot from there",
        silent.n == 0 ? "" : "; not heard: ", unheard);
}

static void make_plan(const struct admin *admin, const struct shard_options *o,
                      const struct shard_view *v, uint64_t index, struct plan *p)
{
    bool here = v->stopped_index == index && index != 0;
    plan_init(p);
    plan_cover(p, v->shard);
    plan_cover(p, v->epoch.id);
    plan_cover(p, index);
    plan_cover(p, v->stopped_term);
    if (here) {
        plan_precondition(p, "stopped_before_it", true, "%s can't apply it: %s",
                          admin->self->me->name, status_text(v->stopped_why));
        tell_entry(p, admin, v);
    } else if (v->stopped_index != 0) {
        plan_precondition(p, "stopped_before_it", false, "%s stopped before entry %" PRIu64,
                          admin->self->me->name, v->stopped_index);
    } else {
        plan_precondition(p, "stopped_before_it", false,
                          "%s leads and has not stopped before an entry", admin->self->me->name);
    }
    precondition_of_majority(p, admin, v);
    precondition_of_others(p, admin, o, index);
    snprintf(p->effect, sizeof(p->effect),
             "no replica will ever apply entry %" PRIu64 " of term %" PRIu64
             "; its commands are lost, and the shard goes on",
             index, v->stopped_term);
    snprintf(p->undo, sizeof(p->undo), "none");
    p->message.shard = v->shard;
}

/* ---- doing it ---- */

static void wait(struct task *t, uint64_t now_ms)
{
    struct skipping *w = container_of(t, struct skipping, task);
    struct request *r = w->request;
    struct node_shard *ns = shards_find(r->service->shards, r->shard);
    struct shard_view v = {0};
    if (ns != NULL) {
        shard_get_view(ns->shard, now_ms, &v);
    }
    if (v.applied_index < w->index && now_ms < w->give_up_ms) {
        return;
    }
    list_remove(&t->link);
    if (v.applied_index >= w->index) {
        plan_finish(r, &w->plan, MQ__OUTCOME__OUTCOME_APPLIED, OK, "");
    } else {
        plan_finish(r, &w->plan, MQ__OUTCOME__OUTCOME_UNKNOWN, STATUS_UNKNOWN_OUTCOME,
                    "it is not known yet whether the entry is skipped. What to do: clusterctl "
                    "status, and ask for a new plan if the shard is still stopped");
    }
    free(w);
}

static void apply(struct request *r, struct node_shard *ns, const struct shard_view *v,
                  struct plan *p, const char *reason)
{
    struct admin *admin = r->service->admin;
    struct skipping *w = calloc(1, sizeof(*w));
    enum status s =
        w == NULL ? STATUS_NO_MEMORY : shard_skip(ns->shard, v->stopped_index, v->stopped_term);
    if (s == STATUS_BUSY) { /* it hands the lead over */
        free(w);
        request_wait(r, s);
        return;
    }
    if (s != OK) {
        free(w);
        plan_finish(r, p, MQ__OUTCOME__OUTCOME_REFUSED, s, NULL);
        return;
    }
    events_add(admin->self->events, "MQ-EVENT-ENTRY-SKIPPED", EVENT_ORANGE, v->name, NULL,
               "entry %" PRIu64 " of shard %s is skipped, by %s: %.100s", v->stopped_index, v->name,
               r->origin != NULL && r->origin->identity.name[0] != '\0' ? r->origin->identity.name
                                                                        : "local",
               reason);
    plan_copy(&w->plan, p);
    w->request = r;
    w->index = v->stopped_index;
    w->give_up_ms =
        r->deadline_ms > admin->self->loop->now_ms + 200 ? r->deadline_ms - 100 : r->deadline_ms;
    w->task.tick = wait;
    list_push_back(&r->service->admin->tasks, &w->task.link);
    loop_again(admin->self->loop);
}

void entry_skip_start(struct request *r, const Mq__AdminEntrySkip *a)
{
    struct admin *admin = r->service->admin;
    struct node_shard *ns = shards_find(admin->shards, r->shard);
    struct shard_view v;
    struct plan p;
    shard_get_view(ns->shard, clock_monotonic_ms(&clock_system), &v);
    make_plan(admin, shard_get_options(ns->shard), &v, a->index, &p);
    if (plan_agreed(r, &p, a->apply, a->plan_hash)) {
        apply(r, ns, &v, &p, a->reason);
    }
}
