/* Admits requests, and looks at their deadlines. */
#include "node/request/service.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/allowance.h"
#include "node/config.h"
#include "node/data/cluster_config.h"
#include "node/data/bootstrap.h"
#include "node/data/layout_watch.h"
#include "node/data/user_rule.h"
#include "proto/net/loop.h"
#include "node/net/link.h"
#include "node/net/listener.h"
#include "node/request/command_check.h"
#include "node/request/feed_relay.h"
#include "node/request/forward.h"
#include "node/request/hint.h"
#include "node/request/route.h"
#include "node/self.h"
#include "proto/unpack.h"

#define ADMIN_COST (CLIENT_COST_MAX / 4 + 1) /* answers may be long: a client has four at once */

enum status service_init(struct service *s)
{
    list_init(&s->waiting);
    list_init(&s->forwarded);
    list_init(&s->free);
    list_init(&s->subscribers);
    s->next_forward_id = 1;
    s->audit.self = s->self;
    s->routes = calloc(ROUTES_N, sizeof(*s->routes));
    return s->routes != NULL ? OK : STATUS_NO_MEMORY;
}

void service_deinit(struct service *s)
{
    struct list *lists[] = {&s->free, &s->waiting, &s->forwarded};
    for (int i = 0; i < 3; i++) {
        for (struct list *n = s->routes != NULL ? list_pop(lists[i]) : NULL; n != NULL;
             n = list_pop(lists[i])) {
            struct request *r = container_of(n, struct request, link);
            buffer_deinit(&r->look.result);
            free(r->heap);
            free(r);
        }
    }
    free(s->routes);
    s->routes = NULL;
}

/* ---- in ---- */

/* The clients of one certificate may together have as much waiting as is still free, as in the
 * shard (shard_write.c). While half of the room is free they can't exceed that, so nothing is added
 * up. */
static bool allowances_allow(const struct service *s, const struct session *from, size_t bytes)
{
    const struct config *c = s->self->config;
    uint64_t all_bytes = s->bytes + s->held_bytes;
    struct under_way own = {from->requests_n, from->request_bytes};
    if (from->kind == SESSION_CLIENT &&
        (s->requests_n >= c->node_requests_max / 2 || all_bytes + bytes >= c->node_bytes_max / 2)) {
        own = listener_under_way(s->listener, from);
    }
    return allowance_allows(own.requests, s->requests_n, c->node_requests_max, 1) &&
           allowance_allows(own.bytes, all_bytes, c->node_bytes_max, bytes);
}

static enum status admit(struct service *s, const struct session *from, size_t bytes)
{
    const struct config *c = s->self->config;
    if (!allowances_allow(s, from, bytes)) {
        return STATUS_OVERLOAD;
    }
    if (from->kind == SESSION_CLIENT && (from->requests_n >= c->client_requests_max ||
                                         from->request_bytes + bytes > c->client_bytes_max)) {
        return STATUS_OVERLOAD;
    }
    return s->self->draining ? STATUS_CLOSED : OK;
}

/* The directory would take a layout that no node can put in force. */
static enum status check_layout(const struct service *s, const Mq__Layout *next, struct error *e)
{
    const Mq__Layout *now = s->self->layout->message;
    if (next->version > now->version + 1 || s->self->me->role == ROLE_WITNESS) {
        return error_set(e, STATUS_BUSY,
                         "this node cannot sign that layout. What to do: ask another");
    }
    if (next->n_shards < now->n_shards &&
        user_rules_check(&s->cluster_config->user_shards, next, e) != OK) {
        return error_set(e, STATUS_CONFLICT, "the setting users.shard still names that shard");
    }
    return layout_check_next(now, next, e);
}

/* The node that a client has asked signs the layout, before it forwards the command. */
static enum status sign_layout(struct request *r, struct error *e)
{
    Mq__Command *c = unpack(&mq__command__descriptor, NULL, r->payload, FIELDS_LONG_MAX);
    enum status s = c != NULL ? check_layout(r->service, c->layout, e) : STATUS_NO_MEMORY;
    struct block *b = s == OK ? layout_command(r->service->self, c->layout) : NULL;
    mq__command__free_unpacked(c, NULL);
    if (b == NULL) {
        return e->status != OK ? s : error_set(e, STATUS_NO_MEMORY, "out of memory");
    }
    request_replace_payload(r, b);
    return OK;
}

