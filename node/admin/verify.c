/* Compares all replicas of all shards.
 *
 *   for each shard: a linearizable read confirms an index -> every replica tells its digest at that
 *   index, once it has applied that far -> node/health/replicas.h says which replicas are good
 *
 * With `deep` every replica also reads all pages of its newest checkpoint, and a snapshot replaces
 * a damaged one. A replica that does not answer is unknown, which is not ok. */
#include "node/admin/admin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/data/layout.h"
#include "node/data/shards.h"
#include "proto/net/loop.h"
#include "node/self.h"
#include "node/health/replicas.h"

#define TRIES 3

struct verify_row {
    struct verify_shard *shard;
    node_id node;
    bool known, recomputed_known, ok, disputed;
    bool broken;               /* its pages make no sense */
    uint32_t asked;            /* questions without an answer yet */
    uint64_t checkpoint, rows; /* what `running` and `recomputed` belong to */
    uint8_t digest[16], running[16], recomputed[16];
    char text[160];
};

struct verify_shard {
    struct verify *owner;
    shard_id id;
    uint64_t epoch, index;
    struct verify_row rows[MEMBERS_MAX];
    uint32_t rows_n, waiting;
    int tries;
    bool moved_on; /* a ring no longer reached the index */
};

struct verify {
    struct request *request;
    bool deep;
    uint32_t shards_n, waiting;
    struct operation *operation; /* may be NULL */
    struct verify_shard shards[];
};

static void shard_begin(struct verify_shard *s);

/* ---- the answer ---- */

static bool damaged(const struct verify_row *r)
{
    return r->broken ||
           (r->recomputed_known && memcmp(r->running, r->recomputed, sizeof(r->running)) != 0);
}

static void row_judge(struct verify_row *r, enum replica_verdict verdict)
{
    bool deep = r->shard->owner->deep;
    r->ok = verdict == REPLICA_SAME && (!deep || (r->recomputed_known && !damaged(r)));
    r->disputed = verdict == REPLICA_DISPUTED && !damaged(r);
    if (r->broken) {
        snprintf(r->text, sizeof(r->text), "pages of its database are damaged");
    } else if (damaged(r)) { /* also where the plain question had no answer */
        snprintf(r->text, sizeof(r->text),
                 "its rows do not give its digest at index %llu: the stored state is damaged",
                 (unsigned long long)r->checkpoint);
    } else if (verdict == REPLICA_DIFFERS) {
        snprintf(r->text, sizeof(r->text),
                 "its digest differs from most of those that answered, at index %llu",
                 (unsigned long long)r->shard->index);
    } else if (r->disputed) {
        snprintf(r->text, sizeof(r->text),
                 "replicas differ at index %llu, no digest has a majority: which is right is not "
                 "known",
                 (unsigned long long)r->shard->index);
    }
}

static void judge(struct verify_shard *s)
{
    struct replica_digest replicas[MEMBERS_MAX];
    enum replica_verdict verdicts[MEMBERS_MAX];
    for (uint32_t i = 0; i < s->rows_n; i++) {
        replicas[i] =
            (struct replica_digest){.known = s->rows[i].known, .damaged = damaged(&s->rows[i])};
        memcpy(replicas[i].digest, s->rows[i].digest, sizeof(replicas[i].digest));
    }
    replicas_judge(replicas, s->rows_n, verdicts);
    for (uint32_t i = 0; i < s->rows_n; i++) {
        row_judge(&s->rows[i], verdicts[i]);
    }
}

static struct request *ask(struct verify *v, shard_id shard, const Mq__QueryDigest *digest,
                           void (*done)(struct request *, const struct response *), void *arg);
static void send_to(struct request *own, struct verify_row *row, uint64_t min_index);

static void on_repair_asked(struct request *own, const struct response *a)
{
    (void)own;
    (void)a; /* the state of the replica tells how it goes on */
}

/* A damaged replica is replaced only while another replica is whole. Otherwise a mistake in this
 * program that calls all replicas damaged would remove the last one. */
static void repair(struct verify_shard *s)
{
    Mq__QueryDigest digest = MQ__QUERY_DIGEST__INIT;
    digest.repair = true;
    bool whole = false;
    for (uint32_t i = 0; i < s->rows_n; i++) {
        whole = whole || (s->rows[i].ok && s->rows[i].recomputed_known);
    }
    for (uint32_t i = 0; whole && i < s->rows_n; i++) {
        struct verify_row *row = &s->rows[i];
        struct request *own =
            damaged(row) ? ask(s->owner, s->id, &digest, on_repair_asked, NULL) : NULL;
        if (own != NULL) {
            size_t n = strlen(row->text);
            snprintf(row->text + n, sizeof(row->text) - n, "; a snapshot replaces it now");
            send_to(own, row, 0);
        }
    }
}

static uint64_t now_of(const struct verify *v)
{
    return v->request->service->self->loop->now_ms;
}

