/* One data replica: raft/'s table on one side, a db on the other.
 *
 * The replica holds one reference to the open db, under a lock. Each query, checkpoint and snapshot
 * takes a reference of its own and finishes on the db that it began with. So close() and open()
 * of another environment never wait for them.
 *
 * open() answers BUSY if somebody still reads the same environment from an earlier open(), because
 * one process must not open an environment twice. raft/ then tries again a moment later. */
#include "node/data/replica.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/list.h"
#include "base/lock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "node/data/seed.h"
#include "proto/batch.h"
#include "proto/seal.h"
#include "storage/checkpoint.h"
#include "storage/snapshot.h"
#include "storage/query.h"
#include "storage/scrub.h"
#include "storage/db.h"

#define REPLICA_PATH_MAX 3500u

/* An environment that is open or being installed, so its directory must stay. */
struct in_use {
    struct list link;
    struct replica *replica;
    struct uuid environment;
};

struct replica {
    struct state_machine machine;
    struct replica_options options;
    char directory[REPLICA_PATH_MAX]; /* <data>/shards/<shard> */
    struct lock lock;
    struct db *db; /* NULL while closed */
    struct list used;
    atomic_bool stopping, damaged;
    bool inspected; /* only the thread that inspects touches it */
};

struct sm_checkpoint {
    struct db *db;
    struct checkpoint *checkpoint;
};
struct sm_snapshot {
    struct snapshot *snapshot;
};
struct sm_install {
    struct in_use *use;
    struct install *install;
};

static void path_of(const struct replica *r, const struct uuid *environment, char *out, size_t size)
{
    char name[UUID_TEXT_SIZE];
    uuid_format(environment, name);
    snprintf(out, size, "%s/%s", r->directory, name);
}

static struct db_options options_of(struct replica *r, const char *directory)
{
    return (struct db_options){.directory = directory,
                               .disk = r->options.disk,
                               .shard = r->options.shard,
                               .map_bytes = r->options.map_bytes,
                               .reserve_bytes = r->options.reserve_bytes,
                               .pin_growth_bytes = r->options.pin_growth_bytes};
}

/* A reference to the open db, or NULL. */
static struct db *current(struct replica *r)
{
    lock_take(&r->lock);
    struct db *s = r->db == NULL ? NULL : db_ref(r->db);
    lock_give(&r->lock);
    return s;
}

/* ---- environments in use ---- */

static bool used(struct replica *r, const struct uuid *environment)
{
    list_each(n, &r->used)
    {
        if (uuid_equal(&container_of(n, struct in_use, link)->environment, environment)) {
            return true;
        }
    }
    return false;
}

/* NULL: it is in use, or there is no memory. */
static struct in_use *use(struct replica *r, const struct uuid *environment)
{
    struct in_use *u = malloc(sizeof(*u));
    if (u == NULL) {
        return NULL;
    }
    u->replica = r;
    u->environment = *environment;
    lock_take(&r->lock);
    if (used(r, environment)) {
        free(u);
        u = NULL;
    } else {
        list_push_back(&r->used, &u->link);
    }
    lock_give(&r->lock);
    return u;
}

static void unuse(void *arg)
{
    struct in_use *u = arg;
    lock_take(&u->replica->lock);
    list_remove(&u->link);
    lock_give(&u->replica->lock);
    free(u);
}

static struct uuid draw(struct replica *r)
{
    struct uuid u;
    lock_take(&r->lock);
    random_fill(r->options.random, u.bytes, sizeof(u.bytes));
    lock_give(&r->lock);
    return u;
}

/* ---- create, open, close ---- */

static enum status on_create(void *sm, const struct epoch *epoch, struct uuid *out_environment,
                             struct error *e)
{
    struct replica *r = sm;
    char path[REPLICA_PATH_MAX + 64];
    if (r->options.seed != NULL) {
        return seed_install(r->options.seed, &r->machine, out_environment, e);
    }
    struct uuid environment = draw(r);
    path_of(r, &environment, path, sizeof(path));
    struct db_options o = options_of(r, path);
    enum status s = db_create(&o, &environment, epoch, e);
    if (s == OK) {
        *out_environment = environment;
    }
    return s;
}

