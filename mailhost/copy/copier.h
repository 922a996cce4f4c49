/* Copies the mail of the users who are at home in this store to the store of another site. A
 * handle; one in each feed whose store has a partner.
 *
 *   copier_mark   a message was delivered, or the feed has reported changes -> the user waits
 *   a lane        takes the next user, and makes one run (sender.h)
 *
 * A run brings everything that the copy lacks. So changes during a run lead to one more run, and no
 * change is ever queued by itself. Each user has one run at a time, and rests after a long one for
 * about COPIER_REST times as long as it took: a mailbox with 100,000 messages delays nobody.
 *
 * A user who fails waits longer each time. A run uses the state that the last one returned, and
 * needs only a few round trips then. After any failure the state is forgotten, and the next run
 * compares everything.
 *
 * When the feed starts it does not know what the copy lacks. So each user gets one run. Such long
 * runs always have one lane, and never all, so new mail does not wait for a first copy. Important
 * users go first; otherwise the oldest change does. throttle.h has the limits for all runs.
 *
 * The exit code of a run proves nothing. So the copier also goes through all users, one after the
 * other, and asks the record whether their mail is at another site by now. A user whose mail is not
 * gets a run that compares everything. If that does not help, the user is named in `status`.
 *
 * A first copy leaves HIGHESTMODSEQ of the copy above that of the home. Once Dovecot has rotated
 * the log of the copy's mailbox, each run with a state would fail. So the copier raises the home's.
 *
 * The same check finds that an administrator wants a user repaired (repair.h).
 *
 * Two hosts may have mounted the same storage. So the first run makes an empty folder at home. If
 * the copy sees it, nothing is copied, and `status` says why. Each repair begins so, too.
 *
 * While deletions of a user are held, runs leave them out. When an administrator has released them,
 * the copier finds that in the record, and one run without a state repeats them. */
#ifndef MQ_MAILHOST_COPY_COPIER_H
#define MQ_MAILHOST_COPY_COPIER_H

#include "mailhost/copy/sender.h"
#include "mailhost/copy/throttle.h"
#include "mailhost/cluster/user_record.h"
#include "mailhost/base/feed_config.h"
#include "mailhost/base/problem.h"
#include "proto/net/lookup.h"

#define COPIER_REST             5u
#define COPIER_SHORT_MS         250u /* so much of a run needs no rest */
#define COPIER_SLOW_MS          2000u
#define COPIER_REST_MAX_MS      10000u
#define COPIER_PATIENCE_MIN_MS  1000u
#define COPIER_PATIENCE_MAX_MS  300000u
#define COPIER_REPORT_MS        1500u /* between two runs of a repair, for the record to catch up */
#define COPIER_CHECK_MS         200u  /* from one look at the record to the next */
#define COPIER_HELD_MS          2000u /* the same for users with held deletions */
#define COPIER_SETTLE_MS        30000u /* after a run, for the copy to report what it got */
#define COPIER_DIAL_MS          2000u  /* between two tries to connect */
#define COPIER_STATES_BYTES_MAX (32u * 1024u * 1024u) /* of all users; one without compares all */
#define COPIER_MODSEQ_GAP       50u /* by which the copy may be ahead: Dovecot keeps an old log */
#define COPIER_REPEATS_MAX      4u  /* in a row: the copy may be unable to take a folder's name */
#define COPIER_PROBLEM_FAILURES 3u  /* of one user in a row: one may be a server that restarts */

enum copy_storage { STORAGE_UNKNOWN, STORAGE_APART, STORAGE_SAME }; /* of home and copy */
enum copy_state { COPY_IDLE, COPY_WAITS, COPY_RUNS };
/* In the order of their turns. A LONG run has no state, and may be a first copy. */
enum copy_queue {
    COPY_SHORT_FIRST,
    COPY_SHORT,
    COPY_LONG_FIRST,
    COPY_LONG,
    COPY_UNSURE,
    COPY_QUEUES
};
enum copy_reason { COPY_CHANGED, COPY_UNKNOWN /* not compared since the start */ };

