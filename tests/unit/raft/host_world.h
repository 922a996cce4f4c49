/* Three hosts (or NODES, if that is defined before) with the real log and engine, a toy state
 * machine, one thread and a clock that
 * the test moves. Shared by the tests of raft/host.h and raft/shard*.c: begin() -> write_some(),
 * run(), stop() and start() of a node -> check_equal() -> end(). */
#ifndef MQ_TESTS_UNIT_RAFT_HOST_WORLD_H
#define MQ_TESTS_UNIT_RAFT_HOST_WORLD_H

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/batch.h"
#include "raft/host.h"
#include "raft/log.h"
#include "raft/shard_internal.h"
#include "tests/lib/check.h"
#include "tests/lib/unsynced_disk.h"

#ifndef NODES
#define NODES 3
#endif
#define SHARD 7u

/* ---- a toy state machine ---- */

/* The toy remembers how many entries it saw and the sum of their bytes. Its checkpoint fields are
 * its durable state. */

#define TOY_SKIPS 4

struct toy {
    struct sm_position position;
    struct sm_descriptor durable; /* of the last checkpoint */
    struct uuid environment;
    uint64_t environments;
    uint64_t sum, durable_sum;
    enum status open_status, apply_status, commit_status, begin_status,
        finish_status;        /* what these say instead of working; OK = they work */
    uint64_t commits, begins; /* how often they were called */
    uint64_t poison[2];       /* indexes of entries that it can't apply; 0: none */
    uint64_t skipped[TOY_SKIPS], durable_skipped[TOY_SKIPS]; /* entries */
    uint64_t committed;                                      /* index that readers see */
    uint64_t reads[4];                                       /* of a snapshot, by piece */
    uint64_t time_ms;                                        /* replicated time */
};

struct sm_checkpoint {
    struct sm_descriptor d;
    uint64_t sum;
    uint64_t skipped[TOY_SKIPS];
};
struct sm_snapshot {
    struct toy *toy;
    struct sm_descriptor d;
    uint64_t sum;
    uint64_t skipped[TOY_SKIPS];
};
struct sm_install {
    struct toy *toy;
    struct sm_descriptor d;
    uint8_t data[8192];
};

static void digest(struct toy *t, uint8_t out[16])
{
    memset(out, 0, 16);
    put_le64(out, t->sum);
}

static enum status toy_create(void *sm, const struct epoch *epoch, struct uuid *out,
                              struct error *e)
{
    (void)epoch;
    (void)e;
    struct toy *t = sm;
    memset(&t->environment, 0, sizeof(t->environment));
    t->environment.bytes[0] = (uint8_t)++t->environments;
    memset(&t->durable, 0, sizeof(t->durable));
    t->durable_sum = 0;
    memset(t->durable_skipped, 0, sizeof(t->durable_skipped));
    *out = t->environment;
    return OK;
}

static enum status toy_open(void *sm, const struct uuid *environment, struct sm_descriptor *out,
                            struct error *e)
{
    struct toy *t = sm;
    if (t->open_status != OK) {
        return error_set(e, t->open_status, "refused by the test");
    }
    if (!uuid_equal(environment, &t->environment)) {
        return error_set(e, STATUS_CORRUPT, "no such environment");
    }
    t->position = (struct sm_position){.index = t->durable.index, .term = t->durable.term};
    t->committed = t->durable.index;
    t->sum = t->durable_sum;
    memcpy(t->skipped, t->durable_skipped, sizeof(t->skipped));
    *out = t->durable;
    out->environment = *environment;
    digest(t, out->digest);
    if (out->configuration != NULL) {
        block_ref(out->configuration);
    }
    return OK;
}

static void toy_close(void *sm)
{
    (void)sm;
}

/* As storage/apply.c does. */
static enum status toy_skip(struct toy *t, uint64_t index, uint64_t skip_index)
{
    unsigned i = 0;
    while (i < TOY_SKIPS && t->skipped[i] != 0 && t->skipped[i] != skip_index) {
        i++;
    }
    CHECK(i < TOY_SKIPS);
    if (index == skip_index) {
        t->skipped[i] = skip_index;
        t->sum = t->sum * 31 + 255;
    }
    return t->skipped[i] == skip_index ? OK : STATUS_CONFLICT;
}

