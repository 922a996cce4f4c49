/* The header of FRAME_GRANT is the tag. It is zero in a cluster without a key. */
#include "node/failover/grants.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/random.h"
#include "base/text.h"
#include "node/data/cluster_config.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/failover/pairs.h"
#include "node/net/link.h"
#include "node/request/request_advance.h"
#include "node/self.h"
#include "proto/net/loop.h"
#include "proto/queue_order.h"
#include "proto/seal.h"
#include "proto/unpack.h"

#define GRANT_BYTES_MAX 1024u
#define CLOCK_BACK_MS   60000u /* a sequence that falls by more shows a clock that was set back */
#define ALONE_REST_MS   2000u

static void take_question(struct grants *g, node_id from, const Mq__HostGrant *m);
static void take_answer(struct grants *g, const Mq__HostGrant *m);

/* ---- frames ---- */

/* false: this node lacks the key. */
static bool sign(const struct self *self, struct bytes payload, uint8_t out[SEAL_TAG_BYTES])
{
    uint8_t head[sizeof("grant") + sizeof(struct uuid)] = "grant";
    uint64_t key = self->layout->message->log_key;
    memcpy(head + sizeof("grant"), self->layout->cluster.bytes, sizeof(struct uuid));
    memset(out, 0, SEAL_TAG_BYTES);
    return key == 0 ||
           (self->seal != NULL &&
            seal_tag(self->seal, key, (struct bytes){head, sizeof(head)}, payload, out));
}

static void send_frame(struct grants *g, node_id to, struct bytes tag, struct bytes payload)
{
    struct link *l = to <= NODES_MAX ? links_find(g->service->links, to) : NULL;
    if (l != NULL) {
        (void)link_send_frame(l, CHANNEL_CONTROL, FRAME_GRANT, tag, payload);
    }
}

/* to: 0 for all nodes. */
static void send_grant(struct grants *g, node_id to, const Mq__HostGrant *m)
{
    uint8_t packed[GRANT_BYTES_MAX], tag[SEAL_TAG_BYTES];
    if (mq__host_grant__get_packed_size(m) > sizeof(packed)) {
        return;
    }
    struct bytes payload = {packed, mq__host_grant__pack(m, packed)};
    bool signs = sign(g->service->self, payload, tag);
    for (node_id node = 1; signs && node <= NODES_MAX; node++) {
        if (to == 0 || to == node) {
            send_frame(g, node, (struct bytes){tag, sizeof(tag)}, payload);
        }
    }
}

static bool is_witness(const struct self *self, node_id node)
{
    const struct layout_node *n = layout_find_node(self->layout, node);
    return n == NULL || n->role == ROLE_WITNESS;
}

enum status grants_receive(struct grants *g, node_id from, const struct frame *f)
{
    const struct self *self = g->service->self;
    uint8_t tag[SEAL_TAG_BYTES];
    Mq__HostGrant *m = unpack(&mq__host_grant__descriptor, NULL, f->payload, FIELDS_MAX);
    bool valid = m != NULL && f->header.size == sizeof(tag);
    bool asks = valid && (m->ask != NULL || m->alone != NULL);
    if (valid && self->me->role == ROLE_WITNESS) {
        node_id to = asks ? shards_leader(g->service->shards, SHARD_DIRECTORY) : m->asker;
        if (!is_witness(self, from) && to != from) {
            send_frame(g, to, f->header, f->payload);
        }
    } else if (valid && sign(self, f->payload, tag) && seal_tag_equal(tag, f->header.data)) {
        if (asks) {
            take_question(g, from, m);
        } else {
            take_answer(g, m);
        }
    }
    mq__host_grant__free_unpacked(m, NULL);
    return valid ? OK : STATUS_MALFORMED;
}

/* ---- the node that a feed has asked ---- */

void grants_ask(struct grants *g, struct request *r, const Mq__Admin *question)
{
    const struct self *self = g->service->self;
    struct grants_asked *a = g->asked;
    bool alone = question->body_case == MQ__ADMIN__BODY_ALONE;
    const char *store = alone ? question->alone->store : question->host_lease->store;
    unsigned own = 0;
    for (struct grants_asked *x = g->asked; x < g->asked + GRANTS_ASKED_MAX; x++) {
        own += x->request != NULL && x->alone == alone &&
               strcmp(x->request->asker.identity.store, store) == 0;
        a = x->request == NULL ? x : a;
    }
    if (a->request != NULL || own >= GRANTS_ASKED_MAX / FEEDS_MAX / 2) {
        request_refuse(r, STATUS_OVERLOAD, NULL);
        return;
    }
    *a = (struct grants_asked){r, random_u64(self->random), alone};
    Mq__HostGrant m = MQ__HOST_GRANT__INIT;
    m.nonce = a->nonce;
    m.asker = self->me->node;
    uint64_t wall_ms = clock_wall_ms(&clock_system);
    m.sequence = g->sequence = wall_ms > g->sequence ? wall_ms : g->sequence + 1;
    m.ask = alone ? NULL : question->host_lease;
    m.alone = alone ? question->alone : NULL;
    send_grant(g, 0, &m);
    take_question(g, self->me->node, &m);
}

