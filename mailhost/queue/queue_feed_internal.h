/* Shared by queue_feed.c (the steps) and queue_ask.c (the questions to the cluster) only. */
#ifndef MQ_MAILHOST_QUEUE_QUEUE_FEED_INTERNAL_H
#define MQ_MAILHOST_QUEUE_QUEUE_FEED_INTERNAL_H

#include "mailhost/queue/queue_feed.h"

void queue_ask_init(struct queue_feed *q);
/* Call this only while no question is under way. For pages and outcomes the pieces stay until the
 * answer. kind: enum queue_ask, or enum ask_kind. */
void queue_ask(struct queue_feed *q, int kind);
static inline bool queue_asks(const struct queue_feed *q)
{
    return q->ask.state != ASK_IDLE;
}

/* The cluster has answered the question as expected. */
void queue_answered(struct queue_feed *q);
/* The question has failed, and repeating it would not help. The present work is given up, and the
 * next try is at next_ms. */
void queue_gave_up(struct queue_feed *q);

static inline uint64_t queue_now_ms(const struct queue_feed *q)
{
    return uv_now(q->world->loop);
}

#endif