static void fill(struct sm_descriptor *out, const struct checkpoint_descriptor *d)
{
    *out = (struct sm_descriptor){
        .environment = d->environment,
        .epoch = d->epoch,
        .checkpoint = d->sequence,
        .index = d->index,
        .term = d->term,
        .configuration = d->configuration, /* its reference goes along */
        .configuration_index = d->configuration_index,
        .level = d->level,
        .size = env_meta_size(&d->meta),
    };
    digest_encode(d->digest, out->digest);
}

static void close_db(struct replica *r)
{
    lock_take(&r->lock);
    struct db *s = r->db;
    r->db = NULL;
    lock_give(&r->lock);
    db_close(s);
}

/* Removes a directory that neither the log's record nor this process needs. */
static void remove_other(void *arg, const char *name)
{
    struct replica *r = arg;
    struct uuid environment;
    char path[REPLICA_PATH_MAX + 64];
    if (!uuid_parse(name, &environment)) {
        return;
    }
    lock_take(&r->lock);
    bool keep = used(r, &environment);
    lock_give(&r->lock);
    if (!keep) {
        path_of(r, &environment, path, sizeof(path));
        enum status s = install_remove(r->options.disk, path);
        log_info("event=environment.removed shard=%u environment=%s status=%s", r->options.shard,
                 name, status_name(s));
    }
}

static enum status on_open(void *sm, const struct uuid *environment,
                           struct sm_descriptor *out_descriptor, struct error *e)
{
    struct replica *r = sm;
    char path[REPLICA_PATH_MAX + 64];
    struct checkpoint_descriptor d;
    struct db *opened = NULL;
    close_db(r);
    struct in_use *u = use(r, environment);
    if (u == NULL) {
        return error_set(e, STATUS_BUSY, "the environment is still read from before: try again");
    }
    path_of(r, environment, path, sizeof(path));
    struct db_options o = options_of(r, path);
    o.closed = unuse;
    o.closed_arg = u;
    enum status s = db_open(&o, environment, &opened, &d, e);
    if (s != OK) {
        unuse(u);
        return s;
    }
    atomic_store(&r->damaged, false);
    lock_take(&r->lock);
    r->db = opened;
    lock_give(&r->lock);
    disk_list(r->options.disk, r->directory, remove_other, r);
    fill(out_descriptor, &d);
    return OK;
}

/* How long a scrub may go on. */
struct patience {
    struct replica *replica;
    uint64_t deadline_ms;
    bool brief; /* BUSY instead of a walk through all pages */
};

static enum status on_go_on(void *arg)
{
    const struct patience *p = arg;
    if (atomic_load(&p->replica->stopping)) {
        return STATUS_CANCELED;
    }
    if (p->brief) {
        return STATUS_BUSY;
    }
    return clock_monotonic_ms(&clock_system) < p->deadline_ms ? OK : STATUS_TIMEOUT;
}

static enum status on_inspect(void *sm, const struct uuid *environment, struct error *e)
{
    struct replica *r = sm;
    char path[REPLICA_PATH_MAX + 64];
    path_of(r, environment, path, sizeof(path));
    struct db_options o = options_of(r, path);
    /* The directory shard is small, and without it the node knows none of its other shards. */
    bool look = r->options.suspect || r->options.shard == SHARD_DIRECTORY;
    /* All shards share one thread for this. If a fault has marked a large db, that db waits
     * behind the others, which need no walk. */
    struct patience patience = {r, UINT64_MAX, !look && !r->inspected};
    struct scrub_owner owner = {on_go_on, &patience};
    r->inspected = true;
    return scrub_before_open(&o, look, &owner, e);
}

static void on_close(void *sm)
{
    close_db(sm);
}

/* ---- apply ---- */

