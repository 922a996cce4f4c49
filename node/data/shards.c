/* bootstrapped -> the directory starts -> its first leader submits the layout, if the
 * directory is empty -> the layout is applied -> the other shards start
 *
 * This node creates a shard only if two things hold (I1): the shard was never born in this data
 * directory, and the creation entry names this node. A shard that the log holds is opened in any
 * case. */
#include "node/data/shards.h"

#include <string.h>

#include "base/log_line.h"
#include "node/config.h"
#include "node/data/data_directory.h"
#include "node/data/seed.h"
#include "node/data/view.h"
#include "proto/net/loop.h"
#include "node/self.h"

#define SCRUB_AGAIN_MS 60000u

void shards_init(struct shards *s, struct self *self, struct views *views)
{
    memset(s, 0, sizeof(*s));
    s->self = self;
    s->views = views;
}

void shards_stop(struct shards *s)
{
    for (uint32_t i = 0; i < SHARDS_MAX; i++) {
        if (s->by_id[i].replica != NULL) {
            replica_stop(s->by_id[i].replica);
        }
    }
}

void shards_deinit(struct shards *s)
{
    for (uint32_t i = 0; i < SHARDS_MAX; i++) {
        replica_free(s->by_id[i].replica);
        buffer_deinit(&s->by_id[i].scrub.result);
        s->by_id[i].replica = NULL;
        s->by_id[i].shard = NULL;
    }
    block_unref(s->tick);
    s->tick = NULL;
}

struct node_shard *shards_find(struct shards *s, shard_id id)
{
    return id < SHARDS_MAX && s->by_id[id].shard != NULL ? &s->by_id[id] : NULL;
}

const Mq__Layout *shards_layout(const struct shards *s)
{
    return s->self->layout->message;
}

const Mq__LayoutShard *shards_record(const struct shards *s, shard_id id)
{
    return layout_shard(shards_layout(s), id);
}

/* The leader of a shard that runs elsewhere, as its members say. */
static node_id leader_elsewhere(const struct shards *s, shard_id id)
{
    const Mq__LayoutShard *record = shards_record(s, id);
    for (size_t i = 0; record != NULL && i < record->n_members; i++) {
        uint64_t age;
        const Mq__NodeView *v = view_find(s->views, record->members[i]->node, &age);
        for (size_t k = 0; v != NULL && k < v->n_shards; k++) {
            if (v->shards[k]->shard == id && v->shards[k]->leader_known) {
                return v->shards[k]->leader;
            }
        }
    }
    return 0;
}

node_id shards_leader(const struct shards *s, shard_id id)
{
    bool here = id < SHARDS_MAX && s->by_id[id].shard != NULL;
    node_id leader = here ? s->by_id[id].leader : leader_elsewhere(s, id);
    const struct layout_node *node = layout_find_node(s->self->layout, leader);
    return node != NULL && node->role == ROLE_WITNESS ? 0 : leader;
}

/* ---- adding ---- */

static struct block *tick_command(struct shards *s)
{
    if (s->tick == NULL) {
        Mq__Command command = MQ__COMMAND__INIT;
        Mq__Tick tick = MQ__TICK__INIT;
        command.body_case = MQ__COMMAND__BODY_TICK;
        command.tick = &tick;
        s->tick = block_new(mq__command__get_packed_size(&command));
        if (s->tick != NULL) {
            mq__command__pack(&command, s->tick->data);
        }
    }
    return s->tick;
}

static enum status make_replica(struct shards *s, const struct shard_options *shard,
                                struct replica **out_replica)
{
    shard_id id = shard->shard;
    const struct config *c = s->self->config;
    bool sealed = id != SHARD_DIRECTORY; /* a witness applies the directory too */
    struct replica_options o = {.data = c->data_directory,
                                .shard = id,
                                .disk = &disk_posix,
                                .random = s->self->random,
                                .map_bytes = c->map_bytes,
                                .reserve_bytes = c->reserve_bytes,
                                .seal = sealed ? s->self->seal : NULL,
                                .sealed_only = sealed && s->self->layout->message->log_key != 0};
    if (shard->seed_index != 0) {
        o.seed = seed_new(c->bootstrap_file, shards_record(s, id)->seed, shard);
        if (o.seed == NULL) {
            return STATUS_NO_MEMORY;
        }
    }
    return replica_new(&o, out_replica);
}

static void follow(struct shards *s, const Mq__Layout *m, const Mq__LayoutShard *record)
{
    struct self *self = s->self;
    struct shard_options o;
    struct error e = {0};
    if (layout_shard_options(m, record, self->me->node, &o) != OK) {
        return;
    }
    struct node_shard *ns = &s->by_id[record->shard];
    if (ns->shard != NULL) {
        if (o.replica == shard_get_options(ns->shard)->replica) {
            shard_set_wishes(ns->shard, &o);
        }
        return;
    }
    bool stateless = self->me->role == ROLE_WITNESS && record->shard != SHARD_DIRECTORY;
    enum status st = OK;
    if (!stateless && ns->replica == NULL) {
        st = make_replica(s, &o, &ns->replica);
    }
    if (st == OK) {
        o.machine = stateless ? (struct state_machine){NULL, NULL} : *replica_machine(ns->replica);
        o.may_bootstrap = !self->data->born[record->shard];
        o.tick_command = tick_command(s);
        st = host_add_shard(self->host, &o, &e);
    }
    if (st != OK) {
        log_error(
            "event=shard.refused message=MQ-SHARD-REFUSED shard=%u name=%s status=%s text=\"%s\"",
            record->shard, record->name, status_name(st), e.text);
        ns->shard = NULL;
        return;
    }
    ns->shard = host_find_shard(self->host, record->shard);
    log_info("event=shard.added shard=%u name=%s replica=%llx stateless=%d", record->shard,
             record->name, (unsigned long long)o.replica, stateless);
    if (ns->shard != NULL) {
        shards_changed(s, ns->shard);
    }
}

