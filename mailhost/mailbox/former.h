/* Former users: the record says that this store has their mail, and no sweep names them. A feed
 * that was started after they were deleted does not know them.
 *
 *   former_swept() after a complete sweep, at most once in FORMER_MS -> each shard is asked for the
 *   users of this store, in pages -> those that the roster lacks are added, unless the
 *   configuration leaves them out
 *
 * The next sweep does not name them, so a visit asks Dovecot (feed.c). A handle; if a question
 * fails, the next round asks again.
 *
 * The other way round, a user of whom the record has nothing was removed from it (clusterctl user
 * remove). The feed forgets what it has reported of this user, and so reports everything again. */
#ifndef MQ_MAILHOST_MAILBOX_FORMER_H
#define MQ_MAILHOST_MAILBOX_FORMER_H

#include "mailhost/mailbox/user_filter.h"
#include "mailhost/mailbox/visit.h"

#define FORMER_MS (3600u * 1000)

struct former {
    const struct visit_world *world; /* borrowed, as the roster */
    struct roster *roster;
    const struct user_filter *filter;
    struct call call;
    shard_id shard;    /* that is being asked; SHARD_DIRECTORY: none */
    uint64_t asked_ms; /* when the last round began; 0: never */
    uint32_t round;
    bool whole;         /* each shard has answered in this round */
    uint8_t after[512]; /* where the next page begins */
    size_t after_size;
};

void former_init(struct former *f, const struct visit_world *world, struct roster *roster,
                 const struct user_filter *filter);
void former_swept(struct former *f);
/* The last sweep did not name this user. If the record may say that this store has its mail, a
 * visit has to ask Dovecot, and reports the loss if there is no such user. Dovecot's cache may know
 * a deleted user for an hour. So this says true again, each time later. */
bool former_asks(struct feed_user *u, uint64_t now_ms);

#endif