static enum status on_seal(void *sm, uint64_t index, uint64_t term, struct bytes batch,
                           struct block **out_payload)
{
    struct replica *r = sm;
    if (r->options.seal == NULL) {
        *out_payload = block_copy(batch.data, batch.size);
        return *out_payload != NULL ? OK : STATUS_NO_MEMORY;
    }
    return seal_close(r->options.seal, (struct seal_place){index, term}, batch, out_payload);
}

/* A new reference to the entry's batch, readable. A plain batch without commands is a skip. */
static enum status unseal(const struct replica *r, const struct sm_entry *e, struct block **out)
{
    struct bytes batch = {e->payload->data, e->payload->size};
    if (seal_closed(batch)) {
        return seal_open(r->options.seal, (struct seal_place){e->index, e->term}, batch, out);
    }
    if (r->options.sealed_only && batch.size > BATCH_HEADER_SIZE) {
        return STATUS_CORRUPT;
    }
    *out = block_ref(e->payload);
    return OK;
}

/* Makes room before anything is applied. An answer without room would be lost. */
static enum status reserve_results(struct sm_results *r, const struct db_entry *entries, uint32_t n)
{
    uint32_t needed = r->count;
    for (uint32_t i = 0; i < n; i++) {
        struct block *b = entries[i].payload;
        struct batch_header h;
        if (b != NULL && batch_decode_header((struct bytes){b->data, b->size}, &h) == OK) {
            needed += h.count;
        }
    }
    if (needed <= r->capacity) {
        return OK;
    }
    struct sm_result *items = realloc(r->items, needed * sizeof(*items));
    if (items == NULL) {
        return STATUS_NO_MEMORY;
    }
    r->items = items;
    r->capacity = needed;
    return OK;
}

static void on_answer(void *arg, uint64_t index, uint32_t ordinal, enum status s,
                      struct block *payload)
{
    struct sm_results *r = arg;
    must(r->count < r->capacity);
    r->items[r->count++] = (struct sm_result){index, ordinal, s, payload};
}

/* *out_n: how many entries are readable. On a failure they are those before the bad one. */
static enum status unseal_all(const struct replica *r, const struct sm_entry *entries, uint32_t n,
                              struct db_entry *out, uint32_t *out_n)
{
    for (*out_n = 0; *out_n < n; (*out_n)++) {
        const struct sm_entry *e = &entries[*out_n];
        struct block *batch = NULL;
        enum status s = e->payload != NULL ? unseal(r, e, &batch) : OK;
        if (s != OK) {
            return s;
        }
        out[*out_n] = (struct db_entry){e->index, e->term, batch};
    }
    return OK;
}

static enum status on_apply(void *sm, const struct sm_entry *entries, uint32_t n,
                            struct sm_results *results, struct sm_position *out_position)
{
    struct replica *r = sm;
    must(r->db != NULL); /* only this lane changes it */
    struct db_position at = db_position(r->db);
    uint32_t before = results == NULL ? 0 : results->count;
    struct db_entry *readable = malloc((n + 1) * sizeof(*readable));
    if (readable == NULL) {
        return STATUS_NO_MEMORY;
    }
    uint32_t read = 0;
    enum status s = unseal_all(r, entries, n, readable, &read);
    if (s == OK && results != NULL) {
        s = reserve_results(results, readable, n);
    }
    if (s == OK) {
        struct db_sink sink = {on_answer, results};
        s = db_apply(r->db, readable, n, results == NULL ? NULL : &sink, &at);
    } else if (read < n) {
        at.index = entries[read].index - 1;
    }
    for (uint32_t i = 0; i < read; i++) {
        block_unref(readable[i].payload);
    }
    free(readable);
    out_position->index = at.index;
    if (s != OK) {
        while (results != NULL && results->count > before) {
            block_unref(results->items[--results->count].payload);
        }
        return s;
    }
    out_position->term = at.term;
    digest_encode(at.digest, out_position->digest);
    return OK;
}

