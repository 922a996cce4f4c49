/* The queues of a loss report. Mail that a Postfix has accepted and not delivered exists only on
 * its host, unless it has a shadow. The host's site is recorded with the queue, so the site is
 * still known after the host and its feed are gone. */
#include <inttypes.h>
#include <string.h>

#include "ctl/mail/queue_read.h"
#include "ctl/mail/report.h"
#include "ctl/model/rpo.h"

#define QUEUES_SHOWN   4u
#define UNPLACED_SHOWN 4u

/* Shadows are at two sites, so they say nothing about the loss of two. */
static enum status read_cover(struct report *r, const Mq__StatusView *local)
{
    if (local == NULL || r->sites[1][0] != '\0' ||
        queue_cover_of(local, r->sites[0]).state == COVER_OFF) {
        return OK;
    }
    Mq__AdminStatus status = MQ__ADMIN_STATUS__INIT;
    Mq__Admin admin = ADMIN_OF(STATUS, status, &status);
    Mq__AdminResult *result = NULL;
    status.local = r->c->arguments.options.local;
    enum status s = ctl_admin(r->c, 0, &admin, CALL_REPEAT, &result);
    r->cover.state = COVER_UNKNOWN;
    if (s == OK && result->status != NULL) {
        r->cover = queue_cover_of(result->status, r->sites[0]);
    }
    mq__admin_result__free_unpacked(result, NULL);
    return s;
}

enum status report_feeds(struct report *r)
{
    Mq__AdminStatus status = MQ__ADMIN_STATUS__INIT;
    Mq__Admin admin = ADMIN_OF(STATUS, status, &status);
    status.local = true; /* feeds are in the memory of each node */
    enum status s = ctl_admin(r->c, 0, &admin, CALL_REPEAT, &r->feeds);
    const Mq__StatusView *v = s == OK ? r->feeds->status : NULL;
    if (v != NULL && v->as_of_ms > r->now_ms) {
        r->now_ms = v->as_of_ms; /* our slow clock would make old facts look fresh */
    }
    return s == OK ? read_cover(r, v) : s;
}

static const Mq__FeedStatus *feed_of(const struct report *r, const char *host, const char *store)
{
    const Mq__StatusView *v = r->feeds != NULL ? r->feeds->status : NULL;
    for (size_t i = 0; v != NULL && i < v->n_feeds; i++) {
        const Mq__FeedStatus *s = v->feeds[i]->status;
        if (s != NULL && (host == NULL || strcmp(s->host, host) == 0) &&
            (store == NULL || strcmp(s->store, store) == 0)) {
            return s;
        }
    }
    return NULL;
}

bool report_feed_heard(const struct report *r, const char *host, const char *store)
{
    return feed_of(r, host, store) != NULL;
}

unsigned report_feeds_with_problems(const struct report *r)
{
    const Mq__StatusView *v = r->feeds != NULL ? r->feeds->status : NULL;
    unsigned n = 0;
    for (size_t i = 0; v != NULL && i < v->n_feeds; i++) {
        const Mq__FeedStatus *s = v->feeds[i]->status;
        n += s != NULL && report_is_lost(r, s->site) && proof_feed_leaves_out(s) ? 1 : 0;
    }
    return n;
}

/* NULL: it was never recorded, and no feed of that host has spoken in the last day. */
static const char *site_of(const struct report *r, const Mq__Queue *q)
{
    const Mq__FeedStatus *feed;
    if (q->site[0] != '\0') {
        return q->site;
    }
    feed = feed_of(r, queue_host(q->user), NULL);
    return feed != NULL ? feed->site : NULL;
}

/* ---- items ---- */

static void take_item(void *arg, const Mq__QueueRow *row)
{
    struct report *r = arg;
    const Mq__QueueItem *item = row->item;
    if (row->closed) {
        return;
    }
    const Mq__FeedStatus *feed = feed_of(r, queue_host(row->user), NULL);
    if (r->cover.state >= COVER_SO_FAR ||
        (feed != NULL && feed->shadows != NULL && feed->shadows->captures &&
         (item->arrival + 1) * 1000 <= r->cover.protected_ms)) {
        r->shadowed++;
        return;
    }
    r->queued++;
    r->queued_bytes += item->size;
    if (!report_room(r)) {
        return;
    }
    screen_row(
        r->s,
        json_pack("{s:s, s:o, s:o, s:s, s:o, s:o, s:o, s:o}", "what", "queued", "user",
                  json_text(queue_host(row->user)), "mailbox", json_text(row->instance), "uid", "-",
                  "date", json_date((int64_t)item->arrival), "size_bytes", json_count(item->size),
                  "guid", json_text(item->id), "shard", json_text(r->shard->name)));
    json_t *recipients = json_array();
    for (size_t i = 0; i < item->n_recipients; i++) {
        if (queue_may_wait(item->recipients[i])) {
            json_array_append_new(recipients, json_text(item->recipients[i]->address));
        }
    }
    json_array_append_new(
        r->json_queue,
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "host", json_text(queue_host(row->user)),
                  "instance", json_text(row->instance), "id", json_text(item->id), "arrival",
                  json_time(item->arrival * 1000), "size_bytes", json_count(item->size), "sender",
                  json_text(item->sender), "recipients", recipients));
}

