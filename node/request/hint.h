/* Hints (OP_TOUCH): a mailbox may have changed.
 *
 *   touch -> which stores have mailboxes of this user? -> their feeds, here and at every peer
 *
 * A hint is not replicated, and it is lost if nobody listens. If no store is known (a new user, or
 * the shard does not answer), all feeds get the hint. A feed that does not know the user does
 * nothing. */
#ifndef MQ_NODE_HINT_H
#define MQ_NODE_HINT_H

#include "node/request/request.h"

/* Pure. */
bool hint_is_for(const Mq__Event *e, const char *store);
enum status hint_receive(struct service *s, const struct frame *f); /* MALFORMED */
void hint_touch(struct request *r);
/* Passes the question on to all feeds. The rights are checked. */
void hint_trace(struct request *r, const Mq__AdminTrace *asked);
void hint_subscribe(struct request *r);

#endif
