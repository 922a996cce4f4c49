/* What an operation would do, and what must hold for it (preconditions). An operator sees the plan
 * first, and applies it by its hash, which covers all that must not change between the two.
 *
 * plan_init -> plan_cover, plan_precondition, plan_fact -> plan_agreed: true, carry it out ->
 * plan_finish. */
#ifndef MQ_NODE_PLAN_H
#define MQ_NODE_PLAN_H

#include "node/request/request.h"

#define PLAN_LINES_MAX  12u
#define PLAN_LINE_BYTES 160u

struct plan {
    Mq__Plan message; /* points into this struct */
    Mq__Precondition preconditions[PLAN_LINES_MAX];
    Mq__Precondition *pointers[PLAN_LINES_MAX];
    char texts[PLAN_LINES_MAX][PLAN_LINE_BYTES];
    char lines[PLAN_LINES_MAX][PLAN_LINE_BYTES];
    char *facts[PLAN_LINES_MAX];
    char hash[20], effect[256], undo[160];
    uint64_t covered;
    bool good; /* every precondition holds */
};

void plan_init(struct plan *p);
/* Adds the value to the hash of the plan. */
void plan_cover(struct plan *p, uint64_t value);
/* name: a literal. At most PLAN_LINES_MAX. */
void plan_precondition(struct plan *p, const char *name, bool ok, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Adds a line about what the operation changes. False: the plan is full. */
bool plan_fact(struct plan *p, const char *format, ...) __attribute__((format(printf, 2, 3)));
void plan_copy(struct plan *to, const struct plan *from);
/* True: carry the plan out. False: the request is answered, with the plan or with a refusal. */
bool plan_agreed(struct request *r, struct plan *p, bool apply, const char *hash);
void plan_finish(struct request *r, struct plan *p, Mq__Outcome outcome, enum status s,
                 const char *text);

#endif