static void take_answer(struct grants *g, const Mq__HostGrant *m)
{
    Mq__AdminResult result = MQ__ADMIN_RESULT__INIT;
    result.host_lease = m->lease;
    for (struct grants_asked *a = g->asked; a < g->asked + GRANTS_ASKED_MAX; a++) {
        struct request *r = a->request;
        struct block *b = r != NULL && a->nonce == m->nonce ? pack_block(&result.base) : NULL;
        if (b != NULL) {
            bool done = a->alone ? m->recorded : m->lease != NULL;
            a->request = NULL;
            request_finish(r, &(struct response){.outcome = done ? MQ__OUTCOME__OUTCOME_APPLIED
                                                                 : MQ__OUTCOME__OUTCOME_UNKNOWN,
                                                 .status = done ? OK : STATUS_UNKNOWN_OUTCOME,
                                                 .payload = {b->data, b->size}});
            block_unref(b);
        }
    }
}

void grants_tick(struct grants *g, uint64_t now_ms)
{
    for (struct grants_asked *a = g->asked; a < g->asked + GRANTS_ASKED_MAX; a++) {
        struct request *r = a->request;
        if (r != NULL && (now_ms >= r->deadline_ms || g->service->self->draining)) {
            a->request = NULL;
            request_refuse(r, STATUS_NO_LEADER, NULL);
        }
    }
}

/* ---- each data node ---- */

const struct grants_word *grants_find(const struct grants *g, const char *store)
{
    for (const struct grants_word *w = g->words; w < g->words + g->words_n; w++) {
        if (strcmp(w->ask->store, store) == 0) {
            return w;
        }
    }
    return NULL;
}

/* In a full table a store takes the slot of the one that is silent longest. */
static void keep_word(struct grants *g, const Mq__HostLeaseAsk *ask)
{
    struct grants_word *w = (struct grants_word *)(uintptr_t)grants_find(g, ask->store);
    struct block *b = pack_block(&ask->base);
    Mq__HostLeaseAsk *copy = b != NULL ? mq__host_lease_ask__unpack(NULL, b->size, b->data) : NULL;
    block_unref(b);
    if (copy == NULL) {
        return;
    }
    if (w == NULL && g->words_n < FEEDS_MAX) {
        w = &g->words[g->words_n++];
    } else if (w == NULL) {
        w = g->words;
        for (struct grants_word *x = g->words; x < g->words + g->words_n; x++) {
            w = x->heard_ms < w->heard_ms ? x : w;
        }
    }
    mq__host_lease_ask__free_unpacked(w->ask, NULL);
    *w = (struct grants_word){copy, g->service->self->loop->now_ms};
}

/* ---- the leader ---- */

static void answer(const struct grants_read *q, const Mq__Settings *settings)
{
    struct grants *g = q->grants;
    const struct self *self = g->service->self;
    Mq__HostLease lease = MQ__HOST_LEASE__INIT;
    Mq__HostGrant m = MQ__HOST_GRANT__INIT;
    struct pair_place place = {0};
    struct pairs pairs;
    unsigned host;
    pairs_read(settings, &self->layout->cluster, &pairs);
    const struct pair *p = pairs_find(&pairs, q->store, &host);
    if (p != NULL) {
        place = pair_place_of(p, host, g->service->cluster_config->lag_max_ms);
        /* When the lost host serves again, its mail follows a user who has waited for it. */
        const struct grants_word *lost = grants_find(g, p->stores[0]);
        bool back = p->stage < PAIR_REFUSED && lost != NULL && lost->ask->serves &&
                    self->loop->now_ms - lost->heard_ms < PAIR_SILENT_MS;
        place.lag_before_ms = back ? 0 : place.lag_before_ms;
    }
    lease.partner = place.partner;
    lease.stage = place.stage;
    lease.lost = place.lost;
    lease.number = place.number;
    lease.lag_before_ms = place.lag_before_ms;
    m.nonce = q->nonce;
    m.asker = q->asker;
    m.lease = &lease;
    if (q->via == self->me->node) {
        take_answer(g, &m);
    } else {
        send_grant(g, q->via, &m);
    }
}

static void on_read(struct request *r, const struct response *a)
{
    struct grants_read *q = r->arg;
    Mq__QueryResult *result = a->outcome == MQ__OUTCOME__OUTCOME_APPLIED && a->status == OK
                                  ? mq__query_result__unpack(NULL, a->payload.size, a->payload.data)
                                  : NULL;
    if (result != NULL && result->settings != NULL) {
        answer(q, result->settings);
    }
    mq__query_result__free_unpacked(result, NULL);
    q->grants = NULL;
}

