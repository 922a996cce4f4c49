#include "node/admin/journal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/text.h"
#include "node/admin/admin.h"
#include "node/config.h"
#include "node/data/data_directory.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/events.h"
#include "node/request/request_advance.h"
#include "node/self.h"
#include "proto/journal.h"
#include "proto/net/loop.h"
#include "proto/unpack.h"

#define DEADLINE_MS 3000u
#define BATCH_MAX   64u /* events; they fit into one entry */

static bool leads(const struct journal *j)
{
    return shards_leader(j->service->shards, SHARD_DIRECTORY) == j->service->self->me->node;
}

static void submit(struct journal *j, Mq__Op op, const ProtobufCMessage *m,
                   void (*done)(struct request *r, const struct response *a))
{
    struct block *b = pack_block(m);
    struct request *r =
        b == NULL
            ? NULL
            : request_new_own(j->service, op, SHARD_DIRECTORY, (struct bytes){b->data, b->size},
                              j->service->self->loop->now_ms + DEADLINE_MS, done, j);
    block_unref(b);
    j->busy = r != NULL;
    if (r != NULL) {
        r->header.consistency = op == MQ__OP__OP_QUERY && !leads(j) ? MQ__CONSISTENCY__LOCAL
                                                                    : MQ__CONSISTENCY__LINEARIZABLE;
        request_advance(r);
    }
}

/* ---- write ---- */

static void take(struct journal *j, const struct incident *i)
{
    if (i->number != j->newest.number) {
        memset(j->place.counts, 0, sizeof(j->place.counts));
    }
    j->newest = *i;
    j->service->admin->incident = &j->newest;
}

/* Each change of an incident becomes an event, which the next step puts into its timeline. */
static void tell(const struct journal *j)
{
    struct events *ring = j->service->self->events;
    const struct incident *i = &j->next;
    if (i->number != j->newest.number || i->told != j->newest.told) {
        events_add(ring, "MQ-EVENT-STATUS", (enum event_severity)j->severity, "", NULL, "%s",
                   j->words);
    }
    if (i->number != j->newest.number || i->over_ms != j->newest.over_ms) {
        events_add(ring, "MQ-EVENT-INCIDENT", EVENT_BLUE, "", NULL,
                   "incident %u is %s: clusterctl incident show %u", i->number,
                   i->over_ms == 0 ? "open" : "over", i->number);
    }
}

static void on_written(struct request *r, const struct response *a)
{
    struct journal *j = r->arg;
    j->busy = false;
    if (a->outcome == MQ__OUTCOME__OUTCOME_APPLIED && a->status == OK) {
        tell(j);
        j->place = j->next_place;
        j->watch.dark_ms = 0;
        take(j, &j->next);
    }
}

static bool is_command(const struct event *e)
{
    return strcmp(e->id, "MQ-EVENT-CHANGED") == 0 || strcmp(e->id, "MQ-EVENT-FAILOVER") == 0 ||
           strcmp(e->id, "MQ-EVENT-INCIDENT") == 0 || strcmp(e->id, "MQ-EVENT-QUEUE") == 0;
}

static bool is_routine(const struct event *e)
{
    return strcmp(e->id, "MQ-EVENT-CHECKPOINT") == 0 || (is_command(e) && e->severity == EVENT_OK);
}

/* Later events wait, because the next incident may want them. NULL: there is no further one. */
static const struct event *next_event(struct journal *j)
{
    const struct incident *i = &j->newest;
    struct journal_place *p = &j->next_place;
    const struct event *e;
    while (i->number != 0 && (e = events_after(j->service->self->events, p->sequence)) != NULL &&
           (i->over_ms == 0 || e->unix_ms <= i->over_ms + JOURNAL_MARGIN_MS)) {
        p->sequence = e->sequence;
        if (e->unix_ms + JOURNAL_MARGIN_MS >= i->began_ms && !is_routine(e) &&
            p->counts[is_command(e)]++ < JOURNAL_EVENTS_MAX) {
            return e;
        }
    }
    return NULL;
}

struct entry {
    Mq__DictOp op;
    char key[JOURNAL_KEY_SIZE];
    struct block *value; /* NULL: there is nothing to write */
};

