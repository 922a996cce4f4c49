/* A touch asks the record for the user's stores, then tells their feeds. A feed subscribes once. */
#include "node/request/hint.h"

#include <string.h>

#include "base/must.h"
#include "node/data/layout.h"
#include "node/events.h"
#include "node/net/link.h"
#include "node/request/forward.h"
#include "node/request/request_advance.h"
#include "node/self.h"
#include "proto/states.h"
#include "proto/unknown.h"
#include "proto/unpack.h"

#define USER_STORES_MAX 16u  /* the record has no more stores of one mailbox */
#define MAILBOXES_MAX   100u /* the search for stores ends here */
#define EVENT_MAX       4096u

bool hint_is_for(const Mq__Event *e, const char *store)
{
    bool found = e->n_stores == 0;
    for (size_t i = 0; i < e->n_stores && !found; i++) {
        found = strcmp(e->stores[i], store) == 0;
    }
    return found;
}

static void deliver(struct service *s, const Mq__Event *e, struct bytes event)
{
    list_each(n, &s->subscribers)
    {
        struct session *to = container_of(n, struct session, subscriber_link);
        if (hint_is_for(e, to->identity.store)) {
            (void)connection_send_frame(&to->connection, FRAME_CLIENT_EVENT, event,
                                        (struct bytes){NULL, 0});
        }
    }
}

enum status hint_receive(struct service *s, const struct frame *f)
{
    Mq__Event *e = mq__event__unpack(NULL, f->header.size, f->header.data);
    if (e == NULL) {
        return STATUS_MALFORMED;
    }
    deliver(s, e, f->header);
    mq__event__free_unpacked(e, NULL);
    return OK;
}

/* A witness has no feeds, and must not learn the folder or the Message-ID of a hint. */
static void broadcast(struct service *s, const Mq__Event *e)
{
    uint8_t packed[EVENT_MAX];
    must(mq__event__get_packed_size(e) <= sizeof(packed));
    struct bytes event = {packed, mq__event__pack(e, packed)};
    deliver(s, e, event);
    for (uint32_t i = 1; i <= NODES_MAX; i++) {
        struct link *l = links_find(s->links, i);
        if (l != NULL && l->to.role != ROLE_WITNESS) {
            (void)link_send_frame(l, CHANNEL_CONTROL, FRAME_HINT, event, (struct bytes){NULL, 0});
        }
    }
}

void hint_trace(struct request *r, const Mq__AdminTrace *asked)
{
    Mq__AdminTrace trace = MQ__ADMIN_TRACE__INIT;
    Mq__Event e = MQ__EVENT__INIT;
    if (asked->key[0] == '\0' || strlen(asked->key) > MESSAGE_ID_MAX) {
        request_refuse(r, STATUS_INVALID, "this is neither a Message-ID nor a queue ID");
        return;
    }
    trace.number = asked->number;
    trace.key = asked->key;
    e.body_case = MQ__EVENT__BODY_TRACE;
    e.trace = &trace;
    broadcast(r->service, &e);
    request_finish(r, &(struct response){.outcome = MQ__OUTCOME__OUTCOME_APPLIED});
}

/* ---- touch ---- */

