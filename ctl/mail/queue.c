/* clusterctl queue list, show, assign: the mail that waits in a host's Postfix, and what became of
 * the mail that waited there. Long answers come in pages, and each page is read at its own
 * position. A value that Postfix does not report is null in JSON, with the reason under
 * `absent`. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/mail/queue_read.h"
#include "ctl/mail/user.h"

static const char *const state_names[] = {"unknown", "incoming", "active", "deferred",
                                          "hold",    "maildrop", "corrupt"};
static const char *const outcome_names[] = {"open",    "delivered", "bounced", "expired",
                                            "deleted", "requeued",  "unknown"};

static const char *state_name(int state)
{
    return state >= 0 && state < 7 ? state_names[state] : "unknown";
}

static const char *outcome_name(int outcome)
{
    return outcome >= 0 && outcome < 7 ? outcome_names[outcome] : "unknown";
}

/* ---- queues ---- */

static json_t *queue_json(const Mq__Queue *q, const char *shard)
{
    json_t *states = json_object();
    for (size_t i = 1; i < q->n_states && i < 7; i++) {
        json_object_set_new(states, state_names[i], json_count(q->states[i]));
    }
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:o}", "host",
                     json_text(queue_host(q->user)), "instance", json_text(q->instance), "site",
                     json_text_or_null(q->site), "shard", json_text(shard), "open",
                     json_count(q->open), "bytes", json_count(q->bytes), "states", states, "closed",
                     json_count(q->closed), "unexplained", json_count(q->unknown), "swept",
                     json_time(q->swept_ms), "reported", json_time(q->reported_ms), "sweeping",
                     q->sweeping, "log_position", json_text_or_null(q->position));
}

static const struct column queue_columns[] = {{"HOST", "host", AS_IS},
                                              {"INSTANCE", "instance", AS_IS},
                                              {"SITE", "site", WIDE_ONLY},
                                              {"SHARD", "shard", AS_IS},
                                              {"OPEN", "open", AS_IS},
                                              {"SIZE", "bytes", AS_SIZE},
                                              {"ACTIVE", NULL, AS_IS},
                                              {"DEFERRED", NULL, AS_IS},
                                              {"HOLD", NULL, AS_IS},
                                              {"CLOSED", "closed", AS_IS},
                                              {"UNEXPLAINED", "unexplained", AS_IS},
                                              {"SWEPT", NULL, AS_IS},
                                              {0}};

struct queue_listing {
    struct screen *s;
    const Mq__LayoutShard *shard; /* at hand */
    uint64_t open, bytes, unknown;
};

static enum status queue_row(void *arg, const Mq__Queue *q)
{
    static const char *const states[] = {[2] = "ACTIVE", "DEFERRED", "HOLD"};
    struct queue_listing *l = arg;
    char text[SPAN_TEXT_SIZE];
    uint64_t now_ms = clock_wall_ms(&clock_system);
    screen_row(l->s, queue_json(q, l->shard->name));
    for (size_t i = 2; i < 5; i++) {
        screen_cell(l->s, states[i], "%" PRIu64, i < q->n_states ? q->states[i] : 0);
    }
    screen_cell(l->s, "SWEPT", "%s",
                q->swept_ms == 0 ? "never" : age_format(now_ms, q->swept_ms, text));
    l->open += q->open;
    l->bytes += q->bytes;
    l->unknown += q->unknown;
    return OK;
}

static enum status list_shard(struct ctl *c, const Mq__LayoutShard *shard, void *arg)
{
    struct queue_listing *l = arg;
    l->shard = shard;
    return queues_read(c, shard->shard, queue_row, l);
}

static enum status list_queues(struct ctl *c)
{
    struct queue_listing l = {.s = ctl_screen(c, "queues")};
    char size[SPAN_TEXT_SIZE];
    screen_table(l.s, "queues", queue_columns);
    enum status status = ctl_each_shard(c, list_shard, &l);
    screen_summary(l.s, "%s: %s, %s; %" PRIu64 " %s left for an unknown reason",
                   COUNT(l.s->rows_n, "queue", "queues"),
                   COUNT(l.open, "message waits", "messages wait"), size_format(l.bytes, size),
                   l.unknown, l.unknown == 1 ? "has" : "have");
    return status;
}

/* ---- items ---- */

static json_t *recipient_json(const Mq__QueueRecipient *r)
{
    return json_pack("{s:o, s:o, s:s, s:o, s:o}", "address", json_text(r->address), "orig_address",
                     json_text_or_null(r->orig_address), "outcome", outcome_name((int)r->outcome),
                     "reply", json_text_or_null(r->reply), "at", json_time(r->at * 1000));
}

