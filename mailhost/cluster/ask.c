#include "mailhost/cluster/ask.h"

#include <stdio.h>

#include "base/backoff.h"
#include "base/must.h"

static uint64_t now_ms(const struct ask *a)
{
    return uv_now(a->timer.loop);
}

/* ---- payloads ---- */

static Mq__Token wire_token(struct token token)
{
    Mq__Token t = MQ__TOKEN__INIT;
    t.epoch = token.epoch;
    t.position = token.position;
    return t;
}

enum status ask_pack_release(const char *user, const char *store, struct token token,
                             struct buffer *out)
{
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__LeaseRelease release = MQ__LEASE_RELEASE__INIT;
    Mq__Token t = wire_token(token);
    release.user = (char *)user;
    release.store = (char *)store;
    release.token = &t;
    c.body_case = MQ__COMMAND__BODY_LEASE_RELEASE;
    c.lease_release = &release;
    return pack_append(&c.base, out);
}

static enum status pack_lease(struct ask *a)
{
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__LeaseAcquire acquire = MQ__LEASE_ACQUIRE__INIT;
    Mq__LeaseRenew renew = MQ__LEASE_RENEW__INIT;
    Mq__Token token = wire_token(a->lease->token);
    acquire.user = renew.user = (char *)a->user;
    acquire.store = renew.store = (char *)a->store;
    acquire.ttl_ms = renew.ttl_ms = (uint32_t)a->config->lease_ttl_ms;
    acquire.holder = (char *)a->holder;
    acquire.site = (char *)a->site;
    renew.token = &token;
    if (a->kind == ASK_ACQUIRE) {
        c.body_case = MQ__COMMAND__BODY_LEASE_ACQUIRE;
        c.lease_acquire = &acquire;
    } else {
        c.body_case = MQ__COMMAND__BODY_LEASE_RENEW;
        c.lease_renew = &renew;
    }
    return pack_append(&c.base, &a->payload);
}

/* ---- answers ---- */

static enum ask_verdict judge(Mq__Outcome outcome, enum status status)
{
    if (outcome == MQ__OUTCOME__OUTCOME_UNKNOWN) {
        return VERDICT_AGAIN;
    }
    switch (status) {
        case OK:
            return VERDICT_APPLIED;
        case STATUS_NOT_NEXT:
            return VERDICT_RESUME;
        case STATUS_RESYNC:
            return VERDICT_RESYNC;
        case STATUS_STALE_TOKEN:
            return VERDICT_LEASE;
        case STATUS_TOO_BIG:
            return VERDICT_SPLIT;
        case STATUS_NOT_FOUND:
        case STATUS_NO_SHARD:
            return VERDICT_UNASSIGNED;
        case STATUS_BUSY:
        case STATUS_CLOSED:
        case STATUS_TIMEOUT:
        case STATUS_CANCELED:
        case STATUS_NO_SPACE:
        case STATUS_UNPROTECTED:
        case STATUS_NOT_LEADER:
        case STATUS_NO_LEADER:
        case STATUS_NO_QUORUM:
        case STATUS_UNKNOWN_OUTCOME:
        case STATUS_MOVED:
        case STATUS_WRONG_EPOCH:
        case STATUS_UNREACHABLE:
        case STATUS_OVERLOAD:
        case STATUS_NO_MEMORY:
            return VERDICT_AGAIN;
        default:
            return VERDICT_REFUSED;
    }
}

/* false: the answer has no lease. */
static bool take_lease(struct ask *a)
{
    const Mq__Result *r = a->call.result;
    bool good = r != NULL && r->body_case == MQ__RESULT__BODY_LEASE && r->lease->token != NULL;
    if (good) {
        a->lease->held = true;
        a->lease->token = (struct token){r->lease->token->epoch, r->lease->token->position};
        a->lease->until_ms = a->sent_ms + a->config->lease_ttl_ms;
    }
    return good;
}

const char *ask_holder(const struct ask *a)
{
    const Mq__Result *r = a->call.result;
    return r != NULL && r->body_case == MQ__RESULT__BODY_LEASE ? r->lease->holder : "?";
}

/* The result names the rule that the question breaks. The header has only the status in words. */
static const char *reason(struct ask *a)
{
    const struct client_request *r = &a->call.request;
    const Mq__Result *m = r->outcome == MQ__OUTCOME__OUTCOME_REFUSED ? a->call.result : NULL;
    snprintf(a->why, sizeof(a->why), "%s", m != NULL ? m->text : "");
    a->refusal = m != NULL ? m->refusal : 0;
    return a->why[0] != '\0'     ? a->why
           : r->response != NULL ? r->response->text
                                 : status_text(a->call.status);
}

