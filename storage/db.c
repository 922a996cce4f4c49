/* Apply and commit of one db, its references and its pins. db.h describes a full disk.
 *
 * Between two commits the db has one LMDB write transaction, the rows kept decoded above it
 * (rows.h), and references to the entries that are in it. drop() ends the transaction and marks
 * these entries. ready() applies marked entries again before anything else. */
#include "storage/db.h"

#include <stdlib.h>

#include "base/must.h"
#include "storage/db_state.h"

const struct key db_position_key = {.data = "position", .size = 8};

struct env_options db_env_options(const struct db_options *o)
{
    return (struct env_options){.directory = o->directory,
                                .disk = o->disk,
                                .map_bytes = o->map_bytes,
                                .databases = table_names,
                                .database_count = TABLE_COUNT};
}

enum status db_lost(const struct db *s)
{
    return (enum status)atomic_load(&s->lost);
}

void db_set_lost(struct db *s, enum status status)
{
    int none = OK;
    atomic_compare_exchange_strong(&s->lost, &none, (int)status);
}

struct db_position db_position(const struct db *s)
{
    return s->position;
}

/* ---- the open transaction ---- */

/* Drops the transaction. The entries that were applied in it are kept. */
static void drop(struct db *s)
{
    env_abort(s->txn);
    s->txn = NULL;
    rows_reset(&s->rows, s->committed.digest);
    s->redo = s->retained_count > 0;
}

/* After NO_SPACE, NO_MEMORY and VERSION the environment is as before. Any other failure makes it
 * lost. */
static enum status failed(struct db *s, enum status status)
{
    drop(s);
    if (!status_passes(status) && status != STATUS_VERSION) {
        db_set_lost(s, status);
    }
    return status;
}

/* Checks the room on the disk. Committed entries must be applied, or no linearizable read could be
 * answered. So apply uses blocks that were taken ahead, and new commands are refused (disk_low)
 * long before these are used up. If a file system can't give blocks ahead (no fallocate, an I/O
 * error), writing may still succeed; if not, the commit fails. */
static enum status room_outside(struct db *s)
{
    uint64_t free_bytes;
    enum status status = disk_free_bytes(s->disk, s->directory, &free_bytes);
    if (status != OK) {
        return status;
    }
    uint64_t used = env_used_bytes(s->env);
    uint64_t map = env_map_bytes(s->env);
    if (map < used || map - used < s->reserve_bytes) {
        s->disk_low = true;
        return STATUS_NO_SPACE;
    }
    status =
        free_bytes < s->reserve_bytes ? STATUS_NO_SPACE : env_reserve(s->env, s->reserve_bytes);
    s->disk_low = status == STATUS_NO_SPACE;
    bool ahead = env_reserved_bytes(s->env) >= DB_RESERVED_BYTES_MIN;
    return s->disk_low && !ahead ? STATUS_NO_SPACE : OK;
}

/* Checks the room inside the file. The file never shrinks, so after many deletions its free pages
 * are room, even on a full disk. */
static bool room_inside(struct db *s)
{
    uint64_t oldest = UINT64_MAX;
    lock_take(&s->lock);
    list_each(n, &s->pins)
    {
        const struct db_pin *p = container_of(n, struct db_pin, link);
        uint64_t id = p->pin != NULL ? env_meta_txnid(env_pin_meta(p->pin)) : UINT64_MAX;
        oldest = id < oldest ? id : oldest;
    }
    lock_give(&s->lock);
    return env_spare_bytes(s->env, oldest, s->reserve_bytes) >= s->reserve_bytes;
}

static enum status has_room(struct db *s)
{
    enum status status = room_outside(s);
    if (s->disk_low && room_inside(s)) {
        s->disk_low = false;
        return OK;
    }
    return status;
}

static enum status apply_one(struct db *s, const struct db_entry *e, const struct apply_sink *sink)
{
    if (e->payload == NULL) {
        rows_fold(&s->rows);
        return s->rows.failed;
    }
    return apply_batch(&s->apply, e->index, (struct bytes){e->payload->data, e->payload->size},
                       sink);
}

/* Begins a transaction if none is open, and applies again the entries of a dropped one. */
static enum status ready(struct db *s)
{
    enum status status = db_lost(s);
    if (status != OK || s->txn != NULL) {
        return status;
    }
    status = has_room(s);
    if (status == OK) {
        status = env_begin_write(s->env, &s->txn);
    }
    if (status != OK) {
        return failed(s, status);
    }
    rows_begin(&s->rows, s->txn);
    for (uint32_t i = 0; s->redo && i < s->retained_count && s->rows.failed == OK; i++) {
        apply_one(s, &s->retained[i], NULL);
    }
    if (s->rows.failed != OK) {
        return failed(s, s->rows.failed);
    }
    if (s->redo && !digest_equal(s->rows.digest, s->position.digest)) {
        /* Apply depends only on the log, so a different digest means that the data have changed. */
        return failed(s, STATUS_CORRUPT);
    }
    s->redo = false;
    return OK;
}

