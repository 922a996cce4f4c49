/* All shard replicas of a node around one log. Incoming frames and the time go to the shards that
 * they concern. At the end of each turn of the loop everything that became possible is done:
 * batches close, read rounds begin, jobs start, the log writes.
 *
 * When the log fails or an engine can't go on, failed() is called once, and nothing is acknowledged
 * afterwards. */
#include "raft/host.h"

#include <stdlib.h>

#include "base/must.h"
#include "proto/peer.pb-c.h"
#include "raft/message.h"
#include "raft/shard_internal.h"

#define TURNS_MAX      4
#define LOG_GROW_BYTES (8ull * 1024 * 1024 * 1024) /* its entries take about 240 MB of memory */
#define ROOM_LOOK_MS   250u

void host_fail(struct host *h, enum status s, const char *message_id, const char *text)
{
    if (h->failed) {
        return;
    }
    h->failed = true;
    h->o.failed(h->o.arg, s, message_id, text);
}

void host_job(struct host *h, enum lane lane, struct job *j)
{
    executor_submit(h->o.executor, lane, j);
}

static void on_log_durable(void *arg, uint64_t sequence)
{
    struct host *h = arg;
    if (h->failed) {
        return;
    }
    h->durable = sequence;
    for (uint32_t i = 0; i < h->shards_n; i++) {
        shard_durable(h->shards[i]);
    }
}

static void on_log_failed(void *arg, enum status s, const char *what)
{
    host_fail(arg, s, s == STATUS_NO_SPACE ? "MQ-LOG-FULL" : "MQ-LOG-FAILED", what);
}

static void fill_defaults(struct host_options *o)
{
    o->election_timeout_ms = o->election_timeout_ms == 0 ? 500 : o->election_timeout_ms;
    o->heartbeat_ms = o->heartbeat_ms == 0 ? 50 : o->heartbeat_ms;
    o->retain_bytes = o->retain_bytes == 0 ? 256u * 1024 * 1024 : o->retain_bytes;
    o->checkpoint_bytes = o->checkpoint_bytes == 0 ? 64u * 1024 * 1024 : o->checkpoint_bytes;
    o->checkpoint_ms = o->checkpoint_ms == 0 ? 5000 : o->checkpoint_ms;
    o->level = o->level == 0 ? 1 : o->level;
    o->commit_ms = o->commit_ms == 0 ? 5 : o->commit_ms;
    o->pending_bytes_max = o->pending_bytes_max == 0 ? 32u * 1024 * 1024 : o->pending_bytes_max;
}

/* The most bytes that the shared log may keep: four times what one shard keeps for its peers, and
 * room for segments that are only partly needed. A witness has its own limit, and cuts before it
 * reaches this one. */
static uint64_t retained_max(const struct host_options *o)
{
    uint64_t segment = o->segment_bytes == 0 ? LOG_SEGMENT_BYTES : o->segment_bytes;
    uint64_t bytes = o->retain_bytes * 4;
    bytes = bytes > 16 * segment ? bytes : 16 * segment;
    return bytes + o->witness_bytes + o->witness_bytes / 2;
}

enum status host_open(const struct host_options *o, struct host **out_host, struct error *e)
{
    struct host *h = calloc(1, sizeof(*h));
    if (h == NULL) {
        return error_set(e, STATUS_NO_MEMORY, "out of memory");
    }
    h->o = *o;
    fill_defaults(&h->o);
    list_init(&h->snapshot_sources);
    struct log_options log = {
        .directory = o->log_directory,
        .cluster = o->cluster,
        .node = o->node,
        .disk = o->disk,
        .executor = o->executor,
        .random = o->random,
        .clock = o->clock,
        .segment_bytes = o->segment_bytes,
        .cache_bytes = o->cache_bytes,
        .retain_bytes = retained_max(&h->o),
        .grow_bytes = LOG_GROW_BYTES,
        .on_durable = on_log_durable,
        .on_failed = on_log_failed,
        .arg = h,
    };
    enum status s = log_open(&log, &h->log, e);
    if (s != OK) {
        free(h);
        return s;
    }
    h->durable = log_durable_sequence(h->log);
    s = host_marks_open(h, e);
    if (s != OK) {
        host_close(h);
        return s;
    }
    *out_host = h;
    return OK;
}

enum status host_add_shard(struct host *h, const struct shard_options *o, struct error *e)
{
    if (host_find_shard(h, o->shard) != NULL) {
        return error_set(e, STATUS_EXISTS, "shard %u runs already", o->shard);
    }
    if (h->shards_n == SHARDS_MAX) {
        return error_set(e, STATUS_FULL, "%d shards run here, the most a node takes", SHARDS_MAX);
    }
    struct shard *s = shard_new(h, o);
    if (s == NULL) {
        return error_set(e, STATUS_INVALID,
                         "shard %u: this replica is not among its members, or out of memory",
                         o->shard);
    }
    enum status status = shard_begin(s, e);
    if (status != OK) {
        shard_free(s);
        return status;
    }
    h->shards[h->shards_n++] = s;
    return OK;
}

