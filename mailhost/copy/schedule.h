/* Decides whose mail the copier (copier.h) copies next, and what follows from each event. Pure: the
 * caller passes the time, and carries out the `struct schedule_step` that it gets back.
 *
 *   schedule_mark -> the user waits -> schedule_next_run -> schedule_ended
 *
 * A run brings everything that the copy lacks. So changes during a run lead to one more run, and no
 * change is ever queued by itself. New mail goes at once. Other changes wait SCHEDULE_FLAGS_MS, and
 * share a run. Each user has one run at a time, and rests after a long one for about SCHEDULE_REST
 * times as long as it took: a mailbox with 100,000 messages delays nobody.
 *
 * A run uses the state that the last one returned, and needs only a few round trips then. A run
 * that fails half way spoils the state, and the next one compares everything. A user who fails
 * waits longer each time, but new mail shortens that.
 *
 * When the feed starts, each user gets one run unless the copy is known to have all
 * (mailhost/resume.h). Such long runs always have one lane, and at most a quarter of all (see
 * SCHEDULE_LONG_MIN), so new mail does not wait for a first copy. Important users go first;
 * otherwise the oldest change does.
 *
 * The exit code of a run proves nothing. So a *check* reads the user's record some time after each
 * run, and all users have one in turn. Mail that the copy still lacks gets a run that compares
 * everything. If that does not help, the user is named in `status`.
 *
 * A third store has a schedule of its own. Dovecot locks a mailbox while it copies it, so a slow or
 * dead link to that store could delay the partner. Therefore a run to the third store yields when
 * the user's run to the partner has waited SCHEDULE_YIELD_MS for Dovecot. That is no failure.
 *
 * No run deletes anything. A check finds what the home has deleted, and these steps follow:
 *
 *   LOOKS    A visit begins, and finds that the user has lost nothing more. So the record has all
 *            that the user had gained before these deletions
 *   LOOKED   A second check notes the time of the record
 *   DUE      The next run asks the copy to follow (prune.h). The copy may have to wait. Then a
 *            later run asks again */
#ifndef MQ_MAILHOST_COPY_SCHEDULE_H
#define MQ_MAILHOST_COPY_SCHEDULE_H

#include "base/list.h"
#include "mailhost/copy/run.h"

#define SCHEDULE_FLAGS_MS         1000u
#define SCHEDULE_REST             5u
#define SCHEDULE_SHORT_MS         250u /* a run of this length needs no rest */
#define SCHEDULE_SLOW_MS          2000u
#define SCHEDULE_REST_MAX_MS      10000u
#define SCHEDULE_PATIENCE_MIN_MS  1000u
#define SCHEDULE_PATIENCE_MAIL_MS 5000u /* at most, after a failure, when new mail has come */
#define SCHEDULE_PATIENCE_MAX_MS  300000u
#define SCHEDULE_REPORT_MS        1500u   /* for the record to catch up with a run, at first */
#define SCHEDULE_SETTLE_MS        30000u  /* after so long the record is not expected to catch up */
#define SCHEDULE_CHECK_MS         200u    /* from one check in turn to the next */
#define SCHEDULE_HELD_MS          3000u   /* between the checks of a user with held deletions */
#define SCHEDULE_ORDER_MS         600000u /* between two repairs that the feed orders itself */
#define SCHEDULE_YIELD_MS         1000u   /* the third store may keep the partner waiting so long */
#define SCHEDULE_LONG_MIN         3u      /* lanes for long runs, if a quarter of all is less */
#define SCHEDULE_REPEATS_MAX      4u /* in a row: the copy may be unable to take a folder's name */
#define SCHEDULE_READ_FAILURES    2u /* in a row: a message may be unreadable */
#define SCHEDULE_PROBLEM_FAILURES 3u /* of one user in a row: one may be a server that restarts */

