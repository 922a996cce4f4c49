/* Copies the mail of the users who are at home in this store to the store of another site. A
 * handle; a feed has one for its partner, and one for a third store. schedule.h decides, and this
 * file acts:
 *
 *   a lane    takes the next user, and makes one run (sender.h). throttle.h has the limits for all
 *   a check   reads the record of one user. It also finds that an administrator has ordered a
 *             repair
 *
 * A first copy leaves HIGHESTMODSEQ of the copy above that of the home. Once Dovecot has rotated
 * the log of the copy's mailbox, each run with a state would fail. So a check raises the home's.
 *
 * Two hosts may have mounted the same storage. So the first run makes an empty folder at home. If
 * the copy sees it, nothing is copied, and `status` says why. Each repair begins so, too. */
#ifndef MQ_MAILHOST_COPY_COPIER_H
#define MQ_MAILHOST_COPY_COPIER_H

#include "mailhost/base/problem.h"
#include "mailhost/copy/schedule.h"
#include "mailhost/copy/sender.h"
#include "mailhost/copy/throttle.h"
#include "proto/net/lookup.h"

#define COPIER_DIAL_MS    2000u /* between two tries to connect */
#define COPIER_DIALS_MAX  4u    /* connections that are being opened */
#define COPIER_CHECKS     16u   /* at the same time */
#define COPIER_MODSEQ_GAP 50u   /* the copy may be so far ahead: Dovecot keeps an old log */

struct copier_lane {
    struct sender sender;
    struct copier *copier;
    struct copy_user *user;      /* of the run; NULL: there is none */
    struct copy_user *confirmed; /* `confirm` ends this user's repair; NULL: none is under way */
    struct call confirm;
    unsigned tried; /* that of the copier, when this lane dialled */
};

struct copier_check {
    struct user_record record;
    struct copy_user *user;  /* NULL: the check is free, or its user is forgotten meanwhile */
    struct copy_facts facts; /* as far as the record is read */
};

struct copier {
    /* Set by the owner before; borrowed. */
    struct loop *loop;
    const struct feed_config *config;
    unsigned to;                  /* COPY_PARTNER or COPY_THIRD */
    const struct copier *partner; /* for the third store: the partner's copier; else NULL */
    struct tls_context *const *tls;
    struct problems *problems;
    struct uplink *uplink;
    /* Visit the user soon, and then call copier_looked(). */
    void (*look)(struct copier *c, struct copy_user *u);
    /* Read the user's mail, and note in u->unreadable what Dovecot cannot read. */
    void (*read)(struct copier *c, struct copy_user *u);
    /* Turns the record's name of a mailbox into that of this host's Dovecot, in place. */
    void (*name_here)(struct copier *c, char *name);
    void (*name_inbox)(struct copier *c, struct run *r); /* sets `inbox` and `has_twin` */
    /* As run.replayed. false: the user's repair must wait for the replay. May be NULL. */
    bool (*replayed)(struct copier *c, const char *user, const struct buffer **out);
    void *arg;
    bool orders_repairs; /* for stranded mail; the owner may change it at any time */
    struct schedule schedule;
    struct lookup lookup;
    struct copier_check checks[COPIER_CHECKS];
    struct copier_order {
        struct call call;
        struct copy_user *user;
    } orders[COPIER_CHECKS];
    struct dsync errand;         /* for commands that are no runs */
    struct copy_user *undeleted; /* the errand brings back this user's kept mail; may be NULL */
    uint64_t undeleted_ms;       /* ordered_ms of that order */
    struct copier_lane *lanes;
    unsigned lanes_n;
    struct throttle throttle;
    unsigned tried; /* addresses of the other feed that were tried in this round */
    uint64_t dial_after_ms, lookup_after_ms;
    char unreachable[RELAY_TEXT_MAX + 1]; /* why no lane gets a connection; empty: one has */
    bool stopping;
};

/* NO_MEMORY: nothing is open. */
enum status copier_start(struct copier *c);
/* These five are the events of schedule.h. */
void copier_wake(struct copier *c, struct copy_user *u);
void copier_mark(struct copier *c, struct copy_user *u, enum copy_reason why);
void copier_reported(struct copier *c, struct copy_user *u, enum copy_reason why, uint64_t digest);
void copier_resumed(struct copier *c, struct copy_user *u);
void copier_looked(struct copier *c, struct copy_user *u, uint64_t clean_ms, bool lost);
/* Call this when its store in the configuration has changed. The owner forgets or marks the
 * users. */
void copier_redial(struct copier *c);
/* An administrator may have ordered something for this user. */
void copier_touch(struct copier *c, struct copy_user *u);
/* The user is gone from this host, or is at home elsewhere. */
void copier_forget(struct copier *c, struct copy_user *u);
/* In each turn of the loop: begins the runs and the checks that may begin. */
void copier_turn(struct copier *c);
/* To be called often. It handles all timeouts. */
void copier_tick(struct copier *c);
/* Ends all runs. The memory stays until the loop has run out. */
void copier_stop(struct copier *c);
void copier_deinit(struct copier *c);
/* The owner calls this for each user at the end. */
void copy_user_deinit(struct copy_user *u);

#endif
