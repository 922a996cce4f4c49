/* All shard replicas of one node, their common log, and the functions through which they reach the
 * world. node/ has one host; the simulator has one for each node. Everything runs on the loop, and
 * jobs go to the executor's lanes.
 *
 *   host_open (blocks: recovers the log) -> host_add_shard for each shard that the directory or the
 *   log names -> { host_receive for each frame, host_tick when due, host_turn at the end of each
 *   turn of the loop } -> host_stop -> host_close */
#ifndef MQ_RAFT_HOST_H
#define MQ_RAFT_HOST_H

#include "base/clock.h"
#include "raft/shard.h"

/* control: small, urgent messages (empty AppendEntries, votes, read rounds). bulk: entries, in
 * order. */
enum channel { CHANNEL_CONTROL = 0, CHANNEL_BULK = 1, CHANNEL_COUNT };

struct seal;
struct snapshot_fetch;
struct snapshot_source;

struct host_options {
    struct uuid cluster;
    node_id node;
    const char *log_directory;
    struct disk *disk;
    struct executor *executor;
    struct random *random;
    struct clock *clock;
    const struct seal *seal;      /* borrowed; NULL: a witness, or a cluster without a log key */
    uint64_t log_key;             /* id of the key that tags entries; all data nodes have it */
    uint32_t election_timeout_ms; /* 0 = 500 */
    uint32_t heartbeat_ms;        /* 0 = 50 */
    uint32_t segment_bytes;       /* 0 = 64 MiB */
    uint64_t cache_bytes;         /* 0 = 8 MiB */
    uint64_t retain_bytes;        /* of entries kept for voters that lack them; 0 = 256 MiB */
    uint64_t
        witness_bytes; /* a witness keeps so much log for data voters that lack it; 0 on others */
    uint64_t checkpoint_bytes;  /* of log; 0 = 64 MiB */
    uint32_t checkpoint_ms;     /* 0 = 5,000 */
    uint32_t commit_ms;         /* apply's open transaction; 0 = 5 */
    uint64_t pending_bytes_max; /* for each shard: submitted and not yet applied; 0 = 32 MiB */
    bool preference;            /* take leadership back to the preferred site */
    bool protect_writes; /* refuse writes that only one site would have, instead of cutting them */
    uint32_t level;      /* feature level of the cluster (proto/level.h); 0 = 1 */
    bool
        early_campaign; /* followers of a process that is gone do not wait for their timers (U21) */

    /* Sends a whole frame to a peer, in order within a channel. The frame is borrowed; the callee
     * takes its own reference. False: it was dropped, because there is no link or its window is
     * full. Raft repeats it. */
    bool (*send)(void *arg, node_id to, enum channel channel, struct block *frame);
    /* The process must end. Gets a message id (docs/messages.md) and a sentence. Called once, from
     * the loop. */
    void (*failed)(void *arg, enum status s, const char *message_id, const char *text);
    /* Role, leader, state or term of a shard changed. */
    void (*shard_changed)(void *arg, struct shard *s);
    /* This node's replica has committed entries up to index, and readers see them. node/ then looks
     * for new shards. */
    void (*applied)(void *arg, struct shard *s, uint64_t index);

    /* Snapshots have a connection of their own. snapshot_dial: dial snapshot_fetch_node(f), send
     * snapshot_fetch_request(f), pass each frame to snapshot_fetch_receive, and call
     * snapshot_fetch_closed at the end. UNREACHABLE when it can't be tried now. */
    enum status (*snapshot_dial)(void *arg, struct snapshot_fetch *f);
    /* Closes the connection. No further call for f comes. */
    void (*snapshot_hang_up)(void *arg, struct snapshot_fetch *f);
    /* snapshot_fetch_receive has returned BUSY, which paused the reading. Give that frame again. */
    void (*snapshot_resume)(void *arg, struct snapshot_fetch *f);
    /* Sends one frame of a snapshot. Call snapshot_source_written() when it has left, so that only
     * one frame is in memory. */
    void (*snapshot_send)(void *arg, struct snapshot_source *c, struct block *frame);
    void (*snapshot_end)(
        void *arg, struct snapshot_source *c); /* close the connection when all frames have left */
    void *arg;
};

/* Errors: INVALID, NO_MEMORY, or a failure of log_open() or of the disk. */
enum status host_open(const struct host_options *o, struct host **out_host, struct error *e);
/* Starts a shard; later failures show in its state and in log lines. EXISTS, FULL, INVALID,
 * NOT_FOUND, PERMISSION (the log was damaged once: this node bootstraps no new shard). */
enum status host_add_shard(struct host *h, const struct shard_options *o, struct error *e);
/* The shard no longer exists: its replica stops for good, and its entries leave the log. It need
 * not run here. A struct shard stays valid until host_close. */