/* Explains each field that is null or incomplete. */
static json_t *absent_json(const Mq__QueueRow *row)
{
    json_t *absent = json_object();
    bool orig = false;
    for (size_t i = 0; i < row->item->n_recipients; i++) {
        orig = orig || row->item->recipients[i]->orig_address[0] != '\0';
    }
    json_object_set_new(absent, "next_retry",
                        json_string("postqueue does not tell when Postfix tries again"));
    if (!orig) {
        json_object_set_new(absent, "orig_address",
                            json_string("postqueue tells it since Postfix 3.12, where it differs"));
    }
    if (row->item->recipients_omitted > 0) {
        json_object_set_new(
            absent, "recipients",
            json_string("those over 64, or with an address over 320 bytes, are counted "
                        "only; the outcome of the item takes them for unknown unless the log "
                        "says worse of one"));
    }
    if (row->closed && row->closed_at == 0) {
        json_object_set_new(absent, "closed_at",
                            json_string("gone from the queue, and the log does not say why"));
    }
    return absent;
}

static json_t *item_json(const Mq__QueueRow *row)
{
    const Mq__QueueItem *i = row->item;
    json_t *recipients = json_array();
    for (size_t k = 0; k < i->n_recipients; k++) {
        json_array_append_new(recipients, recipient_json(i->recipients[k]));
    }
    json_t *item = json_pack("{s:o, s:o, s:o, s:o, s:s, s:o, s:o, s:b, s:o, s:I, s:n}", "host",
                             json_text(queue_host(row->user)), "instance", json_text(row->instance),
                             "id", json_text(i->id), "arrival", json_time(i->arrival * 1000),
                             "state", row->closed ? "closed" : state_name((int)i->state), "bytes",
                             json_count(i->size), "sender", json_text(i->sender), "forced_expire",
                             i->forced_expire, "recipients", recipients, "recipients_omitted",
                             (json_int_t)i->recipients_omitted, "next_retry");
    json_t *end = json_pack(
        "{s:b, s:s, s:o, s:o, s:I, s:o, s:o, s:o, s:o}", "closed", row->closed, "outcome",
        outcome_name((int)row->outcome), "closed_at", json_time(row->closed_at * 1000), "recorded",
        json_time(row->recorded_ms), "missing_sweeps", (json_int_t)row->missing, "successor",
        json_text_or_null(row->successor), "owner", json_text(queue_host(row->user)), "claim",
        row->claim == NULL ? json_null()
                           : json_pack("{s:o, s:o}", "epoch", json_u64(row->claim->epoch),
                                       "position", json_u64(row->claim->position)),
        "absent", absent_json(row));
    json_object_update(item, end);
    json_decref(end);
    return item;
}

static const struct column item_columns[] = {
    {"ID", "id", AS_IS},         {"INSTANCE", "instance", WIDE_ONLY}, {"STATE", "state", AS_IS},
    {"AGE", NULL, AS_IS},        {"SIZE", "bytes", AS_SIZE},          {"SENDER", NULL, AS_IS},
    {"RECIPIENTS", NULL, AS_IS}, {"LAST REPLY", NULL, OR_DASH},       {0}};

static void item_row(void *arg, const Mq__QueueRow *row)
{
    struct screen *s = arg;
    char text[SPAN_TEXT_SIZE];
    uint64_t now_s = clock_wall_ms(&clock_system) / 1000;
    const Mq__QueueItem *i = row->item;
    size_t others;
    const Mq__QueueRecipient *first = queue_recipient_shown(row, &others);
    screen_row(s, item_json(row));
    if (row->closed) {
        screen_cell(s, "STATE", "%s", outcome_name((int)row->outcome));
    }
    screen_cell(s, "AGE", "%s", age_format(now_s * 1000, i->arrival * 1000, text));
    screen_cell(s, "SENDER", "%s", i->sender[0] != '\0' ? i->sender : "<>");
    screen_cell(s, "RECIPIENTS", others > 0 ? "%s +%zu" : "%s",
                first != NULL ? first->address : "?", others);
    if (first != NULL && first->reply[0] != '\0') {
        screen_cell(s, "LAST REPLY", "%s", first->reply);
    }
}

