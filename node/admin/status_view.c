/* The status of the whole cluster, as far as this node knows it: its own view, and what the others
 * said within the last second. Older reports count as unknown.
 *
 * `quorum` is true only if a linearizable read of the directory succeeded during this request. With
 * `local` the node does not try, and `local_majority` says whether it hears a majority. */
#include "node/admin/admin.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/admin/observe.h"
#include "node/admin/own_view.h"
#include "node/admin/verdict.h"
#include "node/config.h"
#include "node/data/cluster_config.h"
#include "node/data/data_directory.h"
#include "node/data/feed_table.h"
#include "node/data/bootstrap.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "node/health/incident.h"
#include "proto/net/loop.h"
#include "node/net/link.h"
#include "node/self.h"
#include "proto/revoked.h"

struct asked {
    uint64_t lag_limit_ms;
    bool explain, local;
};

struct status_task {
    struct request *request;
    struct asked asked;
    struct shard_read read;
    uint64_t asked_ms, took_ms;
    struct task task; /* waits for the settings */
    uint64_t applied; /* by the directory, when the read ended */
};

struct shard_row {
    Mq__ShardView view;
    Mq__ReplicaView replicas[MEMBERS_MAX];
    Mq__ReplicaView *pointers[MEMBERS_MAX];
};

struct build {
    const struct admin *admin;
    struct observation seen;
    struct verdict_view verdict;
    struct arbiter_view pairs;
    uint64_t lag_limit_ms;
    Mq__StatusView view;
    Mq__NodeView *own; /* unpacked, owned */
    Mq__NodeView nodes[NODES_MAX];
    Mq__NodeView *node_pointers[NODES_MAX];
    struct shard_row *shards;
    Mq__FeedView feeds[FEEDS_MAX];
    Mq__FeedView *feed_pointers[FEEDS_MAX];
    Mq__ShardView *shard_pointers[SHARDS_MAX];
    Mq__Forecast forecasts[FORECAST_SERIES_MAX];
    Mq__Forecast *forecast_pointers[FORECAST_SERIES_MAX];
    Mq__Incident incident;
    char text[300];
};

/* The node's latest view. NULL: the node is not heard. */
static const Mq__NodeView *said_by(const struct build *b, node_id node, uint64_t *out_age_ms)
{
    if (node == b->admin->self->me->node) {
        *out_age_ms = 0;
        return b->own;
    }
    return view_find(b->admin->views, node, out_age_ms);
}

static void add_node(struct build *b, const struct layout_node *f)
{
    uint64_t age;
    const Mq__NodeView *said = said_by(b, f->node, &age);
    struct link *link = links_find(b->admin->links, f->node);
    Mq__NodeView *v = &b->nodes[b->view.n_nodes];
    mq__node_view__init(v);
    if (said != NULL) {
        *v = *said;
        v->n_shards = 0; /* StatusView.shards has them */
        v->shards = NULL;
        v->n_pages = 0;
        v->pages = NULL;
    }
    v->node = f->node;
    v->name = (char *)(uintptr_t)f->name;
    v->site = (char *)(uintptr_t)f->site;
    v->role = f->role;
    v->address = (char *)(uintptr_t)f->address;
    v->known = said != NULL;
    v->up = said != NULL && (link == NULL || link->up);
    v->age_ms = age;
    v->rtt_us = link != NULL ? link->rtt_us : 0;
    b->node_pointers[b->view.n_nodes++] = v;
}

/* The view of the node that says it leads, in the highest term. NULL: no such node is heard.
 * counts: the node must have the record. A witness could otherwise claim the lead, and hide it. */
static const Mq__ShardView *leader_view(const struct build *b, const Mq__LayoutShard *record,
                                        bool counts, uint32_t *out_node, uint64_t *out_age_ms)
{
    const Mq__ShardView *best = NULL;
    for (size_t i = 0; i < record->n_members; i++) {
        uint64_t age;
        const Mq__ShardView *s =
            view_shard_of(said_by(b, record->members[i]->node, &age), record->shard);
        const Mq__ReplicaView *r = view_replica_of(s, record->members[i]->node);
        const struct layout_node *n =
            layout_find_node(b->admin->self->layout, record->members[i]->node);
        if (counts && (n == NULL || n->role == ROLE_WITNESS)) {
            continue;
        }
        if (r != NULL && r->leads && (best == NULL || s->term > best->term)) {
            best = s;
            *out_node = record->members[i]->node;
            *out_age_ms = age;
        }
    }
    return best;
}