/* Tells the operation how many replicas have answered, and which nodes have not. */
static void progress(struct verify *v)
{
    struct admin *admin = v->request->service->admin;
    bool missing[NODES_MAX + 1] = {false};
    char waits[160] = "";
    uint64_t done = 0;
    for (uint32_t i = 0; i < v->shards_n; i++) {
        for (uint32_t k = 0; k < v->shards[i].rows_n; k++) {
            const struct verify_row *row = &v->shards[i].rows[k];
            bool answered = v->shards[i].index != 0 && row->asked == 0;
            done += answered;
            missing[row->node] = missing[row->node] || !answered;
        }
    }
    for (uint32_t i = 1, at = 0; i <= NODES_MAX && at < sizeof(waits); i++) {
        const struct layout_node *f = missing[i] ? layout_find_node(admin->self->layout, i) : NULL;
        int size =
            f != NULL ? snprintf(waits + at, sizeof(waits) - at, "%s%s", at > 0 ? " " : "", f->name)
                      : 0;
        at += size > 0 ? (uint32_t)size : 0;
    }
    operation_move(v->operation, now_of(v), done,
                   v->deep ? "each replica reads all its rows" : "each replica tells its digest",
                   waits);
}

static void answer(struct verify *v)
{
    operation_end(v->operation, now_of(v), OK);
    Mq__AdminResult result = MQ__ADMIN_RESULT__INIT;
    Mq__VerifyView view = MQ__VERIFY_VIEW__INIT;
    size_t most = (size_t)v->shards_n * MEMBERS_MAX;
    Mq__VerifyRow *rows = calloc(most, sizeof(*rows));
    Mq__VerifyRow **pointers = calloc(most, sizeof(*pointers));
    bool all = rows != NULL && pointers != NULL;
    for (uint32_t i = 0; rows != NULL && pointers != NULL && i < v->shards_n; i++) {
        judge(&v->shards[i]);
        repair(&v->shards[i]);
        for (uint32_t k = 0; k < v->shards[i].rows_n; k++) {
            struct verify_row *from = &v->shards[i].rows[k];
            Mq__VerifyRow *to = &rows[view.n_rows];
            mq__verify_row__init(to);
            to->shard = v->shards[i].id;
            to->node = from->node;
            to->index = v->shards[i].index;
            to->checkpoint = from->checkpoint;
            to->digest = (ProtobufCBinaryData){from->known ? 16 : 0, from->digest};
            to->ok = from->ok;
            to->disputed = from->disputed;
            to->known = damaged(from) || (from->known && (!v->deep || from->recomputed_known));
            to->text = from->text;
            to->rows = from->rows;
            pointers[view.n_rows++] = to;
            all = all && from->ok;
        }
    }
    view.rows = pointers;
    result.verify = &view;
    char text[100];
    snprintf(text, sizeof(text), "%s",
             all ? "every replica holds the same" : "not every replica was found to hold the same");
    result.text = text;
    task_finish(v->request, MQ__OUTCOME__OUTCOME_APPLIED, OK, text, &result);
    free(rows);
    free(pointers);
    free(v);
}

static void shard_done(struct verify_shard *s)
{
    if (--s->owner->waiting == 0) {
        answer(s->owner);
    }
}

/* ---- asking ---- */

static struct request *ask(struct verify *v, shard_id shard, const Mq__QueryDigest *digest,
                           void (*done)(struct request *, const struct response *), void *arg)
{
    Mq__Query query = MQ__QUERY__INIT;
    uint8_t packed[64];
    union {
        const Mq__QueryDigest *in;
        Mq__QueryDigest *out;
    } cast = {.in = digest};
    query.body_case = MQ__QUERY__BODY_DIGEST;
    query.digest = cast.out;
    size_t size = mq__query__pack(&query, packed);
    uint64_t now = v->request->service->self->loop->now_ms;
    uint64_t deadline =
        v->request->deadline_ms > now + 500 ? v->request->deadline_ms - 250 : now + 200;
    return request_new_own(v->request->service, MQ__OP__OP_QUERY, shard,
                           (struct bytes){packed, size}, deadline, done, arg);
}

static void row_done(struct verify_row *row)
{
    struct verify_shard *s = row->shard;
    progress(s->owner);
    if (--s->waiting > 0) {
        return;
    }
    if (s->moved_on && ++s->tries < TRIES) {
        shard_begin(s);
    } else {
        shard_done(s);
    }
}

static void note(struct verify_row *row, const struct response *a)
{
    if (row->text[0] == '\0') {
        snprintf(row->text, sizeof(row->text), "%s",
                 a->text != NULL && a->text[0] != '\0' ? a->text : status_text(a->status));
    }
}