/* ---- queues ---- */

static void take_unplaced(struct report *r, const Mq__Queue *q)
{
    r->unplaced_messages += q->open;
    if (r->unplaced++ < UNPLACED_SHOWN) {
        screen_line(r->s,
                    "queue %s of %s (%s) is not counted: the site of this host was never recorded, "
                    "and its feed is silent",
                    q->instance, queue_host(q->user), COUNT(q->open, "message", "messages"));
    }
    json_array_append_new(r->json_unplaced,
                          json_pack("{s:o, s:o, s:o, s:o}", "host", json_text(queue_host(q->user)),
                                    "instance", json_text(q->instance), "shard",
                                    json_text(r->shard->name), "messages", json_count(q->open)));
}

/* The age by the host's clock or by the cluster's clock, whichever is greater. */
static uint64_t age_ms(const struct report *r, const Mq__Queue *q)
{
    uint64_t at = q->swept_ms < q->complete_ms ? q->swept_ms : q->complete_ms;
    return r->now_ms > at ? r->now_ms - at : 0;
}

static void queue_window(struct report *r, const Mq__Queue *q)
{
    bool known = q->complete_ms != 0;
    r->facts.queues_unpositioned += known ? 0 : 1;
    r->facts.feeds_unheard += report_feed_heard(r, queue_host(q->user), NULL) ? 0 : 1;
    if (known) {
        report_window(r, age_ms(r, q));
    }
    json_array_append_new(
        r->json_queue_windows,
        json_pack("{s:o, s:o, s:o, s:o, s:o}", "host", json_text(queue_host(q->user)), "instance",
                  json_text(q->instance), "shard", json_text(r->shard->name), "complete",
                  json_time(q->complete_ms), "age_seconds", json_seconds(known, age_ms(r, q))));
}

static enum status take_queue(void *arg, const Mq__Queue *q)
{
    struct report *r = arg;
    Mq__QueryQueueItems body = MQ__QUERY_QUEUE_ITEMS__INIT;
    char span[SPAN_TEXT_SIZE];
    const char *site = site_of(r, q);
    bool known = q->complete_ms != 0;
    if (site == NULL) {
        take_unplaced(r, q);
        return OK;
    }
    if (!report_is_lost(r, site)) {
        return OK;
    }
    queue_window(r, q);
    if (r->queues++ < QUEUES_SHOWN) {
        screen_line(r->s, "queue %s of %s: %s%s%s", q->instance, queue_host(q->user),
                    known ? "everything that it held " : "it was never listed completely",
                    known ? span_format(age_ms(r, q), span) : "",
                    known ? " ago is counted" : "; what is known is counted");
    }
    body.user = q->user;
    body.instance = q->instance;
    return queue_items_read(r->c, r->shard->shard, &body, UINT64_MAX, take_item, r);
}

enum status report_queues(struct report *r)
{
    return queues_read(r->c, r->shard->shard, take_queue, r);
}

static void show_cover(struct report *r)
{
    char since[TIME_TEXT_SIZE];
    json_t *facts = rpo_cover_json(&r->cover);
    json_object_set_new(facts, "queued_with_shadow", json_count(r->shadowed));
    screen_set(r->s, "accepted_mail", facts);
    if (r->cover.state == COVER_OFF) {
        return;
    }
    screen_line(r->s, "%s. %s a shadow at the other site",
                json_string_value(json_object_get(facts, "text")),
                COUNT(r->shadowed, "queued message has", "queued messages have"));
    if (r->cover.state != COVER_PROMISED && r->cover.protected_ms != 0) {
        screen_line(r->s, "mail that Postfix has accepted since %s may be lost",
                    time_format(r->cover.protected_ms, since));
    }
    if (r->cover.state == COVER_PROMISED) {
        screen_line(r->s,
                    "this is not true if somebody has changed [postfix] shadow on a host "
                    "while it was cut off");
    }
    screen_line(r->s,
                "shadows do not cover IMAP APPEND, flags, maildrop, and mail that a copy has lost");
}

void report_queues_show(struct report *r)
{
    show_cover(r);
    if (r->queues == 0 && r->unplaced == 0) {
        screen_line(r->s, "no mail queue there has been reported, so queued mail is not counted");
    }
    if (r->unplaced > UNPLACED_SHOWN) {
        screen_line(r->s, "and %s without a known site: -o json names each",
                    COUNT(r->unplaced - UNPLACED_SHOWN, "more queue", "more queues"));
    }
    screen_set(
        r->s, "queue",
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:O, s:O, s:O}", "queues", json_count(r->queues),
                  "queues_without_site", json_count(r->unplaced), "messages", json_count(r->queued),
                  "messages_without_site", json_count(r->unplaced_messages), "size_bytes",
                  json_count(r->queued_bytes), "items", r->json_queue, "windows",
                  r->json_queue_windows, "without_site", r->json_unplaced));
}
