/* Reads that come to a node which has only just started: bootstrapped, and no shard runs yet. And
 * what a write is told, by what its shard said. */
#include "tests/unit/node/request_world.h"

/* A local read of a shard, sent by a peer or a client: with what status it is refused. */
static enum status refused(enum session_kind kind, unsigned who, shard_id shard, uint64_t min_epoch,
                           uint64_t min_index)
{
    struct session *s = stand_session_open(0, kind, who);
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryDigest digest = MQ__QUERY_DIGEST__INIT;
    uint8_t payload[64];
    h.op = MQ__OP__OP_QUERY;
    h.shard = shard;
    h.consistency = MQ__CONSISTENCY__LOCAL;
    h.min_epoch = min_epoch;
    h.min_index = min_index;
    query.body_case = MQ__QUERY__BODY_DIGEST;
    query.digest = &digest;
    send_request(s, &h, (struct bytes){payload, mq__query__pack(&query, payload)});
    enum status status = answer_of(s);
    CHECK(status != OK);
    stand_session_close(s);
    return status;
}

static void a_read_that_comes_right_after_the_start_is_tried_again(void)
{
    CHECK_EQ(refused(SESSION_PEER, STAND_N2, mail_shard(), 0, 0), STATUS_BUSY);
    CHECK_EQ(refused(SESSION_PEER, STAND_N2, SHARD_DIRECTORY, 0, 0), STATUS_BUSY);
}

static void a_read_of_a_shard_that_nobody_has_is_refused(void)
{
    CHECK_EQ(refused(SESSION_PEER, STAND_N2, 77, 0, 0), STATUS_NO_SHARD);
    CHECK_EQ(refused(SESSION_CLIENT, STAND_OPERATOR, 77, 0, 0), STATUS_NO_SHARD);
}

static void an_index_without_its_epoch_is_refused(void)
{
    CHECK_EQ(refused(SESSION_CLIENT, STAND_OPERATOR, mail_shard(), 0, 5), STATUS_INVALID);
}

static void send_later_command(struct session *s)
{
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__LevelTest body = MQ__LEVEL_TEST__INIT;
    uint8_t payload[64];
    h.op = MQ__OP__OP_SUBMIT;
    h.shard = mail_shard();
    command.body_case = MQ__COMMAND__BODY_LEVEL_TEST;
    command.level_test = &body;
    send_request(s, &h, (struct bytes){payload, mq__command__pack(&command, payload)});
}

/* This test is linked as the next release (CMakeLists.txt). The node has not read the cluster's
 * level yet, so it can't say that the cluster does not have the command. */
static void a_command_of_a_later_level_waits_until_the_level_is_known(void)
{
    struct session *peer = stand_session_open(0, SESSION_PEER, STAND_N2);
    struct session *client = stand_session_open(1, SESSION_CLIENT, STAND_HOST);
    stand.node.cluster_config.level = 1;
    send_later_command(peer);
    CHECK_EQ(answer_of(peer), STATUS_BUSY);
    send_later_command(client);
    CHECK_EQ(answer_of(client), OK);
    stand.node.loop.now_ms += REQUEST_DEADLINE_MS;
    service_tick(&stand.node.service, stand.node.loop.now_ms);
    CHECK_EQ(answer_of(client), STATUS_NO_LEADER); /* of the directory */
    stand_session_close(peer);
    stand_session_close(client);
}

/* 59 bytes that may look at a whole mailbox. */
static void send_dear(struct session *s)
{
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__Report report = MQ__REPORT__INIT;
    uint8_t payload[64];
    h.op = MQ__OP__OP_SUBMIT;
    h.shard = mail_shard();
    report.last = true;
    command.body_case = MQ__COMMAND__BODY_REPORT;
    command.report = &report;
    send_request(s, &h, (struct bytes){payload, mq__command__pack(&command, payload)});
}

