/* The present problems of a feed, as `clusterctl status` shows them. The list is bounded. Pure.
 *
 * A part of the feed raises a problem each time it meets it, and clears it when it is gone. Kind
 * and object name a problem. A problem keeps the time when it was first raised; its parameters are
 * those of the last time. proto/words.c says what each means, and what to do. If the list is full,
 * a new problem replaces a less important one, or is not taken. `more` is set until one is cleared.
 * Problems are raised again while they last, so one that was left out gets in then. */
#ifndef MQ_MAILHOST_BASE_PROBLEM_H
#define MQ_MAILHOST_BASE_PROBLEM_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/words.h"

#define PROBLEMS_MAX        16u
#define PROBLEM_OBJECT_SIZE 256u /* a longer one is cut, also for comparisons */
#define PROBLEM_NAME_SIZE   200u

/* The parameters, in the order of the sentence. A name is borrowed for the call. */
struct problem_facts {
    enum problem_cause cause;
    const char *names[PROBLEM_NAMES_MAX];
    uint64_t numbers[PROBLEM_NUMBERS_MAX];
};

struct problem {
    enum problem_kind kind;
    enum problem_cause cause;
    char object[PROBLEM_OBJECT_SIZE]; /* a user, a Postfix instance, its directory, or empty */
    char names[PROBLEM_NAMES_MAX][PROBLEM_NAME_SIZE];
    uint64_t numbers[PROBLEM_NUMBERS_MAX];
    uint64_t since_ms; /* Unix time */
};

struct problems {
    struct problem items[PROBLEMS_MAX]; /* in the order in which they were raised */
    uint32_t n;
    bool more;        /* the list had no room for some other problems */
    uint64_t version; /* +1 when one comes or goes */
};

/* Zeroed memory is an empty list. now_ms: Unix time. */
void problem_raise(struct problems *t, enum problem_kind kind, const char *object, uint64_t now_ms,
                   const struct problem_facts *facts);
/* false: there is no such problem. */
bool problem_clear(struct problems *t, enum problem_kind kind, const char *object);
/* Does the problem exist, and is its first name another one? Two parts of the feed that can have
 * the same problem with different stores ask this. */
bool problem_names_other(const struct problems *t, enum problem_kind kind, const char *object,
                         const char *name);
/* NULL: not there. */
const struct problem *problem_find(const struct problems *t, enum problem_kind kind,
                                   const char *object);

/* A problem as it is sent. It borrows from that problem. */
struct problem_message {
    Mq__FeedProblem row;
    char *names[PROBLEM_NAMES_MAX];
};
void problem_encode(const struct problem *x, struct problem_message *out);
/* Writes the words that `clusterctl` will show for the problem, for the log. */
void problem_words(enum problem_kind kind, const struct problem_facts *facts, struct words *out);

#endif
