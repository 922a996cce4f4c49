/* One data replica: it fills raft/'s table (raft/state_machine.h) from storage/. An environment
 * lies in <data>/shards/<shard>/<environment id>/. The log knows which environment counts and tells
 * open().
 *
 * replica_query() may run on any thread at any time, also while an install switches the
 * environment. It takes a reference to the open db and finishes on it. The functions of the
 * table run on the lanes that state_machine.h names. */
#ifndef MQ_NODE_REPLICA_H
#define MQ_NODE_REPLICA_H

#include "base/disk.h"
#include "base/random.h"
#include "raft/state_machine.h"

struct replica_options {
    const char *data; /* the node's data directory, absolute; copied */
    shard_id shard;
    struct disk *disk;
    struct random
        *random; /* for environment ids; apply and snapshot lanes use it under the replica's lock */
    uint64_t map_bytes;        /* 0 = 256 GiB */
    uint64_t reserve_bytes;    /* 0 = 64 MiB */
    uint64_t pin_growth_bytes; /* 0 = 1 GiB */
    bool suspect;              /* look at all pages before the first opening */
    const struct seal *seal;   /* for the batches of this shard, or NULL; it outlives the replica */
    bool sealed_only;  /* every command was sealed from the first entry on: another one is forged */
    struct seed *seed; /* taken; a new environment begins with it. NULL: it begins empty */
};

struct replica;
/* TOO_BIG (its path) or NO_MEMORY. */
enum status replica_new(const struct replica_options *o, struct replica **out_r);
/* Call it after ops->close(), when no query or snapshot runs any more. NULL is fine. */
void replica_free(struct replica *r);
/* Deletes the environments of a shard that has no replica in this process. Blocks. */
void replica_remove(struct disk *disk, const char *data, shard_id shard);
/* The filled table; valid while the replica lives. */
struct state_machine *replica_machine(struct replica *r);

/* READ lane (any thread). Runs an encoded mq.Query and appends an encoded mq.QueryResult to out.
 * CLOSED: nothing is open. storage/query.h has the other refusals. */
enum status replica_query(struct replica *r, struct bytes query, struct buffer *out);
/* Runs the query of a client or of another node. TOO_BIG, at once: replica_scrub() has to answer
 * this query. CLOSED also if the state ends before min_index, because a repair may have put an
 * older snapshot in its place. reader: as in storage/query.h. */
enum status replica_query_since(struct replica *r, struct bytes query, const char *reader,
                                uint64_t min_index, struct buffer *out);
/* SCRUB lane. Reads all pages of the newest checkpoint. Appends an encoded mq.QueryResult with the
 * running digest and the digest of the pairs that it read. CORRUPT; TIMEOUT: the deadline
 * (monotonic) has passed; CANCELED: too much was written meanwhile, or replica_stop() was
 * called. CLOSED: nothing is open. */
enum status replica_scrub(struct replica *r, uint64_t deadline_ms, struct buffer *out);
/* The last scrub has found damage in the open db. Any thread. */
bool replica_damaged(const struct replica *r);
/* The process is stopping: scrubs end soon. */
void replica_stop(struct replica *r);

#endif
