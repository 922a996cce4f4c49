/* Makes this store the home of users, when an administrator wants it (`clusterctl failover`, or a
 * switchover whose old home has released the user). A handle; one in each feed. homes.h knows who
 * waits, and takeover_plan.h has the steps of one user.
 *
 * The users whose mail was copied last come first, because they are probably at work.
 *
 * Most users under way wait for the cluster. Only a few at a time use Dovecot. For these steps a
 * user borrows a lane, which has the processes.
 *
 * After any failure the user's turn comes again, from the beginning. Each step may be repeated. The
 * pause before that doubles from TAKEOVER_MS to TAKEOVER_MS_MAX, and delays no other user. */
#ifndef MQ_MAILHOST_TAKEOVER_H
#define MQ_MAILHOST_TAKEOVER_H

#include "mailhost/accounts.h"
#include "mailhost/copy/gate.h"
#include "mailhost/copy/homes.h"
#include "mailhost/dovecot/listing.h"
#include "mailhost/routes.h"
#include "mailhost/shadow/shadows.h"
#include "mailhost/takeover_plan.h"

#define TAKEOVER_MS               2000u
#define TAKEOVER_MS_MAX           30000u
#define TAKEOVER_USERS            64u /* at the same time */
#define TAKEOVER_LANES            8u
#define TAKEOVER_LOOKS_MAX        256u /* at waiting users, in one tick */
#define TAKEOVER_PROBLEM_FAILURES 3u   /* so many of one user in a row; one may be an election */

struct takeover_box {
    struct uuid guid;
    uint32_t uidnext, others_uidnext;
    uint64_t modseq, others_modseq;
    char *name;
};

struct takeover;

struct takeover_lane {
    struct takeover_user *user; /* NULL: the lane is free */
    struct child child;
    struct listing listing;
    struct dsync dsync;
};

struct takeover_user {
    struct takeover *takeover;
    struct home_user *user; /* borrowed; NULL: this slot is free */
    uint64_t generation;    /* of the new home */
    struct takeover_facts facts;
    enum status status;   /* of the step */
    uint64_t complete_ms; /* of the old home, before the record was read */
    uint64_t look_ms;     /* CLOSES waits for a look at the account from then on; or 0 */
    uint64_t check_ms;    /* until then it also waits for homes_checked() */
    bool unknown;         /* Dovecot has no such user */
    bool lacks;           /* this store lacks some mail of the old home */
    struct uuid inbox;    /* of the old home; or zero */
    struct uuid wanted;   /* the INBOX of which a former name may have more mail here; or zero */
    uint32_t uidvalidity; /* new folders must get a higher one */
    struct takeover_box *boxes;
    struct takeover_lane *lane; /* NULL: it has none */
    struct list wait;           /* takeover->waiting */
    struct user_record record;
    bool awaits_visit; /* CONFIRMS has not begun yet */
    struct call confirm;
};

struct takeover {
    /* Set by the owner before; borrowed. */
    uv_loop_t *loop;
    const struct feed_config *config;
    struct uplink *uplink;
    struct gate *gate;
    struct homes *homes;
    struct accounts *accounts;
    const struct routes *routes;
    struct roster *roster;
    struct problems *problems;
    struct shadows *shadows; /* NULL: there are none */
    void (*taken)(struct takeover *t, const char *user);
    void *arg;
    const struct home_user *named; /* the user in PROBLEM_TAKEOVER; NULL: no such problem */
    enum problem_cause cause;
    bool stopping;
    struct takeover_user *users; /* NULL: nobody has ever moved here */
    struct takeover_lane *lanes;
    struct list waiting; /* users who wait for a lane */
    unsigned waiting_n;
    uint64_t sorted_n; /* users who were moving here at the last tick */
};

/* To be called often. */
void takeover_tick(struct takeover *t);
/* A visit of this user has ended. */
void takeover_visited(struct takeover *t, const char *user);
/* The memory stays until the loop has run out. */
void takeover_stop(struct takeover *t);
void takeover_deinit(struct takeover *t);

#endif
