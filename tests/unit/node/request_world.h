/* Requests of clients and peers to one node, without a network: the test sends frames to it, reads
 * its answers from the buffers of the connections, and answers for shards, threads and other
 * nodes. */
#ifndef MQ_TESTS_REQUEST_WORLD_H
#define MQ_TESTS_REQUEST_WORLD_H

#include "node/request/request.h"
#include "tests/fuzz/node_stand.h"
#include "tests/lib/check.h"

/* The outcome that it was told, and the status; false: it has no answer yet. */
static bool answered(const struct session *s, Mq__Outcome *out_outcome, enum status *out_status)
{
    struct frame f;
    size_t at = 0;
    if (!stand_sent(&s->connection, &at, &f)) {
        return false;
    }
    Mq__ResponseHeader *answer = mq__response_header__unpack(NULL, f.header.size, f.header.data);
    CHECK(answer != NULL && answer->id == 7);
    *out_outcome = answer->outcome;
    *out_status = (enum status)answer->status;
    mq__response_header__free_unpacked(answer, NULL);
    return true;
}

/* With what status it was refused; OK: it has no answer yet. */
__attribute__((unused)) static enum status answer_of(const struct session *s)
{
    Mq__Outcome outcome;
    enum status status;
    if (!answered(s, &outcome, &status)) {
        return OK;
    }
    CHECK_EQ(outcome, MQ__OUTCOME__OUTCOME_REFUSED);
    return status;
}

static void send_request(struct session *s, Mq__RequestHeader *h, struct bytes payload)
{
    uint8_t header[64];
    struct frame f = {.kind = s->kind == SESSION_PEER ? FRAME_FORWARD : FRAME_CLIENT_REQUEST};
    h->id = 7;
    f.header = (struct bytes){header, mq__request_header__pack(h, header)};
    f.payload = payload;
    CHECK_OK(service_receive(&stand.node.service, s, &f));
}

static shard_id mail_shard(void)
{
    const Mq__Layout *m = shards_layout(&stand.node.shards);
    for (size_t i = 0; i < m->n_shards; i++) {
        if (strcmp(m->shards[i]->name, "m1") == 0) {
            return m->shards[i]->shard;
        }
    }
    CHECK_FAIL("no shard m1");
}

static void read_locally(struct session *s)
{
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryDigest digest = MQ__QUERY_DIGEST__INIT;
    uint8_t payload[64];
    h.op = MQ__OP__OP_QUERY;
    h.shard = mail_shard();
    h.consistency = MQ__CONSISTENCY__LOCAL;
    query.body_case = MQ__QUERY__BODY_DIGEST;
    query.digest = &digest;
    send_request(s, &h, (struct bytes){payload, mq__query__pack(&query, payload)});
}

/* Its replica has not begun, and the node takes it for the leader's. */
static void begin_to_lead(shard_id shard)
{
    static const struct sm_ops no_state;
    struct node_shard *ns = &stand.node.shards.by_id[shard];
    struct replica_options ro = {.data = "", .shard = shard, .random = &stand.node.random};
    struct error e = {0};
    struct shard_options o = {.shard = shard,
                              .name = "m1",
                              .epoch = {3, 42, 0},
                              .replica = 101,
                              .members = {{.replica = 101, .node = 1}},
                              .members_n = 1,
                              .machine = {&no_state, NULL},
                              .may_bootstrap = true};
    CHECK_OK(replica_new(&ro, &ns->replica));
    CHECK_OK(host_add_shard(stand.node.self.host, &o, &e));
    ns->shard = host_find_shard(stand.node.self.host, shard);
    ns->leads = true;
    stand.node.cluster_config.level = 1;
}

static struct request *request_of(const struct session *s)
{
    CHECK(!list_empty(&s->requests));
    return container_of(s->requests.next, struct request, origin_link);
}

static void wake(void *arg)
{
    (void)arg;
}

static void start_threads(void)
{
    CHECK_OK(executor_threads_new(wake, NULL, &stand.node.loop.threads));
}

#endif
