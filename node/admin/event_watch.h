/* Finds events (node/events.h) by looking at shards, peers and the disk, ten times a second. */
#ifndef MQ_NODE_EVENT_WATCH_H
#define MQ_NODE_EVENT_WATCH_H

#include <stdbool.h>

#include "base/identity.h"
#include "proto/api.pb-c.h"
#include "raft/shard.h"

struct admin;
struct request;

struct seen_shard {
    node_id leader;
    node_id before; /* the last one that was known */
    uint64_t term, installs_total, checkpoints_told, checkpoint_told_ms, rotten_index;
    enum shard_state state;
};

struct event_watch { /* zeroed: nothing was seen yet */
    struct seen_shard shards[SHARDS_MAX];
    bool peers_up[NODES_MAX + 1];
    bool no_space;
    uint64_t looked_ms;
};

void event_watch_tick(struct event_watch *w, const struct admin *admin, uint64_t now_ms);
/* AdminEvents */
void events_start(struct request *r, const Mq__AdminEvents *a);
void events_of_doctor(struct request *r, const Mq__AdminDoctor *a);

#endif