static enum status check_submit(struct request *r, struct error *e)
{
    struct command_needs needs = {0};
    enum status s = command_check(r->payload, &r->asker, &needs, e);
    if (s == OK) {
        r->cost = needs.cost;
        r->origin->request_cost += r->cost;
        r->level = needs.level;
        r->audited = needs.audited;
        r->reports = needs.reports;
    }
    return s == OK && needs.layout && !r->header.forwarded ? sign_layout(r, e) : s;
}

static enum status check_query(struct request *r, struct error *e)
{
    if (r->header.min_index != 0 && r->header.min_epoch == 0) {
        return error_set(e, STATUS_INVALID,
                         "min_index without min_epoch: an index counts within its epoch. What to "
                         "do: give both, as an answer has them");
    }
    struct query_needs needs = {0};
    enum status s = query_check(r->payload, &r->asker, &needs, e);
    r->reader = needs.reader;
    r->audited = needs.audited;
    r->reports = needs.reports;
    return s;
}

static bool another_serves(const struct service *s)
{
    const struct layout *f = s->self->layout;
    for (uint32_t i = 0; i < f->nodes_n; i++) {
        const struct link *l = links_find(s->links, f->nodes[i].node);
        if (l != NULL && l->up && f->nodes[i].role == ROLE_DATA && !f->nodes[i].joining) {
            return true;
        }
    }
    return false;
}

/* An emptied or joining node would let clients wait, while other nodes can answer. */
static bool sends_away(struct request *r)
{
    struct session *from = r->origin;
    /* `clusterctl recover` reads the local state of the last survivor, whatever its past. */
    bool plans = from->connection.tls == NULL && r->header.consistency == MQ__CONSISTENCY__LOCAL;
    if (from->kind != SESSION_CLIENT || r->header.op == MQ__OP__OP_ADMIN ||
        !(r->service->bootstrap->replaced ||
          (host_past(r->service->self->host) != PAST_WHOLE && !plans) ||
          (r->service->self->me->joining && another_serves(r->service)))) {
        return false;
    }
    request_refuse(r, STATUS_CLOSED,
                   "this node has no data to serve. What to do: ask another node");
    if (from->identity.kind == TLS_HOST) {
        connection_finish(&from->connection, OK, "this node has no data to serve");
    }
    return true;
}

/* Admin requests, hints and statuses of feeds check the rights themselves, when they are
 * decoded. */
static void dispatch(struct request *r)
{
    struct error e = {0};
    r->queries = r->header.op != MQ__OP__OP_SUBMIT && r->header.op != MQ__OP__OP_ADMIN;
    if (r->header.op == MQ__OP__OP_SUBMIT) {
        (void)check_submit(r, &e);
    } else if (r->header.op == MQ__OP__OP_QUERY) {
        (void)check_query(r, &e);
    }
    if (e.status != OK) {
        request_refuse(r, e.status, e.text);
        return;
    }
    if (sends_away(r)) {
        return;
    }
    switch (r->header.op) {
        case MQ__OP__OP_SUBMIT:
        case MQ__OP__OP_QUERY:
        case MQ__OP__OP_ADMIN:
            request_advance(r);
            break;
        case MQ__OP__OP_SUBSCRIBE:
            hint_subscribe(r);
            break;
        case MQ__OP__OP_TOUCH:
            hint_touch(r);
            break;
        case MQ__OP__OP_FEED_STATUS:
            feed_relay_receive(r);
            break;
        default:
            request_refuse(r, STATUS_INVALID, "no such operation");
    }
}

/* A peer names the client for which it forwards. No name: the peer asks for itself. */
static enum status find_asker(const struct session *from, const struct request_header *h,
                              struct asker *out_a)
{
    *out_a = (struct asker){.identity = from->identity};
    if (from->kind != SESSION_PEER) {
        return OK;
    }
    if (h->identity.size == 0) {
        out_a->internal = true;
        return OK;
    }
    size_t serial = h->serial.size;
    if (serial >= sizeof(out_a->identity.serial) ||
        !tls_identity_parse((const char *)h->identity.data, h->identity.size, &out_a->identity)) {
        return STATUS_MALFORMED;
    }
    out_a->internal = h->internal;
    snprintf(out_a->identity.serial, sizeof(out_a->identity.serial), "%.*s", (int)serial,
             serial > 0 ? (const char *)h->serial.data : "");
    return OK;
}

