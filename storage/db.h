/* The replicated state of one shard on one node: its open environment, the rows that are kept
 * decoded between two commits, and apply.
 *
 * Normal path: db_create() or db_open() (checkpoint.h) -> db_apply() many times, in one
 * open write transaction, with results at once -> db_commit() every few milliseconds, or when a
 * read waits -> checkpoints. Queries (query.h) run at the same time, in read transactions of their
 * own, and see what was committed.
 *
 * Full disk: db_apply() first compares free space on the disk and in the map with a reserve.
 * Below the reserve it goes on only in blocks that were taken while there was space. Without such
 * blocks it returns NO_SPACE, and nothing has happened.
 *
 * LMDB may still run out of space in the middle, and the machine out of memory. Then the
 * transaction is dropped. The db keeps references to all entries since the last commit, and
 * applies them again at the next call, before anything else. The log determines their answers, so
 * these stay the same. So the position never falls, and NO_SPACE and NO_MEMORY (status_passes)
 * always mean: none of these entries was applied, try again later. To limit the references, the
 * db commits by itself after DB_UNCOMMITTED_BYTES_MAX of entries.
 *
 * VERSION: an entry has a later feature level than this release. None of the call's entries is
 * applied, and the db stays good. After any other failure (IO, CORRUPT) the environment is lost,
 * and all later calls return that status. */
#ifndef MQ_STORAGE_DB_H
#define MQ_STORAGE_DB_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/disk.h"
#include "base/error.h"
#include "base/identity.h"
#include "base/status.h"
#include "storage/digest.h"
#include "storage/env.h"

#define DB_UNCOMMITTED_BYTES_MAX (8u * 1024u * 1024u)
#define DB_RESERVE_BYTES         (64ull << 20)
/* A full disk stops apply when less than this is allocated in advance. */
#define DB_RESERVED_BYTES_MIN (1ull << 20)
#define DB_PIN_GROWTH_BYTES   (1ull << 30)

/* Options of a db; they are copied. */
struct db_options {
    const char *directory; /* of this environment: <data>/shards/<shard>/<environment id> */
    struct disk *disk;
    shard_id shard;
    uint64_t map_bytes; /* 0 = ENV_MAP_BYTES */
    /* The db keeps this much of the file system and of the map free. It allocates as much again
     * in advance. 0 = DB_RESERVE_BYTES. */
    uint64_t reserve_bytes;
    /* Called when the environment is really closed, after the last reference. May be NULL. */
    void (*closed)(void *arg);
    void *closed_arg;
    /* A snapshot is canceled when the environment has grown by more than this since the snapshot
     * was last read. 0 = DB_PIN_GROWTH_BYTES. */
    uint64_t pin_growth_bytes;
};

struct db;

struct db_position {
    uint64_t index;
    uint64_t term;
    struct digest digest;
};

struct db_entry {
    uint64_t index;
    uint64_t term;
    struct block *payload; /* a batch (proto/batch.h); NULL: only the position moves */
};

/* Receives the answers of one apply call. It takes the payload: an encoded mq.Result, or NULL. */
struct db_sink {
    void (*answer)(void *arg, uint64_t index, uint32_t ordinal, enum status s,
                   struct block *payload);
    void *arg;
};

struct db_due {
    uint64_t time_ms; /* replicated time */
    uint64_t due_ms;  /* earliest expiry; <= time_ms when work is waiting for a tick; 0 = nothing */
    uint64_t dirty_bytes; /* of pages freed or allocated since the last checkpoint began */
    /* Less than reserve_bytes is free. Propose nothing new, and commit again to see whether that
     * has changed. */
    bool disk_low;
};

/* Apply thread. Entries must continue the position, also after a commit that returned NO_SPACE.
 * When an entry fails, *out_position is the position before it. sink NULL: nobody waits for
 * answers. After NO_SPACE none of these entries is applied, answers that the sink got are void, and
 * the position is as before. Both fail with NO_SPACE, NO_MEMORY, IO or CORRUPT, and db_apply() with
 * VERSION; see above. */
enum status db_apply(struct db *s, const struct db_entry *entries, uint32_t n,
                     const struct db_sink *sink, struct db_position *out_position);
enum status db_commit(struct db *s, struct db_due *out_due);
struct db_position db_position(const struct db *s);
/* OK, or the reason why this environment is lost. Any thread. */
enum status db_lost(const struct db *s);

/* The replica holds one reference, and so does each query and each snapshot. Dropping the last one
 * closes the environment, and may wait for LMDB on that thread. db_close() first ends the open
 * write transaction, so it must run on the apply thread. */
struct db *db_ref(struct db *s);
void db_unref(struct db *s);
/* Ends writing and drops the caller's reference. Uncommitted entries are dropped; the log has them.
 * NULL is ok. */
void db_close(struct db *s);

#endif
