/* The write-ahead log of a node, shared by its shards. docs/design/log.md explains it.
 *
 * Normal path: log_open() recovers (it blocks, before the loop runs) -> shards ask log_state_find()
 * for what survived -> log_append() and log_put_state() queue records -> the log thread (LANE_LOG)
 * writes all that is queued as one batch, and syncs once -> on_durable(sequence) is called on the
 * loop. The next batch is written only after that sync.
 *
 * After a failed write or sync on_failed is called once, and nothing is reported as durable any
 * more. The owner must end the process. On a full disk new entries are refused before they exist:
 * log_has_room(). If a batch still needs a file and there is no space, the batch waits and is tried
 * again; its records are not durable meanwhile.
 *
 * Everything runs on the loop, except the jobs inside. struct log is a handle, struct log_fetch a
 * request. */
#ifndef MQ_RAFT_LOG_H
#define MQ_RAFT_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/clock.h"
#include "base/disk.h"
#include "base/error.h"
#include "base/executor.h"
#include "base/identity.h"
#include "base/list.h"
#include "base/random.h"
#include "proto/batch.h"

#define LOG_SEGMENT_BYTES           (64u * 1024u * 1024u)
#define LOG_RESERVE_BYTES           (128u * 1024u * 1024u)
#define LOG_BLOCK_BYTES             4096u
#define LOG_CONFIGURATION_BYTES_MAX 4096u
#define LOG_ENTRY_BYTES_MAX         (1024u * 1024u + 4096u)

enum entry_type { ENTRY_COMMAND = 1, ENTRY_BARRIER = 2, ENTRY_CHANGE = 3 };

/* Proves that a data node has made an entry (raft/shard_witness.c). The log only keeps it. */
struct entry_tag {
    uint8_t bytes[16];
};

/* True for entries whose payload stays in memory: the engine needs changes when it starts, and
 * skips (raft/skip.h) are searched for in the whole log. */
static inline bool log_entry_stays(enum entry_type type, size_t size)
{
    return type == ENTRY_CHANGE || (type == ENTRY_COMMAND && size == BATCH_HEADER_SIZE);
}

/* The small state of one shard replica. Every segment head has all of it. */
struct log_state {
    shard_id shard;
    struct epoch epoch;
    uint64_t replica;
    uint64_t term;
    uint64_t vote;        /* replica id, 0 = none */
    struct epoch promise; /* epoch refused by a recovery promise; number 0 = none */
    bool amnesia;         /* lost acknowledged entries: never votes under this replica id again */
    bool removed;         /* the shard left this node; its id is never bootstrapped again */
    struct uuid environment; /* zero for a witness */
    uint64_t snapshot_index; /* durable checkpoint known to the engine */
    uint64_t snapshot_term;
    uint64_t configuration_index;
    struct block *configuration; /* of the snapshot; counted by the log; NULL = none */
};

struct log_entry {
    uint64_t index;
    uint64_t term;
    enum entry_type type;
    uint32_t size;         /* of the payload */
    uint64_t sequence;     /* write that carries it; durable when <= the last on_durable */
    struct block *payload; /* NULL when no longer cached: fetch it */
    struct entry_tag tag;
};

enum log_damage {
    LOG_WHOLE = 0,
    LOG_DAMAGED = 1 /* entries that were durable may be missing; stays until log_install() */
};

struct log_options {
    const char *directory; /* absolute; made if missing */
    struct uuid cluster;   /* in every head: a log of another cluster or node is refused */
    node_id node;
    struct disk *disk;
    struct executor *executor;
    struct random *random;
    uint32_t segment_bytes; /* 0 = LOG_SEGMENT_BYTES; small in tests */
    uint64_t cache_bytes;   /* budget of cached payloads, all shards; 0 = 8 MiB */
    uint64_t retain_bytes;  /* most bytes of segments; admission refuses beyond; 0 = 4 GiB */
    uint64_t grow_bytes;    /* the log may grow so far, with a quarter of the disk space */
    uint64_t reserve_bytes; /* free disk space never used for entries; 0 = LOG_RESERVE_BYTES */
    struct clock *clock;    /* NULL = clock_system; for statistics and log_unsynced_ms */
    void (*on_durable)(void *arg, uint64_t sequence);
    void (*on_failed)(void *arg, enum status s, const char *what);
    void *arg;
};

struct log;

/* Blocks. Recovers the log, writes the last accepted batch again and syncs it (W5), raises the
 * generation and makes it durable. After damage it continues in a new segment, whose head says
 * AMNESIA.
 *
 * Failures name the file and say what to do: WRONG_NODE, WRONG_CLUSTER, WRONG_FORMAT, IO, NO_SPACE.
 * Damage is no failure: the shards that it concerns get state.amnesia and log_shard_damage(). The
 * owner must keep a second process out. */
