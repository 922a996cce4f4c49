#include "ctl/mail/queue_read.h"

#include <string.h>

#include "ctl/client/page.h"

#define USER_PREFIX "queue/" /* QUEUE_USER_PREFIX of the storage */

const char *queue_host(const char *user)
{
    size_t n = strlen(USER_PREFIX);
    return strncmp(user, USER_PREFIX, n) == 0 ? user + n : user;
}

bool queue_user(const char *host, char out_user[QUEUE_USER_SIZE])
{
    int n = snprintf(out_user, QUEUE_USER_SIZE, USER_PREFIX "%s", host);
    return n > 0 && (size_t)n < QUEUE_USER_SIZE;
}

enum status queue_refuse_unknown(struct ctl *c, enum status s, const char *host)
{
    return s == STATUS_NOT_FOUND
               ? ctl_refuse(c, s, "no queue of %s is recorded. clusterctl queue list shows all",
                            host)
               : s;
}

enum status queues_read(struct ctl *c, uint32_t shard,
                        enum status (*take)(void *arg, const Mq__Queue *q), void *arg)
{
    Mq__QueryQueues body = MQ__QUERY_QUEUES__INIT;
    Mq__Query query = QUERY_OF(QUEUES, queues, &body);
    struct pages p = {.c = c, .shard = shard, .query = &query};
    body.limit = PAGE_ROWS;
    while (pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_queues && p.status == OK; i++) {
            p.status = take(arg, p.page->queues[i]);
        }
    }
    return pages_end(&p);
}

enum status queue_items_read(struct ctl *c, uint32_t shard, Mq__QueryQueueItems *body,
                             uint64_t rows_max, void (*take)(void *arg, const Mq__QueueRow *row),
                             void *arg)
{
    Mq__Query query = QUERY_OF(QUEUE_ITEMS, queue_items, body);
    const char *user = shard == 0 ? body->user : NULL;
    struct pages p = {.c = c, .user = user, .shard = shard, .query = &query};
    uint64_t left = rows_max;
    while ((body->limit = pages_rows(left)) > 0 && pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_queue_items; i++) {
            if (p.page->queue_items[i]->item != NULL) {
                take(arg, p.page->queue_items[i]);
            }
        }
        left -= p.page->n_queue_items < left ? p.page->n_queue_items : left;
    }
    body->after = (ProtobufCBinaryData){0, NULL};
    return user != NULL ? queue_refuse_unknown(c, pages_end(&p), queue_host(user)) : pages_end(&p);
}

bool queue_may_wait(const Mq__QueueRecipient *r)
{
    return r->outcome == MQ__QUEUE_RECIPIENT__OUTCOME__OPEN ||
           r->outcome == MQ__QUEUE_RECIPIENT__OUTCOME__UNKNOWN;
}

const Mq__QueueRecipient *queue_recipient_shown(const Mq__QueueRow *row, size_t *out_others)
{
    const Mq__QueueItem *i = row->item;
    const Mq__QueueRecipient *first = NULL;
    size_t n = i->recipients_omitted;
    for (size_t k = 0; k < i->n_recipients; k++) {
        const Mq__QueueRecipient *r = i->recipients[k];
        if (row->closed || r->outcome == MQ__QUEUE_RECIPIENT__OUTCOME__OPEN) {
            first = first != NULL ? first : r;
            n++;
        }
    }
    *out_others = n - (first != NULL ? 1 : 0);
    if (n == 0 && i->n_recipients > 0) { /* all have ended: Postfix is about to remove it */
        first = i->recipients[0];
        *out_others = i->n_recipients - 1;
    }
    return first;
}
