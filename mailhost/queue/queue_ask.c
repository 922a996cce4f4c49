/* Questions of a queue feed to the cluster, one at a time (mailhost/cluster/ask.h): a page until
 * the report deadline, the others for as long as the feed runs. */
#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "mailhost/queue/queue_feed_internal.h"

#define ITEMS_LIMIT 500u

/* ---- payloads ---- */

static enum status build_query(struct queue_feed *q, struct buffer *out)
{
    Mq__Query m = MQ__QUERY__INIT;
    Mq__QueryQueues queues = MQ__QUERY_QUEUES__INIT;
    Mq__QueryQueueItems items = MQ__QUERY_QUEUE_ITEMS__INIT;
    if (q->ask.kind == QUEUE_ASK_QUEUE) {
        queues.user = q->user;
        m.body_case = MQ__QUERY__BODY_QUEUES;
        m.queues = &queues;
    } else {
        items.user = q->user;
        items.instance = q->instance;
        items.closed = true;
        items.limit = ITEMS_LIMIT;
        items.after = (ProtobufCBinaryData){q->items_after.size, q->items_after.data};
        m.body_case = MQ__QUERY__BODY_QUEUE_ITEMS;
        m.queue_items = &items;
    }
    return pack_append(&m.base, out);
}

static enum status build(struct ask *a, struct buffer *out)
{
    struct queue_feed *q = a->arg;
    struct queue_name name = {q->user, q->instance, q->lease.token, q->world->config->site};
    struct bytes pieces = {q->pieces.data, q->pieces.size};
    bool last = q->step == QUEUE_LAST_PAGE, complete = last || q->step == QUEUE_MISSING;
    struct queue_page page = {q->sweep_ms, q->complete_ms, q->page, complete, last};
    switch (a->kind) {
        case QUEUE_ASK_PAGE:
            return queue_wire_report(&name, &page, pieces, out);
        case QUEUE_ASK_OUTCOME:
            return queue_wire_outcome(&name, q->position, pieces, out);
        case QUEUE_ASK_RELEASE:
            return ask_pack_release(q->user, q->instance, q->lease.token, out);
        default:
            return build_query(q, out);
    }
}

/* ---- answers ---- */

static bool take_item(struct queue_feed *q, const Mq__QueueRow *row)
{
    struct queue_entry *e;
    struct queue_content c;
    const Mq__QueueItem *i = row->item;
    bool gone = row->closed && row->closed_at == 0;
    if (row->closed && (!gone || q->gone_n == QUEUE_GONE_MAX)) {
        return true;
    }
    if (i == NULL || strlen(i->id) > POSTQUEUE_ID_MAX ||
        queue_table_put(&q->table, i->id, i->arrival, &e) != OK) {
        return false;
    }
    queue_content_begin(&c, (int)i->state, i->size, i->sender, i->forced_expire,
                        i->recipients_omitted);
    for (size_t k = 0; k < i->n_recipients; k++) {
        if (i->recipients[k]->outcome == MQ__QUEUE_RECIPIENT__OUTCOME__OPEN) {
            queue_content_recipient(&c, i->recipients[k]->address, i->recipients[k]->orig_address,
                                    i->recipients[k]->reply);
        }
    }
    e->content = c.hash;
    q->gone_n += gone && !e->gone ? 1 : 0; /* a node may name an item twice */
    q->gone_n -= !gone && e->gone ? 1 : 0;
    e->gone = gone;
    return true;
}

/* true: there are more. */
static bool take_items(struct queue_feed *q, const Mq__QueryResult *r, bool *out_ok)
{
    *out_ok = true;
    for (size_t i = 0; i < r->n_queue_items && *out_ok; i++) {
        *out_ok = take_item(q, r->queue_items[i]);
    }
    buffer_clear(&q->items_after);
    if (!*out_ok || !r->more) {
        return false;
    }
    *out_ok = r->queue_after.len > 0 &&
              buffer_append(&q->items_after, r->queue_after.data, r->queue_after.len) == OK;
    return *out_ok;
}

static void take_queue(struct queue_feed *q, const Mq__QueryResult *r)
{
    q->complete_ms = 0;
    q->position[0] = '\0';
    for (size_t i = 0; i < r->n_queues; i++) {
        const Mq__Queue *m = r->queues[i];
        if (strcmp(m->instance, q->instance) == 0) {
            q->complete_ms = m->complete_ms;
            snprintf(q->position, sizeof(q->position), "%s", m->position);
            q->sweep_ms = m->complete_ms > q->sweep_ms ? m->complete_ms : q->sweep_ms;
        }
    }
}

static void query_answered(struct queue_feed *q, const Mq__QueryResult *r)
{
    bool ok = true, more = false;
    if (q->ask.kind == QUEUE_ASK_QUEUE) {
        take_queue(q, r);
    } else {
        more = take_items(q, r, &ok);
    }
    if (!ok) {
        log_error("event=feed.queue_not_loaded instance=%s items=%u", q->instance, q->table.used);
        queue_gave_up(q);
    } else if (more) {
        ask_send(&q->ask);
    } else {
        queue_answered(q);
    }
}