static uint64_t skip_in(const struct sm_entry *e)
{
    struct batch_header h = {0};
    if (e->payload != NULL) {
        CHECK_EQ(batch_decode_header((struct bytes){e->payload->data, e->payload->size}, &h), OK);
    }
    return h.skip_index;
}

static enum status toy_apply(void *sm, const struct sm_entry *entries, uint32_t n,
                             struct sm_results *results, struct sm_position *out)
{
    struct toy *t = sm;
    if (t->apply_status != OK) {
        return t->apply_status;
    }
    for (uint32_t i = 0; i < n; i++) {
        CHECK_EQ(entries[i].index, t->position.index + 1);
        uint64_t skip = skip_in(&entries[i]);
        bool poison = entries[i].index == t->poison[0] || entries[i].index == t->poison[1];
        enum status status = skip != 0 ? toy_skip(t, entries[i].index, skip)
                             : poison  ? STATUS_CORRUPT
                                       : OK;
        if (status != OK) {
            *out = t->position;
            return status;
        }
        t->position.index = entries[i].index;
        t->position.term = entries[i].term;
        if (entries[i].payload == NULL) {
            continue;
        }
        struct bytes b = {entries[i].payload->data, entries[i].payload->size};
        struct batch_header h;
        CHECK_EQ(batch_decode_header(b, &h), OK);
        t->time_ms = h.time_ms > t->time_ms ? h.time_ms : t->time_ms;
        size_t cursor = 0;
        struct batch_item item;
        for (uint32_t k = 0; batch_next(b, &cursor, &item) == OK; k++) {
            t->sum = t->sum * 31 + item.command.data[0];
            if (results != NULL) {
                if (results->count == results->capacity) {
                    results->capacity = results->capacity * 2 + 8;
                    results->items =
                        realloc(results->items, results->capacity * sizeof(*results->items));
                }
                results->items[results->count++] =
                    (struct sm_result){entries[i].index, k, OK, NULL};
            }
        }
    }
    digest(t, t->position.digest);
    *out = t->position;
    return OK;
}

static enum status toy_commit(void *sm, struct sm_due *out)
{
    struct toy *t = sm;
    t->commits++;
    *out = (struct sm_due){.time_ms = t->time_ms};
    if (t->commit_status == OK) {
        t->committed = t->position.index;
    }
    return t->commit_status;
}

static enum status toy_begin(void *sm, struct block *configuration, uint64_t configuration_index,
                             struct sm_checkpoint **out)
{
    struct toy *t = sm;
    t->begins++;
    if (t->begin_status != OK) {
        return t->begin_status;
    }
    t->committed = t->position.index; /* it commits first */
    struct sm_checkpoint *c = calloc(1, sizeof(*c));
    c->d = (struct sm_descriptor){.environment = t->environment,
                                  .checkpoint = t->durable.checkpoint + 1,
                                  .index = t->position.index,
                                  .term = t->position.term,
                                  .configuration = block_ref(configuration),
                                  .configuration_index = configuration_index,
                                  .size = 8192};
    digest(t, c->d.digest);
    c->sum = t->sum;
    memcpy(c->skipped, t->skipped, sizeof(c->skipped));
    *out = c;
    return OK;
}

static enum status toy_finish(void *sm, struct sm_checkpoint *c, struct sm_descriptor *out)
{
    struct toy *t = sm;
    if (t->finish_status != OK) {
        return t->finish_status;
    }
    block_unref(t->durable.configuration);
    t->durable = c->d;
    block_ref(c->d.configuration);
    t->durable_sum = c->sum;
    memcpy(t->durable_skipped, c->skipped, sizeof(c->skipped));
    *out = c->d;
    block_ref(c->d.configuration);
    return OK;
}

static void toy_release(void *sm, struct sm_checkpoint *c, bool durable)
{
    (void)sm;
    (void)durable;
    block_unref(c->d.configuration);
    free(c);
}

static enum status toy_snapshot_open(void *sm, uint64_t min_index, struct sm_snapshot **out,
                                     struct sm_descriptor *d)
{
    struct toy *t = sm;
    if (t->durable.index < min_index) {
        return STATUS_NOT_FOUND;
    }
    struct sm_snapshot *c = calloc(1, sizeof(*c));
    c->toy = t;
    c->d = t->durable;
    c->sum = t->durable_sum;
    memcpy(c->skipped, t->durable_skipped, sizeof(c->skipped));
    *d = c->d;
    block_ref(d->configuration);
    *out = c;
    return OK;
}

