/* One question to a cluster that is played: when it has its lease, and when it is asked again. */
#include "mailhost/cluster/ask.h"

#include "tests/lib/check.h"

enum { QUESTION = ASK_OWN };

static uv_loop_t loop;
static struct uplink uplink;
static struct feed_config config = {.lease_ttl_ms = 15000};
static struct ask_lease lease;
static struct ask ask;
static struct client_request *asked;
static enum ask_verdict verdict;
static unsigned answers, built;
static bool closed;

/* ---- the cluster: mailhost/cluster/uplink.h, played ---- */

enum status uplink_submit(struct uplink *u, struct client_request *r)
{
    if (!u->ready) {
        return STATUS_CLOSED;
    }
    asked = r;
    return OK;
}

void uplink_heard(struct uplink *u, bool answered)
{
    (void)u, (void)answered;
}

/* What the question at hand is; ASK_OWN: the owner's. */
static int asks(void)
{
    CHECK(asked != NULL);
    if (asked->payload.size == 1) {
        return QUESTION;
    }
    Mq__Command *c = mq__command__unpack(NULL, asked->payload.size, asked->payload.data);
    CHECK(c != NULL);
    int kind = c->body_case == MQ__COMMAND__BODY_LEASE_ACQUIRE ? ASK_ACQUIRE
               : c->body_case == MQ__COMMAND__BODY_LEASE_RENEW ? ASK_RENEW
                                                               : ASK_NOTHING;
    mq__command__free_unpacked(c, NULL);
    return kind;
}

static void answer(enum status status, uint64_t position)
{
    struct client_request *r = asked;
    uint8_t bytes[100];
    Mq__Result result = MQ__RESULT__INIT;
    Mq__ResultLease granted = MQ__RESULT_LEASE__INIT;
    Mq__Token token = MQ__TOKEN__INIT;
    token.epoch = 1;
    token.position = position;
    granted.token = &token;
    result.body_case = MQ__RESULT__BODY_LEASE;
    result.lease = &granted;
    r->outcome = status == OK ? MQ__OUTCOME__OUTCOME_APPLIED : MQ__OUTCOME__OUTCOME_REFUSED;
    r->status = status;
    r->result = (struct bytes){bytes, position == 0 ? 0 : mq__result__pack(&result, bytes)};
    asked = NULL;
    r->done(r);
}

/* ---- the owner ---- */

static enum status build(struct ask *a, struct buffer *out)
{
    CHECK_EQ(a->kind, QUESTION);
    built++;
    return buffer_append(out, "?", 1);
}

static void answered(struct ask *a, enum ask_verdict v)
{
    verdict = v;
    answers++;
    if (v == VERDICT_APPLIED && a->kind != QUESTION) {
        ask_go_on(a);
    } else if (v == VERDICT_AGAIN) {
        ask_again(a);
    } else if (v == VERDICT_LEASE) {
        ask_lease_lost(a);
    }
}

static void on_closed(struct ask *a)
{
    (void)a;
    closed = true;
}

static void begin(void)
{
    CHECK_EQ(uv_loop_init(&loop), 0);
    uplink.ready = true;
    lease = (struct ask_lease){0};
    asked = NULL;
    answers = built = 0;
    closed = false;
    ask = (struct ask){.uplink = &uplink,
                       .config = &config,
                       .holder = "h/1",
                       .user = "ada",
                       .store = "s1",
                       .site = "",
                       .lease = &lease,
                       .build = build,
                       .answered = answered,
                       .closed = on_closed};
    ask_init(&ask, &loop);
}

static void end(void)
{
    CHECK_EQ(ask.state, ASK_IDLE);
    ask_close(&ask);
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK(closed);
    CHECK_EQ(uv_loop_close(&loop), 0);
}

/* ---- the tests ---- */

static void a_question_that_needs_the_lease_acquires_it_first(void)
{
    begin();
    ask_begin(&ask, QUESTION, ASK_LEASED);
    CHECK_EQ(asks(), ASK_ACQUIRE);
    answer(OK, 7);
    CHECK_EQ(lease.token.position, 7);
    CHECK_EQ(asks(), QUESTION);
    answer(OK, 0);
    CHECK_EQ(verdict, VERDICT_APPLIED);
    ask_begin(&ask, QUESTION, ASK_LEASED); /* there is enough of it left */
    CHECK_EQ(asks(), QUESTION);
    answer(OK, 0);
    end();
}

