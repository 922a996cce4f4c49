/* The feeds as a node tells of them (mq.FeedView), and what there is to say about each. Pure. */
#ifndef MQ_CTL_FEED_VIEW_H
#define MQ_CTL_FEED_VIEW_H

#include <stdbool.h>

#include "base/identity.h"
#include "ctl/screen.h"
#include "proto/store_facts.h"
#include "proto/words.h"

#define FEED_VIEWS_MAX      128u
#define FEED_TROUBLES_MAX   16u
#define FEED_SILENT_MS      15000u /* it speaks every 3 s */
#define FEED_MESSAGES_MAX   3u     /* of one feed in `status`; all of them in `feed show` */
#define FEED_SWEEPS_LATE    6u     /* intervals without a complete look at all mailboxes */
#define FEED_SWEEP_LATE_MIN 120000u

struct feed_trouble {
    char object[256];
    struct words words;
    uint64_t since_ms;
};

struct feed_view {
    char host[256], site[NAME_MAX_BYTES + 1], store[256], version[32];
    char node[NAME_MAX_BYTES + 1];                       /* it is connected to */
    uint64_t age_ms;                                     /* of its last word */
    uint64_t started_ms, sweep_end_ms, pending_since_ms; /* Unix time; 0: none */
    uint64_t sweep_took_ms, sweep_interval_ms;
    uint64_t users, users_pending, mailboxes;
    char copy_to[NAME_MAX_BYTES + 1]; /* the store that gets copies of its mail; empty: none */
    uint64_t copy_waiting, copy_unsure, copy_since_ms, copy_bytes_per_s;
    uint32_t copy_port;
    struct store_facts facts; /* version 0: not known */
    bool stopping, more_troubles;
    unsigned troubles_n;
    struct feed_trouble troubles[FEED_TROUBLES_MAX];
};

/* false: there is no status in it, or more than the maxima. */
bool feed_view_read(const Mq__FeedView *from, struct feed_view *out_view);
/* Does it speak? */
bool feed_view_silent(const struct feed_view *f);
/* Adds messages about the feed, with at most `max` of its own troubles. Returns the highest
 * severity. now_ms is Unix time. */
enum severity feed_view_judge(const struct feed_view *f, uint64_t now_ms, unsigned max,
                              struct screen *s);

#endif
