/* Durable points of a db: opening the db at the newest one, and making the next one. env.h
 * has the recipe.
 *
 *   begin     apply thread: commits, pins transaction N, reads both meta pages
 *   finish    sync thread: syncs the data, writes the side file, syncs the directory
 *   release   apply thread: drops the pin before N; only after that may the log be cut
 *
 * Only one checkpoint runs at a time. After a failed finish the environment is lost (db_lost),
 * and the checkpoint is never tried again. NO_SPACE is the exception: there was no room for the
 * side file, and the old checkpoint is still good. Release with durable = false and try again
 * later.
 *
 * The side file is DIRECTORY/checkpoint. It names the environment, the epoch, and the index, term,
 * digest and meta page of the checkpoint. A rename replaces it, so the old or the new one is there,
 * whole. If its check sum is wrong, the disk has damaged it: CORRUPT, and the environment is lost.
 * An older side file would be no help, because the pin of its pages is gone. */
#ifndef MQ_STORAGE_CHECKPOINT_H
#define MQ_STORAGE_CHECKPOINT_H

#include "base/identity.h"
#include "storage/db.h"

#define CHECKPOINT_FILE                    "checkpoint"
#define CHECKPOINT_CONFIGURATION_BYTES_MAX 65536u

struct checkpoint_descriptor {
    uint64_t sequence; /* grows with every checkpoint of this environment */
    shard_id shard;
    struct uuid environment;
    struct epoch epoch;
    uint64_t index;
    uint64_t term;
    struct digest digest;
    struct block *configuration; /* NULL = none; counted */
    uint64_t configuration_index;
    uint32_t level; /* feature level of the state: an older release can't read it */
    struct env_meta meta;
};
void checkpoint_descriptor_deinit(struct checkpoint_descriptor *d);
/* Copies a descriptor, and takes its own reference to the configuration. */
void checkpoint_descriptor_copy(struct checkpoint_descriptor *to,
                                const struct checkpoint_descriptor *from);

/* The side file alone. Both fail with NO_MEMORY or as the disk does; reading also with CORRUPT or
 * WRONG_FORMAT. */
enum status checkpoint_read(struct disk *disk, const char *directory,
                            struct checkpoint_descriptor *out_d, struct error *e);
enum status checkpoint_write(struct disk *disk, const char *directory,
                             const struct checkpoint_descriptor *d);

/* Creates an empty state in a new directory, and missing parents up to <data>/shards. It is durable
 * on return. Errors: NO_SPACE, NO_MEMORY, or another failure of env.h. */
enum status db_create(const struct db_options *o, const struct uuid *environment,
                      const struct epoch *epoch, struct error *e);
/* Puts the environment back to its side file and opens it. WRONG_NODE when the side file is of
 * another environment or shard.
 * VERSION when the state has a later feature level than this release: the db stays as it is. Also
 * the failures of checkpoint_read() and env_open(). */
enum status db_open(const struct db_options *o, const struct uuid *environment, struct db **out_s,
                    struct checkpoint_descriptor *out_d, struct error *e);

struct checkpoint;
/* configuration may be NULL; a reference is taken. BUSY while another checkpoint runs. Also the
 * failures of db_commit(). Finish fails with NO_SPACE or IO. */
enum status checkpoint_begin(struct db *s, struct block *configuration,
                             uint64_t configuration_index, struct checkpoint **out_c);
enum status checkpoint_finish(struct db *s, struct checkpoint *c,
                              struct checkpoint_descriptor *out_d);
void checkpoint_release(struct db *s, struct checkpoint *c, bool durable);

#endif
