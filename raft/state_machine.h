/* The replicated state, as raft/ needs it: a table of plain functions that block. raft/ calls each
 * of them in a job on the lane that is named beside it (base/executor.h), or on the loop where it
 * says so. There is one object for each shard replica. node/data/replica.c fills the table from
 * storage/. A witness has none; its checkpoint is a log record.
 *
 * Checkpoints follow the recipe of K0 (docs/design/log.md): begin (apply lane, right after a
 * commit: pins the transaction and reads both meta pages) -> finish (sync lane: syncs the data,
 * writes the side file) -> release (apply lane: only now the pin before it is dropped, and only now
 * raft/ cuts the log). One runs at a time. */
#ifndef MQ_RAFT_STATE_MACHINE_H
#define MQ_RAFT_STATE_MACHINE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/error.h"
#include "base/identity.h"
#include "base/status.h"

struct sm_position {
    uint64_t index; /* 0: nothing applied */
    uint64_t term;
    uint8_t digest[16];
};

/* Describes a durable checkpoint. For raft/ this is the snapshot (K1). */
struct sm_descriptor {
    struct uuid environment;
    struct epoch epoch;
    uint64_t checkpoint; /* the side file's own sequence */
    uint64_t index;
    uint64_t term;
    uint8_t digest[16];
    struct block *configuration; /* encoded, counted; of the last change at or below index */
    uint64_t configuration_index;
    uint64_t size;  /* bytes of a snapshot */
    uint32_t level; /* feature level that a release must understand to read it */
};

struct sm_entry {
    uint64_t index;
    uint64_t term;
    /* A batch (proto/batch.h). NULL for a barrier or a change, which only moves the position. */
    struct block *payload;
};

/* Answer to one command. */
struct sm_result {
    uint64_t index;
    uint32_t ordinal;      /* of the command in its batch */
    enum status status;    /* OK = applied; else refused for ever, with the reason */
    struct block *payload; /* encoded mq.Result, or NULL; counted, the receiver's */
};

struct sm_results {
    struct sm_result *items; /* owned by the caller's job; grown with realloc */
    uint32_t count;
    uint32_t capacity;
};

struct sm_checkpoint; /* the state machine's, between begin and release */
struct sm_snapshot;
struct sm_install;

/* When something is due, for the leader's ticks. Times are replicated times; 0 = nothing is due. */
struct sm_due {
    uint64_t time_ms;     /* the replicated time now */
    uint64_t due_ms;      /* earliest lease, session or entry expiry */
    uint64_t dirty_bytes; /* pages freed or allocated since the last checkpoint began, in bytes */
    bool
        disk_low; /* propose nothing new; commit again (with nothing new too) to hear of a change */
};

struct sm_ops {
    /* apply lane. Creates an empty environment for a shard that this node bootstraps. Durable on
     * return. */
    enum status (*create)(void *sm, const struct epoch *epoch, struct uuid *out_environment,
                          struct error *e);
    /* apply lane. Puts the environment back to its newest durable checkpoint, pins it, opens it,
     * and describes it. CORRUPT: the environment is lost, the log is not (K4). Called first of all,
     * and again after an install, with the new environment; readers of the old one finish on it.
     * Removes the directories of all other environments. */
    enum status (*open)(void *sm, const struct uuid *environment,
                        struct sm_descriptor *out_descriptor, struct error *e);
    /* apply lane. Ends the open transaction without commit, closes. Idempotent. */
    void (*close)(void *sm);
    /* apply lane. Applies entries in one open write transaction; they continue the position.
     * results may be NULL (followers).
     *
     * NO_SPACE and NO_MEMORY: none of these entries has been applied, and they come again later.
     * VERSION and NO_KEY: this node lacks the release, or the key, that an entry needs; the db
     * stays good. After any other failure the db is lost, and *out_position is the index before
     * the entry that failed. */
    enum status (*apply)(void *sm, const struct sm_entry *entries, uint32_t n,
                         struct sm_results *results, struct sm_position *out_position);
    /* apply lane. Commits the applied entries, so that readers see them. After NO_SPACE and
     * NO_MEMORY nothing is lost: commit again later. The same holds for checkpoint_begin.
     * checkpoint_finish may return NO_SPACE, too, when there is no room for the side file: the old
     * checkpoint is still good, so release with durable = false and try again later. */
    enum status (*commit)(void *sm, struct sm_due *out_due);
    enum status (*checkpoint_begin)(void *sm, struct block *configuration,
                                    uint64_t configuration_index,
                                    struct sm_checkpoint **out_c); /* apply lane; commits first */
    enum status (*checkpoint_finish)(void *sm, struct sm_checkpoint *c,
                                     struct sm_descriptor *out_descriptor); /* sync lane */
    void (*checkpoint_release)(void *sm, struct sm_checkpoint *c,
                               bool durable); /* apply lane; frees c */

    /* snapshot lane. An open snapshot pins the newest durable checkpoint. Several may share one. */
    enum status (*snapshot_open)(void *sm, uint64_t min_index, struct sm_snapshot **out_snapshot,
                                 struct sm_descriptor *out_descriptor);
    enum status (*snapshot_read)(struct sm_snapshot *snapshot, uint64_t offset, uint8_t *data,
                                 size_t size, size_t *out_size);
    void (*snapshot_close)(struct sm_snapshot *snapshot);
    /* snapshot lane. */
    enum status (*install_begin)(void *sm, const struct sm_descriptor *d,
                                 struct sm_install **out_i);
    enum status (*install_write)(struct sm_install *i, uint64_t offset, const uint8_t *data,
                                 size_t size);
    /* Syncs, computes the digest again (CORRUPT when it differs), and writes the side file. Then
     * open() of *out_environment works; the log record that names it puts it into use (K3). Frees
     * i. */
    enum status (*install_commit)(struct sm_install *i, struct uuid *out_environment,
                                  struct error *e);
    void (*install_abort)(struct sm_install *i);
    /* scrub lane, before the first open() in the life of a process; NULL: there is nothing to
     * check. CORRUPT: open() must not touch the environment, which is lost. Fast, unless there was
     * a fault in this environment. */
    enum status (*inspect)(void *sm, const struct uuid *environment, struct error *e);
    /* loop. Encrypts a batch that this leader appends as entry `index` of `term`, because a witness
     * must not be able to read it. Returns a new block for the log and the peers. NULL: the batch
     * stays readable. */
    enum status (*seal)(void *sm, uint64_t index, uint64_t term, struct bytes batch,
                        struct block **out_payload);
};

struct state_machine {
    const struct sm_ops *ops;
    void *self;
};

#endif
