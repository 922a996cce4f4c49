/* The inside of a db, for db.c, checkpoint.c, snapshot.c, scrub.c and query*.c only. */
#ifndef MQ_STORAGE_DB_STATE_H
#define MQ_STORAGE_DB_STATE_H

#include <stdatomic.h>

#include "base/list.h"
#include "base/lock.h"
#include "storage/apply.h"
#include "storage/arena.h"
#include "storage/checkpoint.h"
#include "storage/digest.h"
#include "storage/rows.h"
#include "storage/db.h"

#define DB_PATH_MAX 4096u

/* The pin of one durable checkpoint. The db holds it while the checkpoint is the newest, and so
 * does each snapshot that reads it. db.lock protects it. */
struct db_pin {
    struct list link;
    uint32_t references;
    struct env_pin *pin; /* NULL once canceled */
    bool canceled;
    uint64_t made_bytes, read_bytes; /* of the environment: when it was made, and last read */
    struct checkpoint_descriptor descriptor;
};

struct db {
    atomic_uint references;
    struct env *env;
    struct disk *disk;
    char directory[DB_PATH_MAX];
    shard_id shard;
    uint64_t reserve_bytes;
    bool disk_low;
    uint64_t pin_growth_bytes;
    void (*closed)(void *arg);
    void *closed_arg;
    atomic_int lost; /* enum status */
    atomic_uint_fast64_t committed_index;
    struct digest_ring ring;

    struct lock lock; /* pins */
    struct list pins;
    struct db_pin *durable; /* of the newest durable checkpoint */

    /* apply thread */
    struct env_txn *txn;
    struct rows rows;
    struct arena arena;
    struct apply apply;
    struct db_position position; /* applied */
    struct db_position committed;
    bool redo;                 /* `retained` has to be applied again */
    struct db_entry *retained; /* applied since the last commit, with references */
    uint32_t retained_count;
    uint32_t retained_capacity;
    uint64_t retained_bytes;
    uint64_t due_ms;
    uint64_t churn_mark; /* churn when the last checkpoint began */
    struct checkpoint *in_flight;
};

extern const struct key db_position_key;

struct env_options db_env_options(const struct db_options *o);
void db_set_lost(struct db *s, enum status status);
/* Makes this pin the db's newest; the db takes it, and drops its reference to the one
 * before. */
void db_pin_add(struct db *s, struct db_pin *p);
/* Frees a pin that was never added. */
void db_pin_free(struct db_pin *p);
void db_pin_unref(struct db *s, struct db_pin *p);
/* Computes the digest from every replicated pair, and counts them. Errors: CORRUPT, or as env.h
 * says. */
enum status db_recompute(struct env_txn *txn, struct digest *out_digest, uint64_t *out_pairs);
/* Makes <data>/shards and the directories of the shard and the environment; sync makes their names
 * durable. Both fail as the disk does: NO_SPACE, PERMISSION or IO, for example. */
enum status db_directories_make(struct disk *disk, const char *directory);
enum status db_directories_sync(struct disk *disk, const char *directory);
/* Reads the position row of this transaction. Errors: CORRUPT, or as env.h says. */
enum status db_read_position(struct env_txn *txn, struct db_position *out_p);

#endif