static void add_replica(const struct build *b, struct shard_row *row, const Mq__LayoutMember *m,
                        const Mq__ShardView *leader, const struct observed_replica *seen)
{
    uint64_t age;
    const Mq__ReplicaView *own =
        view_replica_of(view_shard_of(said_by(b, m->node, &age), row->view.shard), m->node);
    const Mq__ReplicaView *lag = view_replica_of(leader, m->node);
    Mq__ReplicaView *v = &row->replicas[row->view.n_replicas];
    mq__replica_view__init(v);
    if (own != NULL) {
        *v = *own;
    }
    v->node = m->node;
    v->replica = m->replica;
    v->known = own != NULL;
    v->age_ms = age;
    v->voter = seen->voter;
    v->state = own != NULL ? seen->state : v->state;
    v->pending = lag == NULL || lag->pending;
    v->lag_known = lag != NULL && lag->lag_known;
    if (v->lag_known) {
        v->match_index = lag->match_index;
        v->lag_entries = lag->lag_entries;
        v->lag_bytes = lag->lag_bytes;
        v->lag_ms = lag->lag_ms;
        v->lag_slope_us = lag->lag_slope_us;
        v->lag_slope_known = lag->lag_slope_known;
        verdict_view_eta(v, b->lag_limit_ms);
    } else if (leader != NULL && v->leads) {
        v->lag_known = true;
    }
    row->pointers[row->view.n_replicas++] = v;
}

static void add_shard(struct build *b, const Mq__LayoutShard *record,
                      const struct observed_shard *seen)
{
    struct shard_row *row = &b->shards[b->view.n_shards];
    uint32_t node = 0;
    uint64_t age = UINT64_MAX;
    const Mq__ShardView *leader =
        seen->leader_hearsay ? NULL : leader_view(b, record, false, &node, &age);
    mq__shard_view__init(&row->view);
    row->view.shard = record->shard;
    row->view.name = record->name;
    row->view.leader = seen->leader_hearsay ? b->seen.nodes[seen->leader].node : node;
    row->view.leader_hearsay = seen->leader_hearsay;
    row->view.leader_known = leader != NULL || seen->leader_hearsay;
    row->view.led_ms = seen->led_known ? seen->led_ms : 0;
    row->view.term = leader != NULL ? leader->term : seen->term;
    row->view.epoch = leader != NULL ? leader->epoch : record->epoch_number;
    if (leader != NULL) {
        row->view.writes_total = leader->writes_total;
        row->view.reads_total = leader->reads_total;
        row->view.write_p99_us = leader->write_p99_us;
    }
    row->view.n_preference = record->n_preference;
    row->view.preference = record->preference;
    row->view.durability_state = seen->durability;
    row->view.age_ms = age;
    row->view.replicas = row->pointers;
    const Mq__ShardView *counted = leader_view(b, record, true, &node, &age);
    if (counted != NULL) {
        row->view.n_sites = counted->n_sites;
        row->view.sites = counted->sites;
        row->view.sites_known = counted->sites_known;
    }
    for (size_t i = 0; i < record->n_members && i < MEMBERS_MAX; i++) {
        add_replica(b, row, record->members[i], leader, &seen->replicas[i]);
    }
    b->shard_pointers[b->view.n_shards++] = &row->view;
}

static void add_feed(struct build *b, struct feed_word *w)
{
    Mq__FeedView *v = &b->feeds[b->view.n_feeds];
    mq__feed_view__init(v);
    v->status = w->status;
    v->node = w->node;
    v->age_ms = b->admin->self->loop->now_ms - w->heard_ms;
    v->certificate_expires_ms = w->certificate_expires_ms;
    b->feed_pointers[b->view.n_feeds++] = v;
}