void host_remove_shard(struct host *h, shard_id id)
{
    struct shard *s = host_find_shard(h, id);
    const struct log_state *known = log_state_find(h->log, id);
    if (s != NULL) {
        shard_close(s);
        shard_set_state(s, SHARD_CLOSED, "the shard was removed");
    }
    if (known != NULL && !known->removed) {
        struct log_state state = *known;
        state.removed = true;
        state.snapshot_index = log_last_index(h->log, id);
        log_install(h->log, &state);
    }
}

struct shard *host_find_shard(struct host *h, shard_id id)
{
    for (uint32_t i = 0; i < h->shards_n; i++) {
        if (h->shards[i]->o.shard == id && !h->shards[i]->closing) {
            return h->shards[i];
        }
    }
    return NULL;
}

void host_each_shard(struct host *h, void (*each)(void *arg, struct shard *s), void *arg)
{
    for (uint32_t i = 0; i < h->shards_n; i++) {
        if (!h->shards[i]->closing) {
            each(arg, h->shards[i]);
        }
    }
}

void host_tune(struct host *h, const struct host_tuning *t)
{
    must(t->checkpoint_bytes > 0 && t->checkpoint_ms > 0);
    h->o.preference = t->preference;
    h->o.protect_writes = t->protect_writes;
    h->o.checkpoint_bytes = t->checkpoint_bytes;
    h->o.checkpoint_ms = t->checkpoint_ms;
    h->o.level = t->level > h->o.level ? t->level : h->o.level; /* it never falls */
}

struct log *host_log(struct host *h)
{
    return h->log;
}

/* Messages from another epoch, or from a node that is no member of the shard, never reach the
 * engine. */
static enum status receive_raft(struct host *h, node_id from, const struct frame *f)
{
    struct message_envelope env;
    struct message_in in;
    enum status status = message_decode(f, &env, &in);
    if (status != OK) {
        return status;
    }
    host_marks_heard(h, from, &env.note);
    struct shard *s = host_find_shard(h, env.shard);
    int member = s != NULL ? shard_member_find(s, env.from) : -1;
    if (s == NULL) {
        status = STATUS_NO_SHARD;
    } else if (!epoch_equal(&env.epoch, &s->o.epoch)) {
        status = STATUS_WRONG_EPOCH;
    } else if (member < 0 || s->o.members[member].node != from || env.to != s->o.replica) {
        status = STATUS_WRONG_NODE;
    } else {
        s->peers[member].fitness = env.fitness;
        shard_receive_raft(s, &env, &in.message);
    }
    message_in_deinit(&in);
    return status;
}

static enum status receive_read(struct host *h, node_id from, const struct frame *f)
{
    /* ReadRound and ReadIndex begin with the same fields; the shard is the first. */
    Mq__ReadRound *m = mq__read_round__unpack(NULL, f->header.size, f->header.data);
    if (m == NULL) {
        return STATUS_MALFORMED;
    }
    struct shard *s = host_find_shard(h, m->shard);
    mq__read_round__free_unpacked(m, NULL);
    if (s == NULL) {
        return STATUS_NO_SHARD;
    }
    switch (f->kind) {
        case FRAME_READ_ROUND:
            shard_receive_round(s, f, from);
            break;
        case FRAME_READ_ACK:
            shard_receive_ack(s, f, from);
            break;
        case FRAME_READ_INDEX:
            shard_receive_index(s, f, from);
            break;
        default:
            shard_receive_index_ack(s, f, from);
            break;
    }
    return OK;
}

static enum status receive_marks(struct host *h, node_id from, const struct frame *f)
{
    struct marks_note note;
    enum status status = message_get_note(f, &note);
    if (status == OK) {
        host_marks_heard(h, from, &note);
    }
    return status;
}

enum status host_receive(struct host *h, node_id from, const struct frame *f)
{
    if (h->failed || h->frozen) {
        return STATUS_CLOSED;
    }
    if (from > NODES_MAX) {
        return STATUS_WRONG_NODE;
    }
    switch (f->kind) {
        case FRAME_MARKS:
            return receive_marks(h, from, f);
        case FRAME_RAFT:
            return receive_raft(h, from, f);
        case FRAME_READ_ROUND:
        case FRAME_READ_ACK:
        case FRAME_READ_INDEX:
        case FRAME_READ_INDEX_ACK:
            return receive_read(h, from, f);
        default:
            return STATUS_MALFORMED;
    }
}

void host_peer_up(struct host *h, node_id node)
{
    must(node <= NODES_MAX);
    h->peer_up[node] = true;
    host_marks_tell(h, node);
    for (uint32_t i = 0; i < h->shards_n; i++) {
        h->shards[i]->dirty = true;
    }
}

