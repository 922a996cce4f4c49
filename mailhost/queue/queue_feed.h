/* One Postfix instance: its queue and its log, reported to the cluster. A handle.
 *
 *   SETTINGS   postconf tells the name of the instance (multi_instance_name, else the last part of
 *              its directory), the name it logs under, and where it logs
 *   LOAD       the lease of the queue, then what the cluster has of it: the position in the log,
 *              the last complete sweep, the open items
 *   WAIT       the log is read. What it says of items that the cluster has is reported. The lease
 *              is kept. The next sweep begins when the log has no more for now, or one interval
 *              late
 *   LISTING    postqueue -j lists the queue. What differs from the cluster's items is reported in
 *              pages. The log waits meanwhile, so that an item is known before the line that ends
 *              it is read
 *   MISSING    the listing has ended completely. What it did not list is reported in pages, and
 *   LAST_PAGE  ends the sweep; back to WAIT
 *   CUT        the listing failed, was cut, or had a malformed line; or the cluster did not take
 *              a page. What was listed before is reported, nothing is missing, and back to WAIT
 *
 * queue_feed_stop() -> STOPPING -> RELEASING -> CLOSING -> stopped() once.
 *
 * One question to the cluster is under way at a time, and postqueue is paused meanwhile. The table
 * must be what the cluster has. When that is not certain (another feed had the lease, a page or an
 * outcome was given up), it is loaded again. What the log has ended stays in the table until sweeps
 * have reported it missing: the cluster may not have taken the log's word, because its time was
 * before the arrival. Nothing is kept on this host. */
#ifndef MQ_MAILHOST_QUEUE_QUEUE_FEED_H
#define MQ_MAILHOST_QUEUE_QUEUE_FEED_H

#include "mailhost/queue/queue_expired.h"
#include "mailhost/queue/queue_log.h"
#include "mailhost/queue/queue_silence.h"
#include "mailhost/queue/queue_table.h"
#include "mailhost/queue/queue_wire.h"
#include "mailhost/cluster/ask.h"
#include "mailhost/base/feed_config.h"
#include "mailhost/base/problem.h"

#define QUEUE_FEED_TICK_MS       100u
#define QUEUE_FEED_POSITION_MS   10000u /* between two reports of a position without events */
#define QUEUE_FEED_READS_MAX     64u    /* pieces of the log in one go */
#define QUEUE_FEED_OUTCOME_TRIES 3u     /* of the same lines, while the cluster refuses them */
#define QUEUE_FEED_GAP_SAID_MS   86400000u
#define QUEUE_GONE_MAX           20000u /* items that wait for the log to say how they ended */
#define QUEUE_INSTANCE_MAX       63u

struct queue_feed;

struct queue_world { /* what all instances share; borrowed */
    uv_loop_t *loop;
    const struct feed_config *config;
    struct uplink *uplink;
    struct problems *problems;
    const char *holder; /* of leases */
    /* Does another instance of this host have the same name? */
    bool (*name_taken)(void *arg, const struct queue_feed *q);
    void *arg;
};

enum queue_step {
    QUEUE_SETTINGS,
    QUEUE_LOAD,
    QUEUE_WAIT,
    QUEUE_LISTING,   /* while a page is reported, postqueue is paused */
    QUEUE_CUT,       /* the listing is incomplete, so no item counts as missing */
    QUEUE_MISSING,   /* the listing was whole */
    QUEUE_LAST_PAGE, /* the last page of missing items is under way */
    QUEUE_STOPPING,  /* waits for the question and the child */
    QUEUE_RELEASING, /* gives the lease back */
    QUEUE_CLOSING
};
enum queue_ask {
    QUEUE_ASK_QUEUE = ASK_OWN,
    QUEUE_ASK_ITEMS,
    QUEUE_ASK_PAGE,
    QUEUE_ASK_OUTCOME,
    QUEUE_ASK_RELEASE
};

struct queue_counters {
    uint64_t sweeps, incomplete, changed, missing, events, deferred, loads;
};

struct queue_tally { /* of a listing */
    uint64_t messages, deferred;
    uint64_t oldest; /* the earliest arrival, in seconds since 1970; 0: none */
    uint64_t end_ms; /* on the loop's clock; 0: it is not complete */
};

struct queue_feed {
    struct queue_world *world;
    char directory[SETTING_ITEM_MAX]; /* of its configuration */
    /* Until postconf has told it: the last part of the directory. */
    char instance[QUEUE_INSTANCE_MAX + 1];
    char user[NAME_MAX_BYTES + 16]; /* "queue/HOST" */
    int64_t owner;                  /* uid of mail_owner; -1: not known */
    char syslog_name[128], log_path[FEED_PATH_MAX];
    bool log_of_syslog; /* syslog writes log_path, and not Postfix itself */
    enum queue_step step;
    bool loaded; /* the table is what the cluster has */
    bool log_open;
    bool quiet; /* the log has nothing more for now */
    uv_timer_t timer;
    uint64_t next_ms; /* of the next sweep, or try */
    struct ask ask;   /* the question under way */
    struct ask_lease lease;
    /* the queue */
    struct queue_table table;
    uint32_t gone_n;           /* entries of the table that are `gone` */
    struct buffer items_after; /* place in the cluster's items */
    uint64_t complete_ms, sweep_ms, sweep_started_ms;
    uint32_t sweep, page; /* number of the sweep (ours); of the next page */
    struct buffer pieces;
    uint32_t pieces_items, pieces_missing, pieces_events;
    uint32_t missing_at;
    struct child child;
    struct postqueue parser;
    size_t rest_at, rest_n; /* of `rest`: output not parsed yet */
    char settings_text[1024];
    size_t settings_n;
    /* the log */
    struct queue_log log;
    struct queue_expired expired;
    struct queue_silence silence;
    char position[QUEUE_LOG_POSITION_MAX], position_sent[QUEUE_LOG_POSITION_MAX];
    char position_done[QUEUE_LOG_POSITION_MAX]; /* from where it is read again if need be */
    uint64_t position_ms;
    uint64_t gaps_said, gap_until_ms; /* gap_until_ms: the problem lasts until then; 0: none */
    unsigned outcome_tries;           /* tries in a row that were given up */
    struct queue_counters counters;
    struct queue_tally listing, listed; /* the one under way, and the last complete one */
    uint8_t rest[CHILD_READ_MAX];
    void (*stopped)(struct queue_feed *q);
    void *arg;
};

/* q is zeroed, with stopped and arg set. directory: of the instance's main.cf. INVALID: it is too
 * long. */
enum status queue_feed_start(struct queue_feed *q, struct queue_world *world,
                             const char *directory);
void queue_feed_stop(struct queue_feed *q);
/* After stopped(). */
void queue_feed_deinit(struct queue_feed *q);
/* A complete sweep was made, and nothing of the log waits. */
bool queue_feed_finished(const struct queue_feed *q);

#endif
