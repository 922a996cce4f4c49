/* A worker is a process of the helper (helper.h) that speaks to Dovecot's socket doveadm-server. A
 * client of that socket may run any command of doveadm. So only the worker writes commands. The
 * feed gets connections on which Dovecot takes none.
 *
 *   feed:    sends an order: a user, and whether this store is the user's home or copy
 *   worker:  writes the command, and passes dsync's stream to the feed (DSYNC_RUNS)
 *   feed:    joins the stream with that of the other store
 *   worker:  at home, tells how the run ended, and the state for the next one
 *
 * At home the command is `doveadm sync -1`. Dovecot connects to a socket that the worker makes for
 * this one connection, and that only Dovecot's user can open. The worker keeps its own connection
 * to Dovecot for later runs, because each new one costs Dovecot a process.
 *
 * At the copy the command is `doveadm dsync-server`. The worker passes its own connection on when
 * dsync has greeted there. From then on Dovecot reads only dsync's stream from it, and closes it at
 * the end of the run (tests/system/copies/test_dsync.py tries a second command).
 *
 * The worker also moves mail inside its store, when a copy or a home is repaired (work_folder.h).
 *
 * The worker has no deadlines: the feed closes its socket when it has waited long enough, and then
 * the worker ends. It also ends when the feed ends. */
#ifndef MQ_MAILHOST_HELPER_DSYNC_WORKER_H
#define MQ_MAILHOST_HELPER_DSYNC_WORKER_H

#include "mailhost/helper/dsync_order.h"

/* Works for the feed at this socket. Does not return. */
void dsync_worker_serve(int feed, const struct feed_config *config) __attribute__((noreturn));
/* Removes old kept mail (kept.h). It ends early when the feed closes this socket. */
void dsync_worker_expire(int feed, const struct feed_config *config) __attribute__((noreturn));

#endif
