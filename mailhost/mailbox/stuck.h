/* Users whose Dovecot does not answer: since when, and which process holds the lock. A handle, one
 * for all users.
 *
 *   stuck_look()     a child of a visit is silent for half its deadline: a thread looks for the
 *                    holder of the lock, one at a time
 *   stuck_silent()   the visit ended killed: after `locked_after` that is a problem, with pid, age
 *                    and command, and is logged once
 *   stuck_over()     a visit ended well: the problem is over, which is logged, too
 *
 * The other users go on meanwhile. If the file system hangs, so does the look. Then no problem can
 * name its lock holder. */
#ifndef MQ_MAILHOST_MAILBOX_STUCK_H
#define MQ_MAILHOST_MAILBOX_STUCK_H

#include <uv.h>

#include "mailhost/dovecot/lock_holder.h"
#include "mailhost/mailbox/roster.h"
#include "mailhost/base/problem.h"

struct user_stuck {    /* of a user that is or was silent; feed_user->stuck, freed by stuck_over */
    uint64_t since_ms; /* of the loop's clock */
    bool said, known;
    struct lock_holder holder;
};

struct stuck {
    uv_loop_t *loop;
    uint64_t locked_after_ms;
    struct problems *problems; /* borrowed */
    uv_work_t work;
    bool busy;
    struct feed_user *user; /* whose child is looked at; users live as long as the feed */
    int64_t group;
    bool found;
    struct lock_holder holder;
};

void stuck_init(struct stuck *s, uv_loop_t *loop, uint64_t locked_after_ms,
                struct problems *problems);
/* group: the silent child's process group; silent_ms: for how long it has been. */
void stuck_look(struct stuck *s, struct feed_user *u, int64_t group, uint64_t silent_ms);
/* A visit of u was killed after silent_ms of silence. */
void stuck_silent(struct stuck *s, struct feed_user *u, uint64_t silent_ms);
void stuck_over(struct stuck *s, struct feed_user *u);
/* Has the process ended that held u's lock? True once for each such process. */
bool stuck_holder_ended(struct feed_user *u);
/* Has u been reported as stuck? */
bool stuck_named(const struct feed_user *u);

#endif