/* Returns false without memory. */
static bool plan_events(struct journal *j, struct entry *out)
{
    const struct self *self = j->service->self;
    Mq__EventsView view = MQ__EVENTS_VIEW__INIT;
    Mq__EventView rows[BATCH_MAX], *pointers[BATCH_MAX];
    const struct event *e;
    j->next_place = j->place;
    while (view.n_events < BATCH_MAX && j->next.number == j->newest.number &&
           (e = next_event(j)) != NULL) {
        event_encode(e, pointers[view.n_events] = &rows[view.n_events]);
        view.n_events++;
    }
    if (view.n_events == 0) {
        j->place = j->next_place;
        return true;
    }
    view.node = self->config->name;
    view.events = pointers;
    snprintf(out->key, sizeof(out->key), JOURNAL_EVENTS "%u/%" PRIx64 "/%" PRIx64, j->newest.number,
             self->me->node, self->data->nonce, rows[0].sequence);
    return (out->value = pack_block(&view.base)) != NULL;
}

static struct block *pack_incident(const struct incident *i)
{
    Mq__Incident m = MQ__INCIDENT__INIT;
    incident_encode(i, &m);
    return pack_block(&m.base);
}

static bool plan_incident(const struct journal *j, struct entry *out)
{
    struct block *old = pack_incident(&j->newest), *new = pack_incident(&j->next);
    bool packed = old != NULL && new != NULL;
    if (packed && (old->size != new->size || memcmp(old->data, new->data, new->size) != 0)) {
        snprintf(out->key, sizeof(out->key), JOURNAL_INCIDENT, ~j->next.number);
        out->value = block_ref(new);
    }
    block_unref(old);
    block_unref(new);
    return packed;
}

static void write_news(struct journal *j)
{
    struct entry entries[2] = {0};
    Mq__DictOp *ops[2];
    Mq__DictTransaction t = MQ__DICT_TRANSACTION__INIT;
    Mq__Command c = MQ__COMMAND__INIT;
    bool packed = plan_incident(j, &entries[0]) && plan_events(j, &entries[1]);
    for (struct entry *e = entries; e < entries + 2; e++) {
        if (packed && e->value != NULL) {
            mq__dict_op__init(ops[t.n_ops++] = &e->op);
            e->op.namespace_ = JOURNAL;
            e->op.key = (ProtobufCBinaryData){strlen(e->key), (uint8_t *)e->key};
            e->op.value = (ProtobufCBinaryData){e->value->size, e->value->data};
            e->op.ttl_ms = JOURNAL_KEEP_MS;
        }
    }
    t.ops = ops;
    c.body_case = MQ__COMMAND__BODY_DICT;
    c.dict = &t;
    if (t.n_ops > 0) {
        submit(j, MQ__OP__OP_SUBMIT, &c.base, on_written);
    }
    block_unref(entries[0].value);
    block_unref(entries[1].value);
}

/* ---- read and judge ---- */

static void on_judged(void *arg, const struct observation *o, const Mq__StatusView *view,
                      const struct verdict *verdict)
{
    struct journal *j = arg;
    (void)o;
    if (j->newest.number != 0 && j->newest.over_ms == 0) {
        j->watch.dark_ms = 0; /* the open incident covers that time */
    }
    incident_step(&j->next, &j->watch, view, verdict);
    incident_words(verdict, j->words);
    j->severity = verdict->summary_severity;
}

/* false: the answer cannot be read. */
static bool decode(struct bytes answer, struct incident *out_i)
{
    Mq__QueryResult *r = mq__query_result__unpack(NULL, answer.size, answer.data);
    *out_i = (struct incident){0};
    if (r != NULL && r->n_dict > 0) {
        Mq__Incident *m = mq__incident__unpack(NULL, r->dict[0]->value.len, r->dict[0]->value.data);
        incident_decode(m != NULL ? m : &(Mq__Incident)MQ__INCIDENT__INIT, out_i);
        mq__incident__free_unpacked(m, NULL);
    }
    bool known = r != NULL && (r->n_dict == 0 || out_i->number != 0);
    mq__query_result__free_unpacked(r, NULL);
    return known;
}

static void on_read(struct request *r, const struct response *a)
{
    struct journal *j = r->arg;
    const struct self *self = j->service->self;
    j->busy = false;
    if (a->outcome != MQ__OUTCOME__OUTCOME_APPLIED || self->stopping || self->failed ||
        !decode(a->payload, &j->next)) {
        return;
    }
    take(j, &j->next);
    if (leads(j) && r->header.consistency == MQ__CONSISTENCY__LINEARIZABLE) {
        status_view_judge(j->service->admin, true, on_judged, j);
    }
    write_news(j);
}

