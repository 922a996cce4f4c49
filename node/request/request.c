/* The life of a request, and its answer. */
#include "node/request/request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/must.h"
#include "node/data/data_directory.h"
#include "node/data/bootstrap.h"
#include "node/data/shards.h"
#include "proto/net/loop.h"
#include "node/request/audit.h"
#include "node/request/route.h"
#include "node/self.h"

/* ---- life ---- */

static void set_deadline(struct request *r, uint32_t deadline_ms)
{
    uint64_t ms = deadline_ms == 0 ? REQUEST_DEADLINE_MS : deadline_ms;
    ms = ms > REQUEST_DEADLINE_MS_MAX ? REQUEST_DEADLINE_MS_MAX : ms;
    r->deadline_ms = r->service->self->loop->now_ms + ms;
}

struct request *request_new(struct service *s, const struct request_header *h, struct bytes payload)
{
    struct list *n = list_pop(&s->free);
    struct request *r = n != NULL ? container_of(n, struct request, link) : malloc(sizeof(*r));
    if (r == NULL) {
        return NULL;
    }
    s->free_n -= n != NULL;
    memset(r, 0, offsetof(struct request, inside));
    r->service = s;
    uint8_t *at = r->inside;
    if (payload.size > sizeof(r->inside)) {
        r->heap = malloc(payload.size);
        at = r->heap;
        if (at == NULL) {
            free(r);
            return NULL;
        }
    }
    if (payload.size > 0) {
        memcpy(at, payload.data, payload.size);
    }
    r->payload = (struct bytes){at, payload.size};
    r->header = *h;
    must(h->user.size <= USER_BYTES_MAX);
    if (h->user.size > 0) {
        memcpy(r->user, h->user.data, h->user.size);
    }
    r->header.user.data = (const uint8_t *)r->user;
    r->shard = h->shard;
    r->last_status = STATUS_NO_LEADER;
    set_deadline(r, h->deadline_ms);
    s->requests_n++;
    s->bytes += payload.size;
    return r;
}

struct request *request_new_own(struct service *s, Mq__Op op, shard_id shard, struct bytes payload,
                                uint64_t deadline_ms,
                                void (*done)(struct request *r, const struct response *response),
                                void *arg)
{
    struct request_header h;
    memset(&h, 0, sizeof(h));
    h.op = (uint32_t)op;
    h.shard = shard;
    struct request *r = request_new(s, &h, payload);
    if (r != NULL) {
        r->asker.identity = *tls_context_identity(s->self->tls);
        r->asker.internal = true;
        r->done = done;
        r->arg = arg;
        r->deadline_ms = deadline_ms;
        r->queries = op != MQ__OP__OP_SUBMIT && op != MQ__OP__OP_ADMIN;
    }
    return r;
}

static void request_release(struct request *r)
{
    struct service *s = r->service;
    must(s->requests_n > 0);
    s->requests_n--;
    s->bytes -= r->payload.size;
    buffer_deinit(&r->look.result);
    free(r->heap);
    r->heap = NULL;
    block_unref(r->replacement);
    r->replacement = NULL;
    list_remove(&r->link);
    if (s->free_n < FREE_REQUESTS_MAX) {
        list_push_back(&s->free, &r->link);
        s->free_n++;
    } else {
        free(r);
    }
}

static void uncount(struct request *r)
{
    if (r->counted && r->origin != NULL) {
        r->origin->queries_n--;
    }
    r->counted = false;
}

static void detach(struct request *r)
{
    uncount(r);
    if (r->origin != NULL) {
        r->origin->requests_n--;
        r->origin->request_bytes -= r->payload.size;
        r->origin->request_cost -= r->cost;
        list_remove(&r->origin_link);
        r->origin = NULL;
    }
}

void requests_orphan(struct session *s)
{
    for (struct list *n = list_pop(&s->requests); n != NULL; n = list_pop(&s->requests)) {
        struct request *r = container_of(n, struct request, origin_link);
        r->origin = NULL;
        snprintf(r->address, sizeof(r->address), "%s", s->connection.address);
        if (r->stage == REQUEST_POSTPONED) {
            request_refuse(r, STATUS_CLOSED, NULL);
        }
    }
    s->requests_n = 0;
    s->queries_n = 0;
    s->request_bytes = 0;
    s->request_cost = 0;
}

/* ---- answering ---- */

