/* clusterctl queue forget HOST [INSTANCE] removes the record of a mail queue that no longer exists.
 * Each instance is removed or refused separately. Running the command again continues the work. */
#include <inttypes.h>
#include <string.h>

#include "base/suggestion.h"
#include "base/text.h"
#include "ctl/mail/queue_read.h"

/* Adds the queues that it has removed to `rows`, and their messages to *messages. */
static enum status forget_all(struct ctl *c, char *user, const Mq__QueryResult *known, json_t *rows,
                              uint64_t *messages)
{
    const char *host = c->arguments.args[0], *instance = c->arguments.args[1]; /* NULL: all */
    Mq__QueueForget body = MQ__QUEUE_FORGET__INIT;
    Mq__Command command = COMMAND_OF(QUEUE_FORGET, queue_forget, &body);
    struct suggestion near;
    suggestion_init(&near, instance != NULL ? instance : "");
    body.user = user;
    for (size_t i = 0; i < known->n_queues; i++) {
        const Mq__Queue *q = known->queues[i];
        suggestion_offer(&near, q->instance);
        if (instance != NULL && strcmp(instance, q->instance) != 0) {
            continue;
        }
        body.instance = q->instance;
        ctl_doing(c, "queue %s of %s", q->instance, host);
        if (ctl_submit(c, user, 0, &command) != OK) {
            return c->error.status;
        }
        *messages += q->open;
        json_array_append_new(rows, json_pack("{s:o, s:o}", "instance", json_text(q->instance),
                                              "messages", json_count(q->open)));
    }
    if (json_array_size(rows) > 0) {
        return OK;
    }
    return instance == NULL || near.best == NULL
               ? ctl_refuse(c, STATUS_NOT_FOUND, "no queue of %s is recorded", host)
               : ctl_refuse(c, STATUS_NOT_FOUND, "%s has no queue %s, did you mean %s?", host,
                            instance, near.best);
}

enum status run_queue_forget(struct ctl *c)
{
    Mq__QueryQueues body = MQ__QUERY_QUEUES__INIT;
    Mq__Query query = QUERY_OF(QUEUES, queues, &body);
    Mq__QueryResult *known;
    const char *host = c->arguments.args[0];
    char user[QUEUE_USER_SIZE];
    uint64_t messages = 0;
    if (!queue_user(host, user)) {
        return ctl_usage(c, "the name of the host is too long");
    }
    ctl_doing(c, "queues of %s", host);
    c->hint = "a feed still reports it: stop mailfeed on that host first";
    body.user = user;
    if (ctl_query(c, user, 0, &query, &known) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "queue_forgotten");
    json_t *rows = json_array();
    enum status status = forget_all(c, user, known, rows, &messages);
    size_t n = json_array_size(rows);
    mq__query_result__free_unpacked(known, NULL);
    screen_summary(s, "%s of %s %s removed from the record, with %s that waited in %s",
                   COUNT(n, "queue", "queues"), host, n == 1 ? "is" : "are",
                   COUNT(messages, "message", "messages"), n == 1 ? "it" : "them");
    screen_set(s, "host", json_text(host));
    screen_set(s, "queues", rows);
    return status;
}