static enum status toy_snapshot_read(struct sm_snapshot *c, uint64_t offset, uint8_t *data,
                                     size_t size, size_t *out_size)
{
    memset(data, 0, 4096);
    put_le64(data, c->sum);
    memcpy(data + 8, c->skipped, sizeof(c->skipped));
    *out_size = 4096;
    (void)size;
    c->toy->reads[offset / 4096]++;
    return OK;
}

static void toy_snapshot_close(struct sm_snapshot *c)
{
    free(c);
}

static enum status toy_install_begin(void *sm, const struct sm_descriptor *d,
                                     struct sm_install **out)
{
    struct sm_install *i = calloc(1, sizeof(*i));
    i->toy = sm;
    i->d = *d;
    block_ref(d->configuration);
    *out = i;
    return OK;
}

static enum status toy_install_write(struct sm_install *i, uint64_t offset, const uint8_t *data,
                                     size_t size)
{
    memcpy(i->data + offset, data, size);
    return OK;
}

static enum status toy_install_commit(struct sm_install *i, struct uuid *out, struct error *e)
{
    (void)e;
    struct toy *t = i->toy;
    t->environment.bytes[0] = (uint8_t)++t->environments;
    block_unref(t->durable.configuration);
    t->durable = i->d;
    t->durable_sum = get_le64(i->data);
    memcpy(t->durable_skipped, i->data + 8, sizeof(t->durable_skipped));
    *out = t->environment;
    free(i);
    return OK;
}

static void toy_install_abort(struct sm_install *i)
{
    block_unref(i->d.configuration);
    free(i);
}

static const struct sm_ops toy_ops = {toy_create,
                                      toy_open,
                                      toy_close,
                                      toy_apply,
                                      toy_commit,
                                      toy_begin,
                                      toy_finish,
                                      toy_release,
                                      toy_snapshot_open,
                                      toy_snapshot_read,
                                      toy_snapshot_close,
                                      toy_install_begin,
                                      toy_install_write,
                                      toy_install_commit,
                                      toy_install_abort,
                                      NULL,
                                      NULL};

/* ---- the world ---- */

struct packet {
    struct list link;
    enum channel channel;
    uint32_t from, to;
    struct block *frame;
};

struct world_node {
    struct host *host;
    struct executor_inline executor;
    struct toy toy;
    struct random random;
    char directory[200];
    bool up;
    unsigned hung;                  /* lanes whose jobs never end, by bit */
    struct snapshot_fetch *fetch;   /* dialled by us */
    struct snapshot_source *source; /* served by us */
    uint32_t source_peer;
    struct block *paused;
};

static struct world_node nodes[NODES + 1];
static int cut_snapshots_after = -1; /* pieces, then the connection breaks, once */
static struct list network;
static uint64_t now_ms = 1000;
static char root[100];

static uint64_t get_now(struct clock *c)
{
    (void)c;
    return now_ms;
}
static struct clock clocks[NODES + 1];
static int64_t clock_off_ms[NODES + 1]; /* how wrong the wall clock of a node is */
static uint64_t get_wall(struct clock *c)
{
    return 1800000000000ull + now_ms + (uint64_t)clock_off_ms[c - clocks];
}

static bool world_send(void *arg, node_id to, enum channel channel, struct block *frame)
{
    struct world_node *n = arg;
    struct packet *p = malloc(sizeof(*p));
    *p = (struct packet){
        .channel = channel, .from = (uint32_t)(n - nodes), .to = to, .frame = block_ref(frame)};
    list_push_back(&network, &p->link);
    return true;
}

static void world_failed(void *arg, enum status s, const char *id, const char *text)
{
    (void)arg;
    fprintf(stderr, "failed: %s %s %s\n", status_name(s), id, text);
    CHECK(false);
}

static void world_changed(void *arg, struct shard *s)
{
    (void)arg;
    (void)s;
}

static void world_applied(void *arg, struct shard *s, uint64_t index)
{
    (void)arg;
    (void)s;
    (void)index;
}

