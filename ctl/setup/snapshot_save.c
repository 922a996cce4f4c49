#include "ctl/setup/snapshot_save.h"

#include <poll.h>

#include "base/clock.h"
#include "ctl/client/snapshot_stream.h"
#include "ctl/setup/log_key.h"

#define QUORUM_MS     8000   /* for the answer of a quorum; an election fits into it */
#define CHECKPOINT_MS 120000 /* for a checkpoint that has what the quorum has named */
#define AGAIN_MS      250

struct offer { /* the newest checkpoint of a node; index 0: none */
    const Mq__LayoutNode *node;
    uint64_t term, index;
};

struct saving { /* of one shard */
    struct ctl *c;
    const Mq__Layout *f;
    struct snapshot_writer *w;
    enum save_mode mode;
    Mq__SnapshotFileShard shard; /* what is known of it before a node answers */
    struct offer offers[NODES_MAX];
    size_t offers_n;
    struct offer *asked;
    struct error why;   /* the most helpful failure of a node */
    struct error fatal; /* of our disk or our deadline: no other node helps */
};

/* ---- one node ---- */

static enum status on_offer(void *arg, const Mq__SnapshotHead *h, struct error *e)
{
    struct saving *v = arg;
    v->asked->term = h->term;
    v->asked->index = h->index;
    return error_set(e, STATUS_CANCELED, "node %s: its checkpoint is empty", v->asked->node->name);
}

/* MALFORMED is the fault of the node. */
static enum status written(struct saving *v, enum status s, const struct error *e)
{
    if (s != OK && s != STATUS_MALFORMED) {
        v->fatal = *e;
    }
    return s;
}

static enum status on_head(void *arg, const Mq__SnapshotHead *h, struct error *e)
{
    struct saving *v = arg;
    Mq__SnapshotFileShard m = v->shard;
    m.node = v->asked->node->name;
    m.index = h->index;
    m.term = h->term;
    m.size = h->size;
    m.digest = h->digest;
    m.configuration = h->configuration;
    m.configuration_index = h->configuration_index;
    m.environment = h->environment;
    m.checkpoint = h->checkpoint;
    m.level = h->level;
    return written(v, snapshot_writer_shard(v->w, &m, e), e);
}

static enum status on_data(void *arg, uint64_t offset, struct bytes data, bool last,
                           struct error *e)
{
    struct saving *v = arg;
    return written(v, snapshot_writer_data(v->w, offset, data, last, e), e);
}

static const struct snapshot_stream_ops head_only = {.head = on_offer},
                                        whole = {.head = on_head, .data = on_data};

static enum status ask(struct saving *v, struct offer *o, uint64_t min_index,
                       const struct snapshot_stream_ops *ops)
{
    Mq__SnapshotRequest r = MQ__SNAPSHOT_REQUEST__INIT;
    struct error e = {0};
    if (v->fatal.status != OK) {
        return v->fatal.status;
    }
    r.shard = v->shard.shard;
    r.epoch_number = v->shard.epoch_number;
    r.epoch_id = v->shard.epoch_id;
    r.min_index = min_index;
    r.max_index = UINT64_MAX;
    r.cluster_id = v->f->cluster_id;
    r.whole_log = v->mode == SAVE_WHOLE_LOGS;
    v->asked = o;
    enum status s = snapshot_stream_run(v->c->caller, o->node->name, o->node->address, &r,
                                        v->c->deadline_at_ms, ops, v, &e);
    if (s == OK || (ops == &head_only && o->index != 0)) {
        return OK;
    }
    text_clean(e.text);
    if (v->c->arguments.options.verbose) {
        fprintf(v->c->err, "%s\n", e.text);
    }
    if (v->why.status == OK || (v->why.status != STATUS_DENIED && s != STATUS_UNREACHABLE)) {
        v->why = e;
    }
    if (snapshot_writer_undo(v->w, &v->fatal) == OK && v->fatal.status == OK &&
        caller_now_ms() + AGAIN_MS >= v->c->deadline_at_ms) {
        (void)error_set(&v->fatal, STATUS_TIMEOUT, "shard %.64s was not saved in time: %.400s",
                        v->shard.name, v->why.text);
    }
    return s;
}

