/* The side file, and the birth, opening and checkpoints of a db; see checkpoint.h and env.h.
 *
 * The side file, little-endian: magic "MQCP", version, sequence, shard, environment id, epoch
 * (number, id, parent), index, term, digest, index and size of the configuration, feature level,
 * meta page, configuration, XXH3-64 of everything before. */
#include "storage/checkpoint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/must.h"
#include "storage/db_state.h"

#define SIDE_MAGIC   0x5043514du
#define SIDE_VERSION 2u
#define SIDE_HEAD_BYTES \
    (4u + 4u + 8u + 4u + 16u + 24u + 8u + 8u + 16u + 8u + 4u + 4u + ENV_META_BYTES)

/* The pin exists before the side file: after that is durable, no step may fail. */
struct checkpoint {
    struct db_pin *pin;
};

void checkpoint_descriptor_deinit(struct checkpoint_descriptor *d)
{
    block_unref(d->configuration);
    d->configuration = NULL;
}

void checkpoint_descriptor_copy(struct checkpoint_descriptor *to,
                                const struct checkpoint_descriptor *from)
{
    *to = *from;
    if (to->configuration != NULL) {
        block_ref(to->configuration);
    }
}

/* ---- the side file ---- */

static void encode_head(const struct checkpoint_descriptor *d, uint8_t *p)
{
    put_le32(p, SIDE_MAGIC);
    put_le32(p + 4, SIDE_VERSION);
    put_le64(p + 8, d->sequence);
    put_le32(p + 16, d->shard);
    memcpy(p + 20, d->environment.bytes, 16);
    put_le64(p + 36, d->epoch.number);
    put_le64(p + 44, d->epoch.id);
    put_le64(p + 52, d->epoch.parent);
    put_le64(p + 60, d->index);
    put_le64(p + 68, d->term);
    digest_encode(d->digest, p + 76);
    put_le64(p + 92, d->configuration_index);
    put_le32(p + 100, d->configuration == NULL ? 0 : d->configuration->size);
    put_le32(p + 104, d->level);
    memcpy(p + 108, d->meta.bytes, ENV_META_BYTES);
}

enum status checkpoint_write(struct disk *disk, const char *directory,
                             const struct checkpoint_descriptor *d)
{
    size_t more = d->configuration == NULL ? 0 : d->configuration->size;
    if (more > CHECKPOINT_CONFIGURATION_BYTES_MAX) {
        return STATUS_TOO_BIG;
    }
    size_t size = SIDE_HEAD_BYTES + more + 8;
    uint8_t *data = malloc(size);
    if (data == NULL) {
        return STATUS_NO_MEMORY;
    }
    encode_head(d, data);
    if (more > 0) {
        memcpy(data + SIDE_HEAD_BYTES, d->configuration->data, more);
    }
    put_le64(data + size - 8, XXH3_64bits(data, size - 8));
    enum status s = disk_replace_file(disk, directory, CHECKPOINT_FILE, data, size,
                                      "checkpoint.side_file", "checkpoint.directory");
    free(data);
    return s;
}

static enum status decode(const uint8_t *p, size_t size, struct checkpoint_descriptor *d)
{
    if (size < SIDE_HEAD_BYTES + 8 || get_le32(p) != SIDE_MAGIC ||
        get_le64(p + size - 8) != XXH3_64bits(p, size - 8)) {
        return STATUS_CORRUPT;
    }
    if (get_le32(p + 4) != SIDE_VERSION) {
        return STATUS_WRONG_FORMAT;
    }
    size_t more = get_le32(p + 100);
    if (more != size - SIDE_HEAD_BYTES - 8) {
        return STATUS_CORRUPT;
    }
    *d = (struct checkpoint_descriptor){
        .sequence = get_le64(p + 8),
        .shard = get_le32(p + 16),
        .epoch = {get_le64(p + 36), get_le64(p + 44), get_le64(p + 52)},
        .index = get_le64(p + 60),
        .term = get_le64(p + 68),
        .digest = digest_decode(p + 76),
        .configuration_index = get_le64(p + 92),
        .level = get_le32(p + 104),
    };
    memcpy(d->environment.bytes, p + 20, 16);
    memcpy(d->meta.bytes, p + 108, ENV_META_BYTES);
    if (more > 0) {
        d->configuration = block_copy(p + SIDE_HEAD_BYTES, more);
        return d->configuration == NULL ? STATUS_NO_MEMORY : OK;
    }
    return OK;
}

enum status checkpoint_read(struct disk *disk, const char *directory,
                            struct checkpoint_descriptor *out_d, struct error *e)
{
    char path[DB_PATH_MAX + 32];
    uint8_t *data;
    size_t size;
    snprintf(path, sizeof(path), "%s/" CHECKPOINT_FILE, directory);
    enum status s = disk_read_file(disk, path, &data, &size);
    if (s != OK) {
        return error_set(e, s == STATUS_NOT_FOUND ? STATUS_CORRUPT : s, "%s: %s", path,
                         status_text(s));
    }
    s = decode(data, size, out_d);
    free(data);
    return s == OK ? OK
                   : error_set(e, s, "%s: %s: %s", path, status_text(s),
                               s == STATUS_WRONG_FORMAT
                                   ? "nothing is changed: start the release that wrote it"
                                   : "this environment is lost, another node repairs it");
}