/* ---- backups ---- */

static uint64_t backup_time_ms(const Mq__DictEntry *e)
{
    char text[sizeof(JOURNAL_BACKUP_BEGINS) + 20];
    size_t n = strlen(JOURNAL_BACKUP_BEGINS);
    text_format(text, sizeof(text), "%.*s", (int)e->value.len, (const char *)e->value.data);
    return strncmp(text, JOURNAL_BACKUP_BEGINS, n) == 0 ? strtoull(text + n, NULL, 10) : 0;
}

static bool has_key(const Mq__DictEntry *e, const char *start, const char *end)
{
    char key[JOURNAL_KEY_SIZE];
    text_format(key, sizeof(key), "%s%s", start, end);
    return e->key.len == strlen(key) && memcmp(e->key.data, key, e->key.len) == 0;
}

static void on_backups(struct request *r, const struct response *a)
{
    struct journal *j = r->arg;
    j->busy = false;
    Mq__QueryResult *q = a->outcome == MQ__OUTCOME__OUTCOME_APPLIED
                             ? mq__query_result__unpack(NULL, a->payload.size, a->payload.data)
                             : NULL;
    if (q == NULL) {
        return;
    }
    struct admin *admin = j->service->admin;
    const struct layout *f = admin->self->layout;
    memset(&admin->backups, 0, sizeof(admin->backups));
    admin->backups.complete_ms = f->message->created_ms;
    for (size_t i = 0; i < q->n_dict; i++) {
        const Mq__DictEntry *e = q->dict[i];
        uint64_t ms = has_key(e, JOURNAL_BACKUP, "") && e->value.len > 0 ? backup_time_ms(e) : 0;
        if (ms > admin->backups.complete_ms) {
            admin->backups.complete_ms = ms;
        }
        for (const struct layout_node *n = f->nodes; n < f->nodes + f->nodes_n; n++) {
            admin->backups.failed[n->node] |= has_key(e, JOURNAL_BACKUP_FAILED, n->name);
        }
    }
    mq__query_result__free_unpacked(q, NULL);
}

/* ---- the tick ---- */

static void ask(struct journal *j, const char *prefix, uint32_t limit,
                void (*done)(struct request *r, const struct response *a))
{
    Mq__QueryDict entries = MQ__QUERY_DICT__INIT;
    Mq__Query q = MQ__QUERY__INIT;
    entries.namespace_ = JOURNAL;
    entries.key = (ProtobufCBinaryData){strlen(prefix), (uint8_t *)(uintptr_t)prefix};
    entries.prefix = true;
    entries.limit = limit;
    q.body_case = MQ__QUERY__BODY_DICT;
    q.dict = &entries;
    submit(j, MQ__OP__OP_QUERY, &q.base, done);
}

/* A node that was cut off alone finds another leader when it returns. So only a node that leads
 * right after such a time knows that the cluster had none. */
static void watch_leader(struct journal *j)
{
    uint64_t wall_ms = clock_wall_ms(&clock_system);
    if (!leads(j)) {
        j->watch = (struct incident_watch){0};
    } else if (j->leaderless_ms != 0 && wall_ms >= j->leaderless_ms + JOURNAL_DARK_MS) {
        j->watch.dark_ms = j->leaderless_ms;
    }
    if (shards_leader(j->service->shards, SHARD_DIRECTORY) != 0) {
        j->has_had_leader = true;
        j->leaderless_ms = 0;
    } else if (j->has_had_leader && j->leaderless_ms == 0) {
        j->leaderless_ms = wall_ms;
    }
}

void journal_tick(struct journal *j, struct service *s, uint64_t now_ms)
{
    j->service = s;
    if (s->self->me->role == ROLE_WITNESS || s->self->stopping ||
        shards_find(s->shards, SHARD_DIRECTORY) == NULL) {
        return;
    }
    watch_leader(j);
    if (!j->busy && now_ms >= j->due_ms) {
        j->due_ms = now_ms + JOURNAL_STEP_MS;
        ask(j, JOURNAL_INCIDENTS, 1, on_read);
    } else if (!j->busy && now_ms >= j->backups_due_ms) {
        j->backups_due_ms = now_ms + JOURNAL_BACKUPS_MS;
        ask(j, JOURNAL_BACKUP, 4 * NODES_MAX, on_backups); /* removed nodes leave their entries */
    }
}
