/* Items, missing items and events of a queue as commands of the cluster. Pure.
 *
 * queue_wire_item(), _missing() and _event() gather a page or a batch as encoded fields, piece by
 * piece. The command around them is made anew for each try, because the lease may be another one by
 * then. */
#ifndef MQ_MAILHOST_QUEUE_QUEUE_WIRE_H
#define MQ_MAILHOST_QUEUE_QUEUE_WIRE_H

#include "base/buffer.h"
#include "base/identity.h"
#include "mailhost/queue/maillog.h"
#include "mailhost/queue/postqueue.h"

#define QUEUE_WIRE_ITEMS_MAX   250u           /* of one command; the cluster takes 300 */
#define QUEUE_WIRE_MISSING_MAX 400u           /* the cluster takes 500 */
#define QUEUE_WIRE_EVENTS_MAX  400u           /* the cluster takes 500 */
#define QUEUE_WIRE_BYTES       (48u * 1024u)  /* a command is sent when it has so many */
#define QUEUE_WIRE_BYTES_MAX   (128u * 1024u) /* one item may have a little over 50 KiB */

struct queue_name {
    const char *user, *instance; /* "queue/HOST" */
    struct token lease;
    const char *site; /* where the host stands */
};
struct queue_page {
    uint64_t sweep_ms, after_ms;
    uint32_t page;
    bool complete, last;
};

/* These append to the pieces of a command. NO_MEMORY, TOO_BIG. */
enum status queue_wire_item(struct buffer *pieces, const struct postqueue_item *item);
enum status queue_wire_missing(struct buffer *pieces, const char *id, uint64_t arrival);
/* The event must not be MAILLOG_DEFERRED or MAILLOG_HELD; a sweep reports those. NO_MEMORY,
 * TOO_BIG. */
enum status queue_wire_event(struct buffer *pieces, const struct maillog_event *e);

/* These append an encoded mq.Command to out. NO_MEMORY, TOO_BIG. */
enum status queue_wire_report(const struct queue_name *name, const struct queue_page *page,
                              struct bytes pieces, struct buffer *out);
enum status queue_wire_outcome(const struct queue_name *name, const char *position,
                               struct bytes pieces, struct buffer *out);

#endif