static enum status on_commit(void *sm, struct sm_due *out_due)
{
    struct replica *r = sm;
    struct db_due due;
    must(r->db != NULL);
    enum status s = db_commit(r->db, &due);
    if (out_due != NULL) {
        *out_due = (struct sm_due){due.time_ms, due.due_ms, due.dirty_bytes, due.disk_low};
    }
    return s;
}

/* ---- checkpoints ---- */

static enum status on_checkpoint_begin(void *sm, struct block *configuration,
                                       uint64_t configuration_index, struct sm_checkpoint **out_c)
{
    struct replica *r = sm;
    must(r->db != NULL);
    struct sm_checkpoint *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        return STATUS_NO_MEMORY;
    }
    enum status s = checkpoint_begin(r->db, configuration, configuration_index, &c->checkpoint);
    if (s != OK) {
        free(c);
        return s;
    }
    c->db = db_ref(r->db);
    *out_c = c;
    return OK;
}

static enum status on_checkpoint_finish(void *sm, struct sm_checkpoint *c,
                                        struct sm_descriptor *out_descriptor)
{
    (void)sm;
    struct checkpoint_descriptor d;
    enum status s = checkpoint_finish(c->db, c->checkpoint, &d);
    if (s == OK) {
        fill(out_descriptor, &d);
    }
    return s;
}

static void on_checkpoint_release(void *sm, struct sm_checkpoint *c, bool durable)
{
    (void)sm;
    checkpoint_release(c->db, c->checkpoint, durable);
    db_unref(c->db);
    free(c);
}

/* ---- snapshots ---- */

static enum status on_snapshot_open(void *sm, uint64_t min_index, struct sm_snapshot **out_snapshot,
                                    struct sm_descriptor *out_descriptor)
{
    struct db *db = current(sm);
    struct checkpoint_descriptor d;
    if (db == NULL) {
        return STATUS_CLOSED;
    }
    struct sm_snapshot *c = calloc(1, sizeof(*c));
    enum status s = c == NULL ? STATUS_NO_MEMORY : snapshot_open(db, min_index, &c->snapshot, &d);
    db_unref(db);
    if (s != OK) {
        free(c);
        return s;
    }
    fill(out_descriptor, &d);
    *out_snapshot = c;
    return OK;
}

static enum status on_snapshot_read(struct sm_snapshot *snapshot, uint64_t offset, uint8_t *data,
                                    size_t size, size_t *out_size)
{
    return snapshot_read(snapshot->snapshot, offset, data, size, out_size);
}

static void on_snapshot_close(struct sm_snapshot *snapshot)
{
    if (snapshot != NULL) {
        snapshot_close(snapshot->snapshot);
        free(snapshot);
    }
}

static enum status on_install_begin(void *sm, const struct sm_descriptor *d,
                                    struct sm_install **out_i)
{
    struct replica *r = sm;
    char path[REPLICA_PATH_MAX + 64];
    struct checkpoint_descriptor c = {.epoch = d->epoch,
                                      .index = d->index,
                                      .term = d->term,
                                      .digest = digest_decode(d->digest),
                                      .configuration = d->configuration,
                                      .configuration_index = d->configuration_index,
                                      .level = d->level};
    struct uuid environment = draw(r);
    struct sm_install *i = calloc(1, sizeof(*i));
    if (i == NULL) {
        return STATUS_NO_MEMORY;
    }
    i->use = use(r, &environment);
    path_of(r, &environment, path, sizeof(path));
    struct db_options o = options_of(r, path);
    enum status s = i->use == NULL ? STATUS_NO_MEMORY
                                   : install_begin(&o, &environment, &c, d->size, &i->install);
    if (s != OK) {
        if (i->use != NULL) {
            unuse(i->use);
        }
        free(i);
        return s;
    }
    *out_i = i;
    return OK;
}

static enum status on_install_write(struct sm_install *i, uint64_t offset, const uint8_t *data,
                                    size_t size)
{
    return install_write(i->install, offset, data, size);
}

