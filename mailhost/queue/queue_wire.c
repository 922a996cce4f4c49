/* Two encoded messages, one behind the other, are read as one message with the repeated fields of
 * both (protobuf). So each piece is a whole message with one element, and nothing else. */
#include "mailhost/queue/queue_wire.h"

#include "proto/command.pb-c.h"
#include "proto/unpack.h"

enum status queue_wire_item(struct buffer *pieces, const struct postqueue_item *item)
{
    Mq__QueueReport piece = MQ__QUEUE_REPORT__INIT;
    Mq__QueueItem m = MQ__QUEUE_ITEM__INIT, *one = &m;
    Mq__QueueRecipient recipients[POSTQUEUE_RECIPIENTS_MAX], *list[POSTQUEUE_RECIPIENTS_MAX];
    m.id = (char *)item->id;
    m.arrival = item->arrival;
    m.state = (Mq__QueueItem__State)item->state;
    m.size = item->size;
    m.sender = (char *)item->sender;
    m.forced_expire = item->forced_expire;
    m.recipients_omitted = item->recipients_omitted;
    for (uint32_t i = 0; i < item->recipients_n; i++) {
        const struct postqueue_recipient *r = &item->recipients[i];
        mq__queue_recipient__init(&recipients[i]);
        recipients[i].address = (char *)r->address;
        recipients[i].orig_address = (char *)r->orig_address;
        recipients[i].reply = (char *)r->reply;
        list[i] = &recipients[i];
    }
    m.recipients = list;
    m.n_recipients = item->recipients_n;
    piece.n_items = 1;
    piece.items = &one;
    return pack_append(&piece.base, pieces);
}

enum status queue_wire_missing(struct buffer *pieces, const char *id, uint64_t arrival)
{
    Mq__QueueReport piece = MQ__QUEUE_REPORT__INIT;
    Mq__QueueKey m = MQ__QUEUE_KEY__INIT, *one = &m;
    m.id = (char *)id;
    m.arrival = arrival;
    piece.n_missing = 1;
    piece.missing = &one;
    return pack_append(&piece.base, pieces);
}

enum status queue_wire_event(struct buffer *pieces, const struct maillog_event *e)
{
    static const Mq__QueueEvent__Kind kinds[] = {
        [MAILLOG_SENT] = MQ__QUEUE_EVENT__KIND__SENT,
        [MAILLOG_BOUNCED] = MQ__QUEUE_EVENT__KIND__BOUNCED,
        [MAILLOG_EXPIRED] = MQ__QUEUE_EVENT__KIND__EXPIRED,
        [MAILLOG_REMOVED] = MQ__QUEUE_EVENT__KIND__REMOVED,
        [MAILLOG_DELETED] = MQ__QUEUE_EVENT__KIND__DELETED,
        [MAILLOG_REQUEUED] = MQ__QUEUE_EVENT__KIND__REQUEUED,
        [MAILLOG_FORWARDED] = MQ__QUEUE_EVENT__KIND__FORWARDED,
        [MAILLOG_DISCARDED] = MQ__QUEUE_EVENT__KIND__DISCARDED,
    };
    Mq__QueueOutcome piece = MQ__QUEUE_OUTCOME__INIT;
    Mq__QueueEvent m = MQ__QUEUE_EVENT__INIT, *one = &m;
    m.id = (char *)e->id;
    m.at = e->at;
    m.kind = kinds[e->kind];
    m.recipient = (char *)e->recipient;
    m.orig_recipient = (char *)e->orig_recipient;
    m.reply = (char *)e->reply;
    m.successor = (char *)e->successor;
    piece.n_events = 1;
    piece.events = &one;
    return pack_append(&piece.base, pieces);
}

static Mq__Token token_of(const struct queue_name *name)
{
    Mq__Token t = MQ__TOKEN__INIT;
    t.epoch = name->lease.epoch;
    t.position = name->lease.position;
    return t;
}

enum status queue_wire_report(const struct queue_name *name, const struct queue_page *page,
                              struct bytes pieces, struct buffer *out)
{
    Mq__Token token = token_of(name);
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__QueueReport *all = mq__queue_report__unpack(NULL, pieces.size, pieces.data);
    if (all == NULL) {
        return STATUS_NO_MEMORY;
    }
    Mq__QueueReport m = *all; /* `all` must not get our strings, because it is freed */
    m.user = (char *)name->user;
    m.instance = (char *)name->instance;
    m.lease = &token;
    m.sweep_ms = page->sweep_ms;
    m.after_ms = page->after_ms;
    m.page = page->page;
    m.complete = page->complete;
    m.last = page->last;
    m.site = (char *)name->site;
    c.body_case = MQ__COMMAND__BODY_QUEUE_REPORT;
    c.queue_report = &m;
    enum status s = pack_append(&c.base, out);
    mq__queue_report__free_unpacked(all, NULL);
    return s;
}

enum status queue_wire_outcome(const struct queue_name *name, const char *position,
                               struct bytes pieces, struct buffer *out)
{
    Mq__Token token = token_of(name);
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__QueueOutcome *all = mq__queue_outcome__unpack(NULL, pieces.size, pieces.data);
    if (all == NULL) {
        return STATUS_NO_MEMORY;
    }
    Mq__QueueOutcome m = *all; /* `all` must not get our strings, because it is freed */
    m.user = (char *)name->user;
    m.instance = (char *)name->instance;
    m.lease = &token;
    m.position = (char *)position;
    c.body_case = MQ__COMMAND__BODY_QUEUE_OUTCOME;
    c.queue_outcome = &m;
    enum status s = pack_append(&c.base, out);
    mq__queue_outcome__free_unpacked(all, NULL);
    return s;
}