static void a_client_over_its_allowance_is_not_read_until_it_is_answered(void)
{
    struct session *s = stand_session_open(0, SESSION_CLIENT, STAND_OPERATOR);
    unsigned sent = 0;
    stand.node.cluster_config.level = 1;
    for (; !s->connection.paused; sent++) {
        CHECK_EQ(s->requests_n, sent);
        CHECK(s->request_cost <= CLIENT_COST_MAX);
        send_dear(s);
    }
    CHECK_EQ(s->requests_n, sent);
    CHECK(sent > 20 && sent < 100);
    client_session_drained(s);
    CHECK(s->connection.paused);
    service_tick(&stand.node.service, stand.node.loop.now_ms + REQUEST_DEADLINE_MS);
    CHECK_EQ(s->requests_n, 0);
    CHECK_EQ(s->request_cost, 0);
    client_session_drained(s);
    CHECK(!s->connection.paused);
    stand_session_close(s);
}

/* So many requests are taken before one is refused. */
static unsigned fill(struct session *s)
{
    unsigned n = 0;
    for (; answer_of(s) == OK; n++) {
        CHECK_EQ(s->requests_n, n);
        send_dear(s);
    }
    CHECK_EQ(answer_of(s), STATUS_OVERLOAD);
    return n - 1;
}

static void one_certificate_leaves_room_for_the_requests_of_others(void)
{
    struct slots *slots = &stand.node.listener.slots[SESSION_CLIENT];
    struct session *greedy = stand_session_open(0, SESSION_CLIENT, STAND_OPERATOR);
    struct session *other = stand_session_open(1, SESSION_CLIENT, STAND_OPERATOR);
    slots_add(slots, &greedy->slot, 1);
    slots_add(slots, &other->slot, 2);
    stand.node.cluster_config.level = 1;
    CHECK_EQ(fill(greedy), stand.node.config.node_requests_max / 2);
    CHECK_EQ(fill(other), stand.node.config.node_requests_max / 4);
    service_tick(&stand.node.service, stand.node.loop.now_ms + REQUEST_DEADLINE_MS);
    slots_remove(slots, &greedy->slot);
    slots_remove(slots, &other->slot);
    stand_session_close(greedy);
    stand_session_close(other);
}

/* ---- with a shard ---- */

static void a_read_of_a_later_epoch_than_the_shard_has_is_refused(void)
{
    CHECK_EQ(refused(SESSION_CLIENT, STAND_OPERATOR, mail_shard(), 4, 5), STATUS_WRONG_EPOCH);
}

/* The thread that reads the directory for this request has ended: there is no such user. */
static void find_nobody(struct request *r)
{
    executor_threads_free(stand.node.loop.threads);
    start_threads();
    CHECK_EQ(r->stage, REQUEST_ROUTING);
    r->look.status = STATUS_NOT_FOUND;
    r->look.job.done(&r->look.job);
}

/* It may have been assigned a moment ago, and this node's directory is behind. */
static void a_user_is_called_unknown_after_a_linearizable_look_only(void)
{
    struct session *s = stand_session_open(0, SESSION_CLIENT, STAND_OPERATOR);
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryDigest digest = MQ__QUERY_DIGEST__INIT;
    uint8_t payload[64];
    char user[] = "ada";
    h.op = MQ__OP__OP_QUERY;
    h.user = user;
    query.body_case = MQ__QUERY__BODY_DIGEST;
    query.digest = &digest;
    start_threads();
    send_request(s, &h, (struct bytes){payload, mq__query__pack(&query, payload)});
    struct request *r = request_of(s);
    find_nobody(r);
    CHECK_EQ(answer_of(s), OK);
    list_remove(&r->read.link); /* the test answers for the shard */
    r->read.status = OK;
    r->read.done(&r->read);
    find_nobody(r);
    CHECK_EQ(answer_of(s), STATUS_NOT_FOUND);
    executor_threads_free(stand.node.loop.threads);
    stand.node.loop.threads = NULL;
    stand_session_close(s);
}

