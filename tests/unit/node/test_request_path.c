/* A request on its way to the node that can answer it, and back. This node runs no mail shard: node
 * 2 tells in its view who leads m1. */
#include "tests/unit/node/request_world.h"

#include "node/request/forward.h"

static uint64_t now_ms(void)
{
    return stand.node.loop.now_ms;
}

static void pass(uint64_t ms)
{
    stand.node.loop.now_ms += ms;
    service_tick(&stand.node.service, now_ms());
}

/* Node 2 says who leads m1; 0: nobody. What waits for a leader goes on. */
static void lead(node_id leader)
{
    Mq__NodeView view = MQ__NODE_VIEW__INIT;
    Mq__ShardView shard = MQ__SHARD_VIEW__INIT, *shards[] = {&shard};
    uint8_t packed[64];
    view.node = 2;
    view.n_shards = 1;
    view.shards = shards;
    shard.shard = mail_shard();
    shard.leader = leader;
    shard.leader_known = leader != 0;
    struct bytes payload = {packed, mq__node_view__pack(&view, packed)};
    CHECK_OK(view_receive(&stand.node.views, 2, payload));
    service_leader_known(&stand.node.service, mail_shard());
}

/* ---- the client ---- */

static struct session *client_open(void)
{
    return stand_session_open(0, SESSION_CLIENT, STAND_OPERATOR);
}

static void submit(struct session *s, char *user, const Mq__Command *command)
{
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    uint8_t payload[64];
    h.op = MQ__OP__OP_SUBMIT;
    h.user = user;
    h.shard = user[0] == '\0' ? mail_shard() : 0;
    send_request(s, &h, (struct bytes){payload, mq__command__pack(command, payload)});
}

static void write_for(struct session *s, char *user)
{
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__SessionOpen open = MQ__SESSION_OPEN__INIT;
    command.body_case = MQ__COMMAND__BODY_SESSION_OPEN;
    command.session_open = &open;
    submit(s, user, &command);
}

static void write_to(struct session *s)
{
    char nobody[] = "";
    write_for(s, nobody);
}

/* What the client was told last; 0: nothing new. */
static Mq__Outcome told(struct session *s, enum status *out_status)
{
    Mq__Outcome outcome = 0;
    *out_status = OK;
    (void)answered(s, &outcome, out_status);
    stand_forget_sent(&s->connection);
    return outcome;
}

static void check_told(struct session *s, Mq__Outcome outcome, enum status status)
{
    enum status said;
    CHECK_EQ(told(s, &said), outcome);
    CHECK_EQ(said, status);
}

static void check_told_nothing(struct session *s)
{
    check_told(s, 0, OK);
}

/* ---- the other node ---- */

static struct connection *link_to(node_id node)
{
    return &links_find(&stand.node.links, node)->channels[CHANNEL_CONTROL].connection;
}

/* The one request that went to that node since the last look; false: none. */
static bool forwarded(node_id node, struct request_header *out_h)
{
    struct connection *c = link_to(node);
    struct frame f;
    size_t at = 0;
    if (!stand_sent(c, &at, &f)) {
        return false;
    }
    CHECK_EQ(f.kind, FRAME_FORWARD);
    CHECK(request_header_decode(f.header, out_h));
    CHECK_EQ(at, c->out.size);
    stand_forget_sent(c); /* the strings of the header stay where they were */
    return true;
}

static uint64_t forwarded_id(node_id node)
{
    struct request_header h;
    CHECK(forwarded(node, &h));
    return h.id;
}

static void answer(node_id node, uint64_t id, Mq__Outcome outcome, enum status status)
{
    Mq__ResponseHeader h = MQ__RESPONSE_HEADER__INIT;
    uint8_t packed[64];
    h.id = id;
    h.outcome = outcome;
    h.status = status;
    struct frame f = {.kind = FRAME_FORWARD_RESPONSE};
    f.header = (struct bytes){packed, mq__response_header__pack(&h, packed)};
    CHECK_OK(forward_answered(&stand.node.service, node, &f));
}

static void end(struct session *s)
{
    check_told_nothing(s);
    stand_session_close(s);
    CHECK_EQ(stand.node.service.requests_n, 0);
    CHECK_EQ(stand.node.service.bytes, 0);
}

/* ---- forwarding ---- */