/* ---- one shard ---- */

/* Returns the deadline of the command, which the caller puts back. */
static uint64_t hurry(struct ctl *c)
{
    uint64_t before = c->deadline_at_ms, soon = caller_now_ms() + QUORUM_MS;
    c->deadline_at_ms = soon < before ? soon : before;
    return before;
}

/* Everything acknowledged by now lies at or below this index. False: no quorum has answered. */
static bool position(struct saving *v, uint64_t *out_index)
{
    Mq__QueryDigest digest = MQ__QUERY_DIGEST__INIT;
    Mq__Query query = QUERY_OF(DIGEST, digest, &digest);
    Mq__QueryResult *result = NULL;
    uint64_t deadline_at_ms = hurry(v->c);
    enum status s = ctl_query(v->c, NULL, v->shard.shard, &query, &result);
    v->c->deadline_at_ms = deadline_at_ms;
    *out_index = v->c->answer.index;
    mq__query_result__free_unpacked(result, NULL);
    return s == OK;
}

/* A checkpoint takes a few seconds to reach min_index, so it asks the nodes again and again. */
static bool save_confirmed(struct saving *v, uint64_t min_index)
{
    uint64_t until_ms = caller_now_ms() + CHECKPOINT_MS;
    v->shard.state = MQ__SNAPSHOT_STATE__SNAPSHOT_CONFIRMED;
    for (;;) {
        bool later = false;
        for (size_t i = 0; i < v->offers_n; i++) {
            enum status s = ask(v, &v->offers[i], min_index, &whole);
            if (s == OK) {
                return true;
            }
            later |= s == STATUS_NOT_FOUND || s == STATUS_BUSY || s == STATUS_CLOSED;
        }
        if (!later || v->fatal.status != OK || caller_now_ms() >= until_ms) {
            return false;
        }
        (void)poll(NULL, 0, AGAIN_MS);
    }
}

static int newest_first(const void *first, const void *second)
{
    const struct offer *a = first, *b = second;
    return a->term != b->term ? (a->term < b->term ? 1 : -1)
                              : (a->index < b->index) - (a->index > b->index);
}

/* A node that retires needs a moment to apply its log. BUSY, NO_SHARD: it has no sound
 * replica. After any other failure it may have the newest state, so the save must not go on without
 * it. */
static void await_whole_log(struct saving *v, struct offer *o)
{
    enum status s;
    while ((s = ask(v, o, 0, &head_only)) == STATUS_NOT_FOUND && v->fatal.status == OK) {
        (void)poll(NULL, 0, AGAIN_MS);
    }
    if (s != OK && s != STATUS_BUSY && s != STATUS_NO_SHARD && s != STATUS_CANCELED &&
        v->fatal.status == OK) {
        (void)error_set(&v->fatal, s, "node %s gives no log of shard %s: %s", o->node->name,
                        v->shard.name, status_text(s));
    }
}

static bool save_newest(struct saving *v)
{
    v->shard.state = MQ__SNAPSHOT_STATE__SNAPSHOT_UNCONFIRMED;
    for (size_t i = 0; i < v->offers_n; i++) {
        if (v->mode == SAVE_WHOLE_LOGS) {
            await_whole_log(v, &v->offers[i]);
        } else {
            (void)ask(v, &v->offers[i], 0, &head_only);
        }
    }
    qsort(v->offers, v->offers_n, sizeof(v->offers[0]), newest_first);
    for (size_t i = 0; i < v->offers_n && v->offers[i].index != 0; i++) {
        if (ask(v, &v->offers[i], v->offers[i].index, &whole) == OK) {
            return true;
        }
        if (v->mode == SAVE_WHOLE_LOGS) {
            break;
        }
    }
    return false;
}