static const char *message_of(enum status s)
{
    switch (s) {
        case STATUS_NO_LEADER:
            return "MQ-REQUEST-NO-LEADER";
        case STATUS_NO_QUORUM:
            return "MQ-REQUEST-NO-QUORUM";
        case STATUS_NOT_LEADER:
            return "MQ-REQUEST-NOT-LEADER";
        case STATUS_TIMEOUT:
            return "MQ-REQUEST-TIMEOUT";
        case STATUS_OVERLOAD:
        case STATUS_FULL:
            return "MQ-REQUEST-OVERLOAD";
        case STATUS_NO_SPACE:
            return "MQ-DISK-FULL";
        case STATUS_UNPROTECTED:
            return "MQ-REQUEST-UNPROTECTED";
        case STATUS_DENIED:
            return "MQ-REQUEST-DENIED";
        case STATUS_MOVED:
            return "MQ-REQUEST-MOVED";
        case STATUS_NO_SHARD:
            return "MQ-REQUEST-NO-SHARD";
        case STATUS_VERSION:
            return "MQ-REQUEST-VERSION";
        case STATUS_UNKNOWN_OUTCOME:
            return "MQ-REQUEST-UNKNOWN";
        case STATUS_NO_SESSION:
            return "MQ-REQUEST-NO-SESSION";
        case STATUS_OLD:
            return "MQ-REQUEST-OLD";
        case STATUS_STALE_TOKEN:
            return "MQ-REQUEST-STALE-TOKEN";
        case STATUS_PLAN_STALE:
            return "MQ-PLAN-STALE";
        case STATUS_MALFORMED:
        case STATUS_INVALID:
        case STATUS_TOO_BIG:
            return "MQ-REQUEST-INVALID";
        default:
            return "MQ-REQUEST-REFUSED";
    }
}

static const char *text_of(const struct request *r, enum status s)
{
    if (s == STATUS_NO_LEADER && !r->service->self->data->bootstrapped) {
        return r->service->bootstrap->text;
    }
    switch (s) {
        case STATUS_NO_LEADER:
            return "the shard had no leader in time. Nothing was changed. What to do: try again, "
                   "and see clusterctl status";
        case STATUS_NO_QUORUM:
            return "no majority of the shard's voters answers. What to do: clusterctl status";
        case STATUS_OVERLOAD:
            return "too many writes of this client, or of the shard, wait for their turn. Nothing "
                   "was changed. What to do: wait for the answers to earlier writes, then send it "
                   "again";
        case STATUS_UNPROTECTED:
            return "a site is behind, and the log of the witness is full, so only one site would "
                   "have this write. Nothing was changed. What to do: repair that site or the "
                   "network to it (clusterctl status -v names it), or let writes go on: clusterctl "
                   "config set raft.unprotected_writes yes --plan";
        case STATUS_UNKNOWN_OUTCOME:
            return "the change may still be made. What to do: ask again with the same session and "
                   "sequence";
        case STATUS_NO_SESSION:
        case STATUS_OLD:
            return "its session no longer knows whether an earlier attempt was applied. What to "
                   "do: "
                   "look at the data, then send it under a new session";
        default:
            return status_text(s);
    }
}

static void send_answer(struct request *r, const struct response *a)
{
    const struct service *service = r->service;
    Mq__ResponseHeader h = MQ__RESPONSE_HEADER__INIT;
    uint8_t packed[2048];
    char text[600];
    h.id = r->header.id;
    h.outcome = a->outcome;
    h.status = (uint32_t)a->status;
    if (a->outcome != MQ__OUTCOME__OUTCOME_APPLIED) {
        snprintf(text, sizeof(text), "%s",
                 a->text != NULL && a->text[0] != '\0' ? a->text : text_of(r, a->status));
        h.text = text;
        h.message_id = (char *)(uintptr_t)(a->message_id != NULL && a->message_id[0] != '\0'
                                               ? a->message_id
                                               : message_of(a->status));
    }
    const struct layout_node *leader =
        a->leader == NULL
            ? layout_find_node(service->self->layout, shards_leader(service->shards, r->shard))
            : NULL;
    h.leader = (char *)(uintptr_t)(a->leader != NULL ? a->leader
                                   : leader != NULL  ? leader->name
                                                     : "");
    h.shard = r->shard;
    h.epoch = a->epoch;
    h.index = a->index;
    h.term = a->term;
    h.age_ms = a->age_ms;
    if (a->outcome == MQ__OUTCOME__OUTCOME_APPLIED && r->header.op == MQ__OP__OP_SUBMIT) {
        h.cross_site = a->cross_site;
    }
    must(mq__response_header__get_packed_size(&h) <= sizeof(packed));
    size_t size = mq__response_header__pack(&h, packed);
    enum frame_kind kind =
        r->origin->kind == SESSION_PEER ? FRAME_FORWARD_RESPONSE : FRAME_CLIENT_RESPONSE;
    enum status s = connection_send_frame(&r->origin->connection, kind,
                                          (struct bytes){packed, size}, a->payload);
    if (s == STATUS_FULL || s == STATUS_TOO_BIG) {
        connection_close(&r->origin->connection, STATUS_OVERLOAD, "does not read its answers");
    }
}

