/* The steps by which the home gives up one user in a switchover. Pure; handover.h carries them out.
 *
 *   PREPARES  a run to the next home, so that little is left to copy
 *   JUDGES    the record: nothing keeps the two stores from becoming equal
 *             From here on the map denies the user:
 *   DRAINS    the user has no session and no delivery in this store
 *   LOOKS     a visit reports all that has changed
 *   COPIES    a run brings the rest, also what the record does not know, such as Sieve scripts
 *   COMPARES  the record: the next home has reported all mail, and followed all deletions
 *             A slow login may have passed the map before it changed. So DRAINS and LOOKS come
 *             again, until they find nothing.
 *   CLOSES    the file of the homes says that this store serves the user no more, and is synced
 *   RELEASES  the record lets the next home take the user over (takeover_plan.h)
 *   WAITS     for that
 *
 * An absent user needs only DRAINS and LOOKS before CLOSES.
 *
 * Before CLOSES the feed may serve the user again at any time. After it, only a higher generation
 * in the record allows that. RECLAIMS asks for one, if the next home takes too long. */
#ifndef MQ_MAILHOST_HANDOVER_PLAN_H
#define MQ_MAILHOST_HANDOVER_PLAN_H

#include <stdbool.h>

#include "proto/api.pb-c.h"

#define HANDOVER_USERS_MIN 4u /* at the same time */
#define HANDOVER_USERS     64u
#define HANDOVER_GOOD_MS   3000u /* of a pause, from DRAINS to the new home */

enum handover_step {
    HANDOVER_IDLE,
    HANDOVER_PREPARES,
    HANDOVER_JUDGES,
    HANDOVER_DRAINS,
    HANDOVER_LOOKS,
    HANDOVER_COPIES,
    HANDOVER_COMPARES,
    HANDOVER_CLOSES,
    HANDOVER_RELEASES,
    HANDOVER_WAITS,
    HANDOVER_RECLAIMS,
    /* The ends. */
    HANDOVER_OVER, /* the user has another home, or the record has another order */
    HANDOVER_FAILED
};

struct handover_facts {
    enum handover_step step;
    bool done;     /* the step has reached its aim */
    bool late;     /* the step has taken too long, or cannot reach its aim */
    bool changed;  /* a session or a change was seen since COPIES began, or it has not begun */
    bool absent;   /* the record says so */
    bool unserved; /* the last visit has found no such user, or the map has never let it in */
    bool closed;   /* the file of the homes says so */
    bool over;
};

/* From good to bad. */
enum handover_match {
    MATCH_EQUAL,
    MATCH_LAGS,   /* the feeds make the stores equal by themselves */
    MATCH_DIFFERS /* that may need a repair */
};

/* On busy hosts the users who move at the same time wait for each other. So their number grows only
 * while the pauses stay short, or near the shortest one that this link and these hosts have had. */
struct handover_pace { /* zeroed at first */
    unsigned more;     /* users at a time, beyond HANDOVER_USERS_MIN */
    uint64_t best_ms;
};

/* A user has moved with this pause. */
void handover_pace_note(struct handover_pace *p, uint64_t pause_ms);
/* Returns f->step while that step is not finished. */
enum handover_step handover_plan(const struct handover_facts *f);
/* How the store `next` compares with the store `home`, in one page of the user's mailboxes. A
 * message that the home cannot read does not count. */
enum handover_match handover_match(const Mq__QueryResult *page, const char *home, const char *next);

#endif
