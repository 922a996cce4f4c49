/* Reads mail queues page by page. A read is complete or returns an error; a partial result never
 * looks complete. A host's queues belong to the user queue/HOST of the directory. */
#ifndef MQ_CTL_MAIL_QUEUE_READ_H
#define MQ_CTL_MAIL_QUEUE_READ_H

#include "ctl/client/ctl.h"

#define QUEUE_USER_SIZE 256u /* bytes, with the final NUL */

/* The host of queue/HOST. */
const char *queue_host(const char *user);
/* "queue/HOST"; false: too long. */
bool queue_user(const char *host, char out_user[QUEUE_USER_SIZE]);
/* Returns s. If s says that the cluster does not know queue/HOST, the error gets words about
 * queues, because the node's words are about users. */
enum status queue_refuse_unknown(struct ctl *c, enum status s, const char *host);

/* Passes every queue of a shard to `take`. An error of `take` ends the reading. */
enum status queues_read(struct ctl *c, uint32_t shard,
                        enum status (*take)(void *arg, const Mq__Queue *q), void *arg);
/* Passes the items that `body` asks for to `take`, at most `rows_max`. The items of one host and
 * instance come in the order of their ids. `shard` holds the queue; 0 means the shard that the
 * directory names for body->user. Afterwards `body` keeps no pointer of ours. */
enum status queue_items_read(struct ctl *c, uint32_t shard, Mq__QueryQueueItems *body,
                             uint64_t rows_max, void (*take)(void *arg, const Mq__QueueRow *row),
                             void *arg);

/* True if the delivery is not known to have ended. It would then be lost with the host. */
bool queue_may_wait(const Mq__QueueRecipient *r);
/* Returns the recipient that a list shows for the item. For an open item this is the first
 * recipient that waits, otherwise the first of all. NULL means that the record only counts this
 * recipient. *out_others is the number of further such recipients. */
const Mq__QueueRecipient *queue_recipient_shown(const Mq__QueueRow *row, size_t *out_others);

#endif
