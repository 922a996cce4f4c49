/* Reading. The shard gives a linearizable position; a local read needs none. Then the query runs on
 * a read thread. A node without that state (a witness, or no member) forwards to a node that has
 * it. */
#include "node/request/request_advance.h"

#include <string.h>

#include "base/log_line.h"
#include "base/must.h"
#include "node/data/replica.h"
#include "node/data/shards.h"
#include "proto/net/loop.h"
#include "node/net/link.h"
#include "node/request/forward.h"
#include "node/self.h"

static void on_queried(struct job *j);

static void read_replica(struct request *r, struct replica *replica)
{
    r->stage = REQUEST_QUERYING;
    r->look.replica = replica;
    r->look.query = r->payload;
    r->look.reader = r->reader;
    r->look.min_index = r->read.index;
    look_start(&r->look, r->service->self->loop, LANE_READ, on_queried);
}

/* How old a local read is: 0 on the leader, otherwise the time since the leader was last heard.
 * UINT64_MAX = not known. */
static uint64_t age_of(const struct request *r, const struct node_shard *ns)
{
    struct shard_view v;
    if (r->header.consistency == MQ__CONSISTENCY__LINEARIZABLE || ns->leads) {
        return 0;
    }
    shard_get_view(ns->shard, r->service->self->loop->now_ms, &v);
    for (uint32_t i = 0; i < v.peers_n; i++) {
        if (v.peers[i].node == v.leader_node && v.peers[i].contact_known) {
            return v.peers[i].contact_age_ms;
        }
    }
    return UINT64_MAX;
}

/* A query that reads a whole db has a thread of its own, one in a node, so that other reads go
 * on. True: it is under way. */
static bool scrub_start(struct request *r, struct node_shard *ns)
{
    Mq__Query *q = mq__query__unpack(NULL, r->look.query.size, r->look.query.data);
    const Mq__QueryDigest *d =
        q != NULL && q->body_case == MQ__QUERY__BODY_DIGEST ? q->digest : NULL;
    bool scrubs = d != NULL && d->recompute;
    if (d != NULL && d->repair) {
        r->look.status = OK;
        if (ns != NULL && replica_damaged(r->look.replica)) {
            log_warn("event=shard.repair shard=%u text=\"its stored state is damaged\"", r->shard);
            shard_repair(ns->shard);
            loop_again(r->service->self->loop);
        }
    }
    mq__query__free_unpacked(q, NULL);
    if (scrubs) {
        r->look.deadline_ms = r->deadline_ms;
        look_start(&r->look, r->service->self->loop, LANE_SCRUB, on_queried);
    }
    return scrubs;
}

static void on_queried(struct job *j)
{
    struct request *r = container_of(j, struct request, look.job);
    struct node_shard *ns = shards_find(r->service->shards, r->shard);
    if (r->look.status == STATUS_TOO_BIG && r->look.job.lane == LANE_READ && ns != NULL &&
        scrub_start(r, ns)) {
        return;
    }
    if (r->look.status == STATUS_CORRUPT && r->look.job.lane == LANE_READ &&
        shards_suspect(r->service->shards, r->shard)) {
        request_wait(r, STATUS_BUSY);
        return;
    }
    if (r->look.status == STATUS_CLOSED) { /* a snapshot replaces the state just now */
        request_wait(r, STATUS_BUSY);
        return;
    }
    struct response a = {
        .outcome =
            r->look.status == OK ? MQ__OUTCOME__OUTCOME_APPLIED : MQ__OUTCOME__OUTCOME_REFUSED,
        .status = r->look.status,
        .payload = {r->look.result.data, r->look.result.size},
        .index = r->read.index,
        .term = r->read.term,
    };
    if (ns != NULL) {
        a.epoch = shard_get_options(ns->shard)->epoch.number;
        a.age_ms = age_of(r, ns);
    }
    request_finish(r, &a);
}

static void on_read(struct shard_read *q)
{
    struct request *r = container_of(q, struct request, read);
    struct node_shard *ns = shards_find(r->service->shards, r->shard);
    must(r->stage == REQUEST_READING);
    if (q->status == OK && ns != NULL && ns->replica != NULL) {
        read_replica(r, ns->replica);
    } else if (q->status == STATUS_TIMEOUT) {
        request_refuse(
            r, r->service->self->loop->now_ms >= r->deadline_ms ? STATUS_TIMEOUT : STATUS_NO_QUORUM,
            NULL);
    } else {
        request_wait(r, request_wait_status(q->status));
    }
}

static void query_here(struct request *r, struct node_shard *ns)
{
    if (!request_may_read(r)) {
        return;
    }
    memset(&r->read, 0, sizeof(r->read));
    r->read.deadline_ms = r->deadline_ms;
    r->read.done = on_read;
    r->stage = REQUEST_READING;
    if (r->header.consistency == MQ__CONSISTENCY__LINEARIZABLE) {
        shard_read(ns->shard, &r->read);
        loop_again(r->service->self->loop);
        return;
    }
    uint64_t epoch = shard_get_options(ns->shard)->epoch.number;
    if (r->header.min_epoch > epoch) {
        request_refuse(r, STATUS_WRONG_EPOCH, NULL);
    } else if (r->header.min_index > 0 && r->header.min_epoch == epoch) {
        shard_read_local(ns->shard, &r->read, r->header.min_index);
        loop_again(r->service->self->loop);
    } else {
        read_replica(r, ns->replica);
    }
}

/* True: this node keeps the state of the shard, or will. A witness keeps only that of the
 * directory. */
static bool keeps(const struct layout_node *node, const Mq__LayoutShard *record)
{
    for (size_t i = 0; node != NULL && i < record->n_members; i++) {
        if (record->members[i]->node == node->node) {
            return node->role != ROLE_WITNESS || record->shard == SHARD_DIRECTORY;
        }
    }
    return false;
}

/* A node that has the state: the leader, otherwise any member to which there is a link. */
static node_id holder_of(const struct service *s, const Mq__LayoutShard *record)
{
    const struct layout *layout = s->self->layout;
    node_id leader = shards_leader(s->shards, record->shard);
    if (leader != s->self->me->node && keeps(layout_find_node(layout, leader), record)) {
        return leader;
    }
    for (size_t i = 0; i < record->n_members; i++) {
        node_id member = record->members[i]->node;
        struct link *l = links_find(s->links, member);
        if (l != NULL && l->up && keeps(layout_find_node(layout, member), record)) {
            return member;
        }
    }
    return 0;
}

void request_query(struct request *r)
{
    struct service *s = r->service;
    struct node_shard *ns = shards_find(s->shards, r->shard);
    const Mq__LayoutShard *record = shards_record(s->shards, r->shard);
    if (ns != NULL && ns->replica != NULL) {
        query_here(r, ns);
    } else if (record == NULL) {
        request_refuse(r, STATUS_NO_SHARD, NULL);
    } else if (r->target != 0 || r->header.forwarded) {
        if (keeps(s->self->me, record)) {
            request_wait(r, STATUS_BUSY); /* this node has just started */
        } else {
            request_refuse(r, STATUS_NO_SHARD, NULL);
        }
    } else {
        forward_or_wait(r, holder_of(s, record));
    }
}