/* Answers before any request exists, so a refusal costs nothing. */
static enum status refuse_early(struct session *from, uint64_t id, enum status s)
{
    Mq__ResponseHeader h = MQ__RESPONSE_HEADER__INIT;
    char text[160];
    uint8_t packed[512];
    snprintf(text, sizeof(text), "%s",
             s == STATUS_DENIED ? "a witness commands and asks nothing"
             : s == STATUS_OVERLOAD
                 ? "too many requests wait for an answer. What to do: try again later"
                 : "this node is stopping. What to do: try again later");
    h.id = id;
    h.outcome = MQ__OUTCOME__OUTCOME_REFUSED;
    h.status = (uint32_t)s;
    h.text = text;
    h.message_id = s == STATUS_DENIED     ? "MQ-REQUEST-DENIED"
                   : s == STATUS_OVERLOAD ? "MQ-REQUEST-OVERLOAD"
                                          : "MQ-NODE-STOPPING";
    size_t size = mq__response_header__pack(&h, packed);
    return connection_send_frame(
        &from->connection,
        from->kind == SESSION_PEER ? FRAME_FORWARD_RESPONSE : FRAME_CLIENT_RESPONSE,
        (struct bytes){packed, size}, (struct bytes){NULL, 0});
}

enum status service_deny(struct session *from, const struct frame *f)
{
    struct request_header h;
    if (!request_header_decode(f->header, &h)) {
        return STATUS_MALFORMED;
    }
    return refuse_early(from, h.id, STATUS_DENIED);
}

enum status service_receive(struct service *s, struct session *from, const struct frame *f)
{
    struct request_header h;
    struct asker asker;
    if (!request_header_decode(f->header, &h) || find_asker(from, &h, &asker) != OK) {
        return STATUS_MALFORMED;
    }
    enum status st = admit(s, from, f->payload.size);
    struct request *r = st == OK ? request_new(s, &h, f->payload) : NULL;
    if (r == NULL) {
        return refuse_early(from, h.id, st == OK ? STATUS_OVERLOAD : st);
    }
    r->header.forwarded = from->kind == SESSION_PEER;
    r->routed = r->header.forwarded; /* the node that asked has found the shard */
    r->asker = asker;
    r->client = from->kind == SESSION_PEER ? h.client | (uint64_t)from->peer << 48 : from->number;
    r->origin = from;
    list_push_back(&from->requests, &r->origin_link);
    from->requests_n++;
    from->request_bytes += f->payload.size;
    r->cost = h.op == MQ__OP__OP_ADMIN ? ADMIN_COST : 0;
    from->request_cost += r->cost;
    dispatch(r);
    if (from->kind == SESSION_CLIENT && from->request_cost > CLIENT_COST_MAX) {
        connection_pause(&from->connection);
    }
    return OK;
}

/* ---- time ---- */

static void tick_waiting(struct service *s, uint64_t now_ms, bool all, shard_id shard)
{
    struct list due;
    list_init(&due);
    list_each_safe(n, &s->waiting)
    {
        struct request *r = container_of(n, struct request, link);
        bool led = all && r->shard == shard && r->stage == REQUEST_WAITING;
        if (now_ms >= r->retry_ms || now_ms >= r->deadline_ms || led) {
            list_remove(n);
            list_push_back(&due, n);
        }
    }
    for (struct list *n = list_pop(&due); n != NULL; n = list_pop(&due)) {
        struct request *r = container_of(n, struct request, link);
        if (now_ms >= r->deadline_ms) {
            request_refuse(r, r->last_status, NULL);
        } else {
            r->stage = REQUEST_NEW;
            request_advance(r);
        }
    }
}

void service_tick(struct service *s, uint64_t now_ms)
{
    s->held_bytes = listener_limit_held(s->listener, s->self->config->node_bytes_max / 2);
    tick_waiting(s, now_ms, false, 0);
    list_each_safe(n, &s->forwarded)
    {
        struct request *r = container_of(n, struct request, link);
        if (now_ms >= r->deadline_ms) {
            forward_expired(r);
        }
    }
}

void service_leader_known(struct service *s, shard_id shard)
{
    tick_waiting(s, s->self->loop->now_ms, true, shard);
}
