/* Remembers items that expired before a sweep listed them, so that their end is still reported as
 * an expiry. Pure.
 *
 * qmgr logs that an item expires, sends the bounces, and removes the item. A sweep may list the
 * item for the first time in between, and then the log only says that it was removed. The oldest of
 * more than QUEUE_EXPIRED_KEPT items is forgotten. */
#ifndef MQ_MAILHOST_QUEUE_QUEUE_EXPIRED_H
#define MQ_MAILHOST_QUEUE_QUEUE_EXPIRED_H

#include "mailhost/queue/maillog.h"

#define QUEUE_EXPIRED_KEPT 16u

struct queue_expired { /* zeroed: empty */
    struct {
        char id[POSTQUEUE_ID_MAX + 1];
        uint64_t at;
    } items[QUEUE_EXPIRED_KEPT];
    unsigned next;
};

void queue_expired_keep(struct queue_expired *x, const struct maillog_event *e);
/* From here on the log speaks of another item: Postfix uses short ids again. */
void queue_expired_forget(struct queue_expired *x, const char *id);
/* false: it was not kept. */
bool queue_expired_find(const struct queue_expired *x, const char *id, struct maillog_event *out_e);

#endif
