/* The settings of the cluster about shadows (docs/design/shadows.md). Their items have the form
 * STORE=VALUE. Pure.
 *
 *   queue.takeover   NUMBER/WHAT     the partner replays the shadows of this store's host
 *   queue.alone      SINCE[-UNTIL]   this store's host accepts mail without a second shadow */
#ifndef MQ_PROTO_QUEUE_ORDER_H
#define MQ_PROTO_QUEUE_ORDER_H

#include "base/cluster_settings.h"

#define TAKEOVER_SETTING  "queue.takeover"
#define ALONE_SETTING     "queue.alone"
#define EMERGENCY_SETTING "queue.emergency" /* UNTIL, and a list of base/allow_list.h */

/* These bits travel. Each order also takes what an earlier installation of the host has left. */
enum queue_takes {
    TAKES_WAITING = 1, /* the host is lost */
    TAKES_VANISHED = 2 /* mail that has left the queue without a line in the log */
};

struct queue_order {
    uint64_t number; /* Unix time in ms, and above that of the order before; 0: there is none */
    unsigned takes;
};

struct queue_order queue_order_decode(const char *value);
/* Writes the whole setting, with a new order for this store. false: it is too long. */
bool queue_order_put(const struct setting_list *orders, const char *store, unsigned takes,
                     uint64_t wall_ms, char out[SETTING_TEXT_MAX]);

struct alone_time {              /* Unix times */
    uint64_t since_ms, until_ms; /* since 0: never. until 0: it lasts */
};

struct alone_time alone_time_decode(const char *value);
static inline bool alone_time_lasts(struct alone_time t)
{
    return t.since_ms != 0 && t.until_ms == 0;
}
/* Writes the whole setting, with this time for the store. false: it is too long. */
bool alone_time_put(const struct setting_list *times, const char *store, struct alone_time t,
                    char out[SETTING_TEXT_MAX]);

#endif