static void postpone(struct request *r)
{
    uncount(r);
    buffer_deinit(&r->look.result);
    r->stage = REQUEST_POSTPONED;
    r->last_status = STATUS_TIMEOUT;
    r->retry_ms = UINT64_MAX;
    list_remove(&r->link);
    list_push_back(&r->service->waiting, &r->link);
    r->origin->postponed = true;
}

static bool is_query_of_client(const struct request *r)
{
    return r->done == NULL && r->origin != NULL && r->origin->kind == SESSION_CLIENT &&
           r->header.op == MQ__OP__OP_QUERY;
}

bool request_may_read(struct request *r)
{
    if (!is_query_of_client(r) || r->counted) {
        return true;
    }
    if (r->origin->queries_n >= CLIENT_QUERIES_MAX) {
        postpone(r);
        return false;
    }
    r->counted = true;
    r->origin->queries_n++;
    return true;
}

/* The answer does not wait in memory. So a client that asks much and reads nothing costs no more
 * than CLIENT_UNSENT_BYTES_MAX. */
static bool postpone_answer(struct request *r, const struct response *a)
{
    if (!is_query_of_client(r) || a->outcome != MQ__OUTCOME__OUTCOME_APPLIED ||
        connection_queued(&r->origin->connection) < CLIENT_UNSENT_BYTES_MAX) {
        return false;
    }
    r->result_bytes = a->payload.size;
    postpone(r);
    return true;
}

/* A line for those who watch over the cluster (node/request/audit.h). */
static void audit(struct request *r, const struct response *a)
{
    bool refused = a->outcome == MQ__OUTCOME__OUTCOME_REFUSED &&
                   (a->status == STATUS_DENIED || a->status == STATUS_MALFORMED);
    if (r->done != NULL || r->header.forwarded || (!refused && !r->audited)) {
        return; /* the node to which the client is connected logs it */
    }
    char what[160];
    struct sentence s;
    const char *address = r->origin != NULL ? r->origin->connection.address : r->address;
    sentence_init(&s, what, sizeof(what));
    audit_describe_request(r->header.op, r->payload, &s);
    if (refused) {
        audit_refused(&r->service->audit, &r->asker.identity, address, what, a->status);
    } else {
        audit_changed(&r->service->audit, &r->asker.identity, address, what,
                      a->outcome == MQ__OUTCOME__OUTCOME_APPLIED   ? "applied"
                      : a->outcome == MQ__OUTCOME__OUTCOME_REFUSED ? status_name(a->status)
                                                                   : "unknown");
    }
}

void request_replace_payload(struct request *r, struct block *b)
{
    r->service->bytes += b->size - r->payload.size;
    r->origin->request_bytes += b->size - r->payload.size;
    r->replacement = b;
    r->payload = (struct bytes){b->data, b->size};
}

void request_finish(struct request *r, const struct response *response)
{
    list_remove(&r->link);
    if (postpone_answer(r, response)) {
        return;
    }
    if (response->status == STATUS_MOVED) {
        route_forget(r->service->routes, r->header.user);
    }
    audit(r, response);
    if (r->done != NULL) {
        r->done(r, response);
    } else if (r->origin != NULL) {
        send_answer(r, response);
    }
    detach(r);
    request_release(r);
}

void request_refuse(struct request *r, enum status s, const char *text)
{
    struct response a = {.outcome = MQ__OUTCOME__OUTCOME_REFUSED, .status = s, .text = text};
    request_finish(r, &a);
}

/* ---- going on ---- */

void request_wait(struct request *r, enum status why)
{
    uint64_t now = r->service->self->loop->now_ms;
    r->last_status = why;
    if (r->header.forwarded || now >= r->deadline_ms) {
        request_refuse(r, why, NULL); /* the node that forwarded it will try again */
        return;
    }
    uncount(r);
    r->stage = REQUEST_WAITING;
    r->retry_ms = now + RETRY_MS;
    list_remove(&r->link);
    list_push_back(&r->service->waiting, &r->link);
}
