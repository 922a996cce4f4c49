/* Gives Postfix the mail that was lost with a host or a store. A handle; replay_plan.h decides for
 * each recipient.
 *
 *   an order     takes over the waiting shadows of the partner
 *   a loss       of a user's store (spool_lose) brings up the delivered shadows of both hosts
 *   a pass       goes through the spool, and finds the shadows with work
 *   a load       reads the recipients of such a shadow, once
 *   a look       searches one user's mailboxes for many queue IDs (mailhost/helper/received.h)
 *   a lane       gives one message to Postfix (inject.h), and waits until that is synced
 *   a check      is a look for replayed messages. It waits while other work is left
 *
 * Important users go first, and then the oldest mail. The backlog stays in the spool: Postfix has
 * at most REPLAY_QUEUED_MAX replayed messages that it has not tried yet. After a failure the shadow
 * stays, and has another turn. After a crash the notes say what is left. */
#ifndef MQ_MAILHOST_SHADOW_REPLAY_H
#define MQ_MAILHOST_SHADOW_REPLAY_H

#include "mailhost/copy/homes.h"
#include "mailhost/dovecot/dsync.h"
#include "mailhost/shadow/inject.h"
#include "mailhost/shadow/local_domains.h"
#include "mailhost/shadow/replay_plan.h"

#define REPLAY_LANES      4u
#define REPLAY_LOOKERS    4u
#define REPLAY_QUEUED_MAX 100u
#define REPLAY_AGAIN_MS   5000u
#define REPLAY_REST_MS    1000u  /* when Postfix or Dovecot does not answer */
#define REPLAY_ASK_MS     60000u /* whether an absent account is still in the record */
#define REPLAY_LOADS_MAX  2048u  /* in one thread */
#define REPLAY_DOMAINS    64u

struct replay_lane {
    struct replay *replay;
    struct shadow *shadow; /* NULL: the thread does not run */
    uint64_t line;         /* of the notes */
    uv_work_t work;
    struct inject inject;
};

struct replay_looker {
    struct dsync dsync;
    struct replay *replay;
    const struct home_user *user; /* NULL: it is free */
    struct buffer shadows;        /* pointers */
    uint64_t again_ms;
};

struct replay {
    /* Set by the owner before; borrowed. */
    struct spool *spool;
    struct homes *homes;
    struct door *door;
    /* Can the user get a replay now? restored: this store had lost the user's mail, and must have
     * got it back from the copy. */
    bool (*takes_mail)(struct replay *r, const struct home_user *u, bool restored);

    struct local_domains local; /* the owner renews it */
    uint64_t ordered_ms;        /* loop time; the homes must have been read since then */
    uint64_t announced;         /* the last order whose shadows are all read, and noted as taken */
    uint64_t line;              /* the notes have that order when they have synced this line */
    struct list first, rest, checks; /* shadows that can go on now */
    uint64_t passes, passed_version;
    uint64_t left, total, unloaded;
    uint64_t rest_ms;
    char failed_id[QUEUE_ID_SIZE], failed_why[PROBLEM_NAME_SIZE];
    char queued[REPLAY_QUEUED_MAX][QUEUE_ID_SIZE];
    unsigned queued_n, running;
    char domains[REPLAY_DOMAINS][SETTING_ITEM_MAX]; /* to which Postfix has delivered */
    struct replay_lane lanes[REPLAY_LANES];
    struct replay_looker *lookers; /* NULL: there has been no look yet */
    struct {
        uv_work_t work;
        unsigned n; /* 0: the thread does not run */
        struct shadow *shadows[REPLAY_LOADS_MAX];
        struct buffer addresses[REPLAY_LOADS_MAX];
        enum status status[REPLAY_LOADS_MAX];
    } load;
    bool stopping;
    atomic_bool canceled;
};

void replay_start(struct replay *r);
/* Follows this order for the partner's store. false: it has done so before. */
bool replay_order(struct replay *r, struct queue_order order, uint64_t protected_ms);
/* To be called twice a second, before spool_sweep(). */
void replay_pass(struct replay *r);
/* In each turn of the loop. */
void replay_turn(struct replay *r);
/* As in shadow_fate(). */
uint64_t replay_counted_ms(struct replay *r, struct shadow *x);
/* Has all work of the last order and of each loss ended? */
bool replay_has_ended(const struct replay *r);
/* May mail still be replayed for this user? Stranded mail must wait until then. */
bool replay_is_due(struct replay *r, const char *user);
/* Set `stopping` first, and wait for `running` to be 0: a lane that is cut off may double its
 * message. The memory stays until the loop has run out. */
void replay_close(struct replay *r);
void replay_deinit(struct replay *r);

#endif
