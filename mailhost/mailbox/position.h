/* The time up to which everything in this store is reported, for each shard that has users of it. A
 * loss report needs it to name the window that it cannot know. A handle.
 *
 * A user is clean at time t when everything that its mailboxes held at t is reported. That is the
 * start of the last complete sweep that found nothing to do for it, or of its last visit that
 * reported all. A shard's position is the earliest of its users'. It is submitted as a
 * StorePosition when it has moved, at most once in POSITION_MS. It is also submitted every
 * POSITION_ALIVE_MS, so that the shard knows that a feed follows this store. A user whose shard
 * is not known, such as one without mail, counts for all shards. Users that no shard takes do not
 * count: they are a problem of their own. A shard that has only ended accounts gets the start of
 * the last sweep, because it keeps them until each store has reported. */
#ifndef MQ_MAILHOST_MAILBOX_POSITION_H
#define MQ_MAILHOST_MAILBOX_POSITION_H

#include <uv.h>

#include "base/identity.h"
#include "mailhost/mailbox/visit.h"

#define POSITION_MS       2000u
#define POSITION_ALIVE_MS 60000u

struct shard_position {
    struct call call;  /* its arg is the struct positions */
    bool known;        /* some user of ours is in this shard, or `has_names` */
    bool has_names;    /* set by the owner: the shard has a name that this host has known */
    uint64_t clean_ms; /* of the loop; the earliest of its users; 0: one was never clean */
    uint64_t sent_clean_ms, sent_ms, asked_clean_ms;
};

struct positions {
    const struct visit_world *world; /* borrowed, as the roster */
    struct roster *roster;
    uv_timer_t timer;
    uint32_t sweep;    /* the last complete one */
    uint64_t swept_ms; /* its start */
    struct shard_position shards[SHARDS_MAX];
};

void positions_start(struct positions *p, const struct visit_world *world, struct roster *roster);
/* Nothing more is submitted. The memory stays until the loop has ended. */
void positions_close(struct positions *p);
/* A sweep has ended completely. The users without a difference were clean when it started. */
void positions_swept(struct positions *p, uint32_t sweep, uint64_t started_ms);

#endif