/* A query may still read an open db. So its files go at the next start. */
static void remove_shard(struct shards *s, shard_id id)
{
    struct node_shard *ns = &s->by_id[id];
    host_remove_shard(s->self->host, id);
    ns->shard = NULL;
    if (ns->replica == NULL && s->self->data->born[id]) {
        replica_remove(&disk_posix, s->self->config->data_directory, id);
    }
}

void shards_follow(struct shards *s)
{
    const Mq__Layout *m = shards_layout(s);
    for (shard_id id = 0; s->started && !s->self->failed && id < SHARDS_MAX; id++) {
        const Mq__LayoutShard *record = layout_shard(m, id);
        if (record == NULL && id < m->next_shard) {
            remove_shard(s, id);
        } else if (record != NULL && (id == SHARD_DIRECTORY || s->recorded || m->version != 0)) {
            follow(s, m, record);
        }
    }
    loop_again(s->self->loop);
}

void shards_start(struct shards *s)
{
    s->started = true;
    shards_follow(s);
}

void shards_recorded(struct shards *s)
{
    if (!s->recorded) {
        s->recorded = true;
        shards_follow(s);
    }
}

/* ---- what the host tells us ---- */

static const char *const state_names[] = {"opening", "running", "installing", "restarting",
                                          "lost",    "stopped", "outdated",   "amnesia",
                                          "refused", "closed"};

static void log_change(const struct shards *s, const struct node_shard *ns,
                       const struct shard_view *v)
{
    const struct layout_node *leader = layout_find_node(s->self->layout, v->leader_node);
    bool bad = v->state >= SHARD_LOST && v->state != SHARD_CLOSED;
    (void)ns;
    log_line(bad ? LOG_LEVEL_ERROR : LOG_LEVEL_INFO,
             "event=shard.changed shard=%u name=%s state=%s role=%d term=%llu leader=%s message=%s "
             "text=\"%s\"",
             v->shard, v->name, state_names[v->state], (int)v->role, (unsigned long long)v->term,
             leader != NULL ? leader->name : "none", bad ? "MQ-SHARD-STATE" : "none", v->text);
}

void shards_changed(struct shards *s, struct shard *shard)
{
    struct self *self = s->self;
    struct shard_view v;
    shard_id id = shard_get_id(shard);
    struct node_shard *ns = id < SHARDS_MAX ? &s->by_id[id] : NULL;
    if (ns == NULL || ns->state == SHARD_CLOSED) {
        return;
    }
    ns->shard = shard;
    shard_get_view(shard, clock_monotonic_ms(&clock_system), &v);
    bool leads = shard_is_leader(shard);
    node_id leader = leads ? self->me->node : v.leader_node;
    bool gained = leader != 0 && (leader != ns->leader || leads != ns->leads);
    if (leader != ns->leader || leads != ns->leads || v.state != ns->state || v.term != ns->term) {
        log_change(s, ns, &v);
    }
    ns->leader = leader;
    ns->leads = leads;
    ns->state = v.state;
    ns->term = v.term;
    if (v.state == SHARD_RUNNING && !self->data->born[id]) {
        self->data->born[id] = true;
        data_directory_save(self->data, executor_threads_executor(self->loop->threads));
    }
    ns->leader_changed |= gained;
}

/* ---- damage ---- */

static void scrub_done(struct job *j)
{
    struct node_shard *ns = container_of(j, struct node_shard, scrub.job);
    ns->scrubbing = false;
    ns->scrubbed_ms = clock_monotonic_ms(&clock_system);
    if (ns->shard != NULL && replica_damaged(ns->replica)) {
        log_warn("event=shard.damaged shard=%u text=\"a snapshot replaces its database\"",
                 shard_get_id(ns->shard));
        shard_repair(ns->shard);
    }
}

bool shards_suspect(struct shards *s, shard_id id)
{
    struct node_shard *ns = shards_find(s, id);
    if (ns == NULL || ns->replica == NULL || ns->scrubbing || replica_damaged(ns->replica)) {
        return true;
    }
    uint64_t now_ms = clock_monotonic_ms(&clock_system);
    if (ns->scrubbed_ms != 0 && now_ms - ns->scrubbed_ms < SCRUB_AGAIN_MS) {
        return false;
    }
    ns->scrubbing = true;
    ns->scrub.replica = ns->replica;
    ns->scrub.deadline_ms = UINT64_MAX;
    look_start(&ns->scrub, s->self->loop, LANE_SCRUB, scrub_done);
    return true;
}

void shards_tick(struct shards *s)
{
    struct node_shard *directory = &s->by_id[SHARD_DIRECTORY];
    if (directory->state == SHARD_RUNNING && directory->scrubbed_ms == 0) {
        (void)shards_suspect(
            s, SHARD_DIRECTORY); /* once: a wrong value there can hide the other shards */
    }
}