static struct frame frame_of(struct block *b)
{
    struct frame f;
    size_t size;
    CHECK_EQ(frame_decode((struct bytes){b->data, b->size}, &f, &size), OK);
    return f;
}

static enum status world_dial(void *arg, struct snapshot_fetch *f)
{
    struct world_node *n = arg;
    struct world_node *peer = &nodes[snapshot_fetch_node(f)];
    if (!peer->up || peer->source != NULL) { /* it serves one at a time */
        return STATUS_UNREACHABLE;
    }
    struct block *request = snapshot_fetch_request(f);
    struct frame frame = frame_of(request);
    n->fetch = f;
    peer->source_peer = (uint32_t)(n - nodes);
    enum status s = snapshot_source_new(peer->host, (node_id)(n - nodes), &frame, &peer->source);
    block_unref(request);
    return s;
}

static void world_hang_up(void *arg, struct snapshot_fetch *f)
{
    struct world_node *n = arg;
    struct world_node *peer = &nodes[snapshot_fetch_node(f)];
    snapshot_source_free(peer->source);
    peer->source = NULL;
    n->fetch = NULL;
}

static bool snapshots_hang;        /* no frame of a snapshot arrives */
static uint64_t snapshot_frame_ms; /* one travels so long */

static void snapshot_frame_arrives(struct world_node *n, struct snapshot_source *c, struct block *b)
{
    struct world_node *peer = &nodes[n->source_peer];
    struct frame f = frame_of(b);
    if (peer->fetch == NULL || snapshots_hang) {
        return;
    }
    if (f.kind == FRAME_SNAPSHOT_DATA && cut_snapshots_after-- == 0) {
        struct snapshot_fetch *cut = peer->fetch;
        peer->fetch = NULL;
        n->source = NULL;
        snapshot_source_free(c);
        snapshot_fetch_closed(cut, STATUS_CLOSED);
        return;
    }
    enum status s = snapshot_fetch_receive(peer->fetch, &f);
    if (s == STATUS_BUSY) {
        peer->paused = block_ref(b);
        return;
    }
    if (s != OK) { /* as the node does: the connection ends */
        struct snapshot_fetch *ended = peer->fetch;
        peer->fetch = NULL;
        snapshot_fetch_closed(ended, s);
        return;
    }
    snapshot_source_written(c);
}

struct snapshot_frame {
    struct list link;
    uint64_t at_ms;
    struct world_node *from;
    struct snapshot_source *source;
    struct block *frame;
};
static struct list snapshot_frames;

static void world_snapshot_send(void *arg, struct snapshot_source *c, struct block *b)
{
    if (snapshot_frame_ms == 0) {
        snapshot_frame_arrives(arg, c, b);
        return;
    }
    struct snapshot_frame *f = malloc(sizeof(*f));
    *f = (struct snapshot_frame){
        .at_ms = now_ms + snapshot_frame_ms, .from = arg, .source = c, .frame = block_ref(b)};
    list_push_back(&snapshot_frames, &f->link);
}

static void snapshot_frames_arrive(bool all)
{
    list_each_safe(l, &snapshot_frames)
    {
        struct snapshot_frame *f = container_of(l, struct snapshot_frame, link);
        if (!all && f->at_ms > now_ms) {
            continue;
        }
        list_remove(l);
        if (!all && f->from->source == f->source) {
            snapshot_frame_arrives(f->from, f->source, f->frame);
        }
        block_unref(f->frame);
        free(f);
    }
}

static void world_resume(void *arg, struct snapshot_fetch *f)
{
    struct world_node *n = arg;
    struct block *b = n->paused;
    n->paused = NULL;
    struct frame frame = frame_of(b);
    CHECK_EQ(snapshot_fetch_receive(f, &frame), OK);
    block_unref(b);
    struct world_node *peer = &nodes[snapshot_fetch_node(f)];
    if (peer->source != NULL) {
        snapshot_source_written(peer->source);
    }
}

static void world_end(void *arg, struct snapshot_source *c)
{
    struct world_node *n = arg;
    CHECK(n->source == c || n->source == NULL);
    n->source = NULL;
    snapshot_source_free(c);
}