static enum status reserve_retained(struct db *s, uint32_t n)
{
    if (s->retained_capacity - s->retained_count >= n) {
        return OK;
    }
    uint32_t capacity = s->retained_capacity * 2 > s->retained_count + n ? s->retained_capacity * 2
                                                                         : s->retained_count + n;
    struct db_entry *grown = realloc(s->retained, capacity * sizeof(*grown));
    if (grown == NULL) {
        return STATUS_NO_MEMORY;
    }
    s->retained = grown;
    s->retained_capacity = capacity;
    return OK;
}

static void retain(struct db *s, const struct db_entry *e)
{
    s->retained[s->retained_count++] = *e;
    if (e->payload != NULL) {
        block_ref(e->payload);
        s->retained_bytes += e->payload->size;
    }
}

static void release_retained(struct db *s, uint32_t from)
{
    while (s->retained_count > from) {
        struct block *b = s->retained[--s->retained_count].payload;
        if (b != NULL) {
            s->retained_bytes -= b->size;
            block_unref(b);
        }
    }
}

static enum status next_due(struct db *s, struct env_txn *txn)
{
    struct env_cursor *c;
    struct bytes key;
    struct bytes value;
    enum status status = env_cursor_open(txn, TABLE_EXPIRY, &c);
    if (status != OK) {
        return status;
    }
    status = env_cursor_seek(c, (struct bytes){NULL, 0}, &key, &value);
    s->due_ms = status == OK && key.size >= 8 ? get_be64(key.data) : 0;
    env_cursor_close(c);
    return status == STATUS_NOT_FOUND ? OK : status;
}

/* True when a snapshot must lose its pin. A snapshot holds the pages of its checkpoint, so the file
 * grows. A snapshot that stands still loses its pin after a stated growth. One that goes on loses
 * it only when the disk is nearly full, because the next snapshot would be no faster. The newest
 * durable checkpoint always keeps its pin. */
static bool outlived(const struct db *s, const struct db_pin *p, uint64_t used)
{
    uint64_t since = s->disk_low ? p->made_bytes : p->read_bytes;
    return p != s->durable && !p->canceled && used > since && used - since > s->pin_growth_bytes;
}

static void cancel_old_pins(struct db *s)
{
    uint64_t used = env_used_bytes(s->env);
    lock_take(&s->lock);
    list_each(n, &s->pins)
    {
        struct db_pin *p = container_of(n, struct db_pin, link);
        if (outlived(s, p, used)) {
            p->canceled = true;
            env_pin_free(p->pin);
            p->pin = NULL;
        }
    }
    lock_give(&s->lock);
}

static enum status commit(struct db *s)
{
    if (s->txn == NULL && !s->redo) {
        if (s->disk_low) {
            has_room(s); /* the caller polls this while it refuses writes */
        }
        return db_lost(s);
    }
    enum status status = ready(s);
    if (status != OK) {
        return status;
    }
    rows_flush(&s->rows);
    uint8_t bytes[64];
    struct position_row row = {s->position.index, s->position.term, s->position.digest};
    struct bytes value = {bytes, position_row_encode(&row, bytes)};
    rows_fail(&s->rows, s->rows.failed == OK ? env_put(s->txn, TABLE_POSITION,
                                                       key_bytes(&db_position_key), value, false)
                                             : OK);
    rows_fail(&s->rows, s->rows.failed == OK ? next_due(s, s->txn) : OK);
    if (s->rows.failed != OK) {
        return failed(s, s->rows.failed);
    }
    must(digest_equal(s->rows.digest, s->position.digest));
    status = env_commit(s->txn);
    s->txn = NULL;
    s->rows.txn = NULL;
    if (status != OK) {
        return failed(s, status);
    }
    release_retained(s, 0);
    s->committed = s->position;
    atomic_store(&s->committed_index, s->position.index);
    rows_trim(&s->rows);
    cancel_old_pins(s);
    return OK;
}

/* ---- the public calls ---- */

static void on_answer(void *arg, uint64_t index, uint32_t ordinal, enum status status,
                      struct block *payload)
{
    const struct db_sink *sink = arg;
    sink->answer(sink->arg, index, ordinal, status, payload);
}