static void on_recomputed(struct request *own, const struct response *a)
{
    struct verify_row *row = own->arg;
    row->asked--;
    Mq__QueryResult *q = a->outcome == MQ__OUTCOME__OUTCOME_APPLIED
                             ? mq__query_result__unpack(NULL, a->payload.size, a->payload.data)
                             : NULL;
    if (q != NULL && q->digest.len == 16 && q->digest2.len == 16) {
        row->recomputed_known = true;
        memcpy(row->running, q->digest.data, 16);
        memcpy(row->recomputed, q->digest2.data, 16);
        row->checkpoint = q->index;
        row->rows = q->rows;
    } else {
        row->broken = a->status == STATUS_CORRUPT;
        note(row, a);
    }
    mq__query_result__free_unpacked(q, NULL);
    row_done(row);
}

static void on_digest(struct request *own, const struct response *a)
{
    struct verify_row *row = own->arg;
    row->asked--;
    Mq__QueryResult *q = a->outcome == MQ__OUTCOME__OUTCOME_APPLIED
                             ? mq__query_result__unpack(NULL, a->payload.size, a->payload.data)
                             : NULL;
    if (q != NULL && q->digest.len == 16) {
        row->known = true;
        memcpy(row->digest, q->digest.data, 16);
    } else {
        row->shard->moved_on = row->shard->moved_on || a->status == STATUS_NOT_FOUND;
        note(row, a);
    }
    mq__query_result__free_unpacked(q, NULL);
    row_done(row);
}

static void send_to(struct request *own, struct verify_row *row, uint64_t min_index)
{
    own->target = row->node;
    own->header.consistency = MQ__CONSISTENCY__LOCAL;
    own->header.min_epoch = row->shard->epoch;
    own->header.min_index = min_index;
    request_advance(own);
}

static void on_index(struct request *own, const struct response *a)
{
    struct verify_shard *s = own->arg;
    struct verify *v = s->owner;
    if (a->outcome != MQ__OUTCOME__OUTCOME_APPLIED) {
        for (uint32_t i = 0; i < s->rows_n; i++) {
            note(&s->rows[i], a);
        }
        shard_done(s);
        return;
    }
    s->index = a->index;
    s->epoch = a->epoch;
    s->moved_on = false;
    Mq__QueryDigest told = MQ__QUERY_DIGEST__INIT, read = MQ__QUERY_DIGEST__INIT;
    told.index = s->index;
    read.recompute = true;
    s->waiting = s->rows_n * (v->deep ? 2 : 1) + 1;
    for (uint32_t i = 0; i < s->rows_n; i++) {
        struct verify_row *row = &s->rows[i];
        *row = (struct verify_row){.shard = s, .node = row->node};
        struct request *plain = ask(v, s->id, &told, on_digest, row);
        struct request *deep = v->deep ? ask(v, s->id, &read, on_recomputed, row) : NULL;
        s->waiting -= (plain == NULL ? 1u : 0u) + (v->deep && deep == NULL ? 1u : 0u);
        row->asked = (plain != NULL ? 1u : 0u) + (deep != NULL ? 1u : 0u);
        if (plain != NULL) {
            send_to(plain, row, s->index);
        }
        if (deep != NULL) {
            send_to(deep, row, s->index);
        }
    }
    row_done(&s->rows[0]); /* the extra one in s->waiting */
}

static void shard_begin(struct verify_shard *s)
{
    Mq__QueryDigest newest = MQ__QUERY_DIGEST__INIT;
    struct request *own = ask(s->owner, s->id, &newest, on_index, s);
    if (own == NULL) {
        shard_done(s);
        return;
    }
    request_advance(own);
}

void verify_start(struct request *r, const Mq__AdminVerify *a)
{
    struct admin *admin = r->service->admin;
    const Mq__Layout *m = shards_layout(admin->shards);
    struct verify *v = calloc(1, sizeof(*v) + m->n_shards * sizeof(struct verify_shard));
    if (v == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    v->request = r;
    v->deep = a->deep;
    for (size_t i = 0; i < m->n_shards; i++) {
        struct verify_shard *s = &v->shards[v->shards_n++];
        s->owner = v;
        s->id = m->shards[i]->shard;
        for (size_t k = 0; k < m->shards[i]->n_members; k++) {
            const struct layout_node *f =
                layout_find_node(admin->self->layout, m->shards[i]->members[k]->node);
            if (f != NULL && (f->role != ROLE_WITNESS || s->id == SHARD_DIRECTORY)) {
                s->rows[s->rows_n].shard = s;
                s->rows[s->rows_n++].node = f->node;
            }
        }
    }
    uint64_t replicas = 0;
    for (uint32_t i = 0; i < v->shards_n; i++) {
        replicas += v->shards[i].rows_n;
    }
    v->operation =
        operation_begin(&admin->operations, admin->self->loop->now_ms,
                        a->deep ? OPERATION_VERIFY_DEEP : OPERATION_VERIFY, "all shards", replicas);
    v->waiting = v->shards_n + 1;
    for (uint32_t i = 0; i < v->shards_n; i++) {
        if (v->shards[i].rows_n == 0) {
            v->waiting--;
        } else {
            shard_begin(&v->shards[i]);
        }
    }
    if (--v->waiting == 0) {
        answer(v);
    }
}