static void say_text(struct build *b, bool quorum, bool local)
{
    const struct admin *admin = b->admin;
    if (!admin->self->data->bootstrapped) {
        snprintf(b->text, sizeof(b->text), "%s", admin->bootstrap->text);
    } else if (!quorum) {
        snprintf(b->text, sizeof(b->text), "seen by %s alone: the directory %s",
                 admin->self->config->name,
                 local ? "was not asked to confirm it" : "did not confirm it with a majority");
    }
}

/* Says why the shard is led where it is. */
static void explain(struct build *b, shard_id shard)
{
    for (unsigned i = 0; i < b->seen.shards_n; i++) {
        if (b->seen.shards[i].shard == shard) {
            verdict_view_explain(&b->verdict, &b->seen, &b->seen.shards[i]);
            b->view.explanation = &b->verdict.explanation;
        }
    }
}

static void add_forecasts(struct build *b)
{
    const struct forecaster *f = &b->admin->forecaster;
    b->view.forecasts = b->forecast_pointers;
    for (const struct forecast_series *s = f->series; s < f->series + f->series_n; s++) {
        Mq__Forecast *m = &b->forecasts[b->view.n_forecasts];
        mq__forecast__init(m);
        if (forecast_plan(s, &m->eta_ms)) {
            m->kind = s->kind;
            m->object = (char *)(uintptr_t)s->object;
            b->forecast_pointers[b->view.n_forecasts++] = m;
        }
    }
}

static void fill(struct build *b)
{
    const struct admin *admin = b->admin;
    Mq__StatusView *v = &b->view;
    const Mq__Layout *m = shards_layout(admin->shards);
    mq__status_view__init(v);
    v->cluster_name = admin->self->layout->cluster_name;
    v->cluster_id = (ProtobufCBinaryData){16, admin->self->layout->cluster.bytes};
    v->node = admin->self->config->name;
    v->quorum = b->seen.quorum;
    v->feature_level = b->seen.level;
    v->local_majority = b->seen.local && observation_majority_heard(&b->seen);
    v->as_of_ms = b->seen.wall_ms;
    v->delay_max_ms = admin->cluster_config->delay_max_ms;
    v->revoked = admin->self->revoked->list;
    v->n_revoked = admin->self->revoked->n;
    v->nodes = b->node_pointers;
    v->shards = b->shard_pointers;
    for (uint32_t i = 0; i < admin->self->layout->nodes_n; i++) {
        add_node(b, &admin->self->layout->nodes[i]);
    }
    for (size_t i = 0; i < m->n_shards && i < SHARDS_MAX; i++) {
        add_shard(b, m->shards[i], &b->seen.shards[i]);
    }
    v->feeds = b->feed_pointers;
    feed_table_forget(admin->feeds, admin->self->loop->now_ms);
    for (uint32_t i = 0; i < admin->feeds->n; i++) {
        add_feed(b, &admin->feeds->words[i]);
    }
    arbiter_explain(&admin->arbiter, &b->pairs, v);
    add_forecasts(b);
    mq__incident__init(&b->incident);
    if (admin->incident != NULL) {
        incident_encode(admin->incident, &b->incident);
        v->incident = &b->incident;
    }
    v->text = b->text;
}

static void build_free(struct build *b)
{
    observe_free(&b->seen);
    mq__node_view__free_unpacked(b->own, NULL);
    free(b->shards);
    free(b);
}

/* Builds the view with its verdict. Returns NULL without memory. */
static struct build *build_new(const struct admin *admin, const struct asked *asked, bool quorum)
{
    struct build *b = calloc(1, sizeof(*b));
    if (b == NULL) {
        return NULL;
    }
    b->admin = admin;
    b->lag_limit_ms = asked->lag_limit_ms;
    b->shards = calloc(SHARDS_MAX, sizeof(*b->shards));
    b->own = own_view_new(admin->own_view);
    say_text(b, quorum, asked->local);
    if (b->shards == NULL || b->own == NULL ||
        observe(admin, b->own, quorum, asked->local, b->text, &b->seen) != OK) {
        build_free(b);
        return NULL;
    }
    fill(b);
    verdict_view_fill(&b->verdict, &b->seen, &b->view);
    return b;
}

