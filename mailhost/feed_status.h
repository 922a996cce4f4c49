/* The feed's report about itself (mq.FeedStatus), for `clusterctl feed list|show` and `status`. A
 * handle. It goes out every FEED_STATUS_MS, and within FEED_STATUS_POLL_MS when a problem came or
 * went. Nothing depends on a single report: the next one follows. */
#ifndef MQ_MAILHOST_FEED_STATUS_H
#define MQ_MAILHOST_FEED_STATUS_H

#include "mailhost/accounts.h"
#include "mailhost/facts.h"
#include "mailhost/lease/lease.h"
#include "mailhost/mailbox/visit.h"
#include "mailhost/probe.h"
#include "mailhost/queue/queue_set.h"
#include "mailhost/routes.h"
#include "mailhost/shadow/shadows.h"
#include "proto/store_facts.h"

#define FEED_STATUS_MS      3000u
#define FEED_STATUS_POLL_MS 500u
#define FEED_STATUS_FAST_MS 900u /* instead, with shadows: orders come in the answer */

struct feed_status {
    const struct visit_world *world; /* borrowed, like the roster and the facts */
    struct roster *roster;
    const struct facts *facts;
    const struct queue_set *queues;  /* borrowed; the owner sets it, up to `settings_version` */
    const struct throttle *throttle; /* of the partner; NULL: this feed cannot copy mail */
    const struct probes *probes;
    const uint64_t *kept_total;
    const struct routes *routes;
    const struct lease *lease;
    const struct accounts *accounts;
    struct shadows *shadows;                              /* NULL: there are none */
    void (*settings)(void *arg, const Mq__FeedAnswer *a); /* arg is that of the world */
    void (*revoked)(void *arg, const Mq__FeedAnswer *a);
    uint64_t settings_version;
    uv_timer_t timer;
    struct call call, last_call;
    uint64_t sent_ms, sent_version;
    uint64_t started_ms, sweep_end_ms; /* Unix time */
    uint64_t sweep_took_ms;
    uint64_t interval_ms; /* from the start of a sweep to the next, as it is now */
};

/* s is zeroed, with interval_ms set. */
void feed_status_start(struct feed_status *s, const struct visit_world *world,
                       struct roster *roster, const struct facts *facts);
/* Stops the periodic reports. The memory stays until the loop has ended. */
void feed_status_close(struct feed_status *s);
/* A look at all mailboxes has ended completely. */
void feed_status_swept(struct feed_status *s, uint64_t took_ms);
/* Sends a report at once, unless one is under way. */
void feed_status_send(struct feed_status *s);
/* The last report, which says `stopping`. As call_start(): CLOSED, FULL, TOO_BIG, NO_MEMORY. */
enum status feed_status_send_last(struct feed_status *s, void (*done)(struct call *c), void *arg);

#endif
