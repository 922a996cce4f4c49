/* Fair queueing: whose command goes into the log next.
 *
 * Each client has its own queue. The next command comes from the client that was served least, by
 * cost. So a cheap command of a quiet client passes everything that an eager client has sent. The
 * commands of one client stay in order. All items belong to the caller. (Start-time fair queueing:
 * Goyal, Vin, Cheng 1996.) */
#ifndef MQ_RAFT_RULES_FAIR_H
#define MQ_RAFT_RULES_FAIR_H

#include <stddef.h>
#include <stdint.h>

#include "base/list.h"

#define FAIR_BUCKETS 64u
#define FAIR_SERVED  256u

struct fair_item {
    uint64_t client;
    uint64_t cost;  /* any unit */
    uint64_t bytes; /* only summed */
    /* the queue's */
    struct list link; /* in fair_queue.firsts, or behind the first one of its client */
    struct list bucket, behind;
    uint64_t start;        /* of a first one: what its client was served before */
    uint64_t client_bytes; /* of a first one: all of its client */
};

struct fair_queue {
    struct list firsts;                /* the first item of each client, by start */
    struct list buckets[FAIR_BUCKETS]; /* the same, by client */
    uint64_t clock;                    /* start of the last one that had its turn */
    uint64_t served[FAIR_SERVED];      /* where a client without items starts again; some
                                          share a slot, and are then served as one */
};

void fair_init(struct fair_queue *q);
void fair_add(struct fair_queue *q, struct fair_item *i);
/* NULL: nothing waits. */
struct fair_item *fair_next(const struct fair_queue *q);
/* Removes the next item, or any other that no longer waits. */
void fair_remove(struct fair_queue *q, struct fair_item *i);
/* The first item of a client, which has the sum of its bytes. NULL: nothing of this client
 * waits. */
const struct fair_item *fair_first(const struct fair_queue *q, uint64_t client);

#endif
