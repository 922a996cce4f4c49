/* Compares each shard, each link and the disk with what the last look saw. */
#include "node/admin/event_watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/text.h"
#include "node/admin/own_view.h"
#include "node/admin/task.h"
#include "node/config.h"
#include "node/data/data_directory.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "node/events.h"
#include "node/net/link.h"
#include "node/self.h"

#define EVENTS_ANSWER_MAX  500u
#define LOOK_MS            100u
#define CHECKPOINT_TELL_MS 600000u
#define DAY_MS             86400000u

static const char *node_name(const struct admin *admin, node_id id)
{
    const struct layout_node *f = layout_find_node(admin->self->layout, id);
    return f != NULL ? f->name : "?";
}

/* Why the last leader no longer leads, as far as this node can tell. */
static const char *reason(const struct admin *admin, node_id before, node_id now, char text[120])
{
    uint64_t age;
    struct link *l = links_find(admin->links, before);
    const Mq__NodeView *said = view_find(admin->views, before, &age);
    if (before == 0) {
        return "it had none";
    }
    if (before == now) {
        return "it was elected again";
    }
    if (before == admin->self->me->node) {
        return admin->self->stopping ? "this node is stopping"
                                     : "this node gave up the lead, or was not heard";
    }
    if (said != NULL && said->state == NODE_STOPPING) {
        snprintf(text, 120, "%s is stopping", node_name(admin, before));
    } else if (l == NULL || !l->up) {
        snprintf(text, 120, "%s is not connected", node_name(admin, before));
    } else if (said == NULL) {
        snprintf(text, 120, "%s was not heard for a second", node_name(admin, before));
    } else {
        snprintf(text, 120, "%s is up: it gave up the lead, or was not heard in time",
                 node_name(admin, before));
    }
    return text;
}

/* Ask the engine. node_shard is updated once in a turn of the loop, so its leader may belong to an
 * older term. */
static void leader_look(const struct admin *admin, struct seen_shard *seen,
                        const struct shard_view *v)
{
    char key[64], text[120];
    node_id leader = v->role == ENGINE_LEADER ? admin->self->me->node : v->leader_node;
    if (leader == 0 && seen->leader != 0) {
        snprintf(key, sizeof(key), "%u/%" PRIu64 "/none", v->shard, seen->term);
        events_add(admin->self->events, "MQ-EVENT-LEADER-LOST", EVENT_YELLOW, v->name, key,
                   "this node knows no leader of shard %s. The last one was %s in term %" PRIu64,
                   v->name, node_name(admin, seen->leader), seen->term);
    } else if (leader != 0 && (leader != seen->leader || v->term != seen->term)) {
        snprintf(key, sizeof(key), "%u/%" PRIu64 "/%u", v->shard, v->term, leader);
        events_add(admin->self->events, "MQ-EVENT-LEADER", EVENT_BLUE, v->name, key,
                   "%s leads shard %s in term %" PRIu64 " (before: %s): %s",
                   node_name(admin, leader), v->name, v->term,
                   seen->before != 0 ? node_name(admin, seen->before) : "nobody",
                   reason(admin, seen->before, leader, text));
        seen->before = leader;
    }
    seen->leader = leader;
    seen->term = v->term;
}

/* A busy shard takes a checkpoint every few seconds. One event in some minutes tells how many. */
static void checkpoint_look(const struct admin *admin, struct seen_shard *seen,
                            const struct shard_view *v, uint64_t now_ms)
{
    uint64_t since = v->checkpoints_total - seen->checkpoints_told;
    if (since == 0 || v->checkpoint_index <= 1 ||
        (seen->checkpoint_told_ms != 0 && now_ms - seen->checkpoint_told_ms < CHECKPOINT_TELL_MS)) {
        return;
    }
    seen->checkpoint_told_ms = now_ms;
    seen->checkpoints_told = v->checkpoints_total;
    events_add(admin->self->events, "MQ-EVENT-CHECKPOINT", EVENT_OK, v->name, NULL,
               "shard %s is saved up to index %" PRIu64 ", %s since the last event", v->name,
               v->checkpoint_index, COUNT(since, "checkpoint", "checkpoints"));
}

static void state_look(const struct admin *admin, struct seen_shard *seen,
                       const struct shard_view *v)
{
    bool bad = v->state >= SHARD_LOST && v->state != SHARD_CLOSED;
    if (v->state == SHARD_INSTALLING && seen->state != SHARD_INSTALLING) {
        events_add(
            admin->self->events, "MQ-EVENT-INSTALL", EVENT_BLUE, v->name, NULL,
            "fetching a snapshot of shard %s, because the log that follows this replica is gone",
            v->name);
    } else if (bad && seen->state != v->state) {
        events_add(admin->self->events, "MQ-SHARD-STATE", EVENT_ORANGE, v->name, NULL,
                   "the replica of shard %s has a problem: %s", v->name, v->text);
    }
    if (v->installs_total > seen->installs_total) {
        events_add(admin->self->events, "MQ-EVENT-INSTALL", EVENT_BLUE, v->name, NULL,
                   "a snapshot of shard %s is installed, at index %" PRIu64, v->name,
                   v->checkpoint_index);
    }
    if (v->rotten_index > seen->rotten_index) {
        events_add(admin->self->events, "MQ-LOG-ROT", EVENT_ORANGE, v->name, NULL,
                   "the log of shard %s cannot be read up to index %" PRIu64
                   ". A node that lacks it gets a snapshot instead",
                   v->name, v->rotten_index);
    }
    seen->rotten_index = v->rotten_index;
    seen->state = v->state;
    seen->installs_total = v->installs_total;
}