enum status db_apply(struct db *s, const struct db_entry *entries, uint32_t n,
                     const struct db_sink *sink, struct db_position *out_position)
{
    union {
        const struct db_sink *in;
        void *out;
    } arg = {.in = sink};
    struct apply_sink inner = {on_answer, arg.out};
    enum status status = ready(s);
    status = status == OK ? reserve_retained(s, n) : status;
    if (status != OK) {
        return status;
    }
    struct db_position before = s->position;
    uint32_t retained = s->retained_count;
    for (uint32_t i = 0; i < n; i++) {
        must(entries[i].index == s->position.index + 1);
        status = apply_one(s, &entries[i], sink == NULL ? NULL : &inner);
        if (status != OK) {
            if (out_position != NULL) {
                *out_position = s->position;
            }
            release_retained(s, retained);
            s->position = before;
            return failed(s, status);
        }
        s->position = (struct db_position){entries[i].index, entries[i].term, s->rows.digest};
        retain(s, &entries[i]);
        digest_ring_push(&s->ring, entries[i].index, s->rows.digest);
    }
    if (s->retained_bytes > DB_UNCOMMITTED_BYTES_MAX) {
        status = commit(s);
        if (status != OK && !status_passes(status)) {
            return status;
        }
    }
    if (out_position != NULL) {
        *out_position = s->position;
    }
    return OK;
}

enum status db_commit(struct db *s, struct db_due *out_due)
{
    enum status status = commit(s);
    if (out_due != NULL) {
        uint64_t time_ms = s->rows.system_loaded ? s->rows.system.time_ms : 0;
        bool jobs = s->rows.system_loaded && s->rows.system.jobs > 0;
        *out_due = (struct db_due){time_ms, jobs ? time_ms : s->due_ms,
                                   env_churn_bytes(s->env) - s->churn_mark, s->disk_low};
    }
    return status;
}

/* ---- pins ---- */

void db_pin_add(struct db *s, struct db_pin *p)
{
    p->references = 1;
    p->made_bytes = p->read_bytes = env_used_bytes(s->env);
    lock_take(&s->lock);
    struct db_pin *old = s->durable;
    s->durable = p;
    list_push_back(&s->pins, &p->link);
    lock_give(&s->lock);
    if (old != NULL) {
        db_pin_unref(s, old);
    }
}

void db_pin_free(struct db_pin *p)
{
    env_pin_free(p->pin);
    checkpoint_descriptor_deinit(&p->descriptor);
    free(p);
}

void db_pin_unref(struct db *s, struct db_pin *p)
{
    lock_take(&s->lock);
    bool last = --p->references == 0;
    if (last) {
        list_remove(&p->link);
    }
    lock_give(&s->lock);
    if (last) {
        db_pin_free(p);
    }
}

/* ---- looking at all of it ---- */

enum status db_read_position(struct env_txn *txn, struct db_position *out_p)
{
    struct bytes value;
    struct position_row row;
    enum status status = env_get(txn, TABLE_POSITION, key_bytes(&db_position_key), &value);
    status = status == OK ? position_row_decode(value, &row) : status;
    if (status != OK) {
        return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
    }
    *out_p = (struct db_position){row.index, row.term, row.digest};
    return OK;
}

enum status db_recompute(struct env_txn *txn, struct digest *out_digest, uint64_t *out_pairs)
{
    struct digest sum = {0, 0};
    uint64_t pairs = 0;
    for (uint32_t t = 0; t < TABLE_COUNT; t++) {
        struct env_cursor *c;
        struct bytes key;
        struct bytes value;
        if (t == TABLE_POSITION) {
            continue;
        }
        enum status status = env_cursor_open(txn, t, &c);
        if (status != OK) {
            return status;
        }
        status = env_cursor_seek(c, (struct bytes){NULL, 0}, &key, &value);
        for (; status == OK; status = env_cursor_next(c, &key, &value)) {
            digest_add(&sum, digest_pair(t, key, value));
            pairs++;
        }
        env_cursor_close(c);
        if (status != STATUS_NOT_FOUND) {
            return status;
        }
    }
    *out_digest = sum;
    *out_pairs = pairs;
    return OK;
}

/* ---- references ---- */

struct db *db_ref(struct db *s)
{
    atomic_fetch_add(&s->references, 1);
    return s;
}

void db_unref(struct db *s)
{
    if (atomic_fetch_sub(&s->references, 1) != 1) {
        return;
    }
    if (s->durable != NULL) {
        db_pin_unref(s, s->durable);
    }
    must(list_empty(&s->pins));
    env_close(s->env);
    digest_ring_deinit(&s->ring);
    lock_deinit(&s->lock);
    void (*closed)(void *arg) = s->closed;
    void *arg = s->closed_arg;
    free(s);
    if (closed != NULL) {
        closed(arg);
    }
}

void db_close(struct db *s)
{
    if (s == NULL) {
        return;
    }
    env_abort(s->txn);
    s->txn = NULL;
    rows_reset(&s->rows, (struct digest){0, 0});
    release_retained(s, 0);
    free(s->retained);
    s->retained = NULL;
    s->retained_capacity = 0;
    arena_deinit(&s->arena);
    db_set_lost(s, STATUS_CLOSED);
    db_unref(s);
}