void host_remove_shard(struct host *h, shard_id id);
struct shard *host_find_shard(struct host *h, shard_id id);
void host_each_shard(struct host *h, void (*each)(void *arg, struct shard *s), void *arg);
struct log *host_log(struct host *h);

/* Whether another node has shown this one a state that it has forgotten (I3). Then all its replicas
 * are in SHARD_AMNESIA. No restart makes the past whole again. */
enum past {
    PAST_WHOLE,
    PAST_BACK,
    PAST_BACK_VOTED, /* it has voted before it was told, so acknowledged writes may be lost */
    /* A snapshot request has asked for the whole log. The node takes no part in its cluster any
     * more. Each replica applies all its entries, committed or not, and serves them as a
     * snapshot. */
    PAST_RETIRED
};
enum past host_past(const struct host *h);

/* Settings that may change while the host runs. */
struct host_tuning {
    bool preference, protect_writes;
    uint64_t checkpoint_bytes;
    uint32_t checkpoint_ms;
    uint32_t level;
};
void host_tune(struct host *h, const struct host_tuning *t);

/* Takes FRAME_RAFT, FRAME_MARKS and FRAME_READ_* from an authenticated node. Foreign or malformed
 * frames are dropped; the status says why: MALFORMED, NO_SHARD, WRONG_EPOCH, WRONG_NODE or
 * NO_MEMORY. CLOSED: the host has failed or is frozen. */
enum status host_receive(struct host *h, node_id from, const struct frame *f);
void host_peer_up(struct host *h, node_id node);
void host_peer_down(struct host *h, node_id node);
/* The node's wall clock shows wall_ms now, give or take error_ms. Replicated time follows the
 * median of the voters' clocks. */
void host_peer_clock(struct host *h, node_id node, uint64_t wall_ms, uint64_t error_ms);
/* The node's process is gone, or seems to be. Shards that follow a leader there look for another
 * one at once (U21). If it is gone, no frame of it may reach host_receive any more. A false alarm
 * costs an election at most. round_trip_us: of the slowest other peer. */
void host_peer_lost(struct host *h, node_id node, uint64_t round_trip_us);
/* Monotonic time of the next tick. */
uint64_t host_deadline_ms(const struct host *h);
void host_tick(struct host *h);
/* Call it at the end of each turn of the loop: closes batches, begins read rounds, starts the log
 * and apply. */
void host_turn(struct host *h);

/* Clean stop: hands leaderships over, takes a last checkpoint, then calls done(). Work that is not
 * finished at the deadline is left, because every start recovers in the same way. Then call
 * host_close. */
void host_stop(struct host *h, uint64_t deadline_ms, void (*done)(void *arg), void *arg);
/* Begins nothing new from now on, whatever comes in. Running jobs end. Call it before you wait for
 * them. */
void host_freeze(struct host *h);
/* Frees everything. No job may be pending in the executor: run or drop them first. */
void host_close(struct host *h);

/* Snapshots, receiving side. */
node_id snapshot_fetch_node(const struct snapshot_fetch *f);
struct block *snapshot_fetch_request(
    struct snapshot_fetch *f); /* new reference; FRAME_SNAPSHOT_REQUEST, with where to resume */
/* OK: the frame was taken. BUSY: keep it, stop reading, and wait for snapshot_resume. MALFORMED,
 * UNREACHABLE or NO_MEMORY: close the connection. */
enum status snapshot_fetch_receive(struct snapshot_fetch *f, const struct frame *frame);
void snapshot_fetch_closed(struct snapshot_fetch *f, enum status why);
/* Snapshots, sending side. A connection with ALPN mailquorum-snapshot/1 has received
 * FRAME_SNAPSHOT_REQUEST. `from` is its authenticated node; 0: an operator who saves a backup.
 * DENIED: that node keeps no state of this shard. Also BUSY, MALFORMED, NO_SHARD, WRONG_CLUSTER,
 * WRONG_EPOCH or NO_MEMORY.
 *
 * The connection owns the source until snapshot_source_free, which it may call at any time. */
enum status snapshot_source_new(struct host *h, node_id from, const struct frame *request,
                                struct snapshot_source **out_c);
void snapshot_source_written(struct snapshot_source *c);
void snapshot_source_free(struct snapshot_source *c);
shard_id snapshot_source_shard(const struct snapshot_source *c);
void *snapshot_source_user(struct snapshot_source *c);
void snapshot_source_set_user(struct snapshot_source *c, void *user);
void *snapshot_fetch_user(struct snapshot_fetch *f);
void snapshot_fetch_set_user(struct snapshot_fetch *f, void *user);

#endif
