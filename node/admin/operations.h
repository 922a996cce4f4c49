/* The long-running operations of this node: it fetches a snapshot, takes a checkpoint, or verifies.
 * `clusterctl op` shows them. An ended operation stays in the table until its slot is needed.
 * Nothing depends on the table: if it is full, operation_begin() returns NULL, and the other
 * functions accept NULL. */
#ifndef MQ_NODE_OPERATIONS_H
#define MQ_NODE_OPERATIONS_H

#include <stdbool.h>

#include "base/identity.h"
#include "base/status.h"
#include "proto/states.h"

#define OPERATIONS_MAX 64u

struct operation {
    uint64_t id; /* of this life of the node; 0 = free */
    enum operation_kind kind;
    char object[NAME_MAX_BYTES + 1];
    char step[80], waits[160];
    uint64_t done, total; /* total 0 = not known */
    uint64_t started_ms, moved_ms, ended_ms;
    bool running;
    enum status outcome; /* of one that has ended */
};

struct operations { /* zeroed = none */
    struct operation items[OPERATIONS_MAX];
    uint64_t next_id;
};

struct operation *operation_begin(struct operations *o, uint64_t now_ms, enum operation_kind kind,
                                  const char *object, uint64_t total);
/* step, waits: copied; NULL = as before. The operation has moved if `done` differs from the last
 * one. */
void operation_move(struct operation *op, uint64_t now_ms, uint64_t done, const char *step,
                    const char *waits);
void operation_end(struct operation *op, uint64_t now_ms, enum status outcome);

#endif
