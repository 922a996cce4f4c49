/* Gives the users of a switchover to their next home, and loses nothing. A handle; one in each
 * feed. homes.h knows who waits, and handover_plan.h has the steps of one user.
 *
 * Only some users are under way at a time, because each of them has no mail meanwhile. A user
 * whose steps fail is served here again, and has a later turn. `status` then names the user.
 *
 * In the mode `observe` there is no map. The operator has ended logins and deliveries instead. */
#ifndef MQ_MAILHOST_HANDOVER_H
#define MQ_MAILHOST_HANDOVER_H

#include "mailhost/handover_plan.h"
#include "mailhost/mailbox/visit.h"
#include "mailhost/routes.h"

#define HANDOVER_LOOKS_MAX    256u   /* at waiting users, in one tick */
#define HANDOVER_ASK_MS       200u   /* between two questions to the record about one user */
#define HANDOVER_PREPARE_MS   30000u /* until the map denies the user */
#define HANDOVER_PAUSE_MS     30000u /* from then until the user is released */
#define HANDOVER_WAIT_MS      30000u /* from then until the next home has confirmed */
#define HANDOVER_AGAIN_MS     10000u /* after a failure; twice as long after each further one */
#define HANDOVER_AGAIN_MAX_MS 600000u

struct handover;

struct handover_user {
    struct handover *handover;
    struct home_user *home; /* borrowed; NULL: this slot is free */
    struct feed_user *user; /* borrowed; NULL: no sweep has named the user yet */
    uint64_t generation;    /* of the next home */
    unsigned to;            /* COPY_PARTNER or COPY_THIRD */
    struct handover_facts facts;
    uint64_t step_ms, late_ms, ask_ms, paused_ms;
    uint64_t copied_ms; /* of the copier, when the step began */
    uint32_t sessions;  /* that the drainer had found when COPIES began */
    enum handover_match match;
    struct user_record record;
    struct call command;
};

struct handover {
    /* Set by the owner before; borrowed. */
    uv_loop_t *loop;
    const struct feed_config *config;
    struct uplink *uplink;
    struct homes *homes;
    struct routes *routes;
    struct roster *roster;
    struct copier *copiers; /* COPIES of them */
    struct problems *problems;
    /* Visit the user at once, and then call handover_visited(). */
    void (*look)(struct handover *h, struct feed_user *u);
    void *arg;
    struct handover_user users[HANDOVER_USERS];
    struct handover_pace pace;
    const struct home_user *named; /* the user in PROBLEM_HANDOVER; NULL: no such problem */
    enum problem_cause cause;
};

/* To be called often, while the feed runs. */
void handover_tick(struct handover *h);
/* To be called after each visit, of any user. */
void handover_visited(struct handover *h, const struct feed_user *u, const struct visit *v);

#endif
