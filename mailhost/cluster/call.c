#include "mailhost/cluster/call.h"

#include "base/must.h"
#include "proto/unpack.h"

/* The decoded answer is kept in local variables, because done() may free or reuse the call. */
static void on_answer(struct client_request *r)
{
    struct call *c = r->arg;
    bool applied = r->outcome == MQ__OUTCOME__OUTCOME_APPLIED;
    Mq__QueryResult *rows = NULL;
    Mq__Result *result = NULL;
    Mq__FeedAnswer *settings = NULL;
    Mq__AdminResult *admin = NULL;
    c->status = applied || r->status != OK ? r->status : STATUS_UNKNOWN_OUTCOME;
    if (!applied || r->header.op == MQ__OP__OP_SUBMIT) {
        c->result = result = mq__result__unpack(NULL, r->result.size, r->result.data);
    } else if (r->header.op == MQ__OP__OP_QUERY && c->status == OK) {
        c->rows = rows = mq__query_result__unpack(NULL, r->result.size, r->result.data);
        c->status = rows != NULL ? OK : STATUS_MALFORMED;
    } else if (r->header.op == MQ__OP__OP_FEED_STATUS && r->result.size > 0) {
        c->settings = settings = mq__feed_answer__unpack(NULL, r->result.size, r->result.data);
    } else if (r->header.op == MQ__OP__OP_ADMIN && c->status == OK) {
        admin = mq__admin_result__unpack(NULL, r->result.size, r->result.data);
        c->lease = admin != NULL ? admin->host_lease : NULL;
    }
    c->waits = false;
    c->done(c);
    mq__result__free_unpacked(result, NULL);
    mq__query_result__free_unpacked(rows, NULL);
    mq__feed_answer__free_unpacked(settings, NULL);
    mq__admin_result__free_unpacked(admin, NULL);
}

enum status call_start_encoded(struct call *c, struct uplink *u, Mq__Op op, struct bytes payload)
{
    struct client_request *r = &c->request;
    must(!c->waits);
    c->rows = NULL;
    c->result = NULL;
    c->settings = NULL;
    c->lease = NULL;
    *r = (struct client_request){
        .payload = payload, .deadline_ms = c->deadline_ms, .done = on_answer, .arg = c};
    mq__request_header__init(&r->header);
    r->header.op = op;
    r->header.user = c->user != NULL ? (char *)c->user : r->header.user;
    r->header.shard = c->shard;
    enum status s = uplink_submit(u, r);
    c->waits = s == OK;
    return s;
}

enum status call_start(struct call *c, struct uplink *u, const ProtobufCMessage *m)
{
    struct buffer packed = {0};
    Mq__Op op = m->descriptor == &mq__command__descriptor       ? MQ__OP__OP_SUBMIT
                : m->descriptor == &mq__query__descriptor       ? MQ__OP__OP_QUERY
                : m->descriptor == &mq__feed_status__descriptor ? MQ__OP__OP_FEED_STATUS
                : m->descriptor == &mq__admin__descriptor       ? MQ__OP__OP_ADMIN
                                                                : MQ__OP__OP_SUBSCRIBE;
    must(op != MQ__OP__OP_SUBSCRIBE || m->descriptor == &mq__subscribe__descriptor);
    enum status s = pack_append(m, &packed);
    s = s == OK ? call_start_encoded(c, u, op, (struct bytes){packed.data, packed.size}) : s;
    buffer_deinit(&packed);
    return s;
}