static void half_of_a_lease_is_too_little(void)
{
    begin();
    lease = (struct ask_lease){true, {1, 7}, uv_now(&loop) + config.lease_ttl_ms / 2};
    ask_begin(&ask, QUESTION, 0);
    CHECK_EQ(asks(), QUESTION); /* it needs none */
    answer(OK, 0);
    ask_begin(&ask, QUESTION, ASK_LEASED);
    CHECK_EQ(asks(), ASK_RENEW);
    answer(OK, 7);
    CHECK_EQ(asks(), QUESTION);
    answer(OK, 0);
    end();
}

static void a_question_whose_lease_was_lost_is_asked_under_a_new_one(void)
{
    begin();
    lease = (struct ask_lease){true, {1, 7}, UINT64_MAX};
    ask_begin(&ask, QUESTION, ASK_LEASED);
    answer(STATUS_STALE_TOKEN, 0);
    CHECK_EQ(asks(), ASK_ACQUIRE);
    answer(OK, 9);
    CHECK_EQ(lease.token.position, 9);
    CHECK_EQ(asks(), QUESTION);
    answer(OK, 0);
    CHECK_EQ(built, 2); /* anew for each try */
    end();
}

static void a_lease_that_cannot_be_read_is_none(void)
{
    begin();
    ask_begin(&ask, QUESTION, ASK_LEASED);
    answer(OK, 0);
    CHECK_EQ(verdict, VERDICT_REFUSED);
    CHECK(!lease.held);
    CHECK(asked == NULL);
    end();
}

static void a_query_whose_rows_cannot_be_read_is_refused(void)
{
    begin();
    ask_begin(&ask, QUESTION, ASK_QUERY);
    asked->outcome = MQ__OUTCOME__OUTCOME_APPLIED;
    asked->result = (struct bytes){(const uint8_t *)"\xff", 1};
    asked->done(asked);
    CHECK_EQ(verdict, VERDICT_REFUSED);
    CHECK_EQ(ask.call.status, STATUS_MALFORMED);
    end();
}

static void a_command_with_an_unknown_outcome_is_asked_again(void)
{
    begin();
    ask_begin(&ask, QUESTION, 0);
    asked->outcome = MQ__OUTCOME__OUTCOME_UNKNOWN;
    asked->status = STATUS_INVALID; /* a refusal with this status would be final */
    asked->done(asked);
    CHECK_EQ(verdict, VERDICT_AGAIN);
    ask_give_up(&ask);
    end();
}

static void a_question_is_asked_again_after_longer_and_longer_rests(void)
{
    static const uint64_t rests_ms[] = {100, 200, 400, 800, 1600, 2000, 2000};
    begin();
    uplink.ready = false;
    ask_begin(&ask, QUESTION, 0);
    for (size_t i = 0; i < sizeof(rests_ms) / sizeof(*rests_ms); i++) {
        CHECK_EQ(ask.state, ASK_RESTS);
        CHECK(uv_timer_get_due_in(&ask.timer) <= rests_ms[i] &&
              uv_timer_get_due_in(&ask.timer) + 50 > rests_ms[i]);
        uv_timer_stop(&ask.timer);
        uplink.ready = i % 2 != 0; /* no connection, or a cluster that is busy */
        ask.timer.timer_cb(&ask.timer);
        if (uplink.ready) {
            answer(STATUS_OVERLOAD, 0);
        }
    }
    ask_give_up(&ask);
    end();
}

CHECK_MAIN
{
    RUN(a_question_that_needs_the_lease_acquires_it_first);
    RUN(half_of_a_lease_is_too_little);
    RUN(a_question_whose_lease_was_lost_is_asked_under_a_new_one);
    RUN(a_lease_that_cannot_be_read_is_none);
    RUN(a_query_whose_rows_cannot_be_read_is_refused);
    RUN(a_command_with_an_unknown_outcome_is_asked_again);
    RUN(a_question_is_asked_again_after_longer_and_longer_rests);
}