/* The thread has read so many bytes for it. */
static void find_bytes(struct request *r, size_t size)
{
    executor_threads_free(stand.node.loop.threads);
    start_threads();
    CHECK_EQ(r->stage, REQUEST_QUERYING);
    buffer_clear(&r->look.result);
    uint8_t *bytes;
    CHECK_OK(buffer_reserve(&r->look.result, size, &bytes));
    memset(bytes, 'x', size);
    r->look.result.size = size;
    r->look.status = OK;
    r->look.job.done(&r->look.job);
}

static void a_client_that_takes_no_answers_has_a_bounded_number_of_them_made(void)
{
    struct session *s = stand_session_open(0, SESSION_CLIENT, STAND_OPERATOR);
    size_t half = CLIENT_UNSENT_BYTES_MAX / 2 + 1;
    start_threads();
    for (int i = 0; i < 4; i++) {
        read_locally(s);
    }
    find_bytes(request_of(s), half);
    find_bytes(request_of(s), half);
    size_t unsent = connection_queued(&s->connection);
    CHECK(unsent >= CLIENT_UNSENT_BYTES_MAX);
    struct request *third = request_of(s);
    find_bytes(third, half);
    CHECK_EQ(third->stage, REQUEST_POSTPONED);
    CHECK_EQ(third->look.result.capacity, 0);
    CHECK_EQ(connection_queued(&s->connection), unsent);
    struct frame f = {.kind = FRAME_CLIENT_REQUEST};
    s->greeted = true;
    CHECK_EQ(client_session_frame(s, &f), STATUS_BUSY); /* and it is not read */
    stand_forget_sent(&s->connection);
    client_session_drained(s);
    find_bytes(third, half);
    CHECK(connection_queued(&s->connection) >= half);
    CHECK_EQ(s->requests_n, 1);
    find_bytes(request_of(s), 1);
    executor_threads_free(stand.node.loop.threads);
    stand.node.loop.threads = NULL;
    stand_session_close(s);
}

static unsigned postponed_of(const struct session *s)
{
    unsigned n = 0;
    list_each(at, &s->requests)
    {
        n += container_of(at, struct request, origin_link)->stage == REQUEST_POSTPONED;
    }
    return n;
}

static void a_client_has_a_bounded_number_of_queries_read_at_once(void)
{
    struct session *s = stand_session_open(0, SESSION_CLIENT, STAND_OPERATOR);
    start_threads();
    for (unsigned i = 0; i < CLIENT_QUERIES_MAX + 2; i++) {
        read_locally(s);
    }
    CHECK_EQ(s->queries_n, CLIENT_QUERIES_MAX);
    CHECK_EQ(postponed_of(s), 2);
    find_bytes(request_of(s), 1);
    client_session_drained(s);
    CHECK_EQ(postponed_of(s), 1);
    while (s->requests_n > 0) {
        find_bytes(request_of(s), 1);
        client_session_drained(s);
    }
    CHECK_EQ(s->queries_n, 0);
    executor_threads_free(stand.node.loop.threads);
    stand.node.loop.threads = NULL;
    stand_session_close(s);
}

static void a_new_leader_does_not_wake_postponed_queries(void)
{
    struct session *s = stand_session_open(0, SESSION_CLIENT, STAND_OPERATOR);
    start_threads();
    for (unsigned i = 0; i < CLIENT_QUERIES_MAX + 2; i++) {
        read_locally(s);
    }
    find_bytes(request_of(s), 1); /* there is room for one more when the client takes it */
    service_leader_known(&stand.node.service, mail_shard());
    CHECK_EQ(postponed_of(s), 2);
    while (s->requests_n > 0) {
        client_session_drained(s);
        find_bytes(request_of(s), 1);
    }
    executor_threads_free(stand.node.loop.threads);
    stand.node.loop.threads = NULL;
    stand_session_close(s);
}

static void postponed_queries_end_with_their_connection(void)
{
    struct session *s = stand_session_open(0, SESSION_CLIENT, STAND_OPERATOR);
    start_threads();
    read_locally(s);
    read_locally(s);
    find_bytes(request_of(s), CLIENT_UNSENT_BYTES_MAX);
    find_bytes(request_of(s), 1);
    CHECK_EQ(stand.node.service.requests_n, 1);
    stand_session_close(s);
    CHECK_EQ(stand.node.service.requests_n, 0);
    executor_threads_free(stand.node.loop.threads);
    stand.node.loop.threads = NULL;
}

