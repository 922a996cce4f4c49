/* A cluster is bootstrapped once (I1). This object collects the greetings of all first nodes,
 * decides with bootstrap_decide(), makes "bootstrapped" durable, and then starts the shards. A
 * bootstrapped node starts them at once. The object also remembers, durably, which nodes it has
 * seen bootstrapped. */
#ifndef MQ_NODE_DATA_BOOTSTRAP_H
#define MQ_NODE_DATA_BOOTSTRAP_H

#include "node/data/layout.h"

struct self;
struct shards;

struct bootstrap {
    struct self *self;
    struct shards *shards;
    struct bootstrap_greeting greetings[NODES_MAX]; /* in the order of layout.nodes */
    bool decided;      /* "bootstrapped" is on its way to the disk, or there */
    bool replaced;     /* blank, and others have seen this node with data */
    uint64_t began_ms; /* when the shards were started */
    char text[296];
    uint64_t reported_ms;
};

void bootstrap_init(struct bootstrap *f, struct self *self, struct shards *shards);
/* Starts the shards of a bootstrapped node; a blank one begins to wait. Call it again after each
 * new layout. */
void bootstrap_start(struct bootstrap *f);
/* Another node has greeted. blank: that node is not bootstrapped yet. knows_us: it has seen this
 * node bootstrapped. */
void bootstrap_heard(struct bootstrap *f, node_id node, bool blank, bool knows_us);
/* The greeting or the shards of that node show that it is bootstrapped. */
void bootstrap_saw_bootstrapped(struct bootstrap *f, node_id node);
void bootstrap_tick(struct bootstrap *f, uint64_t now_ms);

#endif