enum copy_storage { STORAGE_UNKNOWN, STORAGE_APART, STORAGE_SAME }; /* of home and copy */
enum copy_state { COPY_IDLE, COPY_WAITS, COPY_RUNS };
enum copy_deletions { DELETIONS_NONE, DELETIONS_LOOKS, DELETIONS_LOOKED, DELETIONS_DUE };
/* In the order of their turns. A LONG run has no state, and may be a first copy. */
enum copy_queue {
    COPY_SHORT_FIRST,
    COPY_SHORT,
    COPY_SHORT_FLAGS,
    COPY_LONG_FIRST,
    COPY_LONG,
    COPY_UNSURE,
    COPY_QUEUES
};
enum copy_reason { /* the most urgent first */
                   COPY_CHANGED,
                   COPY_FLAGS,  /* or anything else that brings no mail */
                   COPY_UNKNOWN /* not compared since the start */
};

struct copy_user {    /* part of the feed's row of a user; zeroed at first */
    const char *name; /* borrowed */
    /* Each user has one of these for each copy. That of the third store points to the other. */
    const struct copy_user *partner;
    bool has_folders;     /* set by the owner: its last visit found all mailboxes of the record */
    bool important;       /* set by the owner */
    struct uuid restored; /* the last INBOX that a repair has asked the copy for */
    /* Runs: */
    enum copy_state state;
    enum copy_reason why; /* while it runs: that of the next run, if `again` */
    bool again;           /* the user has changed during its run */
    bool mail_waits;      /* new mail has come, and a repair delays its run */
    bool slow;            /* its last run took long */
    uint64_t digest;      /* of the last schedule_reported() during its run; 0: none */
    unsigned failures;
    unsigned repeats; /* runs since the last change, which only the gate has asked for */
    struct list queue;
    uint64_t behind_ms;     /* since when a change waits for a good run; 0: none does */
    uint64_t agreed_ms;     /* set by the owner: when the gate let the last run begin; 0: not yet */
    uint64_t ended_ms;      /* of the last run */
    uint64_t failed_ms;     /* the end of the first of the `failures` */
    uint64_t looked_ms;     /* the start of the last visit that reported all */
    uint64_t rest_until_ms; /* after the last run */
    uint64_t due_ms;        /* of the next run */
    uint64_t copied_ms;     /* the end of the last good run; 0: none yet */
    struct buffer dsync;    /* the state of the last run */
    enum copy_storage storage;
    struct buffer unreadable; /* set by the owner; see struct run */
    /* Checks: */
    struct list checks;
    uint64_t check_ms;    /* of the next one; 0: in turn */
    unsigned comparisons; /* runs in a row after which the copy still lacked mail */
    uint64_t compared_ms; /* when the last such run was ordered, or the one before ended */
    /* Deletions: */
    enum copy_deletions deletions;
    struct prune_bounds bounds;
    unsigned prunes;   /* tries since the copy last had nothing to delete */
    uint64_t prune_ms; /* of the next step: a visit, a check or a run counts from this time on */
    bool not_kept;     /* the last try ended with MAIL_END_NOT_KEPT */
    /* Repairs: */
    struct repair_progress repair;
    unsigned repair_failures; /* in a row */
    unsigned vain_runs;       /* in a row, that the repair has had to repeat */
    uint64_t repair_ms;       /* after many failures, runs do not repair until then */
    uint64_t undeleted_ms;    /* ordered_ms of the last undelete whose part in this store is done */
    uint64_t undelete_ms;     /* after a failure of that part: when it is tried again */
    uint64_t ordered_ms;      /* when this feed last ordered a repair; 0: never */
    uint64_t verify_ms; /* the last step waits for a visit from this time on; 0: it does not */
};

struct schedule {
    struct list waiting[COPY_QUEUES], resting; /* resting: until due_ms */
    struct list in_turn, timed;                /* all users, for their checks */
    uint64_t in_turn_ms;                       /* of the next check in turn */
    unsigned runs, long_runs;                  /* under way */
    uint64_t runs_total;
    bool apart; /* a probe has shown that the two stores are not one storage */
};