/* ---- birth ---- */

static enum status make_dir(struct disk *disk, const char *path)
{
    enum status s = disk_make_dir(disk, path);
    return s == STATUS_EXISTS ? OK : s;
}

/* The path without its last `up` components. */
static void parent_of(const char *path, unsigned up, char *out, size_t size)
{
    snprintf(out, size, "%s", path);
    for (; up > 0; up--) {
        char *slash = strrchr(out, '/');
        must(slash != NULL && slash != out);
        *slash = 0;
    }
}

enum status db_directories_make(struct disk *disk, const char *directory)
{
    char path[DB_PATH_MAX];
    enum status s = OK;
    for (unsigned up = 3; up-- > 0 && s == OK;) {
        parent_of(directory, up, path, sizeof(path));
        s = make_dir(disk, path);
    }
    return s;
}

enum status db_directories_sync(struct disk *disk, const char *directory)
{
    char path[DB_PATH_MAX];
    enum status s = OK;
    for (unsigned up = 1; up <= 3 && s == OK; up++) {
        parent_of(directory, up, path, sizeof(path));
        s = disk_sync_dir(disk, path, up == 1 ? "environment.directory" : "environment.parents");
    }
    return s;
}

static enum status first_rows(struct env *env)
{
    struct env_txn *txn;
    uint8_t bytes[64];
    struct position_row row = {0};
    enum status s = env_begin_write(env, &txn);
    if (s != OK) {
        return s;
    }
    struct bytes value = {bytes, position_row_encode(&row, bytes)};
    s = env_put(txn, TABLE_POSITION, key_bytes(&db_position_key), value, true);
    if (s != OK) {
        env_abort(txn);
        return s;
    }
    return env_commit(txn);
}

enum status db_create(const struct db_options *o, const struct uuid *environment,
                      const struct epoch *epoch, struct error *e)
{
    struct env_options eo = db_env_options(o);
    struct env *env = NULL;
    struct env_pin *pin = NULL;
    enum status s = db_directories_make(o->disk, o->directory);
    if (s != OK) {
        return error_set(e, s, "%s: %s", o->directory, status_text(s));
    }
    s = env_create(&eo, &env, e);
    if (s != OK) {
        return s;
    }
    s = first_rows(env);
    s = s == OK ? env_pin_new(env, &pin) : s;
    s = s == OK ? env_sync(env, "birth.data") : s;
    if (s == OK) {
        struct checkpoint_descriptor d = {.sequence = 1,
                                          .shard = o->shard,
                                          .environment = *environment,
                                          .epoch = *epoch,
                                          .meta = *env_pin_meta(pin)};
        s = checkpoint_write(o->disk, o->directory, &d);
    }
    s = s == OK ? db_directories_sync(o->disk, o->directory) : s;
    env_pin_free(pin);
    env_close(env);
    return s == OK ? OK
                   : error_set(e, s, "%s: making an environment: %s", o->directory, status_text(s));
}

/* ---- opening ---- */

static enum status check_position(struct db *s, const struct checkpoint_descriptor *d)
{
    struct env_txn *txn;
    enum status status = env_begin_read(s->env, &txn);
    if (status != OK) {
        return status;
    }
    status = db_read_position(txn, &s->position);
    if (status == OK && (s->position.index != d->index || s->position.term != d->term ||
                         !digest_equal(s->position.digest, d->digest))) {
        status = STATUS_CORRUPT;
    }
    env_abort(txn);
    return status;
}

static struct db *new_db(const struct db_options *o)
{
    struct db *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return NULL;
    }
    must(strlen(o->directory) < sizeof(s->directory));
    atomic_init(&s->references, 1);
    s->disk = o->disk;
    snprintf(s->directory, sizeof(s->directory), "%s", o->directory);
    s->shard = o->shard;
    s->reserve_bytes = o->reserve_bytes != 0 ? o->reserve_bytes : DB_RESERVE_BYTES;
    s->pin_growth_bytes = o->pin_growth_bytes != 0 ? o->pin_growth_bytes : DB_PIN_GROWTH_BYTES;
    digest_ring_init(&s->ring);
    lock_init(&s->lock);
    list_init(&s->pins);
    arena_init(&s->arena);
    s->apply = (struct apply){.rows = &s->rows, .arena = &s->arena, .shard = o->shard};
    return s;
}

