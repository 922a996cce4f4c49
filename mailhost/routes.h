/* Keeps Dovecot's map (mailhost/helper/map.h) equal to the homes (mailhost/copy/homes.h). A handle;
 * one in each feed. It does nothing without [routing] hosts, or before it knows the mode.
 *
 *   routes_touch -> the file of the homes is synced -> the helper writes the small file
 *   -> Dovecot's next second begins: the route is *in force* -> sessions that no longer belong
 *   here are ended (mailhost/helper/drain.h)
 *
 * After a failover the sessions that were passed on to the lost host are ended in the same way.
 * The large file follows once a minute. Then the sessions of all users who live elsewhere are ended
 * again, and the trial is repeated (trial.h). After any failure the same step comes again.
 *
 * No two hosts point at each other, although none waits for another one. A store becomes a home
 * only while its own map denies the user. So each host points to a later home than itself. */
#ifndef MQ_MAILHOST_ROUTES_H
#define MQ_MAILHOST_ROUTES_H

#include "mailhost/copy/homes.h"
#include "mailhost/mailbox/roster.h"
#include "mailhost/process/child.h"
#include "mailhost/silence.h"
#include "mailhost/trial.h"

#define ROUTES_ROUND_MS  60000u
#define ROUTES_AGAIN_MS  2000u  /* after a failure; twice as long after each further one */
#define ROUTES_FAILED_MS 16000u /* at most, after a failed trial */
#define ROUTES_SMALL_MAX 2000u  /* changes; after so many the large file comes earlier */
#define ROUTES_MARGIN_MS 200u   /* for a lookup that is under way when a second ends */
#define ROUTES_DRAIN_MS  100u   /* between two looks at sessions that were ended */
#define ROUTES_COUNT_MS  2000u  /* between two searches for users without a line */
#define ROUTES_SEARCH_MS 250u   /* instead, while the record is asked for them */
#define ROUTES_NEW_MS    30000u /* a new user may have no line for so long */
#define ROUTES_CLAIM_MS  20000u /* it waits so long for a sweep of the partner */
#define ROUTES_FAILURES  2u     /* so many in a row are a problem; one may be a reload */
#define ROUTES_LATE_MS   10000u /* after a change of its route, a hint may be about older mail */

/* A question to the helper that is repeated. */
struct routes_errand {
    struct child child;
    uint64_t again_ms;
    uint64_t version; /* of the routes, when it began */
    unsigned failures;
};

struct routes_claim { /* of a user who has no mail yet */
    struct call call;
    struct feed_user *user;
};

struct routes {
    /* Set by the owner before; borrowed. */
    uv_loop_t *loop;
    const struct feed_config *config;
    struct homes *homes;
    struct roster *roster;
    const uint32_t *sweep;           /* the last one that has named all users; 0: none has */
    const struct store_facts *facts; /* version 0: not known */
    struct problems *problems;
    bool has_claims; /* the cluster has FEATURE_LEVEL_ACCOUNTS; the owner may change it */

    /* Each change of a route or of the mode has a higher version. 0 stands for "none yet". */
    uint64_t version, large_version, small_version;
    uint64_t line;                    /* the file of the homes has all changes up to this line */
    uint64_t large_ms;                /* from then on the large file is in force */
    uint64_t small_ms;                /* the small file waits until then */
    uint64_t covered_version;         /* the small file needs no change up to this one */
    uint64_t round_ms;                /* when the large file is written again */
    uint64_t first_version;           /* has the homes as they were first confirmed */
    uint64_t noted_ms, noted_version; /* of routes_written() */
    enum failover_mode mode;          /* the map is the same in `auto` and `manual` */
    uint64_t mode_version, mode_ms;   /* mode_ms: from then on the written mode is in force */
    struct list changed;              /* users in the small file */
    struct list draining;             /* users who may have sessions here, and should not */
    struct list asked;                /* such users at whom the drainer looks now */
    /* The last user whom a failover has taken from another store. Dovecot may have passed sessions
     * on to that store. NULL: they are ended. */
    const struct home_user *lost_user, *lost_asked;
    const struct route_host *lost_host;
    struct silence silences[ROUTE_HOSTS_MAX];
    uint32_t silent; /* a bit for each of them that lasts */
    struct routes_errand writer, drainer;
    struct routes_claim claims[HOMES_QUESTIONS_MAX];
    struct buffer busy; /* the answer of the drainer */
    struct trial trial; /* a thread has it while `tries` is true */
    struct trial_outcome outcome;
    uv_work_t work;
    enum { TRIAL_UNTRIED, TRIAL_FAILED, TRIAL_ALONE, TRIAL_PASSED } tried; /* ALONE: steps 1, 2 */
    bool tries;
    unsigned trial_failures;
    uint64_t trial_ms, count_ms;
    unsigned searches;  /* that the count under way has begun */
    uint64_t unrouted;  /* users without a line */
    uint64_t opened_ms; /* when a move or a silence last ended; 0: never */
    uint64_t split_ms;  /* when this store last took mail of another home */
    bool stopping;
};

void routes_start(struct routes *r);
/* To be called often. */
void routes_tick(struct routes *r);
/* The memory stays until the loop has run out. */
void routes_stop(struct routes *r);
void routes_deinit(struct routes *r);

/* Call this when the user's home, `closed` or `paused` has changed. */
void routes_touch(struct routes *r, struct home_user *u);
/* Does Dovecot follow the user's last change? Also true on a host that does not route. */
bool routes_in_force(const struct routes *r, const struct home_user *u);
/* Looks for sessions of a user whom the map keeps out, and ends them. */
void routes_drain(struct routes *r, struct home_user *u);
/* Has a look found no session, since the last routes_touch() or routes_drain()? Also true in the
 * mode `observe`. */
bool routes_drained(const struct routes *r, const struct home_user *u);
/* Would the map keep a user out? */
bool routes_can_deny(const struct routes *r);
/* The homes are up to date. The routes learn that by themselves when the record says it. */
void routes_confirm(struct routes *r);
/* Were the homes confirmed since this feed began, and has the map followed them? */
bool routes_current(const struct routes *r);
/* May the mode `manual` begin? */
bool routes_ready(const struct routes *r);
/* Do the files have all that the record had at this time of the loop? Ask until they have. */
bool routes_written(struct routes *r, uint64_t after_ms);
/* A client or a delivery has changed this user's messages. That is split brain if the user lives
 * elsewhere. */
void routes_served(struct routes *r, const char *user);

#endif