static void start_read(struct grants_read *q, const char *store)
{
    struct service *service = q->grants->service;
    uint8_t query[CLUSTER_CONFIG_QUERY_MAX];
    struct request *r =
        request_new_own(service, MQ__OP__OP_QUERY, SHARD_DIRECTORY, cluster_config_query(query),
                        service->self->loop->now_ms + HOST_RENEW_MS, on_read, q);
    snprintf(q->store, sizeof(q->store), "%s", store);
    if (r != NULL) {
        request_advance(r);
    } else {
        q->grants = NULL;
    }
}

/* There is only one write for both ways of a question, so its answer takes all ways. */
static void answer_alone(struct grants_read *q, bool recorded)
{
    Mq__HostGrant m = MQ__HOST_GRANT__INIT;
    m.nonce = q->nonce;
    m.asker = q->asker;
    m.recorded = recorded;
    send_grant(q->grants, 0, &m);
    take_answer(q->grants, &m);
    q->grants = NULL;
}

static void on_written(struct request *r, const struct response *a)
{
    answer_alone(r->arg, a->outcome == MQ__OUTCOME__OUTCOME_APPLIED && a->status == OK);
}

/* A begin is written also if the record has it, so that no earlier end can apply later. Each write
 * makes the plans of others stale, so a host must rest between two of them. */
static bool start_write(struct grants_read *q, const Mq__AdminAlone *a)
{
    struct service *service = q->grants->service;
    const struct cluster_config *c = service->cluster_config;
    char key[] = ALONE_SETTING, value[SETTING_TEXT_MAX], reason[200];
    Mq__SettingSet set = MQ__SETTING_SET__INIT;
    Mq__Command command = MQ__COMMAND__INIT;
    uint64_t now_ms = clock_wall_ms(&clock_system);
    uint64_t *last_ms =
        &q->grants->alone_ms[hash_bytes(HASH_START, a->store, strlen(a->store)) % FEEDS_MAX];
    struct alone_time t = alone_time_decode(cluster_setting_item(&c->alone, a->store));
    if (c->settings == NULL || (a->ends && a->settings_version != c->settings->version) ||
        (a->ends ? !alone_time_lasts(t) || now_ms - t.since_ms < ALONE_REST_MS
                 : alone_time_lasts(t) && now_ms - *last_ms < ALONE_REST_MS)) {
        return false;
    }
    *last_ms = now_ms;
    t = (struct alone_time){alone_time_lasts(t) ? t.since_ms : now_ms, a->ends ? now_ms : 0};
    text_format(reason, sizeof(reason), "the host of store %s is %s", a->store,
                a->ends ? "no longer alone" : "alone");
    set.key = key;
    set.value = value;
    set.reason = reason;
    set.expected_version = c->settings->version;
    command.body_case = MQ__COMMAND__BODY_SETTING_SET;
    command.setting_set = &set;
    return alone_time_put(&c->alone, a->store, t, value) &&
           request_submit(service, SHARD_DIRECTORY, &command, on_written, q);
}

static bool is_under_way(const struct grants *g, uint64_t nonce)
{
    for (const struct grants_read *q = g->reads; q < g->reads + GRANTS_READS_MAX; q++) {
        if (q->grants != NULL && q->nonce == nonce) {
            return true;
        }
    }
    return false;
}

/* A question may come twice: from its node, and by the witness. Both ways get an answer, because
 * one of them may work in one direction only. */
static void take_question(struct grants *g, node_id from, const Mq__HostGrant *m)
{
    struct service *service = g->service;
    const struct self *self = service->self;
    struct grants_read *q = g->reads;
    bool relayed = from != m->asker;
    if (m->asker > NODES_MAX || (relayed && m->sequence <= g->relayed[m->asker])) {
        return;
    }
    if (relayed || m->sequence + CLOCK_BACK_MS < g->relayed[m->asker]) {
        g->relayed[m->asker] = m->sequence;
    }
    if (m->ask != NULL && (!relayed || m->sequence > g->newest[m->asker])) {
        g->newest[m->asker] = m->sequence;
        keep_word(g, m->ask);
    }
    while (q < g->reads + GRANTS_READS_MAX && q->grants != NULL) {
        q++;
    }
    if (q == g->reads + GRANTS_READS_MAX || !self->bootstrapped || self->draining ||
        shards_leader(service->shards, SHARD_DIRECTORY) != self->me->node ||
        (m->ask == NULL && is_under_way(g, m->nonce))) {
        return;
    }
    *q = (struct grants_read){.grants = g, .nonce = m->nonce, .asker = m->asker, .via = from};
    if (m->ask != NULL) {
        start_read(q, m->ask->store);
    } else if (!start_write(q, m->alone)) {
        answer_alone(q, false);
    }
}

void grants_deinit(struct grants *g)
{
    while (g->words_n > 0) {
        mq__host_lease_ask__free_unpacked(g->words[--g->words_n].ask, NULL);
    }
}
