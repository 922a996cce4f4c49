/* clusterctl queue forget HOST [INSTANCE] removes the record of a mail queue that no longer exists.
 * Each instance is removed or refused separately. Running the command again continues the work. */
#include <string.h>

#include "base/suggestion.h"
#include "ctl/client/plan.h"
#include "ctl/mail/queue_read.h"

struct forget {
    char user[QUEUE_USER_SIZE];
    Mq__QueryResult *known;    /* owned; all queues of the host */
    uint64_t queues, messages; /* that are meant */
};

static bool is_meant(const struct ctl *c, const Mq__Queue *q)
{
    return c->arguments.args[1] == NULL || strcmp(c->arguments.args[1], q->instance) == 0;
}

static void summarize(const struct forget *f, struct plan *p, bool done)
{
    uint64_t n = f->queues;
    const char *verb = !done ? "will be" : n == 1 ? "is" : "are";
    screen_summary(p->s, "%s of %s %s removed from the record, with %s that waited in %s",
                   COUNT(n, "queue", "queues"), p->name, verb,
                   COUNT(f->messages, "message", "messages"), n == 1 ? "it" : "them");
}

static enum status choose(struct plan *p, struct forget *f)
{
    const char *instance = p->c->arguments.args[1]; /* NULL: all */
    struct suggestion near;
    suggestion_init(&near, instance != NULL ? instance : "");
    json_t *rows = json_array();
    screen_set(p->s, "queues", rows);
    for (size_t i = 0; i < f->known->n_queues; i++) {
        const Mq__Queue *q = f->known->queues[i];
        suggestion_offer(&near, q->instance);
        if (is_meant(p->c, q)) {
            plan_add_text(p, q->instance);
            plan_add_number(p, q->open);
            f->queues++;
            f->messages += q->open;
            json_array_append_new(rows, json_pack("{s:o, s:o}", "instance", json_text(q->instance),
                                                  "messages", json_count(q->open)));
        }
    }
    if (f->queues > 0) {
        return OK;
    }
    return instance == NULL || near.best == NULL
               ? queue_refuse_unknown(p->c, STATUS_NOT_FOUND, p->name)
               : ctl_refuse(p->c, STATUS_NOT_FOUND, "%s has no queue %s, did you mean %s?", p->name,
                            instance, near.best);
}

static enum status make(struct plan *p, void *arg)
{
    struct forget *f = arg;
    Mq__QueryQueues body = MQ__QUERY_QUEUES__INIT;
    Mq__Query query = QUERY_OF(QUEUES, queues, &body);
    ctl_doing(p->c, "queues of %s", p->name);
    body.user = f->user;
    if (ctl_query(p->c, f->user, 0, &query, &f->known) != OK) {
        return queue_refuse_unknown(p->c, p->c->error.status, p->name);
    }
    plan_add_text(p, p->name);
    screen_set(p->s, "host", json_text(p->name));
    enum status s = choose(p, f);
    summarize(f, p, false);
    if (f->messages > 0) {
        screen_note(p->s,
                    "the record has the only list of these messages. Save it first: clusterctl "
                    "report lost-site SITE -o json");
    }
    return s;
}

static enum status apply(struct plan *p, void *arg)
{
    struct forget *f = arg;
    Mq__QueueForget body = MQ__QUEUE_FORGET__INIT;
    Mq__Command command = COMMAND_OF(QUEUE_FORGET, queue_forget, &body);
    p->c->hint = "a feed still reports it: stop mailfeed on that host first";
    body.user = f->user;
    for (size_t i = 0; i < f->known->n_queues; i++) {
        body.instance = f->known->queues[i]->instance;
        ctl_doing(p->c, "queue %s of %s", body.instance, p->name);
        if (is_meant(p->c, f->known->queues[i]) && ctl_submit(p->c, f->user, 0, &command) != OK) {
            return p->c->error.status;
        }
    }
    summarize(f, p, true);
    return OK;
}

enum status run_queue_forget(struct ctl *c)
{
    static const struct plan_ops ops = {"queue_forgotten", make, apply};
    struct forget f = {0};
    enum status s = queue_user(c->arguments.args[0], f.user)
                        ? plan_run(c, &ops, &f)
                        : ctl_usage(c, "the name of the host is too long");
    mq__query_result__free_unpacked(f.known, NULL);
    return s;
}
