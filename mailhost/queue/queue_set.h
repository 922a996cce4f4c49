/* The Postfix instances of this host: those of the configuration, else those that `postmulti -l`
 * names. A handle.
 *
 *   queue_set_start -> a queue_feed for each -> queue_set_stop -> stopped() once, later
 *
 * postmulti is asked again every QUEUE_SET_AGAIN_MS. An instance that it names for the first time
 * is followed from then on, until the feed ends. When postmulti fails or hangs, it is tried again,
 * and that is a problem meanwhile. Instances over QUEUE_INSTANCES_MAX are left out, and so is the
 * second of two with one name: a problem names the first that was left out. */
#ifndef MQ_MAILHOST_QUEUE_QUEUE_SET_H
#define MQ_MAILHOST_QUEUE_QUEUE_SET_H

#include "mailhost/queue/queue_feed.h"

#define QUEUE_INSTANCES_MAX 16u
#define QUEUE_SET_AGAIN_MS  60000u
#define QUEUE_SET_OLD_MS    120000u /* beyond the interval of the sweeps */

enum queue_set_state {
    QUEUE_SET_OFF,   /* not started, or stopped */
    QUEUE_SET_LOOKS, /* no instance is known yet */
    QUEUE_SET_FOLLOWS,
    QUEUE_SET_STOPPING,
    QUEUE_SET_CLOSING
};

struct queue_set {
    struct queue_world world;
    struct queue_feed *feeds[QUEUE_INSTANCES_MAX];
    unsigned n, stopped_n;
    unsigned left_out;  /* at the last look */
    struct child child; /* postmulti */
    char text[8192];
    size_t text_n;
    uv_timer_t timer;
    enum queue_set_state state;
    void (*stopped)(struct queue_set *s);
    void *arg;
};

/* s is zeroed, with world, stopped and arg set. */
void queue_set_start(struct queue_set *s);
/* Does nothing when it is off. */
void queue_set_stop(struct queue_set *s);
/* After stopped(), or without a start. */
void queue_set_deinit(struct queue_set *s);
/* Nothing was started, or each queue has had a complete sweep. */
bool queue_set_finished(const struct queue_set *s);
/* Adds up the last complete listings. false: some instance has none, or only an old one. */
bool queue_set_count(const struct queue_set *s, Mq__HostQueue *out_m);

#endif