static void a_write_goes_to_the_leader_in_the_name_of_its_client(void)
{
    struct session *s = client_open();
    struct request_header h;
    char identity[TLS_URI_MAX];
    lead(2);
    write_to(s);
    CHECK(forwarded(2, &h));
    CHECK_OK(tls_identity_format(&s->identity, identity));
    CHECK(h.identity.size == strlen(identity) &&
          memcmp(h.identity.data, identity, h.identity.size) == 0);
    CHECK(h.forwarded && !h.internal);
    CHECK_EQ(h.shard, mail_shard());
    CHECK_EQ(h.deadline_ms, REQUEST_DEADLINE_MS);
    check_told_nothing(s);
    answer(2, h.id, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    check_told(s, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    end(s);
}

static void a_write_waits_for_a_leader(void)
{
    struct session *s = client_open();
    struct request_header h;
    lead(0);
    write_to(s);
    pass(RETRY_MS);
    CHECK(!forwarded(2, &h));
    lead(2);
    answer(2, forwarded_id(2), MQ__OUTCOME__OUTCOME_APPLIED, OK);
    check_told(s, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    end(s);
}

static void a_write_that_finds_no_leader_until_its_deadline_is_refused(void)
{
    struct session *s = client_open();
    lead(0);
    write_to(s);
    pass(REQUEST_DEADLINE_MS - 1);
    check_told_nothing(s);
    pass(1);
    check_told(s, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_NO_LEADER);
    end(s);
}

static void a_write_that_comes_to_a_former_leader_goes_on_to_the_next(void)
{
    struct session *s = client_open();
    lead(2);
    write_to(s);
    answer(2, forwarded_id(2), MQ__OUTCOME__OUTCOME_REFUSED, STATUS_NOT_LEADER);
    check_told_nothing(s);
    lead(4);
    answer(4, forwarded_id(4), MQ__OUTCOME__OUTCOME_APPLIED, OK);
    check_told(s, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    end(s);
}

static void what_a_peer_forwards_is_not_forwarded_again(void)
{
    struct session *peer = stand_session_open(0, SESSION_PEER, STAND_N4);
    struct request_header h;
    lead(2);
    write_to(peer);
    CHECK(!forwarded(2, &h));
    check_told(peer, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_NOT_LEADER);
    end(peer);
}

static void a_witness_passes_nothing_on(void)
{
    struct session *s = client_open();
    struct request_header h;
    lead(2);
    stand.node.self.me = layout_find_node(&stand.node.layout, 3);
    write_to(s);
    stand.node.self.me = layout_find_node(&stand.node.layout, 1);
    CHECK(!forwarded(2, &h));
    check_told(s, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_NOT_LEADER);
    end(s);
}

/* ---- no answer ---- */

static void a_write_whose_answer_is_lost_has_an_unknown_outcome(void)
{
    struct session *s = client_open();
    lead(2);
    write_to(s);
    uint64_t id = forwarded_id(2);
    forward_link_closed(&stand.node.service, 2, CHANNEL_BULK); /* it went over the other one */
    check_told_nothing(s);
    forward_link_closed(&stand.node.service, 2, CHANNEL_CONTROL);
    check_told(s, MQ__OUTCOME__OUTCOME_UNKNOWN, STATUS_UNKNOWN_OUTCOME);
    answer(2, id, MQ__OUTCOME__OUTCOME_APPLIED, OK); /* too late */
    end(s);
}

static void a_write_without_an_answer_at_its_deadline_has_an_unknown_outcome(void)
{
    struct session *s = client_open();
    lead(2);
    write_to(s);
    uint64_t id = forwarded_id(2);
    pass(REQUEST_DEADLINE_MS - 1);
    check_told_nothing(s);
    pass(1);
    check_told(s, MQ__OUTCOME__OUTCOME_UNKNOWN, STATUS_UNKNOWN_OUTCOME);
    answer(2, id, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    end(s);
}

static void a_query_whose_answer_is_lost_is_asked_again(void)
{
    struct session *s = client_open();
    lead(2);
    read_locally(s);
    uint64_t first = forwarded_id(2);
    forward_link_closed(&stand.node.service, 2, CHANNEL_CONTROL);
    check_told_nothing(s);
    pass(RETRY_MS);
    uint64_t second = forwarded_id(2);
    CHECK(second != first);
    pass(REQUEST_DEADLINE_MS);
    check_told(s, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_TIMEOUT);
    end(s);
}

/* ---- clients that ask too much, or go away ---- */

static void a_client_has_a_bounded_number_of_requests_under_way(void)
{
    struct session *s = client_open();
    uint64_t before = stand.node.config.client_requests_max;
    stand.node.config.client_requests_max = 2;
    lead(2);
    write_to(s);
    uint64_t first = forwarded_id(2);
    write_to(s);
    uint64_t second = forwarded_id(2);
    write_to(s);
    check_told(s, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_OVERLOAD);
    answer(2, first, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    check_told(s, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    write_to(s);
    answer(2, forwarded_id(2), MQ__OUTCOME__OUTCOME_APPLIED, OK);
    check_told(s, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    answer(2, second, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    check_told(s, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    stand.node.config.client_requests_max = before;
    end(s);
}

static void a_node_that_stops_answers_what_waits_and_takes_nothing_new(void)
{
    struct session *s = client_open();
    lead(2);
    write_to(s);
    uint64_t id = forwarded_id(2);
    stand.node.self.draining = true;
    write_to(s);
    stand.node.self.draining = false;
    check_told(s, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_CLOSED);
    answer(2, id, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    check_told(s, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    end(s);
}

static void the_write_of_a_client_that_goes_away_is_finished(void)
{
    struct session *s = client_open();
    lead(0);
    write_to(s);
    stand_session_close(s);
    CHECK_EQ(s->requests_n, 0);
    CHECK_EQ(stand.node.service.requests_n, 1);
    lead(2);
    answer(2, forwarded_id(2), MQ__OUTCOME__OUTCOME_APPLIED, OK);
    CHECK_EQ(stand.node.service.requests_n, 0);
    CHECK_EQ(stand.node.service.bytes, 0);
}

static void a_change_is_told_with_the_address_of_a_client_that_has_gone(void)
{
    struct session *s = client_open();
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__QueueForget forget = MQ__QUEUE_FORGET__INIT;
    char nobody[] = "", queue[] = "queue/mx9";
    lead(2);
    snprintf(s->connection.address, sizeof(s->connection.address), "192.0.2.7:4711");
    forget.user = queue;
    command.body_case = MQ__COMMAND__BODY_QUEUE_FORGET;
    command.queue_forget = &forget;
    submit(s, nobody, &command);
    stand_session_close(s);
    answer(2, forwarded_id(2), MQ__OUTCOME__OUTCOME_APPLIED, OK);
    const struct event *e = events_after(&stand.node.events, 0);
    CHECK(e != NULL && strcmp(e->id, "MQ-EVENT-CHANGED") == 0);
    CHECK(strstr(e->text, "from 192.0.2.7:4711: queue_forget: user queue/mx9") != NULL);
}

/* ---- whose shard is it? ---- */

/* The thread that looked into the directory has found the user, in m1. */
static void find_user(struct request *r)
{
    Mq__QueryResult result = MQ__QUERY_RESULT__INIT;
    Mq__User user = MQ__USER__INIT, *users[] = {&user};
    uint8_t *at;
    executor_threads_free(stand.node.loop.threads);
    start_threads();
    CHECK_EQ(r->stage, REQUEST_ROUTING);
    user.name = r->user;
    user.shard = mail_shard();
    result.users = users;
    result.n_users = 1;
    buffer_clear(&r->look.result);
    CHECK_OK(buffer_reserve(&r->look.result, mq__query_result__get_packed_size(&result), &at));
    r->look.result.size = mq__query_result__pack(&result, at);
    r->look.status = OK;
    r->look.job.done(&r->look.job);
}

static void the_directory_is_asked_once_for_a_user_until_the_shard_says_moved(void)
{
    struct session *s = client_open();
    char ada[] = "ada";
    begin_to_lead(SHARD_DIRECTORY);
    start_threads();
    lead(2);
    write_for(s, ada);
    find_user(request_of(s));
    answer(2, forwarded_id(2), MQ__OUTCOME__OUTCOME_APPLIED, OK);
    check_told(s, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    write_for(s, ada);
    answer(2, forwarded_id(2), MQ__OUTCOME__OUTCOME_REFUSED, STATUS_MOVED);
    check_told(s, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_MOVED);
    write_for(s, ada);
    find_user(request_of(s));
    answer(2, forwarded_id(2), MQ__OUTCOME__OUTCOME_APPLIED, OK);
    check_told(s, MQ__OUTCOME__OUTCOME_APPLIED, OK);
    executor_threads_free(stand.node.loop.threads);
    stand.node.loop.threads = NULL;
    end(s);
}

CHECK_MAIN
{
    stand_open();
    stand_reset();
    (void)stand_link_up(2);
    (void)stand_link_up(4);
    RUN(a_write_goes_to_the_leader_in_the_name_of_its_client);
    RUN(a_write_waits_for_a_leader);
    RUN(a_write_that_finds_no_leader_until_its_deadline_is_refused);
    RUN(a_write_that_comes_to_a_former_leader_goes_on_to_the_next);
    RUN(what_a_peer_forwards_is_not_forwarded_again);
    RUN(a_witness_passes_nothing_on);
    RUN(a_write_whose_answer_is_lost_has_an_unknown_outcome);
    RUN(a_write_without_an_answer_at_its_deadline_has_an_unknown_outcome);
    RUN(a_query_whose_answer_is_lost_is_asked_again);
    RUN(a_client_has_a_bounded_number_of_requests_under_way);
    RUN(a_node_that_stops_answers_what_waits_and_takes_nothing_new);
    RUN(the_write_of_a_client_that_goes_away_is_finished);
    RUN(a_change_is_told_with_the_address_of_a_client_that_has_gone);
    RUN(the_directory_is_asked_once_for_a_user_until_the_shard_says_moved);
}