#define TRIED_AGAIN ((Mq__Outcome)0)

/* What a client is told of its write when the shard has said this. */
static Mq__Outcome told(enum submit_outcome outcome, enum status status)
{
    struct session *s = stand_session_open(0, SESSION_CLIENT, STAND_OPERATOR);
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    Mq__Token session = MQ__TOKEN__INIT;
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__SessionOpen open = MQ__SESSION_OPEN__INIT;
    Mq__Outcome told = TRIED_AGAIN;
    enum status ignored;
    uint8_t payload[64];
    session.epoch = session.position = h.sequence = 1;
    h.op = MQ__OP__OP_SUBMIT;
    h.shard = mail_shard();
    h.session = &session;
    command.body_case = MQ__COMMAND__BODY_SESSION_OPEN;
    command.session_open = &open;
    send_request(s, &h, (struct bytes){payload, mq__command__pack(&command, payload)});
    struct request *r = request_of(s);
    CHECK_EQ(r->stage, REQUEST_SUBMITTED);
    list_remove(&r->submit.link); /* the test answers for the shard */
    r->submit.outcome = outcome;
    r->submit.status = status;
    r->submit.done(&r->submit);
    if (!answered(s, &told, &ignored)) {
        CHECK_EQ(r->stage, REQUEST_WAITING);
        request_refuse(r, STATUS_CANCELED, NULL);
    }
    stand_session_close(s);
    return told;
}

static void only_a_write_that_was_never_applied_is_tried_again(void)
{
    CHECK_EQ(told(SUBMIT_APPLIED, OK), MQ__OUTCOME__OUTCOME_APPLIED);
    CHECK_EQ(told(SUBMIT_REFUSED, STATUS_NOT_LEADER), TRIED_AGAIN);
    CHECK_EQ(told(SUBMIT_REFUSED, STATUS_NO_SPACE), MQ__OUTCOME__OUTCOME_REFUSED);
    CHECK_EQ(told(SUBMIT_UNKNOWN, STATUS_NO_LEADER), MQ__OUTCOME__OUTCOME_UNKNOWN);
    /* What the command itself was answered, from the log. */
    CHECK_EQ(told(SUBMIT_APPLIED, STATUS_BUSY), MQ__OUTCOME__OUTCOME_REFUSED);
    /* Its session does not know any more whether an earlier attempt was applied. */
    CHECK_EQ(told(SUBMIT_APPLIED, STATUS_NO_SESSION), MQ__OUTCOME__OUTCOME_UNKNOWN);
    CHECK_EQ(told(SUBMIT_APPLIED, STATUS_OLD), MQ__OUTCOME__OUTCOME_UNKNOWN);
}

CHECK_MAIN
{
    stand_open();
    stand_reset();
    RUN(a_read_that_comes_right_after_the_start_is_tried_again);
    RUN(a_read_of_a_shard_that_nobody_has_is_refused);
    RUN(an_index_without_its_epoch_is_refused);
    RUN(a_command_of_a_later_level_waits_until_the_level_is_known);
    RUN(a_client_over_its_allowance_is_not_read_until_it_is_answered);
    RUN(one_certificate_leaves_room_for_the_requests_of_others);
    begin_to_lead(SHARD_DIRECTORY);
    begin_to_lead(mail_shard());
    RUN(a_user_is_called_unknown_after_a_linearizable_look_only);
    RUN(a_read_of_a_later_epoch_than_the_shard_has_is_refused);
    RUN(a_client_that_takes_no_answers_has_a_bounded_number_of_them_made);
    RUN(a_client_has_a_bounded_number_of_queries_read_at_once);
    RUN(a_new_leader_does_not_wake_postponed_queries);
    RUN(postponed_queries_end_with_their_connection);
    RUN(only_a_write_that_was_never_applied_is_tried_again);
}
