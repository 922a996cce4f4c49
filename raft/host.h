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

struct copy_fetch;
struct copy_source;

struct host_options {
    struct uuid cluster;
    node_id node;
    const char *log_directory;
    struct disk *disk;
    struct executor *executor;
    struct random *random;
    struct clock *clock;
    uint32_t election_timeout_ms; /* 0 = 500 */
    uint32_t heartbeat_ms;        /* 0 = 50 */
    uint32_t segment_bytes;       /* 0 = 64 MiB */
    uint64_t cache_bytes;         /* 0 = 8 MiB */
    uint64_t retain_bytes;        /* entries kept for voters that lack them, a shard; 0 = 256 MiB */
    uint64_t
        witness_bytes; /* a witness keeps so much log for data voters that lack it; 0 on others */
    uint64_t checkpoint_bytes;  /* of log; 0 = 64 MiB */
    uint32_t checkpoint_ms;     /* 0 = 5,000 */
    uint32_t commit_ms;         /* apply's open transaction; 0 = 5 */
    uint64_t pending_bytes_max; /* admission a shard: submitted and not yet applied; 0 = 32 MiB */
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

    /* Copies have a connection of their own. copy_dial: dial copy_fetch_node(f), send
     * copy_fetch_request(f), pass each frame to copy_fetch_receive, and call copy_fetch_closed at
     * the end. UNREACHABLE when it can't be tried now. */
    enum status (*copy_dial)(void *arg, struct copy_fetch *f);
    void (*copy_hang_up)(void *arg, struct copy_fetch *f); /* close it; no further calls for f */
    void (*copy_resume)(
        void *arg,
        struct copy_fetch *
            f); /* reading was paused by copy_fetch_receive returning BUSY: give that frame again */
    /* Source: sends one frame. Call copy_source_written() when it has left, so that only one frame
     * is in memory. */
    void (*copy_send)(void *arg, struct copy_source *c, struct block *frame);
    void (*copy_end)(void *arg,
                     struct copy_source *
                         c); /* the source has said all: close the connection after what was sent */
    void *arg;
};

enum status host_open(const struct host_options *o, struct host **out_host, struct error *e);
/* Starts a shard; later failures show in its state and in log lines. EXISTS, FULL, PERMISSION (the
 * log was damaged once: this node founds no new shard). */
enum status host_add_shard(struct host *h, const struct shard_options *o, struct error *e);
/* The shard no longer exists: its replica stops for good, and its entries leave the log. It need
 * not run here. A struct shard stays valid until host_close. */
void host_remove_shard(struct host *h, shard_id id);
struct shard *host_find_shard(struct host *h, shard_id id);
void host_each_shard(struct host *h, void (*each)(void *arg, struct shard *s), void *arg);
struct log *host_log(struct host *h);

/* Settings that may change while the host runs. */
struct host_tuning {
    bool preference, protect_writes;
    uint64_t checkpoint_bytes;
    uint32_t checkpoint_ms;
    uint32_t level;
};
void host_tune(struct host *h, const struct host_tuning *t);

/* Takes FRAME_RAFT and FRAME_READ_* from an authenticated node. Foreign or malformed frames are
 * counted and dropped; the status says why. */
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

/* Copies, receiving side. */
node_id copy_fetch_node(const struct copy_fetch *f);
struct block *copy_fetch_request(
    struct copy_fetch *f); /* new reference; FRAME_COPY_REQUEST, with where to resume */
/* OK: the frame was taken. BUSY: keep it, stop reading, and wait for copy_resume. Any other status:
 * close the connection. */
enum status copy_fetch_receive(struct copy_fetch *f, const struct frame *frame);
void copy_fetch_closed(struct copy_fetch *f, enum status why);
/* Copies, sending side. A connection with ALPN mailquorum-copy/1 has received FRAME_COPY_REQUEST.
 * `from` is its authenticated node; 0: an operator's snapshot. DENIED: that node keeps no state of
 * this shard.
 *
 * The connection owns the source until copy_source_free, which it may call at any time. */
enum status copy_source_new(struct host *h, node_id from, const struct frame *request,
                            struct copy_source **out_c);
void copy_source_written(struct copy_source *c);
void copy_source_free(struct copy_source *c);
shard_id copy_source_shard(const struct copy_source *c);
void *copy_source_user(struct copy_source *c);
void copy_source_set_user(struct copy_source *c, void *user);
void *copy_fetch_user(struct copy_fetch *f);
void copy_fetch_set_user(struct copy_fetch *f, void *user);

#endif