static enum status on_install_commit(struct sm_install *i, struct uuid *out_environment,
                                     struct error *e)
{
    struct uuid environment = i->use->environment;
    enum status s = install_commit(i->install, e);
    unuse(i->use);
    free(i);
    if (s == OK) {
        *out_environment = environment;
    }
    return s;
}

static void on_install_abort(struct sm_install *i)
{
    if (i != NULL) {
        install_abort(i->install);
        unuse(i->use);
        free(i);
    }
}

static const struct sm_ops replica_ops = {
    .seal = on_seal,
    .create = on_create,
    .open = on_open,
    .close = on_close,
    .apply = on_apply,
    .commit = on_commit,
    .checkpoint_begin = on_checkpoint_begin,
    .checkpoint_finish = on_checkpoint_finish,
    .checkpoint_release = on_checkpoint_release,
    .snapshot_open = on_snapshot_open,
    .snapshot_read = on_snapshot_read,
    .snapshot_close = on_snapshot_close,
    .install_begin = on_install_begin,
    .install_write = on_install_write,
    .install_commit = on_install_commit,
    .install_abort = on_install_abort,
    .inspect = on_inspect,
};

/* ---- the object, and queries ---- */

enum status replica_new(const struct replica_options *o, struct replica **out_r)
{
    struct replica *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        return STATUS_NO_MEMORY;
    }
    int n = snprintf(r->directory, sizeof(r->directory), "%s/shards/%u", o->data, o->shard);
    if (n < 0 || (size_t)n >= sizeof(r->directory)) {
        free(r);
        return STATUS_TOO_BIG;
    }
    r->options = *o;
    r->options.data = NULL; /* copied into directory */
    r->machine = (struct state_machine){&replica_ops, r};
    lock_init(&r->lock);
    list_init(&r->used);
    *out_r = r;
    return OK;
}

void replica_free(struct replica *r)
{
    if (r != NULL) {
        must(r->db == NULL);
        must(list_empty(&r->used));
        seed_free(r->options.seed);
        lock_deinit(&r->lock);
        free(r);
    }
}

void replica_remove(struct disk *disk, const char *data, shard_id shard)
{
    struct replica *r;
    if (replica_new(&(struct replica_options){.data = data, .shard = shard, .disk = disk}, &r) ==
        OK) {
        disk_list(disk, r->directory, remove_other, r);
        replica_free(r);
    }
}

struct state_machine *replica_machine(struct replica *r)
{
    return &r->machine;
}

enum status replica_query(struct replica *r, struct bytes query, struct buffer *out)
{
    struct db *s = current(r);
    if (s == NULL) {
        return STATUS_CLOSED;
    }
    enum status status = query_run(s, query, out);
    db_unref(s);
    return status;
}

enum status replica_query_since(struct replica *r, struct bytes query, const char *reader,
                                uint64_t min_index, struct buffer *out)
{
    struct db *s = current(r);
    if (s == NULL) {
        return STATUS_CLOSED;
    }
    enum status status = query_committed_index(s) < min_index
                             ? STATUS_CLOSED
                             : query_run_short(s, query, reader, out);
    db_unref(s);
    return status;
}

enum status replica_scrub(struct replica *r, uint64_t deadline_ms, struct buffer *out)
{
    struct patience patience = {r, deadline_ms, false};
    struct scrub_owner owner = {on_go_on, &patience};
    bool whole;
    struct db *s = current(r);
    if (s == NULL) {
        return STATUS_CLOSED;
    }
    enum status status = scrub_run(s, &owner, out, &whole);
    lock_take(&r->lock);
    if (s == r->db && (status == OK || status == STATUS_CORRUPT)) {
        atomic_store(&r->damaged, !whole);
    }
    lock_give(&r->lock);
    db_unref(s);
    return status;
}

bool replica_damaged(const struct replica *r)
{
    return atomic_load(&r->damaged);
}

void replica_stop(struct replica *r)
{
    atomic_store(&r->stopping, true);
}
