/* Finds the snapshots and checkpoints that a shard makes by itself, and lists them among the
 * operations. */
#ifndef MQ_NODE_OPERATION_WATCH_H
#define MQ_NODE_OPERATION_WATCH_H

#include "base/identity.h"

struct admin;
struct operation;
struct request;

struct operation_watch { /* by shard; zeroed: nothing was seen yet */
    struct operation *snapshots[SHARDS_MAX], *checkpoints[SHARDS_MAX];
    uint64_t installs[SHARDS_MAX];         /* snapshots installed so far */
    uint64_t checkpointing_ms[SHARDS_MAX]; /* since when; 0 = none is taken */
    uint64_t looked_ms;
};

void operation_watch_tick(struct operation_watch *w, struct admin *admin, uint64_t now_ms);
/* AdminOperations */
void operations_start(struct request *r);

#endif