static void lease_answered(struct queue_feed *q)
{
    /* The lease was not held all the time, so another feed may have reported meanwhile. */
    q->loaded = q->loaded && q->ask.kind == ASK_RENEW;
    problem_clear(q->world->problems, PROBLEM_QUEUE_LEASE, q->instance);
    problem_clear(q->world->problems, PROBLEM_QUEUE_UNASSIGNED, "");
    ask_go_on(&q->ask);
}

static void applied(struct queue_feed *q)
{
    switch (q->ask.kind) {
        case ASK_ACQUIRE:
        case ASK_RENEW:
            lease_answered(q);
            break;
        case QUEUE_ASK_QUEUE:
        case QUEUE_ASK_ITEMS:
            query_answered(q, q->ask.call.rows);
            break;
        default:
            queue_answered(q);
            break;
    }
}

/* ---- answers that do not count ---- */

static void again(struct queue_feed *q)
{
    if (q->ask.kind == QUEUE_ASK_PAGE &&
        queue_now_ms(q) > q->ask.since_ms + q->world->config->report_deadline_ms) {
        log_warn("event=feed.queue_given_up instance=%s ask=%d status=%s", q->instance, q->ask.kind,
                 status_name(q->ask.call.status));
        queue_gave_up(q);
        return;
    }
    ask_again(&q->ask);
    child_touch(&q->child); /* the child waits for us, so its silence is no fault */
}

static void unassigned(struct queue_feed *q)
{
    const char *host = q->world->config->host;
    if (problem_find(q->world->problems, PROBLEM_QUEUE_UNASSIGNED, "") == NULL) {
        log_warn("event=feed.queue_unassigned message=MQ-FEED-QUEUE-UNASSIGNED host=%s why=\"%s\"",
                 host, q->ask.text);
    }
    problem_raise(q->world->problems, PROBLEM_QUEUE_UNASSIGNED, "", clock_wall_ms(&clock_system),
                  &(struct problem_facts){.names = {host}});
    queue_gave_up(q);
}

static void held_by_another(struct queue_feed *q)
{
    problem_raise(q->world->problems, PROBLEM_QUEUE_LEASE, q->instance,
                  clock_wall_ms(&clock_system),
                  &(struct problem_facts){.names = {ask_holder(&q->ask)}});
    again(q);
}

/* The clock of this host was set back: sweeps go on behind the last one that the cluster has
 * seen. */
static void take_last_sweep(struct queue_feed *q)
{
    const Mq__Result *r = q->ask.call.result;
    if (r != NULL && r->body_case == MQ__RESULT__BODY_QUEUE && r->queue->sweep_ms > q->sweep_ms) {
        q->sweep_ms = r->queue->sweep_ms;
    }
}

static void refused(struct queue_feed *q)
{
    enum status s = q->ask.call.status;
    if (s == STATUS_CONFLICT && q->ask.kind == ASK_ACQUIRE) {
        held_by_another(q);
        return;
    }
    log_error(
        "event=feed.queue_refused message=MQ-FEED-QUEUE-REFUSED instance=%s ask=%d status=%s "
        "text=\"%s\"",
        q->instance, q->ask.kind, status_name(s), q->ask.text);
    problem_raise(q->world->problems, PROBLEM_QUEUE_REFUSED, q->instance,
                  clock_wall_ms(&clock_system),
                  &(struct problem_facts){.cause = s == STATUS_FULL ? CAUSE_FULL : CAUSE_NONE,
                                          .numbers = {s}});
    queue_gave_up(q);
}

static void answered(struct ask *a, enum ask_verdict verdict)
{
    struct queue_feed *q = a->arg;
    if (q->step >= QUEUE_STOPPING) {
        return;
    }
    switch (verdict) {
        case VERDICT_APPLIED:
            applied(q);
            break;
        case VERDICT_AGAIN:
            again(q);
            break;
        case VERDICT_LEASE:
            q->loaded = false;
            ask_lease_lost(a);
            break;
        case VERDICT_UNASSIGNED:
            unassigned(q);
            break;
        case VERDICT_RESYNC:
        case VERDICT_RESUME:
            log_info("event=feed.queue_reloads instance=%s why=\"%s\"", q->instance, a->text);
            take_last_sweep(q);
            q->loaded = false;
            queue_gave_up(q);
            break;
        case VERDICT_SPLIT:
        case VERDICT_REFUSED:
            refused(q);
            break;
    }
}

/* ---- asking ---- */

static void closed(struct ask *a)
{
    struct queue_feed *q = a->arg;
    q->stopped(q);
}

void queue_ask_init(struct queue_feed *q)
{
    const struct queue_world *w = q->world;
    q->ask = (struct ask){.uplink = w->uplink,
                          .config = w->config,
                          .holder = w->holder,
                          .user = q->user,
                          .store = q->instance,
                          .site = "",
                          .lease = &q->lease,
                          .build = build,
                          .answered = answered,
                          .closed = closed,
                          .arg = q};
    ask_init(&q->ask, w->loop);
}

void queue_ask(struct queue_feed *q, int kind)
{
    static const unsigned needs[] = {[QUEUE_ASK_QUEUE] = ASK_QUERY | ASK_LEASED,
                                     [QUEUE_ASK_ITEMS] = ASK_QUERY,
                                     [QUEUE_ASK_PAGE] = ASK_LEASED,
                                     [QUEUE_ASK_OUTCOME] = ASK_LEASED,
                                     [QUEUE_ASK_RELEASE] = 0};
    ask_begin(&q->ask, kind, needs[kind]);
}