void host_peer_down(struct host *h, node_id node)
{
    h->peer_up[node <= NODES_MAX ? node : 0] = false;
    for (uint32_t i = 0; i < h->shards_n; i++) {
        struct shard *s = h->shards[i];
        for (uint32_t m = 0; m < s->o.members_n; m++) {
            if (s->o.members[m].node == node) {
                s->peers[m].contact = false;
            }
        }
    }
}

void host_peer_clock(struct host *h, node_id node, uint64_t wall_ms, uint64_t error_ms)
{
    if (node != 0 && node <= NODES_MAX && error_ms <= CLOCKS_ERROR_MS_MAX) {
        h->peer_clocks[node].wall_ms = wall_ms;
        h->peer_clocks[node].at_ms = host_now(h);
    }
}

bool host_peer_wall(const struct host *h, node_id node, uint64_t *out_wall_ms)
{
    uint64_t at_ms = h->peer_clocks[node].at_ms, age_ms = host_now(h) - at_ms;
    *out_wall_ms = h->peer_clocks[node].wall_ms + age_ms;
    return at_ms != 0 && age_ms <= CLOCKS_AGE_MS_MAX;
}

void host_peer_lost(struct host *h, node_id node, uint64_t round_trip_us)
{
    if (h->failed || h->frozen) {
        return;
    }
    for (uint32_t i = 0; i < h->shards_n && h->o.early_campaign; i++) {
        shard_early_lost(h->shards[i], node, round_trip_us);
    }
}

uint64_t host_deadline_ms(const struct host *h)
{
    uint64_t now = host_now(h);
    uint64_t deadline = now + 50;
    for (uint32_t i = 0; i < h->shards_n; i++) {
        uint64_t d = shard_deadline_ms(h->shards[i], now);
        deadline = d < deadline ? d : deadline;
    }
    return deadline;
}

static bool handed_over(const struct host *h)
{
    for (uint32_t i = 0; i < h->shards_n; i++) {
        const struct shard *s = h->shards[i];
        if (shard_is_leader(s) && s->o.members_n > 1) {
            return false;
        }
    }
    return true;
}

static bool checkpointed(struct host *h)
{
    bool all = true;
    for (uint32_t i = 0; i < h->shards_n; i++) {
        struct shard *s = h->shards[i];
        if (shard_stateless(s) || s->state != SHARD_RUNNING) {
            continue;
        }
        if (s->checkpointer.index < s->stop_index) { /* what came later is in the log */
            s->checkpointer.asked = true;
            s->dirty = true;
            all = false;
        }
        all = all && !s->checkpointer.running;
    }
    return all;
}

static void stop_when_ready(struct host *h)
{
    bool late = host_now(h) >= h->stop_deadline_ms;
    bool saved = !h->marks.saving && h->marks.saved_ms != 0;
    if (h->stop_done == NULL || (!late && !(handed_over(h) && checkpointed(h) && saved))) {
        return;
    }
    void (*done)(void *) = h->stop_done;
    h->stop_done = NULL;
    done(h->stop_arg);
}

static void look_at_room(struct host *h, uint64_t now)
{
    if (now >= h->room_look_ms) {
        h->room_look_ms = now + ROOM_LOOK_MS;
        h->log_full = !log_has_room(h->log, LOG_BLOCK_BYTES);
    }
}

void host_tick(struct host *h)
{
    uint64_t now = host_now(h);
    if (h->frozen) {
        return;
    }
    look_at_room(h, now);
    host_marks_tick(h, now);
    for (uint32_t i = 0; i < h->shards_n && !h->failed; i++) {
        shard_tick(h->shards[i], now);
    }
    snapshot_sources_close(h);
    stop_when_ready(h);
}

void host_turn(struct host *h)
{
    if (h->failed || h->frozen) {
        return;
    }
    bool again = true;
    for (int turn = 0; again && turn < TURNS_MAX; turn++) {
        again = false;
        for (uint32_t i = 0; i < h->shards_n; i++) {
            shard_turn(h->shards[i]);
            again = again || h->shards[i]->dirty;
        }
    }
    log_kick(h->log);
}

void host_stop(struct host *h, uint64_t deadline_ms, void (*done)(void *arg), void *arg)
{
    h->stopping = true;
    h->stop_deadline_ms = deadline_ms;
    h->stop_done = done;
    h->stop_arg = arg;
    h->marks.saved_ms = h->marks.unsaved ? 0 : h->marks.saved_ms;
    for (uint32_t i = 0; i < h->shards_n; i++) {
        h->shards[i]->stop_index = h->shards[i]->applier.applied;
    }
}

void host_freeze(struct host *h)
{
    h->frozen = true;
}

void host_close(struct host *h)
{
    if (h == NULL) {
        return;
    }
    h->closing = true;
    snapshot_sources_close(h);
    for (uint32_t i = 0; i < h->shards_n; i++) {
        shard_free(h->shards[i]);
    }
    log_close(h->log);
    free(h);
}
