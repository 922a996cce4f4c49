/* The shards that run on this node: their replicas, and who leads them. The directory always runs.
 * The others run when the directory has applied the layout, and it names this node as a
 * member. */
#ifndef MQ_NODE_SHARDS_H
#define MQ_NODE_SHARDS_H

#include "node/data/layout.h"
#include "node/data/latency.h"
#include "node/data/look.h"
#include "node/data/replica.h"
#include "raft/host.h"

struct self;
struct views;

struct node_shard {
    struct shard *shard;
    struct replica *replica; /* NULL: a witness keeps no state of a mail shard */
    node_id leader;          /* 0 = not known */
    bool leads;
    bool leader_changed; /* node.c acts upon it at the end of the turn, never inside the host */
    enum shard_state state;
    uint64_t term;
    struct latency writes; /* from submitting to the answer */
    struct look scrub;     /* after a read met damage in the replica */
    bool scrubbing;
    uint64_t scrubbed_ms;
};

struct shards {
    struct self *self;
    struct views *views;                 /* they name the leaders of shards that run elsewhere */
    struct node_shard by_id[SHARDS_MAX]; /* shard NULL: it does not run here */
    bool started;
    bool recorded; /* the directory has the layout */
    struct block *tick;
};

void shards_init(struct shards *s, struct self *self, struct views *views);
void shards_deinit(struct shards *s); /* after host_close */
/* The process is ending: jobs that read a whole db end soon. */
void shards_stop(struct shards *s);
/* This node is bootstrapped: the directory starts. */
void shards_start(struct shards *s);
/* host_options.shard_changed */
void shards_changed(struct shards *s, struct shard *shard);
void shards_recorded(struct shards *s);
/* Starts and removes shards, and tells each one its members, as self->layout has them. */
void shards_follow(struct shards *s);
void shards_tick(struct shards *s);
/* NULL: it does not run here. */
struct node_shard *shards_find(struct shards *s, shard_id id);
/* NULL: no such shard. Valid until the next turn of the loop. */
const Mq__LayoutShard *shards_record(const struct shards *s, shard_id id);
/* A read has met damage in this shard. A scrub reads the whole db, and a snapshot replaces it if it
 * is damaged. False: a scrub ended a moment ago and found the db whole. */
bool shards_suspect(struct shards *s, shard_id id);
const Mq__Layout *shards_layout(const struct shards *s);
/* The node to which a command of this shard may go. 0: it is not known, or a witness leads the
 * shard for a moment. The witness hands over, and must not see what is in commands. */
node_id shards_leader(const struct shards *s, shard_id id);

#endif
