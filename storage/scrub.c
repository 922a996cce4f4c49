/* Implements scrub.h; env_pages.c walks through the pages. */
#include "storage/scrub.h"

#include <stdio.h>

#include "proto/api.pb-c.h"
#include "storage/snapshot.h"
#include "storage/env_fault.h"
#include "storage/db_state.h"

struct sum {
    const struct scrub_owner *owner;
    struct snapshot *snapshot; /* NULL: before the db is open */
    struct digest digest;
    uint64_t pairs;
};

static void on_pair(void *arg, uint32_t table, struct bytes key, struct bytes value)
{
    struct sum *sum = arg;
    if (table != TABLE_POSITION) {
        digest_add(&sum->digest, digest_pair(table, key, value));
        sum->pairs++;
    }
}

static enum status on_go_on(void *arg)
{
    struct sum *sum = arg;
    if (sum->snapshot != NULL && snapshot_canceled(sum->snapshot)) {
        return STATUS_CANCELED;
    }
    return sum->owner->go_on(sum->owner->arg);
}

static struct env_pages_visit visit_of(struct sum *sum, bool pairs)
{
    return (struct env_pages_visit){.pair = pairs ? on_pair : NULL,
                                    .go_on = on_go_on,
                                    .databases = table_names,
                                    .database_count = TABLE_COUNT,
                                    .arg = sum};
}

/* ---- before it is open ---- */

static bool exists(struct disk *disk, const char *path)
{
    struct disk_file *f;
    if (disk_open(disk, path, DISK_READ, &f) != OK) {
        return false;
    }
    disk_close(disk, f);
    return true;
}

enum status scrub_before_open(const struct db_options *o, bool look,
                              const struct scrub_owner *owner, struct error *e)
{
    char data[DB_PATH_MAX + 32], mark[DB_PATH_MAX + 32];
    struct checkpoint_descriptor d;
    struct disk_file *f;
    struct sum sum = {.owner = owner};
    struct env_pages_visit visit = visit_of(&sum, false);
    uint64_t size = 0;
    snprintf(data, sizeof(data), "%s/" ENV_DATA_FILE, o->directory);
    snprintf(mark, sizeof(mark), "%s/" ENV_FAULT_FILE, o->directory);
    if (checkpoint_read(o->disk, o->directory, &d, NULL) != OK) {
        return OK;
    }
    checkpoint_descriptor_deinit(&d);
    bool marked = exists(o->disk, mark);
    if (disk_open(o->disk, data, DISK_READ, &f) != OK) {
        return OK;
    }
    /* A file that is too short may still be complete: LMDB never writes the last pages if they are
     * free. */
    enum status s = disk_size(o->disk, f, &size);
    look = s == OK && (look || marked || size < env_meta_size(&d.meta));
    s = look ? env_check_pages(o->disk, f, &d.meta, &visit) : OK;
    disk_close(o->disk, f);
    if (s == OK && marked) {
        (void)disk_remove(o->disk, mark); /* if this fails, the next start checks again */
    }
    return s == OK ? OK
                   : error_set(e, s, "%s: its pages %s: %s", o->directory,
                               s == STATUS_CORRUPT ? "are damaged" : "can't be looked at",
                               status_text(s));
}

/* ---- while it is open ---- */

static enum status encode(const struct checkpoint_descriptor *d, const struct sum *sum,
                          struct buffer *out)
{
    uint8_t running[DIGEST_BYTES], recomputed[DIGEST_BYTES];
    uint8_t *at;
    Mq__QueryResult r = MQ__QUERY_RESULT__INIT;
    digest_encode(d->digest, running);
    digest_encode(sum->digest, recomputed);
    r.index = d->index;
    r.term = d->term;
    r.digest = (ProtobufCBinaryData){sizeof(running), running};
    r.digest2 = (ProtobufCBinaryData){sizeof(recomputed), recomputed};
    r.rows = sum->pairs;
    size_t size = mq__query_result__get_packed_size(&r);
    enum status s = buffer_reserve(out, size, &at);
    if (s == OK) {
        mq__query_result__pack(&r, at);
        out->size += size;
    }
    return s;
}

enum status scrub_run(struct db *s, const struct scrub_owner *owner, struct buffer *out,
                      bool *out_whole)
{
    struct snapshot *snapshot;
    struct checkpoint_descriptor d;
    struct sum sum = {.owner = owner};
    struct env_pages_visit visit = visit_of(&sum, true);
    *out_whole = false;
    enum status status = snapshot_open(s, 0, &snapshot, &d);
    if (status != OK) {
        return status;
    }
    sum.snapshot = snapshot;
    status = snapshot_check(snapshot, &visit);
    snapshot_close(snapshot);
    if (status == OK) {
        *out_whole = digest_equal(sum.digest, d.digest);
        status = encode(&d, &sum, out);
    }
    checkpoint_descriptor_deinit(&d);
    return status;
}
