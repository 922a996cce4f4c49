/* One look into a replica of this node: a query on a read thread, or a scrub of the whole db. It
 * is a request: done() is called once, on the loop. */
#ifndef MQ_NODE_LOOK_H
#define MQ_NODE_LOOK_H

#include "base/buffer.h"
#include "base/executor.h"

struct loop;
struct replica;

struct look {
    struct replica *replica;
    struct bytes query; /* borrowed until done() */
    const char *reader; /* reader, min_index: as replica_query_since() */
    uint64_t min_index;
    uint64_t deadline_ms; /* of a scrub */
    enum status status;
    struct buffer result; /* an encoded mq.QueryResult; the caller frees it */
    struct job job;
};

/* lane: LANE_READ runs the query, LANE_SCRUB a scrub. */
void look_start(struct look *l, struct loop *loop, enum lane lane, void (*done)(struct job *j));

#endif
