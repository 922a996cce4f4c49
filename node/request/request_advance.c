/* Chooses the next step of a request, and submits commands. */
#include "node/request/request_advance.h"

#include <string.h>

#include "base/clock.h"
#include "base/must.h"
#include "node/data/cluster_config.h"
#include "node/data/shards.h"
#include "proto/net/loop.h"
#include "node/request/forward.h"
#include "node/self.h"
#include "proto/refusal.h"
#include "proto/unpack.h"

enum status request_wait_status(enum status of_read)
{
    switch (of_read) {
        case STATUS_NOT_LEADER:
            return STATUS_NO_LEADER;
        case STATUS_NOT_FOUND:
        case OK:
            return STATUS_BUSY;
        default:
            return of_read;
    }
}

/* Nothing was applied or will be, and a leader may appear: another try is worth it. */
static bool transient(enum status s)
{
    return s == STATUS_NOT_LEADER || s == STATUS_NO_LEADER || s == STATUS_BUSY;
}

/* If a session has forgotten the command, nobody knows whether an earlier attempt was applied. */
static Mq__Outcome outcome_of(const struct request *r, const struct shard_submit *q)
{
    if (q->outcome == SUBMIT_APPLIED && q->status == OK) {
        return MQ__OUTCOME__OUTCOME_APPLIED;
    }
    bool forgotten = q->status == STATUS_NO_SESSION || q->status == STATUS_OLD;
    return forgotten && r->header.session.position != 0 ? MQ__OUTCOME__OUTCOME_UNKNOWN
                                                        : MQ__OUTCOME__OUTCOME_REFUSED;
}

/* "Conflict" alone does not tell a person what to do. */
static const char *words_of_conflict(struct bytes result)
{
    Mq__Result *r = mq__result__unpack(NULL, result.size, result.data);
    const char *text = r != NULL ? refusal_text(r->refusal) : NULL;
    mq__result__free_unpacked(r, NULL);
    return text;
}

static void submit_done(struct shard_submit *q)
{
    struct request *r = container_of(q, struct request, submit);
    struct response a = {
        .status = q->status, .index = q->index, .term = q->term, .cross_site = q->cross_site};
    struct node_shard *ns = shards_find(r->service->shards, r->shard);
    must(r->stage == REQUEST_SUBMITTED);
    a.epoch = ns != NULL ? shard_get_options(ns->shard)->epoch.number : 0;
    if (q->result != NULL) {
        a.payload = (struct bytes){q->result->data, q->result->size};
        a.text = q->status == STATUS_CONFLICT ? words_of_conflict(a.payload) : NULL;
    }
    if (q->outcome == SUBMIT_APPLIED && ns != NULL) {
        latency_add(&ns->writes, r->service->self->loop->now_ms,
                    clock_monotonic_us() - r->submitted_us);
    }
    if (q->outcome == SUBMIT_UNKNOWN) {
        a.outcome = MQ__OUTCOME__OUTCOME_UNKNOWN;
        a.status = STATUS_UNKNOWN_OUTCOME;
    } else if (q->outcome == SUBMIT_REFUSED && transient(q->status)) {
        request_wait(r, q->status == STATUS_NOT_LEADER && !r->header.forwarded ? STATUS_NO_LEADER
                                                                               : q->status);
        return;
    } else {
        a.outcome = outcome_of(r, q);
    }
    struct block *result = q->result;
    request_finish(r, &a);
    block_unref(result);
}

static struct author author_of(const struct tls_identity *i)
{
    return (struct author){(uint8_t)i->kind,
                           {(const uint8_t *)i->name, strlen(i->name)},
                           {(const uint8_t *)i->serial, strlen(i->serial)}};
}

static void submit_here(struct request *r, struct node_shard *ns)
{
    r->stage = REQUEST_SUBMITTED;
    r->submitted_us = clock_monotonic_us();
    r->submit = (struct shard_submit){.command = r->payload,
                                      .session = r->header.session,
                                      .sequence = r->header.sequence,
                                      .author = author_of(&r->asker.identity),
                                      .deadline_ms = r->deadline_ms,
                                      .client = r->client,
                                      .cost = r->cost,
                                      .done = submit_done};
    shard_submit(ns->shard, &r->submit);
    loop_again(r->service->self->loop);
}

static void to_leader(struct request *r, node_id leader)
{
    if (r->header.forwarded) {
        request_refuse(r, STATUS_NOT_LEADER, NULL);
    } else {
        forward_or_wait(r, leader);
    }
}

static void submit_attempt(struct request *r)
{
    struct shards *shards = r->service->shards;
    struct node_shard *ns = shards_find(shards, r->shard);
    if (ns == NULL && shards_record(shards, r->shard) == NULL) {
        request_refuse(r, STATUS_NO_SHARD, NULL);
    } else if (r->level > r->service->cluster_config->level) {
        request_confirm_level(r);
    } else if (ns != NULL && ns->leads) {
        submit_here(r, ns);
    } else {
        to_leader(r, shards_leader(shards, r->shard));
    }
}

void request_advance(struct request *r)
{
    if (r->target != 0 && r->target != r->service->self->me->node) {
        if (forward_send(r, r->target) != OK) {
            request_refuse(r, STATUS_UNREACHABLE, NULL);
        }
    } else if (r->header.user.size > 0 && !r->routed) {
        request_route(r);
    } else if (r->header.op == MQ__OP__OP_SUBMIT) {
        submit_attempt(r);
    } else if (r->header.op == MQ__OP__OP_QUERY) {
        request_query(r);
    } else {
        r->service->admin_start(r);
    }
}

bool request_submit(struct service *s, shard_id shard, const Mq__Command *c,
                    void (*done)(struct request *r, const struct response *response), void *arg)
{
    struct block *b = pack_block(&c->base);
    struct request *r =
        b == NULL ? NULL
                  : request_new_own(s, MQ__OP__OP_SUBMIT, shard, (struct bytes){b->data, b->size},
                                    s->self->loop->now_ms + REQUEST_DEADLINE_MS, done, arg);
    block_unref(b);
    if (r != NULL) {
        request_advance(r);
    }
    return r != NULL;
}

void requests_resume(struct session *s)
{
    size_t bytes = 0;
    bool postponed = s->postponed;
    s->postponed = false;
    list_each_safe(n, &s->requests)
    {
        struct request *r = container_of(n, struct request, origin_link);
        if (!postponed || bytes >= CLIENT_UNSENT_BYTES_MAX || s->queries_n >= CLIENT_QUERIES_MAX) {
            s->postponed = postponed;
            break;
        }
        if (r->stage == REQUEST_POSTPONED) {
            bytes += r->result_bytes;
            list_remove(&r->link);
            r->stage = REQUEST_NEW;
            request_advance(r);
        }
    }
}