static enum status open_at(const struct db_options *o, const struct checkpoint_descriptor *d,
                           struct db **out_s, struct error *e)
{
    struct env_options eo = db_env_options(o);
    struct db_pin *pin = calloc(1, sizeof(*pin));
    struct db *s = new_db(o);
    if (s == NULL || pin == NULL) {
        free(pin);
        db_close(s);
        return error_set(e, STATUS_NO_MEMORY, "%s", status_text(STATUS_NO_MEMORY));
    }
    enum status status = env_open(&eo, &d->meta, &s->env, &pin->pin, e);
    if (status != OK) {
        free(pin);
        db_close(s);
        return status;
    }
    checkpoint_descriptor_copy(&pin->descriptor, d);
    db_pin_add(s, pin);
    status = check_position(s, d);
    if (status != OK) {
        db_close(s);
        return error_set(e, status, "%s: its rows are not those of its checkpoint: %s",
                         o->directory, status_text(status));
    }
    s->committed = s->position;
    atomic_store(&s->committed_index, s->position.index);
    rows_reset(&s->rows, s->position.digest);
    digest_ring_push(&s->ring, s->position.index, s->position.digest);
    s->closed = o->closed;
    s->closed_arg = o->closed_arg;
    *out_s = s;
    return OK;
}

enum status db_open(const struct db_options *o, const struct uuid *environment, struct db **out_s,
                    struct checkpoint_descriptor *out_d, struct error *e)
{
    struct checkpoint_descriptor d;
    enum status s = checkpoint_read(o->disk, o->directory, &d, e);
    if (s != OK) {
        return s;
    }
    if (!uuid_equal(&d.environment, environment) || d.shard != o->shard) {
        s = error_set(e, STATUS_WRONG_NODE, "%s: its checkpoint is of another environment or shard",
                      o->directory);
    } else if (d.level > release_level) {
        s = error_set(e, STATUS_VERSION, "its database has feature level %u", d.level);
    }
    if (s == OK) {
        /* After kill -9 the side file may have its new name only in memory. The first writes would
         * then go over the pages of the checkpoint before it, and a power cut would bring back its
         * side file. */
        s = disk_sync_dir(o->disk, o->directory, "checkpoint.directory.again");
        s = s == OK ? OK : error_set(e, s, "%s: can't sync it: %s", o->directory, status_text(s));
    }
    s = s == OK ? open_at(o, &d, out_s, e) : s;
    if (s != OK) {
        checkpoint_descriptor_deinit(&d);
        return s;
    }
    *out_d = d;
    return OK;
}

/* ---- the next one ---- */

enum status checkpoint_begin(struct db *s, struct block *configuration,
                             uint64_t configuration_index, struct checkpoint **out_c)
{
    if (s->in_flight != NULL) {
        return STATUS_BUSY;
    }
    enum status status = db_commit(s, NULL);
    if (status != OK) {
        return status;
    }
    struct checkpoint *c = calloc(1, sizeof(*c));
    struct db_pin *p = calloc(1, sizeof(*p));
    status = c == NULL || p == NULL ? STATUS_NO_MEMORY : env_pin_new(s->env, &p->pin);
    if (status != OK) {
        free(c);
        free(p);
        if (!status_passes(status)) {
            db_set_lost(s, status);
        }
        return status;
    }
    c->pin = p;
    lock_take(&s->lock);
    p->descriptor = s->durable->descriptor;
    lock_give(&s->lock);
    p->descriptor.sequence++;
    p->descriptor.index = s->committed.index;
    p->descriptor.term = s->committed.term;
    p->descriptor.digest = s->committed.digest;
    p->descriptor.configuration = configuration == NULL ? NULL : block_ref(configuration);
    p->descriptor.configuration_index = configuration_index;
    p->descriptor.meta = *env_pin_meta(p->pin);
    if (s->rows.system_loaded) {
        p->descriptor.level = s->rows.system.level;
    }
    s->churn_mark = env_churn_bytes(s->env);
    s->in_flight = c;
    *out_c = c;
    return OK;
}

/* True if a start would still read the old side file. A write that failed for lack of space has
 * then changed nothing. */
static bool old_side_file_stands(struct db *s, const struct checkpoint *c)
{
    struct checkpoint_descriptor d;
    if (checkpoint_read(s->disk, s->directory, &d, NULL) != OK) {
        return false;
    }
    checkpoint_descriptor_deinit(&d);
    return d.sequence + 1 == c->pin->descriptor.sequence;
}

enum status checkpoint_finish(struct db *s, struct checkpoint *c,
                              struct checkpoint_descriptor *out_d)
{
    enum status status = env_sync(s->env, "checkpoint.data");
    if (status != OK) {
        db_set_lost(s, STATUS_IO); /* the kernel has marked the unwritten pages clean */
        return STATUS_IO;
    }
    status = checkpoint_write(s->disk, s->directory, &c->pin->descriptor);
    if (status == STATUS_NO_SPACE && old_side_file_stands(s, c)) {
        return status; /* release(durable = false), and the next checkpoint may succeed */
    }
    if (status != OK) {
        db_set_lost(s, STATUS_IO);
        return STATUS_IO;
    }
    if (out_d != NULL) {
        checkpoint_descriptor_copy(out_d, &c->pin->descriptor);
    }
    return OK;
}

void checkpoint_release(struct db *s, struct checkpoint *c, bool durable)
{
    must(s->in_flight == c);
    s->in_flight = NULL;
    if (durable) {
        db_pin_add(s, c->pin);
    } else {
        db_pin_free(c->pin);
    }
    free(c);
}
