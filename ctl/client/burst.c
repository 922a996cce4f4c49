#include "ctl/client/burst.h"

#include <stdlib.h>

#include "proto/unpack.h"

struct burst_item {
    char user[256];
    struct buffer payload;
};

static enum status no_memory(struct burst *b)
{
    return ctl_refuse(b->c, STATUS_NO_MEMORY, "out of memory");
}

static bool is_applied(const struct burst_call *call)
{
    return call->outcome == MQ__OUTCOME__OUTCOME_APPLIED;
}

/* This finds a node that answers, or the reason why the request fails. */
static enum status call_alone(struct burst *b, size_t i)
{
    struct ctl *c = b->c;
    struct burst_call *call = &b->calls[i];
    bool maybe = call->outcome == MQ__OUTCOME__OUTCOME_UNKNOWN;
    ctl_doing(c, "user %s", b->items[i].user);
    enum status s = ctl_call_packed(c, &call->header, call->payload, CALL_REPEAT);
    if (s != OK && maybe && call->header.op != MQ__OP__OP_QUERY) {
        struct error later = c->error;
        return ctl_refuse(c, STATUS_UNKNOWN_OUTCOME,
                          "the first attempt may have succeeded, and the next one failed: %s",
                          later.text);
    }
    if (s != OK) {
        return s;
    }
    call->outcome = MQ__OUTCOME__OUTCOME_APPLIED;
    return buffer_append(&call->result, c->answer.payload.data, c->answer.payload.size) == OK
               ? OK
               : no_memory(b);
}

/* The first request of all goes alone. So a wrong command is refused before it changes others. */
static enum status call_all(struct burst *b)
{
    enum status s = b->done == 0 ? call_alone(b, 0) : OK;
    bool writes = b->calls[0].header.op != MQ__OP__OP_QUERY;
    b->c->changed = b->c->changed || (writes && s == OK);
    for (size_t i = b->done == 0; s == OK && i < b->n; i++) {
        ctl_progress(b->c);
        for (size_t k = i; k < b->n; k++) { /* a call alone may have confirmed a position */
            Mq__RequestHeader *h = &b->calls[k].header;
            *h = ctl_header(b->c, h->op, h->user, h->shard);
        }
        caller_burst(b->c->caller, &b->calls[i], b->n - i, b->c->deadline_at_ms);
        for (; i < b->n && is_applied(&b->calls[i]); i++) {
            b->c->answers++;
        }
        s = i < b->n ? call_alone(b, i) : OK;
    }
    return s;
}

static void send_hints(struct burst *b)
{
    size_t n = 0;
    for (size_t i = 0; i < b->n; i++) {
        Mq__Touch touch = MQ__TOUCH__INIT;
        struct buffer *payload = &b->items[i].payload;
        touch.user = b->items[i].user;
        touch.removed = b->hint == BURST_HINT_REMOVED;
        buffer_clear(payload);
        buffer_deinit(&b->calls[i].result);
        if (is_applied(&b->calls[i]) && pack_append(&touch.base, payload) == OK) {
            b->calls[n++] =
                (struct burst_call){.header = ctl_header(b->c, MQ__OP__OP_TOUCH, NULL, 0),
                                    .payload = {payload->data, payload->size}};
        }
    }
    if (b->hint == BURST_HINT_ORDERED && b->status == OK && n > 0) {
        b->status = n == b->n ? call_all(b) : no_memory(b);
    } else {
        caller_burst(b->c->caller, b->calls, n, b->c->deadline_at_ms);
    }
}

static enum status give_answer(struct burst *b, size_t i)
{
    const struct buffer *packed = &b->calls[i].result;
    Mq__QueryResult *result = mq__query_result__unpack(NULL, packed->size, packed->data);
    ctl_doing(b->c, "user %s", b->items[i].user);
    return result != NULL ? b->each(b->arg, b->done + i, result)
                          : ctl_refuse(b->c, STATUS_INTERNAL, "the node's answer cannot be read");
}

static void flush(struct burst *b)
{
    if (b->status == OK && b->n > 0) {
        ctl_doing(b->c, "user %s", b->items[0].user);
        b->status = call_all(b);
    }
    for (size_t i = 0; b->status == OK && b->each != NULL && i < b->n; i++) {
        b->status = give_answer(b, i);
    }
    if (b->hint != BURST_NO_HINT) {
        send_hints(b);
    }
    for (size_t i = 0; i < b->n; i++) {
        buffer_deinit(&b->calls[i].result);
        buffer_deinit(&b->items[i].payload);
    }
    b->done += b->n;
    b->n = 0;
}

enum status burst_add(struct burst *b, const char *user, uint32_t shard, const ProtobufCMessage *m)
{
    Mq__Op op = m->descriptor == &mq__command__descriptor ? MQ__OP__OP_SUBMIT
                : m->descriptor == &mq__query__descriptor ? MQ__OP__OP_QUERY
                                                          : MQ__OP__OP_ADMIN;
    if (b->n == (op == MQ__OP__OP_ADMIN ? BURST_ADMIN_MAX : BURST_CALLS_MAX)) {
        flush(b);
    }
    if (b->status == OK && b->calls == NULL) {
        b->calls = calloc(BURST_CALLS_MAX, sizeof(*b->calls));
        b->items = calloc(BURST_CALLS_MAX, sizeof(*b->items));
    }
    if (b->status != OK || b->calls == NULL || b->items == NULL) {
        return b->status = b->status != OK ? b->status : no_memory(b);
    }
    struct burst_item *item = &b->items[b->n];
    bool by_user = shard == BURST_BY_USER;
    snprintf(item->user, sizeof(item->user), "%s", user);
    b->status = pack_append(m, &item->payload) == OK ? OK : no_memory(b);
    b->calls[b->n++] = (struct burst_call){
        .header = ctl_header(b->c, op, by_user ? item->user : NULL, by_user ? 0 : shard),
        .payload = {item->payload.data, item->payload.size}};
    return b->status;
}

enum status burst_end(struct burst *b)
{
    flush(b);
    free(b->calls);
    free(b->items);
    return b->status;
}
