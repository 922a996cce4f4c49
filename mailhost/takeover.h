/* Makes this store the home of users, when an administrator wants it (`clusterctl home set`). A
 * handle; one in each feed that takes copies.
 *
 *   regularly Which users have this store as their next home?
 *   CLEARS    The gate lets no run of the old home in any more (gate_judge). Those under way end.
 *   LISTS     doveadm mailbox status: what this store has of the user
 *   ASKS      the record: the highest numbers that any store has given out
 *   RAISES    UIDNEXT and HIGHESTMODSEQ of each mailbox go above these numbers. The old home may
 *             have given out some more that it never reported, so there is room between.
 *   CONFIRMS  Only now the record has the new home.
 *
 * After any failure the user's turn comes again, from the beginning. Each step may be repeated.
 * While all fail, the pause before the next question doubles: from TAKEOVER_MS to
 * TAKEOVER_MS_MAX. */
#ifndef MQ_MAILHOST_TAKEOVER_H
#define MQ_MAILHOST_TAKEOVER_H

#include "mailhost/copy/gate.h"
#include "mailhost/dovecot/listing.h"
#include "mailhost/mailbox/position.h"

#define TAKEOVER_MS     2000u
#define TAKEOVER_MS_MAX 30000u
#define TAKEOVER_USERS  8u /* at the same time */

enum takeover_step {
    TAKEOVER_IDLE,
    TAKEOVER_CLEARS,
    TAKEOVER_LISTS,
    TAKEOVER_ASKS,
    TAKEOVER_RAISES,
    TAKEOVER_CONFIRMS
};

struct takeover_box {
    struct uuid guid;
    uint32_t uidnext;
    uint64_t modseq;
    char *name;
};

struct takeover;

struct takeover_user {
    struct takeover *takeover;
    enum takeover_step step;
    char name[USER_NAME_MAX + 1];
    uint64_t generation; /* of the new home */
    struct takeover_box *boxes;
    uint32_t boxes_n, box_at;
    bool recorded; /* the record has mailboxes of the user that this store must have, too */
    bool found;    /* this store has one of them */
    enum status failed;
    struct child child;
    struct listing listing;
    struct user_record record;
    struct dsync dsync;
    struct call confirm;
};

struct takeover {
    /* Set by the owner before; borrowed. */
    uv_loop_t *loop;
    const struct feed_config *config;
    struct uplink *uplink;
    struct gate *gate;
    const struct positions *positions; /* has the shards of this store's users */
    void (*taken)(struct takeover *t, const char *user);
    void *arg;
    uint64_t next_ms;
    uint64_t pause_ms;            /* before the next question to all shards */
    uint32_t taken_n, failed_n;   /* users since the last pause */
    unsigned shard;               /* that is asked, or comes next */
    uint8_t after[USER_NAME_MAX]; /* the last user of this shard who had a turn */
    size_t after_size;
    bool stopping;
    struct call question;
    struct takeover_user *users; /* NULL: nobody has ever moved here */
};

/* To be called often. */
void takeover_tick(struct takeover *t);
/* The memory stays until the loop has run out. */
void takeover_stop(struct takeover *t);
void takeover_deinit(struct takeover *t);

#endif