enum status run_queue_list(struct ctl *c)
{
    const struct options *o = &c->arguments.options;
    Mq__QueryQueueItems body = MQ__QUERY_QUEUE_ITEMS__INIT;
    char user[QUEUE_USER_SIZE];
    if (c->arguments.args_n == 0) {
        bool filter = o->state != 0 || o->recipient != NULL || o->closed;
        return filter ? ctl_usage(c, "--state, --recipient and --closed need a HOST")
                      : list_queues(c);
    }
    if (!queue_user(c->arguments.args[0], user)) {
        return ctl_usage(c, "the name of the host is too long");
    }
    ctl_doing(c, "queue of %s", c->arguments.args[0]);
    body.user = user;
    body.state = (Mq__QueueItem__State)o->state;
    body.recipient = (char *)(o->recipient != NULL ? o->recipient : "");
    body.closed = o->closed;
    struct screen *s = ctl_screen(c, "queue_items");
    screen_set(s, "host", json_text(c->arguments.args[0]));
    screen_table(s, "items", item_columns);
    enum status status = queue_items_read(c, 0, &body, ctl_limit(c), item_row, s);
    screen_summary(s, "%s of %s", COUNT(s->rows_n, "item", "items"), c->arguments.args[0]);
    return status;
}

/* ---- one ---- */

static void show_item(void *arg, const Mq__QueueRow *row)
{
    struct screen *s = arg;
    char age[SPAN_TEXT_SIZE], size[SPAN_TEXT_SIZE];
    uint64_t now_s = clock_wall_ms(&clock_system) / 1000;
    const Mq__QueueItem *i = row->item;
    screen_line(s, "%s %s of instance %s, %s, from %s, arrived %s ago%s", i->id,
                row->closed ? "has left the queue" : state_name((int)i->state), row->instance,
                size_format(i->size, size), i->sender[0] != '\0' ? i->sender : "<>",
                age_format(now_s * 1000, i->arrival * 1000, age),
                i->forced_expire ? ", will expire on request" : "");
    if (row->closed && row->successor[0] != '\0') {
        screen_line(s, "it goes on as %s", row->successor);
    } else if (row->closed && row->closed_at == 0) {
        screen_line(s, "it is gone from the queue, and the log does not say why");
    } else if (!row->closed && row->missing > 0) {
        screen_line(s,
                    "the last list of the queue did not have it. If the next one does not either, "
                    "it has left");
    }
    if (i->recipients_omitted > 0) {
        screen_line(s, "%s counted only",
                    COUNT(i->recipients_omitted, "more recipient is", "more recipients are"));
    }
    for (size_t k = 0; k < i->n_recipients; k++) {
        screen_row(s, recipient_json(i->recipients[k]));
        screen_cell(s, "ID", "%s", i->id);
    }
    json_array_append_new(json_object_get(s->data, "items"), item_json(row));
}

static const struct column recipient_columns[] = {{"ID", NULL, AS_IS},
                                                  {"RECIPIENT", "address", AS_IS},
                                                  {"OUTCOME", "outcome", AS_IS},
                                                  {"LAST REPLY", "reply", OR_DASH},
                                                  {0}};

enum status run_queue_show(struct ctl *c)
{
    Mq__QueryQueueItems body = MQ__QUERY_QUEUE_ITEMS__INIT;
    char user[QUEUE_USER_SIZE];
    const char *host = c->arguments.args[0], *id = c->arguments.args[1];
    if (!queue_user(host, user)) {
        return ctl_usage(c, "the name of the host is too long");
    }
    ctl_doing(c, "%s in the queue of %s", id, host);
    body.user = user;
    body.id = (char *)id;
    body.closed = true;
    struct screen *s = ctl_screen(c, "queue_item");
    screen_table(s, NULL, recipient_columns);
    screen_set(s, "items", json_array());
    if (queue_items_read(c, 0, &body, UINT64_MAX, show_item, s) != OK) {
        return c->error.status;
    }
    if (json_array_size(json_object_get(s->data, "items")) == 0) {
        return ctl_refuse(c, STATUS_NOT_FOUND,
                          "the record has no message %s in the queue of %s. Messages that have "
                          "left are kept for a week",
                          id, host);
    }
    screen_summary(s, "%s in the queue of %s", id, host);
    return OK;
}

/* ---- assign ---- */

enum status run_queue_assign(struct ctl *c)
{
    char user[QUEUE_USER_SIZE];
    const char *host = c->arguments.args[0];
    struct user_assignment w = {.user = user, .shard = c->arguments.args[1], .what = "queues"};
    if (!queue_user(host, user)) {
        return ctl_usage(c, "the name of the host is too long");
    }
    ctl_doing(c, "queue of %s", host);
    if (user_assign(c, &w, NULL) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "queue");
    screen_summary(s, "the mail queue of %s is assigned to %s", host, w.to->name);
    screen_set(s, "host", json_text(host));
    screen_set(s, "shard", json_text(w.to->name));
    return OK;
}
