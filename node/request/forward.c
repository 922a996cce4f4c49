/* FORWARD goes out and FORWARD_RESPONSE comes in. If no answer will come, the outcome depends on
 * whether the request may have changed something. */
#include "node/request/forward.h"

#include <string.h>

#include "base/must.h"
#include "node/data/layout.h"
#include "proto/net/loop.h"
#include "node/net/link.h"
#include "node/self.h"
#include "proto/client.h"
#include "proto/unknown.h"

#define CONTROL_BYTES_MAX    8192u
#define MESSAGE_ID_BYTES_MAX 63u

enum status forward_send(struct request *r, node_id to)
{
    struct service *s = r->service;
    struct link *link = links_find(s->links, to);
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    Mq__Token token = MQ__TOKEN__INIT;
    char identity[TLS_URI_MAX] = "";
    uint8_t packed[1024];
    uint64_t now = s->self->loop->now_ms;
    if (link == NULL || now >= r->deadline_ms) {
        return STATUS_CLOSED;
    }
    h.id = s->next_forward_id;
    h.op = (Mq__Op)r->header.op;
    h.user = r->user;
    h.shard = r->shard;
    h.deadline_ms = (uint32_t)(r->deadline_ms - now);
    token.epoch = r->header.session.epoch;
    token.position = r->header.session.position;
    h.session = token.position != 0 ? &token : NULL;
    h.sequence = r->header.sequence;
    h.acknowledged = r->header.acknowledged;
    h.consistency = (Mq__Consistency)r->header.consistency;
    h.forwarded = 1;
    h.client = r->client;
    must(tls_identity_format(&r->asker.identity, identity) == OK);
    h.identity = identity;
    h.serial = r->asker.identity.serial;
    h.internal = r->asker.internal;
    h.min_epoch = r->header.min_epoch;
    h.min_index = r->header.min_index;
    must(mq__request_header__get_packed_size(&h) <= sizeof(packed));
    size_t size = mq__request_header__pack(&h, packed);
    enum channel channel = r->payload.size > CONTROL_BYTES_MAX ? CHANNEL_BULK : CHANNEL_CONTROL;
    enum status st =
        link_send_frame(link, channel, FRAME_FORWARD, (struct bytes){packed, size}, r->payload);
    if (st != OK) {
        return st;
    }
    r->stage = REQUEST_FORWARDED;
    r->forward_id = s->next_forward_id++;
    r->forward_node = to;
    r->forward_channel = channel;
    list_remove(&r->link);
    list_push_back(&s->forwarded, &r->link);
    return OK;
}

void forward_refuse(struct request *r)
{
    request_refuse(
        r, STATUS_NOT_LEADER,
        "this node is a witness, and does not forward requests. What to do: ask a data node");
}

void forward_or_wait(struct request *r, node_id to)
{
    const struct layout_node *self = r->service->self->me;
    if (self->role == ROLE_WITNESS) {
        forward_refuse(r);
    } else if (to == 0 || to == self->node || forward_send(r, to) != OK) {
        request_wait(r, STATUS_NO_LEADER);
    }
}

/* Ids grow along the list, and answers come roughly in order. So the search is short. */
static struct request *find(struct service *s, node_id from, uint64_t id)
{
    list_each(n, &s->forwarded)
    {
        struct request *r = container_of(n, struct request, link);
        if (r->forward_id == id) {
            return r->forward_node == from ? r : NULL;
        }
        if (r->forward_id > id) {
            break;
        }
    }
    return NULL;
}

/* The client gets these texts in a header of its own, which has room for names only. */
static bool header_ok(const Mq__ResponseHeader *h)
{
    return client_outcome_ok(h) && strlen(h->leader) <= NAME_MAX_BYTES &&
           strlen(h->message_id) <= MESSAGE_ID_BYTES_MAX;
}

enum status forward_answered(struct service *s, node_id from, const struct frame *f)
{
    Mq__ResponseHeader *h = mq__response_header__unpack(NULL, f->header.size, f->header.data);
    if (h == NULL || !header_ok(h)) {
        mq__response_header__free_unpacked(h, NULL);
        return STATUS_MALFORMED;
    }
    struct request *r = find(s, from, h->id);
    enum status st = h->status < STATUS_COUNT ? (enum status)h->status : STATUS_INTERNAL;
    if (r == NULL) { /* too late: the request has been given up */
        mq__response_header__free_unpacked(h, NULL);
        return OK;
    }
    const struct layout_node *sender = layout_find_node(s->self->layout, from);
    if (sender == NULL || sender->role == ROLE_WITNESS) { /* `verify` asks it for a digest */
        unknown_texts_clear(&h->base);
    }
    list_remove(&r->link);
    bool again = st == STATUS_NOT_LEADER || st == STATUS_NO_LEADER || st == STATUS_BUSY ||
                 st == STATUS_CLOSED;
    bool applied = h->index != 0; /* the command was applied, and this refusal is its own answer */
    if (h->outcome == MQ__OUTCOME__OUTCOME_REFUSED && again && !applied && r->target == 0) {
        request_wait(r, STATUS_NO_LEADER);
    } else {
        struct response a = {.outcome = h->outcome,
                             .status = st,
                             .text = h->text,
                             .message_id = h->message_id,
                             .payload = f->payload,
                             .leader = h->leader,
                             .epoch = h->epoch,
                             .index = h->index,
                             .term = h->term,
                             .cross_site = h->cross_site,
                             .age_ms = h->age_ms};
        request_finish(r, &a);
    }
    mq__response_header__free_unpacked(h, NULL);
    return OK;
}

static void unanswered(struct request *r)
{
    struct response a = {.outcome = MQ__OUTCOME__OUTCOME_UNKNOWN, .status = STATUS_UNKNOWN_OUTCOME};
    list_remove(&r->link);
    if (r->queries && r->target != 0) {
        request_refuse(r, STATUS_UNREACHABLE, NULL);
    } else if (r->queries) {
        request_wait(r, STATUS_NO_LEADER);
    } else {
        request_finish(r, &a);
    }
}

void forward_link_closed(struct service *s, node_id to, enum channel channel)
{
    struct list gone;
    list_init(&gone);
    list_each_safe(n, &s->forwarded)
    {
        struct request *r = container_of(n, struct request, link);
        if (r->forward_node == to && r->forward_channel == channel) {
            list_remove(n);
            list_push_back(&gone, n);
        }
    }
    for (struct list *n = list_pop(&gone); n != NULL; n = list_pop(&gone)) {
        unanswered(container_of(n, struct request, link));
    }
}

void forward_expired(struct request *r)
{
    if (r->queries) {
        request_refuse(r, STATUS_TIMEOUT, NULL);
    } else {
        unanswered(r);
    }
}