enum status log_open(const struct log_options *o, struct log **out_log, struct error *e);
/* Call it when log_idle() is true: completions must have run. NULL is ok. */
void log_close(struct log *l);
/* True when nothing is queued and no job runs. */
bool log_idle(const struct log *l);

/* The newest state of a shard. Borrowed until it changes. */
const struct log_state *log_state_find(const struct log *l, shard_id shard);
enum log_damage log_shard_damage(const struct log *l, shard_id shard);
/* True when the log of this node was ever damaged. Such a node bootstraps no new shard. */
bool log_ever_damaged(const struct log *l);
/* Calls each() for every known shard, removed ones included. */
void log_each_shard(const struct log *l, void (*each)(void *arg, const struct log_state *s),
                    void *arg);

/* First and last index held (last = first - 1 when empty; then first = snapshot_index + 1). */
uint64_t log_first_index(const struct log *l, shard_id shard);
uint64_t log_last_index(const struct log *l, shard_id shard);
/* NULL outside [first, last]. Borrowed until the next append or cut of that shard. */
const struct log_entry *log_entry_find(const struct log *l, shard_id shard, uint64_t index);

/* Entry to be appended: payload is borrowed, the log takes its own reference. */
struct log_new_entry {
    uint64_t term;
    enum entry_type type;
    struct block *payload; /* NULL = empty */
    struct entry_tag tag;
};
/* Removes everything from `first` on, then appends. `first` must be in [log_first_index,
 * log_last_index + 1]. Returns the sequence of the record. */
uint64_t log_append(struct log *l, shard_id shard, uint64_t first,
                    const struct log_new_entry *entries, uint32_t n);
/* Replaces the whole small state of s->shard, or creates a new shard. Returns the sequence of the
 * record. Use it for term and vote, for amnesia, and for the snapshot of a new checkpoint. Entries
 * stay as they are, unless all of them lie at or below a new snapshot_index. */
uint64_t log_put_state(struct log *l, const struct log_state *s);
/* One record that replaces the small state and removes all entries of the shard (K3). The first
 * index becomes snapshot_index + 1. */
uint64_t log_install(struct log *l, const struct log_state *s);
/* This shard no longer needs entries up to index, which must not exceed the snapshot_index of the
 * queued state. They are removed when that state is durable. May be repeated. */
void log_cut(struct log *l, shard_id shard, uint64_t index);
/* Starts the next batch if none is in flight. Call once at the end of each turn of the loop. */
void log_kick(struct log *l);

uint64_t log_durable_sequence(const struct log *l);
/* Raised and made durable at each start. */
uint64_t log_generation(const struct log *l);
/* True when `bytes` more of entries may be admitted (disk reserve, retain limit, queue bound). */
bool log_has_room(const struct log *l, uint64_t bytes);
/* True when `bytes` more of entries fit into the files that the log has, and into its queue. */
bool log_has_files(const struct log *l, uint64_t bytes);
/* The most bytes that the log may hold now. It depends on the free disk space. */
uint64_t log_bytes_max(const struct log *l);
/* Bytes from the oldest needed position to the end. */
uint64_t log_retained_bytes(const struct log *l);
/* Bytes of the segments that are kept only for this shard's entries above `after`, up to and
 * including index. Cutting there frees so much, unless another shard needs the segments. 0 when the
 * next entries lie in the same segment. */
uint64_t log_held_bytes(const struct log *l, shard_id shard, uint64_t after, uint64_t index);
/* Bytes of this shard's entries above index, cached or not. For decisions about checkpoints and
 * lag. */
uint64_t log_bytes_after(const struct log *l, shard_id shard, uint64_t index);
/* True when this shard's entries above `after` (its last checkpoint; 0 = all) keep segments that
 * could be reused. Its owner should take a checkpoint and cut. Shards with a few small entries are
 * never asked, because the segment heads carry these. */
bool log_wants_checkpoint(const struct log *l, shard_id shard, uint64_t after);
/* Queued and in-flight bytes. */
uint64_t log_queued_bytes(const struct log *l);
/* Median of the last 128 syncs in microseconds. */
uint64_t log_sync_us(const struct log *l);
/* The 99th percentile of the same syncs. */
uint64_t log_sync_p99_us(const struct log *l);
/* For how long the oldest write that is not durable has waited; 0 = there is none. */
uint64_t log_unsynced_ms(const struct log *l, uint64_t now_ms);

/* Reads payloads that are no longer cached. A request: the caller owns it until done(). Each
 * payload is a new reference for the caller. NOT_FOUND: the entries were cut or replaced meanwhile.
 * CORRUPT: they are damaged. */
#define LOG_FETCH_MAX 64
struct log_fetch {
    shard_id shard;
    uint64_t first;
    uint32_t n; /* <= LOG_FETCH_MAX */
    struct block *payloads[LOG_FETCH_MAX];
    enum status status;
    void (*done)(struct log_fetch *f);
    struct job job; /* the log's */
    void *internal;
};
void log_fetch_submit(struct log *l, struct log_fetch *f);

#endif
