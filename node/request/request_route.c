/* The cache comes first, then this node's directory as it is. A user that is missing there may have
 * been assigned already. So the node then reads the linearizable directory, and only that answer
 * counts as "not found". */
#include "node/request/request_advance.h"

#include <string.h>

#include "base/must.h"
#include "node/data/shards.h"
#include "proto/net/loop.h"
#include "node/request/route.h"
#include "node/self.h"

static void look(struct request *r);

static void go_on(struct request *r, shard_id shard)
{
    r->routed = true;
    r->shard = shard;
    r->stage = REQUEST_NEW;
    buffer_clear(&r->look.result);
    request_advance(r);
}

static void on_position(struct shard_read *q)
{
    struct request *r = container_of(q, struct request, read);
    must(r->stage == REQUEST_ROUTING);
    if (q->status == OK) {
        look(r);
    } else if (q->status == STATUS_TIMEOUT) {
        request_refuse(r, STATUS_NO_QUORUM,
                       "the directory has no quorum, so the user's shard is not known");
    } else {
        r->confirming = false;
        request_wait(r, request_wait_status(q->status));
    }
}

static void confirm(struct request *r)
{
    struct node_shard *directory = shards_find(r->service->shards, SHARD_DIRECTORY);
    r->confirming = true;
    memset(&r->read, 0, sizeof(r->read));
    r->read.deadline_ms = r->deadline_ms;
    r->read.done = on_position;
    shard_read(directory->shard, &r->read);
    loop_again(r->service->self->loop);
}

static void on_looked(struct job *j)
{
    struct request *r = container_of(j, struct request, look.job);
    shard_id shard = 0;
    bool found = false;
    if (r->look.status == OK) {
        Mq__QueryResult *q =
            mq__query_result__unpack(NULL, r->look.result.size, r->look.result.data);
        if (q != NULL && q->n_users == 1) {
            found = true;
            shard = q->users[0]->shard;
        }
        mq__query_result__free_unpacked(q, NULL);
    }
    if (found) {
        route_put(r->service->routes, r->header.user, shard);
        go_on(r, shard);
    } else if (r->look.status == STATUS_CLOSED ||
               (r->look.status == STATUS_CORRUPT &&
                shards_suspect(r->service->shards, SHARD_DIRECTORY)) ||
               shards_find(r->service->shards, SHARD_DIRECTORY) == NULL) {
        r->confirming = false;
        request_wait(r, STATUS_BUSY);
    } else if (r->look.status == STATUS_CORRUPT || r->look.status == STATUS_NO_MEMORY) {
        request_refuse(r, r->look.status, NULL);
    } else if (!r->confirming) {
        confirm(r);
    } else if (request_is_newcomer(r)) {
        buffer_clear(&r->look.result);
        request_newcomer(r);
    } else {
        request_refuse(r, STATUS_NOT_FOUND,
                       "this user has no shard. What to do: check the name. A new or renamed "
                       "account appears when it is enabled; if not, use clusterctl user assign");
    }
}

static void look(struct request *r)
{
    struct node_shard *directory = shards_find(r->service->shards, SHARD_DIRECTORY);
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryUser user = MQ__QUERY_USER__INIT;
    user.user = r->user;
    query.body_case = MQ__QUERY__BODY_USER;
    query.user = &user;
    must(mq__query__get_packed_size(&query) <= sizeof(r->route_query));
    size_t size = mq__query__pack(&query, r->route_query);
    r->stage = REQUEST_ROUTING;
    r->look.replica = directory->replica;
    r->look.query = (struct bytes){r->route_query, size};
    r->look.reader = NULL;
    r->look.min_index = r->read.index;
    look_start(&r->look, r->service->self->loop, LANE_READ, on_looked);
}

void request_route(struct request *r)
{
    const struct route *known = route_find(r->service->routes, r->header.user);
    struct node_shard *directory = shards_find(r->service->shards, SHARD_DIRECTORY);
    if (known != NULL && shards_record(r->service->shards, known->shard_plus_one - 1) != NULL) {
        go_on(r, known->shard_plus_one - 1);
    } else if (directory == NULL) {
        request_wait(r, STATUS_NO_LEADER);
    } else {
        r->confirming = false;
        look(r);
    }
}
