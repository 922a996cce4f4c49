/* Ends the sessions that some users have in this store. The map must keep them out already, or they
 * come back at once. It blocks, and runs in a child of the helper.
 *
 * `doveadm kick` proves nothing: a kicked session may still write. So the feed asks again, until
 * the answer no longer names a user. A delivery is never ended, because Postfix could not know
 * whether the message was saved. The feed's own sessions, and those of a proxy, do not count. */
#ifndef MQ_MAILHOST_HELPER_DRAIN_H
#define MQ_MAILHOST_HELPER_DRAIN_H

#include <stdio.h>

#include "mailhost/helper/doveadm_server.h"

#define DRAIN_KICKS_MAX 32u /* in one call; the next call ends the others */

/* users: a name on each line. `out` gets a line for each session that one of them still had.
 * lost: may be NULL. All sessions that were passed on to this host end, because a burnt host ends
 * none. false: it is not known who has sessions. */
bool drain_users(struct doveadm_server *s, FILE *users, const struct route_host *lost, FILE *out);
/* Kicks each session that s->user has now, once. The user may log in again at once. false: s->why
 * says what failed. */
bool drain_kick(struct doveadm_server *s);

#endif