static uint64_t kept_bytes = 64 * 1024; /* of the log, for voters that lack them */
static uint32_t preferred;              /* the node whose site leads; 0: none */
static uint32_t witness;                /* the node that keeps no state; 0: none */
static uint64_t witness_bytes = 64 * 1024 * 1024;
static uint32_t standby; /* the node that does not vote; 0: none */
static bool protects;    /* writes that only one site would have are refused */
static uint32_t starved; /* the node that gets heartbeats and no entries; 0: none */

static void start(uint32_t id)
{
    struct world_node *n = &nodes[id];
    clocks[id] = (struct clock){get_now, get_wall};
    executor_inline_init(&n->executor);
    random_init_seed(&n->random, id * 7919 + now_ms);
    snprintf(n->directory, sizeof(n->directory), "%s/n%u", root, id);
    struct host_options o = {
        .cluster = {{1, 2, 3}},
        .node = id,
        .log_directory = n->directory,
        .disk = unsynced_disk(),
        .executor = &n->executor.executor,
        .random = &n->random,
        .clock = &clocks[id],
        .segment_bytes = 256 * 1024,
        .retain_bytes = kept_bytes,
        .witness_bytes = id == witness ? witness_bytes : 0,
        .protect_writes = protects,
        .checkpoint_ms = 300,
        .early_campaign = true,
        .preference = preferred != 0,
        .send = world_send,
        .failed = world_failed,
        .shard_changed = world_changed,
        .applied = world_applied,
        .snapshot_dial = world_dial,
        .snapshot_hang_up = world_hang_up,
        .snapshot_resume = world_resume,
        .snapshot_send = world_snapshot_send,
        .snapshot_end = world_end,
        .arg = n,
    };
    struct error e = {0};
    enum status s = host_open(&o, &n->host, &e);
    if (s != OK) {
        fprintf(stderr, "host_open: %s\n", e.text);
    }
    CHECK_EQ(s, OK);
    struct shard_options so = {.shard = SHARD,
                               .name = "seven",
                               .epoch = {1, 42, 0},
                               .replica = 100 + id,
                               .members_n = NODES,
                               .machine = {&toy_ops, &n->toy},
                               .may_bootstrap = true};
    if (id == witness) {
        so.machine = (struct state_machine){NULL, NULL};
    }
    for (uint32_t i = 0; i < NODES; i++) {
        so.members[i] = (struct shard_member){.replica = 101 + i,
                                              .node = i + 1,
                                              .rank = preferred != 0 && preferred != i + 1,
                                              .role = i + 1 == witness   ? ROLE_WITNESS
                                                      : i + 1 == standby ? ROLE_STANDBY
                                                                         : ROLE_DATA};
    }
    CHECK_EQ(host_add_shard(n->host, &so, &e), OK);
    n->up = true;
}

static void stop(uint32_t id)
{
    struct world_node *n = &nodes[id];
    executor_inline_drain(&n->executor);
    n->up = false;
    snapshot_source_free(n->source); /* whoever fetches from it hears nothing more */
    n->source = NULL;
    host_close(n->host);
    executor_inline_drain(&n->executor);
    n->host = NULL;
}

/* Runs all jobs but those of lanes that hang. */
static void work(struct world_node *n)
{
    struct list kept;
    list_init(&kept);
    for (struct list *l = list_pop(&n->executor.queue); l != NULL;
         l = list_pop(&n->executor.queue)) {
        struct job *j = container_of(l, struct job, link);
        if ((n->hung >> j->lane & 1) != 0) {
            list_push_back(&kept, l);
            continue;
        }
        j->work(j);
        j->done(j);
    }
    list_splice(&n->executor.queue, &kept);
}

/* Links, and pings by which each node knows the clocks of the others. */
static unsigned alone; /* bit i: node i has no links, though it hears and is heard */
static void read_clocks(void)
{
    for (uint32_t i = 1; i <= NODES; i++) {
        for (uint32_t k = 1; k <= NODES; k++) {
            if (i != k && nodes[i].up && nodes[k].up && (alone >> i & 1) == 0) {
                host_peer_up(nodes[i].host, k);
                host_peer_clock(nodes[i].host, k, clock_wall_ms(&clocks[k]), 1);
            }
        }
    }
}

static uint32_t stalled; /* this node stands still, and what is sent to it waits */