static void shards_look(struct event_watch *w, const struct admin *admin, uint64_t now_ms)
{
    for (shard_id i = 0; i < SHARDS_MAX; i++) {
        struct node_shard *ns = shards_find(admin->shards, i);
        struct seen_shard *seen = &w->shards[i];
        struct shard_view v;
        if (ns == NULL) {
            continue;
        }
        shard_get_view(ns->shard, now_ms, &v);
        leader_look(admin, seen, &v);
        state_look(admin, seen, &v);
        checkpoint_look(admin, seen, &v, now_ms);
    }
}

static void peers_look(struct event_watch *w, const struct admin *admin)
{
    for (uint32_t i = 1; i <= NODES_MAX; i++) {
        struct link *l = links_find(admin->links, i);
        bool *up = &w->peers_up[i];
        if (l == NULL || l->up == *up || admin->self->draining) {
            continue;
        }
        *up = l->up;
        if (l->up) {
            events_add(admin->self->events, "MQ-EVENT-PEER-HEARD", EVENT_OK, l->to.name, NULL,
                       "connected to %s", l->to.name);
        } else {
            events_add(admin->self->events, "MQ-EVENT-PEER-LOST", EVENT_YELLOW, l->to.name, NULL,
                       "lost %s: %.150s", l->to.name, l->text[0] != '\0' ? l->text : "closed");
        }
    }
}

static void space_look(struct event_watch *w, const struct admin *admin)
{
    uint64_t left = admin->own_view->disk_free_bytes;
    bool none = own_view_disk_full(admin->own_view);
    if (none == w->no_space) {
        return;
    }
    w->no_space = none;
    if (none) {
        events_add(admin->self->events, "MQ-DISK-FULL", EVENT_ORANGE, admin->self->me->name, NULL,
                   "%" PRIu64
                   " MiB are left on the disk, less than the reserve: "
                   "writes are refused, reads go on",
                   left >> 20);
    } else {
        events_add(admin->self->events, "MQ-EVENT-SPACE", EVENT_OK, admin->self->me->name, NULL,
                   "there is space on the disk again: %" PRIu64 " MiB", left >> 20);
    }
}

void event_watch_tick(struct event_watch *w, const struct admin *admin, uint64_t now_ms)
{
    if (now_ms - w->looked_ms < LOOK_MS) {
        return;
    }
    w->looked_ms = now_ms;
    shards_look(w, admin, now_ms);
    peers_look(w, admin);
    space_look(w, admin);
}

/* ---- what the doctor has found ---- */

static void add_checks(struct sentence *s, const char *title, char **names, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        sentence_add(s, "%s%s", i == 0 ? title : " ", text_word(names[i], "?"));
    }
}

/* Several machines may run the doctor. With this key a reader sees the same change once a day. */
void events_of_doctor(struct request *r, const Mq__AdminDoctor *a)
{
    struct events *ring = r->service->self->events;
    const char *who = r->asker.identity.name;
    char text[EVENT_TEXT_MAX], key[64];
    struct sentence s;
    sentence_init(&s, text, sizeof(text));
    add_checks(&s, ". Worse: ", a->worse, a->n_worse);
    add_checks(&s, ". Better: ", a->better, a->n_better);
    snprintf(key, sizeof(key), "doctor/%" PRIu64 "/%" PRIx64, clock_wall_ms(&clock_system) / DAY_MS,
             hash_bytes(HASH_START, text, s.used));
    if (s.used > 0 && !events_crowded(ring, "MQ-EVENT-DOCTOR", who)) {
        events_add(ring, "MQ-EVENT-DOCTOR", a->n_worse > 0 ? EVENT_YELLOW : EVENT_BLUE, who, key,
                   "the doctor of %s finds a change against the accepted run%s", who, text);
    }
    task_finish(r, MQ__OUTCOME__OUTCOME_APPLIED, OK, "", &(Mq__AdminResult)MQ__ADMIN_RESULT__INIT);
}

/* ---- the answer ---- */

struct answer {
    Mq__EventView rows[EVENTS_ANSWER_MAX];
    Mq__EventView *pointers[EVENTS_ANSWER_MAX];
};

void events_start(struct request *r, const Mq__AdminEvents *a)
{
    struct admin *admin = r->service->admin;
    const struct events *ring = admin->self->events;
    Mq__AdminResult result = MQ__ADMIN_RESULT__INIT;
    Mq__EventsView view = MQ__EVENTS_VIEW__INIT;
    struct answer *rows = calloc(1, sizeof(*rows));
    uint64_t after = a->incarnation == admin->self->data->incarnation ? a->after : 0;
    uint32_t most = a->limit > 0 && a->limit < EVENTS_ANSWER_MAX ? a->limit : EVENTS_ANSWER_MAX;
    if (rows == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    view.lost = events_lost(ring, after) && a->since_ms == 0;
    const struct event *e = events_after(ring, after);
    for (; e != NULL && view.n_events < most; e = events_after(ring, after)) {
        after = e->sequence;
        if (e->unix_ms >= a->since_ms) {
            event_encode(e, &rows->rows[view.n_events]);
            rows->pointers[view.n_events] = &rows->rows[view.n_events];
            view.n_events++;
        }
    }
    view.node = admin->self->config->name;
    view.incarnation = admin->self->data->incarnation;
    view.after = after;
    view.more = e != NULL;
    view.now_ms = clock_wall_ms(&clock_system);
    view.events = rows->pointers;
    result.events = &view;
    task_finish(r, MQ__OUTCOME__OUTCOME_APPLIED, OK, "", &result);
    free(rows);
}