struct copy_user {    /* part of the feed's row of a user; zeroed at first */
    const char *name; /* borrowed */
    enum copy_state state;
    enum copy_reason why;
    bool important;          /* set by the owner */
    uint64_t keeps_until_ms; /* the same: until then the copy deletes nothing */
    uint64_t digest;         /* of the last copier_reported() during its run; 0: none */
    bool awaits_report;      /* the gate has refused its last run, because the record was behind */
    bool slow;               /* its last run took long */
    bool again;              /* changed during its run */
    unsigned failures;
    unsigned repeats; /* runs since the last change, which only the gate has asked for */
    struct list queue;
    uint64_t since_ms;      /* of the oldest change that is not copied; 0: there is none */
    uint64_t not_before_ms; /* of the next run */
    uint64_t copied_ms;     /* the end of the last good run; 0: none yet */
    bool missing;           /* after it the record still had mail that is only here */
    bool held;              /* the last run left out deletions */
    struct list all;        /* copier->all, ->held or ->touched */
    struct buffer dsync;    /* the state of the last run */
    struct repair_progress repair;
    uint64_t verify_ms; /* its last step waits for a look from this time on; 0: it does not */
    enum copy_storage storage;
};

struct copier_lane {
    struct sender sender;
    struct copier *copier;
    struct copy_user *user; /* of the run; NULL: there is none */
    enum copy_queue from;
    struct copy_user *confirmed; /* whose repair `confirm` ends; NULL: it is not under way */
    struct call confirm;
};

struct copier {
    /* Set by the owner before; borrowed. */
    struct loop *loop;
    const struct feed_config *config;
    struct tls_context *const *tls;
    struct problems *problems;
    struct uplink *uplink;
    /* The gate says that the home has lost mail which the record does not know: look again. */
    void (*suspect)(struct copier *c, struct copy_user *u);
    /* A repair is nearly done: look at the user, and then call copier_verified(). */
    void (*verify)(struct copier *c, struct copy_user *u);
    /* Makes of the record's name of a mailbox that of this host's Dovecot, in place. */
    void (*name_here)(struct copier *c, char *name);
    void *arg;
    struct lookup lookup;
    struct list all;           /* every user that was ever marked, the next to be checked first */
    struct list held;          /* those of them with held deletions */
    struct list touched;       /* those to be checked at once */
    struct user_record check;  /* of `checked` */
    struct copy_user *checked; /* NULL: forgotten meanwhile */
    uint64_t check_after_ms, held_after_ms;
    uint64_t only_here, only_there, held_messages; /* of `checked`, as far as the record is read */
    bool settled;        /* its copy has had the time to report the last run */
    struct dsync errand; /* for commands that are no runs */
    bool apart;          /* the two stores are not one storage */
    struct copier_lane *lanes;
    unsigned lanes_n;
    struct list waiting[COPY_QUEUES], resting; /* resting: until not_before_ms */
    uint64_t runs_total;
    struct throttle throttle;
    unsigned next_lane;
    uint64_t states_bytes;
    unsigned tried; /* addresses of the other feed, in this round */
    uint64_t dial_after_ms, lookup_after_ms;
    char unreachable[RELAY_TEXT_MAX + 1]; /* why no lane gets a connection; empty: one has */
    bool stopping;
};

/* NO_MEMORY: nothing is open. */
enum status copier_start(struct copier *c);
void copier_mark(struct copier *c, struct copy_user *u, enum copy_reason why);
/* The feed has reported changes. They need no run if one sees the user as this digest says
 * (dsync_state.h); 0: there is none. */
void copier_reported(struct copier *c, struct copy_user *u, uint64_t digest);
/* The record has all that the user had at this time. */
void copier_verified(struct copier *c, struct copy_user *u, uint64_t at_ms);
/* The partner in the configuration has changed. The owner forgets or marks its users. */
void copier_redial(struct copier *c);
/* An administrator may have ordered something for this user. */
void copier_touch(struct copier *c, struct copy_user *u);
/* The user is gone from this host, or is at home elsewhere. */
void copier_forget(struct copier *c, struct copy_user *u);
/* In each turn of the loop: begins the runs that may begin. */
void copier_turn(struct copier *c);
/* To be called often: for all that waits for a time. */
void copier_tick(struct copier *c);
/* Ends all runs. The memory stays until the loop has run out. */
void copier_stop(struct copier *c);
void copier_deinit(struct copier *c);
/* The owner goes through its users at the end. */
void copy_user_deinit(struct copy_user *u);

#endif