static void on_answer(struct call *c)
{
    struct ask *a = c->arg;
    const struct client_request *r = &c->request;
    enum ask_verdict verdict = judge(r->outcome, c->status);
    bool silent = r->response == NULL &&
                  (r->status == STATUS_TIMEOUT || r->outcome == MQ__OUTCOME__OUTCOME_UNKNOWN);
    a->state = ASK_IDLE;
    uplink_heard(a->uplink, !silent);
    if (verdict == VERDICT_APPLIED) {
        a->rest_ms = ASK_RETRY_MIN_MS;
    }
    if (verdict == VERDICT_APPLIED && a->kind < ASK_OWN && !take_lease(a)) {
        verdict = VERDICT_REFUSED;
        c->status = STATUS_MALFORMED;
    }
    if (verdict == VERDICT_UNASSIGNED && a->lease->held) {
        verdict = VERDICT_LEASE; /* the user was removed, and gets a shard with the next lease */
    }
    a->text = reason(a);
    a->answered(a, verdict);
}

/* ---- questions ---- */

void ask_send(struct ask *a)
{
    if ((a->needs & ASK_LEASED) != 0 && !ask_lease_enough(a)) {
        a->kind_after_lease = a->kind;
        a->needs_after_lease = a->needs;
        a->kind = a->lease->held && now_ms(a) < a->lease->until_ms ? ASK_RENEW : ASK_ACQUIRE;
        a->needs = 0;
    }
    a->call = (struct call){.user = a->user, .done = on_answer, .arg = a};
    buffer_clear(&a->payload);
    a->sent_ms = now_ms(a);
    enum status s = a->kind < ASK_OWN ? pack_lease(a) : a->build(a, &a->payload);
    if (s == OK) {
        Mq__Op op = (a->needs & ASK_QUERY) != 0 ? MQ__OP__OP_QUERY : MQ__OP__OP_SUBMIT;
        s = call_start_encoded(&a->call, a->uplink, op,
                               (struct bytes){a->payload.data, a->payload.size});
    }
    if (s == OK) {
        a->state = ASK_WAITS;
        return;
    }
    a->call.status = s;
    a->text = status_text(s);
    a->answered(a, VERDICT_AGAIN);
}

void ask_begin(struct ask *a, int kind, unsigned needs)
{
    must(a->state == ASK_IDLE);
    a->kind = kind;
    a->needs = needs;
    a->kind_after_lease = ASK_NOTHING;
    a->since_ms = now_ms(a);
    a->rest_ms = ASK_RETRY_MIN_MS;
    ask_send(a);
}

static void on_rested(uv_timer_t *t)
{
    struct ask *a = t->data;
    a->state = ASK_IDLE;
    ask_send(a);
}

void ask_again(struct ask *a)
{
    a->state = ASK_RESTS;
    uv_timer_start(&a->timer, on_rested, a->rest_ms, 0);
    a->rest_ms = backoff_ms(a->rest_ms, 1, ASK_RETRY_MAX_MS);
}

void ask_give_up(struct ask *a)
{
    if (a->state == ASK_RESTS) {
        a->state = ASK_IDLE;
        uv_timer_stop(&a->timer);
    }
}

/* ---- the lease ---- */

bool ask_lease_enough(const struct ask *a)
{
    return a->lease->held &&
           now_ms(a) + a->config->lease_ttl_ms / ASK_LEASE_MARGIN < a->lease->until_ms;
}

void ask_go_on(struct ask *a)
{
    if (a->kind_after_lease == ASK_NOTHING) {
        return;
    }
    a->kind = a->kind_after_lease;
    a->needs = a->needs_after_lease;
    a->kind_after_lease = ASK_NOTHING;
    ask_send(a);
}

void ask_lease_lost(struct ask *a)
{
    a->lease->held = false;
    if (a->kind >= ASK_OWN) {
        a->kind_after_lease = a->kind;
        a->needs_after_lease = a->needs;
    }
    a->kind = ASK_ACQUIRE;
    a->needs = 0;
    ask_send(a);
}

/* ---- begin and end ---- */

void ask_init(struct ask *a, uv_loop_t *loop)
{
    a->state = ASK_IDLE;
    buffer_init(&a->payload, 0);
    must(uv_timer_init(loop, &a->timer) == 0);
    a->timer.data = a;
}

static void on_closed(uv_handle_t *h)
{
    struct ask *a = h->data;
    buffer_deinit(&a->payload);
    a->closed(a);
}

void ask_close(struct ask *a)
{
    must(a->state == ASK_IDLE);
    a->state = ASK_CLOSED;
    uv_close((uv_handle_t *)&a->timer, on_closed);
}
