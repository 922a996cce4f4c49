/* Whether a replica can do a leader's work: its log, its apply thread, its disk space, its db
 * and its clock must be in order.
 *
 * With each tick the shard describes what it sees -> fitness_look() names what hinders it -> every
 * message tells the peers -> a leader that is hindered hands over to a member that is not. A member
 * that was hindered a moment ago is taken only when there is no better one. That quiet time doubles
 * with each hindrance, so that leadership does not move back and forth between two slow disks. */
#ifndef MQ_RAFT_RULES_FITNESS_H
#define MQ_RAFT_RULES_FITNESS_H

#include <stdbool.h>
#include <stdint.h>

#include "raft/rules/move.h"

#define FITNESS_QUIET_MS       3000u
#define FITNESS_QUIET_MS_MAX   600000u
#define FITNESS_FORGET_MS      3600000u /* after so long the quiet time begins anew */
#define FITNESS_APPLY_TIMEOUTS 2u       /* election timeouts without progress */

struct fitness_view {
    bool lost;
    uint64_t full_ms;  /* for how long there has been no space; 0 = there is */
    uint64_t log_ms;   /* for how long the oldest write of the log has waited */
    uint64_t apply_ms; /* for how long apply has not moved although it should */
    bool clock_off;
    uint32_t election_timeout_ms;
};

struct fitness {
    enum handover now;  /* what hinders it */
    uint64_t since_ms;  /* of now */
    bool log_hangs;     /* so no vote can be recorded, whatever `now` is */
    uint64_t ended_ms;  /* when the last hindrance ended; 0 = there was none */
    uint64_t quiet_ms;  /* the quiet time after ended_ms */
    uint64_t looked_ms; /* of the last fitness_look() */
};

/* How well a member could lead. */
enum fitness_grade { FITNESS_GOOD = 0, FITNESS_QUIET, FITNESS_HINDERED };

void fitness_look(struct fitness *f, const struct fitness_view *v, uint64_t now_ms);
enum fitness_grade fitness_grade(const struct fitness *f, uint64_t now_ms);
/* The worst grade of a successor that a leader with this hindrance accepts. */
enum fitness_grade fitness_successor(const struct fitness *f, uint64_t now_ms,
                                     uint32_t election_timeout_ms);
/* Returns a literal that ends the sentence "it hands over: ...". */
const char *handover_text(enum handover why);

#endif