static void step(void)
{
    now_ms++;
    if (now_ms % 100 == 0) {
        read_clocks();
    }
    snapshot_frames_arrive(false);
    struct list arrived;
    list_init(&arrived);
    list_splice(&arrived, &network);
    for (struct list *l = list_pop(&arrived); l != NULL; l = list_pop(&arrived)) {
        struct packet *p = container_of(l, struct packet, link);
        if (p->to == stalled) {
            list_push_back(&network, l);
            continue;
        }
        bool lost = p->to == starved && p->channel == CHANNEL_BULK;
        if (nodes[p->to].up && nodes[p->from].up && !lost) {
            struct frame f = frame_of(p->frame);
            host_receive(nodes[p->to].host, p->from, &f);
        }
        block_unref(p->frame);
        free(p);
    }
    for (uint32_t i = 1; i <= NODES; i++) {
        if (!nodes[i].up || i == stalled) {
            continue;
        }
        host_tick(nodes[i].host);
        for (int k = 0; k < 2; k++) {
            work(&nodes[i]);
            host_turn(nodes[i].host);
        }
    }
}

__attribute__((unused)) static void run(int ms)
{
    for (int i = 0; i < ms; i++) {
        step();
    }
}

static uint32_t leader(void)
{
    for (uint32_t i = 1; i <= NODES; i++) {
        struct shard *s = nodes[i].up ? host_find_shard(nodes[i].host, SHARD) : NULL;
        if (s != NULL && shard_is_leader(s)) {
            return i;
        }
    }
    return 0;
}

__attribute__((unused)) static uint32_t wait_leader(void)
{
    for (int i = 0; i < 5000 && leader() == 0; i++) {
        step();
    }
    CHECK(leader() != 0);
    return leader();
}

static int answered;
static void on_submit(struct shard_submit *r)
{
    answered++;
    block_unref(r->result);
}
__attribute__((unused)) static void on_read(struct shard_read *r)
{
    (void)r;
    answered++;
}

__attribute__((unused)) static void write_some(int n)
{
    for (int i = 0; i < n; i++) {
        uint32_t l = wait_leader();
        uint8_t c = (uint8_t)(i + 1);
        uint8_t big[200] = {0};
        big[0] = c;
        struct shard_submit r = {
            .command = {big, sizeof(big)}, .deadline_ms = UINT64_MAX, .done = on_submit};
        answered = 0;
        shard_submit(host_find_shard(nodes[l].host, SHARD), &r);
        for (int k = 0; k < 3000 && answered == 0; k++) {
            step();
        }
        CHECK_EQ(answered, 1);
        CHECK_STR_EQ(status_name(r.status), "OK");
        CHECK_EQ(r.outcome, SUBMIT_APPLIED);
    }
}

__attribute__((unused)) static void check_equal(void)
{
    run(200);
    for (uint32_t i = 2; i <= NODES; i++) {
        CHECK_EQ(nodes[i].toy.position.index, nodes[1].toy.position.index);
        CHECK_EQ(nodes[i].toy.sum, nodes[1].toy.sum);
    }
}

static void shell(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void shell(const char *format, ...)
{
    char command[500];
    va_list args;
    va_start(args, format);
    vsnprintf(command, sizeof(command), format, args);
    va_end(args);
    FILE *f = popen(command, "r");
    CHECK(f != NULL && pclose(f) == 0);
}

__attribute__((unused)) static void begin(void)
{
    snprintf(root, sizeof(root), "/tmp/mq-test-host-XXXXXX");
    CHECK(mkdtemp(root) != NULL);
    list_init(&network);
    list_init(&snapshot_frames);
    memset(nodes, 0, sizeof(nodes));
    for (uint32_t i = 1; i <= NODES; i++) {
        start(i);
    }
}

__attribute__((unused)) static void end(void)
{
    for (uint32_t i = 1; i <= NODES; i++) {
        if (nodes[i].up) {
            stop(i);
        }
        block_unref(nodes[i].toy.durable.configuration);
    }
    snapshot_frames_arrive(true);
    for (struct list *l = list_pop(&network); l != NULL; l = list_pop(&network)) {
        struct packet *p = container_of(l, struct packet, link);
        block_unref(p->frame);
        free(p);
    }
    shell("rm -rf %s", root);
}

#endif