static void tell(struct request *r, char **stores, size_t stores_n)
{
    Mq__Touch *touch = unpack(&mq__touch__descriptor, NULL, r->payload, FIELDS_MAX);
    Mq__Event e = MQ__EVENT__INIT;
    if (touch == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    e.body_case = MQ__EVENT__BODY_TOUCH;
    e.touch = touch;
    e.stores = stores;
    e.n_stores = stores_n;
    broadcast(r->service, &e);
    mq__touch__free_unpacked(touch, NULL);
    struct response a = {.outcome = MQ__OUTCOME__OUTCOME_APPLIED, .status = OK};
    request_finish(r, &a);
}

/* The stores of all mailboxes, each once; borrowed from q. 0: there are too many to name them. */
static size_t stores_of(const Mq__QueryResult *q, char *out[USER_STORES_MAX])
{
    size_t n = 0;
    for (size_t i = 0; i < q->n_mailboxes; i++) {
        for (size_t j = 0; j < q->mailboxes[i]->n_stores; j++) {
            char *store = q->mailboxes[i]->stores[j]->store;
            size_t at = 0;
            while (at < n && strcmp(out[at], store) != 0) {
                at++;
            }
            if (at == USER_STORES_MAX || strlen(store) > NAME_MAX_BYTES) {
                return 0;
            }
            out[at] = store;
            n = at == n ? n + 1 : n;
        }
    }
    return n;
}

static void on_mailboxes(struct request *own, const struct response *a)
{
    struct request *r = own->arg;
    char *stores[USER_STORES_MAX];
    r->stage = REQUEST_NEW;
    if (a->status == STATUS_NOT_FOUND) {
        request_refuse(r, a->status, a->text);
        return;
    }
    Mq__QueryResult *q = a->outcome != MQ__OUTCOME__OUTCOME_APPLIED
                             ? NULL
                             : mq__query_result__unpack(NULL, a->payload.size, a->payload.data);
    tell(r, stores, q != NULL ? stores_of(q, stores) : 0);
    mq__query_result__free_unpacked(q, NULL);
}

static struct request *ask_mailboxes(struct request *r, char *user)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryMailboxes mailboxes = MQ__QUERY_MAILBOXES__INIT;
    uint8_t packed[USER_BYTES_MAX + 32];
    query.body_case = MQ__QUERY__BODY_MAILBOXES;
    query.mailboxes = &mailboxes;
    mailboxes.user = user;
    mailboxes.limit = MAILBOXES_MAX;
    must(mq__query__get_packed_size(&query) <= sizeof(packed));
    struct bytes payload = {packed, mq__query__pack(&query, packed)};
    struct request *own = request_new_own(r->service, MQ__OP__OP_QUERY, SHARD_DIRECTORY, payload,
                                          r->deadline_ms, on_mailboxes, r);
    if (own != NULL) {
        own->header.user.size = strlen(user);
        memcpy(own->user, user, own->header.user.size);
    }
    return own;
}

static bool valid(const Mq__Touch *touch, size_t size)
{
    return touch != NULL && size <= EVENT_MAX / 4 && unknown_fields_ok(&touch->base) &&
           (touch->user[0] != '\0') != (touch->burst != 0) && strlen(touch->user) <= USER_BYTES_MAX;
}

void hint_touch(struct request *r)
{
    struct error error = {0};
    r->audited = true;
    if (r->service->self->me->role == ROLE_WITNESS) {
        forward_refuse(r);
        return;
    }
    if (rights_touch(&r->asker, &error) != OK) {
        request_refuse(r, error.status, error.text);
        return;
    }
    Mq__Touch *touch = unpack(&mq__touch__descriptor, NULL, r->payload, FIELDS_MAX);
    if (!valid(touch, r->payload.size)) {
        mq__touch__free_unpacked(touch, NULL);
        request_refuse(r, STATUS_MALFORMED, "no hint");
        return;
    }
    if (touch->burst != 0) {
        r->audited = false; /* it changes nothing, and comes once a second */
        mq__touch__free_unpacked(touch, NULL);
        tell(r, NULL, 0);
        return;
    }
    struct request *own = ask_mailboxes(r, touch->user);
    mq__touch__free_unpacked(touch, NULL);
    if (own == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    r->stage = REQUEST_TASK;
    request_advance(own);
}

/* ---- subscribe ---- */

static void note_feed(struct service *s, struct session *from)
{
    snprintf(from->feed, sizeof(from->feed), "%s", from->identity.name);
    if (!events_told(s->self->events, "MQ-EVENT-FEED-CONNECTED", from->feed)) {
        events_add(s->self->events, "MQ-EVENT-FEED-CONNECTED", EVENT_OK, from->feed, NULL,
                   "the feed of %s is connected", from->feed);
    }
}

void hint_subscribe(struct request *r)
{
    struct service *s = r->service;
    struct session *from = r->origin;
    struct error e = {0};
    if (from == NULL || from->kind != SESSION_CLIENT) {
        request_refuse(r, STATUS_INVALID, "only a client subscribes");
        return;
    }
    Mq__Subscribe *m = unpack(&mq__subscribe__descriptor, NULL, r->payload, FIELDS_MAX);
    enum status status = m != NULL ? rights_subscribe(&r->asker, m, &e)
                                   : error_set(&e, STATUS_MALFORMED, "no subscription");
    mq__subscribe__free_unpacked(m, NULL);
    if (status != OK) {
        request_refuse(r, status, e.text);
        return;
    }
    if (!from->subscribed) {
        from->subscribed = true;
        list_push_back(&s->subscribers, &from->subscriber_link);
        note_feed(s, from);
    }
    struct response a = {.outcome = MQ__OUTCOME__OUTCOME_APPLIED, .status = OK};
    request_finish(r, &a);
}