void status_view_judge(const struct admin *admin, bool quorum, status_judged *judged, void *arg)
{
    struct build *b = build_new(admin, &(struct asked){0}, quorum);
    if (b != NULL) {
        judged(arg, &b->seen, &b->view, &b->verdict.verdict);
        build_free(b);
    }
}

static void show_arbiter(void *arg, const struct observation *o, const Mq__StatusView *v,
                         const struct verdict *verdict)
{
    (void)o;
    (void)verdict;
    arbiter_see(arg, v);
}

void status_view_tick(struct admin *admin, uint64_t now_ms)
{
    struct forecaster *f = &admin->forecaster;
    if (!admin->self->data->bootstrapped) {
        return;
    }
    if (arbiter_wants_view(&admin->arbiter, now_ms)) {
        status_view_judge(admin, true, show_arbiter, &admin->arbiter);
    }
    if (!forecaster_advance(f, now_ms)) {
        return;
    }
    struct build *b = build_new(admin, &(struct asked){.local = true}, false);
    if (b != NULL) {
        forecaster_sample(f, &b->view);
        build_free(b);
    }
}

static void answer(struct request *r, const struct asked *asked, bool quorum, uint64_t quorum_ms)
{
    Mq__AdminResult result = MQ__ADMIN_RESULT__INIT;
    struct build *b = build_new(r->service->admin, asked, quorum);
    if (b == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    if (asked->explain) {
        explain(b, r->shard);
    }
    b->view.quorum_ms = quorum_ms;
    result.status = &b->view;
    task_finish(r, MQ__OUTCOME__OUTCOME_APPLIED, OK, "", &result);
    build_free(b);
}

static void end_task(struct status_task *t, bool quorum)
{
    answer(t->request, &t->asked, quorum, t->took_ms);
    free(t);
}

static void wait_for_settings(struct task *task, uint64_t now_ms)
{
    struct status_task *t = container_of(task, struct status_task, task);
    const struct admin *admin = t->request->service->admin;
    bool taken = admin->cluster_config->taken >= t->applied;
    if (taken || now_ms >= t->read.deadline_ms || admin->self->draining) {
        list_remove(&task->link);
        end_task(t, taken);
    }
}

static bool has_shadows(const struct feed_table *feeds)
{
    for (const struct feed_word *w = feeds->words; w < feeds->words + feeds->n; w++) {
        if (w->status->shadows != NULL) {
            return true;
        }
    }
    return false;
}

/* Only the settings say that a silent host has accepted mail alone. A node that has just caught up
 * waits for the newest settings, or its status would promise too much. */
static void on_read(struct shard_read *q)
{
    struct status_task *t = container_of(q, struct status_task, read);
    struct admin *admin = t->request->service->admin;
    t->took_ms = admin->self->loop->now_ms - t->asked_ms;
    t->applied = admin->cluster_config->applied;
    if (q->status == OK && admin->cluster_config->taken < t->applied && has_shadows(admin->feeds)) {
        t->task.tick = wait_for_settings;
        list_push_back(&admin->tasks, &t->task.link);
    } else {
        end_task(t, q->status == OK);
    }
}

void status_view_start(struct request *r, const Mq__AdminStatus *a)
{
    struct admin *admin = r->service->admin;
    struct node_shard *directory = shards_find(admin->shards, SHARD_DIRECTORY);
    struct status_task *t = directory != NULL && !a->local ? calloc(1, sizeof(*t)) : NULL;
    struct asked asked = {a->lag_limit_ms, a->explain, a->local};
    if (t == NULL) {
        answer(r, &asked, false, 0);
        return;
    }
    uint64_t now = admin->self->loop->now_ms;
    t->request = r;
    t->asked = asked;
    t->asked_ms = now;
    t->read.done = on_read;
    t->read.deadline_ms = now + STATUS_QUORUM_MS_MAX < r->deadline_ms ? now + STATUS_QUORUM_MS_MAX
                                                                      : (now + r->deadline_ms) / 2;
    shard_read(directory->shard, &t->read);
    loop_again(admin->self->loop);
}
