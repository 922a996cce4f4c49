/* mailfeed reports the mailboxes of this host's users and its mail queues (queue_set.h) to the
 * cluster. A handle that owns everything of the process.
 *
 *   sweep, every interval -> users with changes -> visits -> reports
 *   hints -> one look at the users that they name (hinted.h) -> users with changes
 *
 * At most imap_children_max visits run at a time, and one of each user. The next visit sees what
 * changes meanwhile. A user whose visit failed waits for the next sweep, longer each time, in a
 * lane of its own (turn.h), so that the others do not wait for it. Signs of recovery (sweep.h) and
 * `clusterctl mailbox touch` end its waiting. When another feed holds the lease of a user, the feed
 * tries again after a while. After any crash the cluster's cursors say where to go on. This host
 * keeps only its cluster, its partner, the homes (mailhost/copy/homes.h), and what spares runs
 * after a restart (resume.h).
 *
 * SIGTERM and SIGINT end the feed: it begins no new visit, gives those under way FEED_STOP_MS,
 * releases its leases, and closes the connection. With `once` it ends after one sweep and all its
 * visits; exit code 1 means that a user could not be reported. */
#ifndef MQ_MAILHOST_FEED_H
#define MQ_MAILHOST_FEED_H

#include "mailhost/copy/gate.h"
#include "mailhost/facts.h"
#include "mailhost/feed_status.h"
#include "mailhost/handover.h"
#include "mailhost/lease/lease.h"
#include "mailhost/mailbox/former.h"
#include "mailhost/mailbox/hinted.h"
#include "mailhost/dovecot/hints.h"
#include "mailhost/mailbox/position.h"
#include "mailhost/mailbox/readback.h"
#include "mailhost/mailbox/stuck.h"
#include "mailhost/mailbox/sweep.h"
#include "mailhost/mailbox/turn.h"
#include "mailhost/probe.h"
#include "mailhost/queue/queue_set.h"
#include "mailhost/reclaim.h"
#include "mailhost/resume.h"
#include "mailhost/retry.h"
#include "mailhost/serving.h"
#include "mailhost/takeover.h"
#include "proto/net/loop.h"
#include "proto/net/connection.h"

#define FEED_STOP_MS         5000u
#define FEED_RELEASE_MS      2000u
#define FEED_RELEASES_MAX    1000u
#define FEED_BACKLOG_PART    4u /* a quarter of the slots; see backlog_is_next() */
#define FEED_AGAIN_MS        200u
#define FEED_AGAIN_MAX_MS    5000u
#define FEED_DOVECOT_MS      1000u /* between two tries while Dovecot does not answer */
#define FEED_REST_MIN_MS     100u  /* from the end of a sweep to the next */
#define FEED_QUICK_MS        200u  /* until a quick visit; the copying goes first */
#define FEED_MISLED_MAX      2u
#define FEED_ONCE_TRIES      3u
#define FEED_LISTEN_MS       5000u /* between two tries to open the copy port */
#define FEED_NOTIFY_MS       2000u
#define FEED_NOTIFY_TEXT_MAX 300u
/* So many failures of one user in a row are a problem. One may be a server that restarts. */
#define FEED_PROBLEM_FAILURES 2u

struct feed;

enum feed_state {
    FEED_RUNS,
    FEED_STOPPING,  /* no new visit begins; the running ones finish */
    FEED_RELEASING, /* the feed gives its leases back */
    FEED_CLOSING
};

struct feed_slot {
    struct visit visit;
    struct dsync dovecot; /* for quick visits, once the copier has started */
    struct feed *feed;
    bool used, of_backlog;
    enum turn_lane lane;
};

