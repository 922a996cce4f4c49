/* The users that hints named, until a look has compared them. A handle.
 *
 *   hinted_add -> hinted_turn: one look (sweep.h) at all of them -> visit() for each that differs
 *
 * The first hint is followed at once. While looks find nothing, later ones wait for the budget
 * (budget.h). A user is in at most one look in HINTED_REST_MS. Later hints wait together for the
 * next look. A user whose last visit failed is in no look, as in a sweep, but is visited by itself.
 *
 * Where mail is copied, the hints of Dovecot need no look: they get a quick visit. A client sets
 * one flag after the other, so that visit waits until the client pauses.
 *
 * A look that fails is not made again: the next sweep sees the same. */
#ifndef MQ_MAILHOST_MAILBOX_HINTED_H
#define MQ_MAILHOST_MAILBOX_HINTED_H

#include "mailhost/mailbox/budget.h"
#include "mailhost/mailbox/sweep.h"

#define HINTED_LOOK_MS   200u   /* from the start of one look to the next, at least */
#define HINTED_REST_MS   1000u  /* the same for one user */
#define HINTED_PAUSE_MS  1500u  /* after the last flag */
#define HINTED_FLAGS_MS  15000u /* after the first one, at most */
#define HINTED_USERS_MAX 200u   /* in one look */

struct hinted {
    struct visit_world *world; /* borrowed, as the budget */
    struct budget *budget;
    struct list users; /* in the order of their first hint */
    struct sweep look;
    uint32_t looked, differ; /* users of the look under way */
    uint64_t next_look_ms;
    void (*visit)(struct hinted *h, struct feed_user *u); /* once its patience ends */
    void (*done)(struct hinted *h);                       /* a look has ended */
    void *arg;
};

/* visit, done and arg are set by the caller. */
void hinted_init(struct hinted *h, struct visit_world *world, struct roster *roster,
                 struct budget *budget);
void hinted_deinit(struct hinted *h);
void hinted_add(struct hinted *h, struct feed_user *u, enum user_hint hint);
/* To be called often: looks if it is time. */
void hinted_turn(struct hinted *h);
/* Ends a look early. If one was under way, done() follows. */
void hinted_stop(struct hinted *h);
static inline bool hinted_looks(const struct hinted *h)
{
    return h->look.step != SWEEP_IDLE;
}

#endif