static enum status save_shard(struct saving *v, const Mq__LayoutShard *shard)
{
    uint64_t min_index;
    mq__snapshot_file_shard__init(&v->shard);
    v->shard.shard = shard->shard;
    v->shard.name = shard->name;
    v->shard.epoch_number = shard->epoch_number;
    v->shard.epoch_id = shard->epoch_id;
    for (size_t i = 0; i < shard->n_members && v->offers_n < NODES_MAX; i++) {
        const Mq__LayoutNode *node = layout_node(v->f, shard->members[i]->node);
        if (node != NULL && node->role != ROLE_WITNESS) {
            v->offers[v->offers_n++].node = node;
        }
    }
    if ((v->mode == SAVE_CONFIRMED && position(v, &min_index) && save_confirmed(v, min_index)) ||
        save_newest(v)) {
        return OK;
    }
    if (v->fatal.status != OK) {
        return ctl_refuse(v->c, v->fatal.status, "%s", v->fatal.text);
    }
    if (v->why.status == OK) {
        (void)error_set(&v->why, STATUS_NOT_FOUND, "it has no data node");
    }
    if (v->mode == SAVE_WHOLE_LOGS) {
        return ctl_refuse(v->c, v->why.status,
                          "no survivor gives shard %s (%s). If that stays so, only clusterctl "
                          "snapshot restore helps",
                          shard->name, v->why.text);
    }
    v->shard.state = MQ__SNAPSHOT_STATE__SNAPSHOT_MISSING;
    v->shard.reason = v->why.text;
    return snapshot_writer_shard(v->w, &v->shard, &v->c->error);
}

/* ---- the cluster ---- */

enum status snapshot_save_layout(struct ctl *c, const Mq__Layout **out_f, bool *out_quorum)
{
    uint64_t deadline_at_ms = hurry(c);
    *out_quorum = !c->arguments.options.local && ctl_newest_layout(c, out_f) == OK;
    c->deadline_at_ms = deadline_at_ms;
    return *out_quorum ? OK : ctl_layout(c, out_f);
}

enum status snapshot_save_open(struct ctl *c, const Mq__Layout *f, const char *path,
                               struct snapshot_writer **out_w)
{
    Mq__SnapshotFileHead head = MQ__SNAPSHOT_FILE_HEAD__INIT;
    struct log_key key;
    head.version = SNAPSHOT_VERSION;
    head.cluster_id = f->cluster_id;
    head.cluster_name = f->cluster_name;
    head.taken_ms = clock_wall_ms(&clock_system);
    head.n_revoked = f->n_revoked;
    head.revoked = f->revoked;
    head.tool = (char *)MAILQUORUM_VERSION;
    for (size_t i = 0; i < f->n_shards; i++) {
        head.shared_dict = f->shards[i]->shared_dict ? f->shards[i]->shard : head.shared_dict;
    }
    enum status s = log_key_find(c, f->log_key, &key, &c->error);
    s = s == OK ? snapshot_writer_open(path, key.keys, &head, out_w, &c->error) : s;
    seal_free(key.keys);
    return s;
}

enum status snapshot_save_shards(struct ctl *c, const Mq__Layout *f, enum save_mode mode,
                                 struct snapshot_writer *w)
{
    struct error why = {.status = STATUS_NOT_FOUND};
    bool any = false;
    for (size_t i = 0; i < f->n_shards; i++) {
        struct saving v = {.c = c, .f = f, .w = w, .mode = mode};
        enum status s = save_shard(&v, f->shards[i]);
        if (s != OK) {
            return s;
        }
        any |= v.shard.state != MQ__SNAPSHOT_STATE__SNAPSHOT_MISSING;
        why = v.why;
    }
    return any ? OK : ctl_refuse(c, why.status, "no shard can be saved: %s", why.text);
}
