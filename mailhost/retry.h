/* Makes Postfix try the mail again that Dovecot has deferred while users moved, or while their host
 * was silent. A handle; one in each feed. Postfix itself would wait for 5 to 10 minutes.
 *
 *   a move ends -> `postqueue -j` -> `postqueue -i` for each such message -> a pause -> again
 *
 * A delivery that hangs at a lost host is deferred only half a minute later. So the rounds go on
 * for RETRY_MS, which also covers a round that fails. Mail for foreign hosts keeps its back-off. */
#ifndef MQ_MAILHOST_RETRY_H
#define MQ_MAILHOST_RETRY_H

#include "mailhost/queue/queue_set.h"
#include "mailhost/routes.h"

#define RETRY_MS           45000u
#define RETRY_PAUSE_MS     2000u  /* between two rounds, or as long as the last one has taken */
#define RETRY_MESSAGES_MAX 10000u /* in one round */

struct retry {
    /* Set by the owner before; borrowed. All else is zero at first. */
    const struct routes *routes;
    const struct queue_set *queues;

    uint64_t round_ms, next_ms;
    unsigned instance; /* of Postfix, in `queues` */
    struct child child;
    struct postqueue parser;
    struct buffer ids; /* that this round has still to name; each has POSTQUEUE_ID_MAX + 1 bytes */
};

/* To be called often, while the feed runs. */
void retry_tick(struct retry *r);
/* The memory stays until the loop has run out. */
void retry_stop(struct retry *r);
void retry_deinit(struct retry *r);
/* Is this reason of Postfix about a server on this host? address: the host's own. Pure. */
bool retry_is_local(const char *reason, const char *address);

#endif