/* What a check has found in the record. */
struct copy_facts {
    const char *home, *copy, *third; /* stores; borrowed */
    unsigned to;                     /* COPY_PARTNER or COPY_THIRD. All else is zero at first */
    uint64_t began_ms;               /* by our clock */
    uint64_t record_ms;              /* replicated time of the first page */
    bool elsewhere;                  /* the record has another home of the user */
    bool held;                      /* deletions wait for an administrator, or for the other copy */
    bool lacks;                     /* the copy has lacked mail for SCHEDULE_SETTLE_MS */
    bool surplus;                   /* the copy has mail that the home has deleted */
    bool strays, old_strays;        /* it has mail that the home never reported; old: for long */
    bool diverged;                  /* it has other mail than the home under one UID */
    struct repair_progress ordered; /* by an administrator */
};

enum schedule_problem { PROBLEM_STAYS, PROBLEM_ENDS, PROBLEM_BEGINS };

struct schedule_step { /* what the caller has to do */
    bool look;         /* visit the user, and then call schedule_looked() */
    bool undelete;     /* bring back what this store has kept, and call schedule_undeleted() */
    bool read;         /* a message may be unreadable, or a refill waits for the scrub */
    bool confirm;      /* tell the record that the repair is done */
    bool order;        /* a repair would bring stranded mail home */
    enum schedule_problem problem;
    enum mail_end cause; /* of a new problem; DONE: runs succeed, but the copy lacks mail */
};

void schedule_init(struct schedule *s);

/* ---- events ---- */

void schedule_mark(struct schedule *s, struct copy_user *u, enum copy_reason why, uint64_t now_ms);
/* The user's rest or patience ends, and a run follows. */
void schedule_wake(struct schedule *s, struct copy_user *u, uint64_t now_ms);
/* The feed has reported changes. They need no run if one sees the user as this digest says
 * (dsync_state.h); 0: there is none. */
void schedule_reported(struct schedule *s, struct copy_user *u, enum copy_reason why,
                       uint64_t digest, uint64_t now_ms);
/* The copy had all of this user when the feed started. That counts as a run. */
void schedule_resumed(struct schedule *s, struct copy_user *u, uint64_t now_ms);
/* Has a run brought all that the feed has reported? */
bool schedule_is_copied(const struct copy_user *u);
/* A visit has ended. clean_ms: the record has all that the user had then. lost: the visit has found
 * messages gone. */
struct schedule_step schedule_looked(struct schedule *s, struct copy_user *u, uint64_t clean_ms,
                                     bool lost, uint64_t now_ms);
/* The user's next check is at this time at the latest. */
void schedule_check_at(struct schedule *s, struct copy_user *u, uint64_t at_ms);
/* The gate has agreed to a run with a probe, so the copy does not see it. */
void schedule_apart(struct schedule *s, struct copy_user *u);
/* state: what the run has returned; taken if it is of use. */
struct schedule_step schedule_ended(struct schedule *s, struct copy_user *u, const struct run *r,
                                    struct buffer *state, uint64_t now_ms);
/* A home may have kept mail from its time as a copy. That comes back first, and needs no
 * partner. */
struct schedule_step schedule_undeleted(struct schedule *s, struct copy_user *u,
                                        uint64_t ordered_ms, bool done, uint64_t now_ms);
void schedule_take_page(struct copy_facts *f, const Mq__QueryResult *page);
/* Must this run to the third store end, or not begin? */
bool schedule_must_yield(const struct copy_user *u, const struct run *r, uint64_t now_ms);
/* f: NULL if the record has not answered. */
struct schedule_step schedule_checked(struct schedule *s, struct copy_user *u,
                                      const struct copy_facts *f, uint64_t now_ms);
/* The user is gone from this host, or is at home elsewhere. A run under way still ends. */
void schedule_forget(struct copy_user *u);
/* The user's next run compares everything. */
void schedule_forget_state(struct copy_user *u);

/* ---- what comes next ---- */

/* To be called often, and before schedule_has_run() and schedule_next_run(). */
void schedule_tick(struct schedule *s, uint64_t now_ms);
bool schedule_has_run(const struct schedule *s, unsigned runs_max);
/* Call this only if schedule_has_run(). With out_run->probes, the caller fills in the probe. */
struct copy_user *schedule_next_run(struct schedule *s, unsigned runs_max, uint64_t now_ms,
                                    struct run *out_run);
/* NULL: no check is due. */
struct copy_user *schedule_next_check(struct schedule *s, uint64_t now_ms);

#endif
