/* A cluster is founded once (I1). The founder collects the greetings of all founders, decides with
 * founding_decide(), makes "founded" durable, and then starts the shards. A founded node starts
 * them at once. The founder also remembers, durably, which nodes it has seen founded. */
#ifndef MQ_NODE_FOUNDER_H
#define MQ_NODE_FOUNDER_H

#include "node/data/founding.h"

struct self;
struct shards;

struct founder {
    struct self *self;
    struct shards *shards;
    struct founding_greeting greetings[NODES_MAX]; /* in the order of founding.nodes */
    bool decided;      /* "founded" is on its way to the disk, or there */
    bool replaced;     /* blank, and others have seen this node with data */
    uint64_t began_ms; /* when the shards were started */
    char text[296];
    uint64_t reported_ms;
};

void founder_init(struct founder *f, struct self *self, struct shards *shards);
/* Starts the shards of a founded node; a blank one begins to wait. Again after each new layout. */
void founder_start(struct founder *f);
/* Another node has greeted. blank: that node is not founded yet. knows_us: it has seen this node
 * founded. */
void founder_heard(struct founder *f, node_id node, bool blank, bool knows_us);
/* The greeting or the shards of that node show that it is founded. */
void founder_saw_founded(struct founder *f, node_id node);
void founder_tick(struct founder *f, uint64_t now_ms);

#endif