struct feed {
    uv_loop_t *loop;
    struct loop *connections; /* the same, for connections with other feeds */
    struct feed_config config;
    struct tls_context *tls; /* for new connections; NULL without TLS nodes */
    struct uplink uplink;
    struct visit_world world;
    struct roster roster;
    struct sweep sweep;
    struct facts facts;
    struct hints hints;
    struct hinted hinted;
    struct budget budget;
    struct stuck stuck;
    struct queue_set queues;
    struct copy_target dialled[COPIES]; /* config.copies, as the copiers know them */
    struct homes homes;
    struct accounts accounts;
    uint32_t level;           /* the feature level of the cluster; 0: not known yet */
    uint64_t listen_again_ms; /* the gate does not listen yet */
    /* The last sweep that began early, because the partner named a user whom we do not know. */
    uint64_t early_sweep_ms;
    uint32_t early_sweep_users;
    struct dsync stamper; /* for sweeps, once the copier has started */
    struct resume resume;
    struct copier copiers[COPIES];
    struct gate gate;
    struct readback readback;
    struct routes routes;
    struct lease lease;
    struct probes probes;
    struct serving serving;
    struct takeover takeover;
    struct handover handover;
    struct reclaim reclaim;
    struct retry retry;
    struct shadows *shadows; /* NULL: it makes none */
    uint64_t leftover_ms;    /* without shadows: the next look for our milter in main.cf */
    struct feed_counters counters;
    struct problems problems;
    struct feed_status status;
    struct positions positions;
    struct former former;
    char holder[NAME_MAX_BYTES + 32];
    struct list ready[TURN_LANES], delayed; /* users that wait */
    struct list backlog; /* healthy users that wait only because their cursors are not known */
    uint64_t waiting_n;
    struct feed_slot *slots;
    uint32_t running, running_sick; /* all, and those of them in the sick lane */
    uint32_t running_backlog;
    uint64_t sick_rest_until_ms;
    uint64_t dovecot_again_ms; /* while Dovecot is silent: when one user tries again; else 0 */
    uint64_t notify_at_ms;     /* of the next message to systemd */
    uv_timer_t sweep_timer, stop_timer;
    struct call subscribe;
    bool once, swept, sweep_wanted;
    uint64_t users_refused_before;
    enum feed_state state;
    struct call *releases;
    uint32_t releases_n;
    int exit_code;
};

/* loop: with feed_loop_ops, and f for its argument. config is copied, tls is taken, also when this
 * fails. NO_MEMORY, or an error of tls_context_revoke() or homes_open(). */
enum status feed_start(struct feed *f, struct loop *loop, const struct feed_config *config,
                       struct tls_context *tls, bool once, struct error *e);
extern const struct loop_ops feed_loop_ops;
void feed_stop(struct feed *f);
void feed_take_hint(struct feed *f, const char *user, enum user_hint hint);
/* The user is visited after this time, or when its patience ends. */
void feed_enqueue(struct feed *f, struct feed_user *u, uint64_t delay_ms);
/* The next sweep begins at once, unless one is under way. */
void feed_sweep_now(struct feed *f);
/* feed_copy.c: the copying of mail. An error of homes_open(). */
enum status feed_copy_open(struct feed *f, struct error *e);
void feed_copy_start(struct feed *f);
/* True while the feed copies mail, and the record does not answer. */
bool feed_copy_alone(const struct feed *f);
/* No visit and no run begins before the users have got their part of resume.h. */
bool feed_copy_resumed(struct feed *f);
void feed_copy_swept(struct feed *f);
bool feed_copy_may_visit(const struct feed *f, const struct feed_user *u);
void feed_copy_visits(struct feed *f, struct feed_user *u);
void feed_copy_visited(struct feed *f, struct feed_user *u, const struct visit *v);
/* Returns true if the hint needs no further work. */
bool feed_copy_hinted(struct feed *f, struct feed_user *u, enum user_hint hint);
void feed_copy_turn(struct feed *f);
void feed_copy_tick(struct feed *f);
void feed_copy_stop(struct feed *f);
void feed_copy_deinit(struct feed *f);
/* feed_shadow.c. INVALID, NO_MEMORY, or an error of shadows_open(). */
enum status feed_shadow_open(struct feed *f, struct error *e);
/* After feed_copy_start(). */
void feed_shadow_start(struct feed *f);
void feed_shadow_tick(struct feed *f);
/* The sentence for `systemctl status`. */
void feed_notify_text(const struct feed *f, char out[FEED_NOTIFY_TEXT_MAX]);
/* After the loop has ended. */
void feed_deinit(struct feed *f);

#endif
