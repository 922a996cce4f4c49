#include "node/data/layout_watch.h"

#include <stdio.h>

#include "base/log_line.h"
#include "node/config.h"
#include "node/data/data_directory.h"
#include "node/data/shards.h"
#include "node/events.h"
#include "proto/net/loop.h"
#include "node/self.h"
#include "proto/api.pb-c.h"
#include "proto/seal.h"
#include "proto/tls.h"
#include "proto/unpack.h"

#define FILE_NAME       "layout"
#define LOOK_MS         100u
#define SAVE_AGAIN_MS   5000u
#define RETIRED_LOOK_MS 500u

/* ---- the file ---- */

enum status layout_load_newest(const struct config *c, struct layout *out_f, struct error *e)
{
    char path[CONFIG_PATH_MAX + sizeof(FILE_NAME) + 1];
    struct layout saved;
    struct error unused = {0};
    snprintf(path, sizeof(path), "%s/" FILE_NAME, c->data_directory);
    enum status s = layout_load(c->bootstrap_file, out_f, e);
    if (s == OK && layout_load(path, &saved, &unused) == OK) {
        bool newer =
            uuid_equal(&saved.id, &out_f->id) && saved.message->version > out_f->message->version;
        layout_deinit(newer ? out_f : &saved);
        if (newer) {
            *out_f = saved;
        }
    }
    return s;
}

static void save_work(struct job *j)
{
    struct layout_watch *l = container_of(j, struct layout_watch, save);
    const struct data_directory *d = l->self->data;
    l->save_status = disk_replace_file(d->disk, d->path, FILE_NAME, l->saving->data,
                                       l->saving->size, "layout.file", "layout.directory");
}

static void save(struct layout_watch *l);

static void save_done(struct job *j)
{
    struct layout_watch *l = container_of(j, struct layout_watch, save);
    if (l->save_status != OK) {
        log_warn("event=layout.not_saved status=%s", status_name(l->save_status));
        l->save_after_ms = l->self->loop->now_ms + SAVE_AGAIN_MS;
        l->unsaved = l->unsaved != NULL ? l->unsaved : block_ref(l->saving);
    }
    block_unref(l->saving);
    l->saving = NULL;
    save(l);
}

static void save(struct layout_watch *l)
{
    if (l->unsaved != NULL && l->saving == NULL && l->self->loop->now_ms >= l->save_after_ms) {
        l->saving = l->unsaved;
        l->unsaved = NULL;
        l->save = (struct job){.work = save_work, .done = save_done};
        executor_submit(executor_threads_executor(l->self->loop->threads), LANE_SYNC, &l->save);
    }
}

void layout_watch_deinit(struct layout_watch *l)
{
    block_unref(l->unsaved);
    if (!l->looking) { /* else a thread hangs and still writes into it */
        buffer_deinit(&l->look.result);
    }
}

/* ---- signatures ---- */

bool layout_signs(const struct self *self)
{
    return self->seal != NULL && self->layout->message->log_key != 0;
}

static struct block *signed_part(Mq__Layout m)
{
    m.signature.len = 0;
    return pack_block(&m.base);
}

struct block *layout_command(const struct self *self, const Mq__Layout *next)
{
    uint8_t signature[SEAL_SIGNATURE_SIZE];
    Mq__Layout m = *next;
    Mq__Command command = MQ__COMMAND__INIT;
    command.body_case = MQ__COMMAND__BODY_LAYOUT;
    command.layout = &m;
    if (layout_signs(self) && m.version != 0) {
        struct block *b = signed_part(m);
        bool done = b != NULL &&
                    seal_sign(self->seal, m.log_key, (struct bytes){b->data, b->size}, signature);
        block_unref(b);
        if (!done) {
            return NULL;
        }
        m.signature = (ProtobufCBinaryData){sizeof(signature), signature};
    }
    return pack_block(&command.base);
}

static enum status check_signature(const struct self *self, const Mq__Layout *m, struct error *e)
{
    struct block *b = signed_part(*m);
    bool good = !layout_signs(self) ||
                (b != NULL && seal_verify(self->seal, m->log_key, (struct bytes){b->data, b->size},
                                          (struct bytes){m->signature.data, m->signature.len}));
    block_unref(b);
    return good ? OK : error_set(e, STATUS_DENIED, "no data node has signed it");
}

/* ---- a new layout ---- */

/* Takes next. */
static void put_in_force(struct layout_watch *l, struct layout *next)
{
    struct self *self = l->self;
    const struct layout_node *me = layout_find_name(next, self->me->name);
    char key[32];
    block_unref(l->unsaved);
    l->unsaved = block_ref(next->encoded);
    save(l);
    if (me == NULL || me->node != self->me->node ||
        (self->data->bootstrapped && me->joined > self->data->joined)) {
        if (me != NULL && host_past(self->host) != PAST_WHOLE &&
            tls_context_identity(self->tls)->issued_ms >= me->issued_ms) {
            self_begin_anew(self);
        } else {
            self_fail(self, STATUS_WRONG_NODE, "MQ-NODE-REMOVED", LAYOUT_REMOVED_TEXT);
        }
        layout_deinit(next);
        return;
    }
    struct layout before = *self->layout;
    *self->layout = *next;
    self->me = layout_find_node(self->layout, me->node);
    snprintf(key, sizeof(key), "layout/%llu", (unsigned long long)next->message->version);
    log_info("event=layout.taken version=%llu reason=\"%.200s\"",
             (unsigned long long)next->message->version, next->message->reason);
    events_add(self->events, "MQ-EVENT-LAYOUT", EVENT_BLUE, next->cluster_name, key, "%.200s",
               next->message->reason);
    l->changed(l->arg, &before);
    layout_deinit(&before);
}

/* Two operators may each get the next version signed, and the directory takes only one of them. */
static bool is_rival(const Mq__Layout *now, const Mq__Layout *m)
{
    return m->version == now->version && now->signature.len > 0 &&
           !binary_equal(m->signature, now->signature);
}

/* Takes m. decided: it comes from the directory. */
static void offer(struct layout_watch *l, Mq__Layout *m, bool decided)
{
    const Mq__Layout *now = l->self->layout->message;
    struct layout next;
    struct error e = {0};
    bool later = m->version > now->version;
    if ((later || (decided && is_rival(now, m))) && !l->self->stopping && !l->self->failed) {
        if ((!later || layout_check_next(now, m, &e) == OK) &&
            check_signature(l->self, m, &e) == OK && layout_init(&next, m, &e) == OK) {
            put_in_force(l, &next);
            return;
        }
        if (l->refused_version != m->version) {
            l->refused_version = m->version;
            log_error("event=layout.refused version=%llu text=\"%s\"",
                      (unsigned long long)m->version, e.text);
        }
    }
    mq__layout__free_unpacked(m, NULL);
}

enum status layout_watch_receive(struct layout_watch *l, struct bytes encoded)
{
    Mq__Layout *m = unpack(&mq__layout__descriptor, NULL, encoded, FIELDS_LONG_MAX);
    if (m == NULL) {
        return STATUS_MALFORMED;
    }
    offer(l, m, false);
    return OK;
}

/* ---- the directory ---- */

static void submit_done(struct shard_submit *q)
{
    struct layout_watch *l = container_of(q, struct layout_watch, submit);
    block_unref(q->result);
    log_info("event=layout.submitted outcome=%d status=%s index=%llu", (int)q->outcome,
             status_name(q->status), (unsigned long long)q->index);
    l->submitting = false;
}

static void submit_layout(struct layout_watch *l)
{
    struct block *b = layout_command(l->self, l->self->layout->message);
    if (b != NULL) {
        l->submitting = true;
        l->submit = (struct shard_submit){
            .command = {b->data, b->size}, .deadline_ms = UINT64_MAX, .done = submit_done};
        shard_submit(l->shards->by_id[SHARD_DIRECTORY].shard, &l->submit);
        block_unref(b);
        loop_again(l->self->loop);
    }
}

/* The directory is empty, or comes from a backup. Its first leader submits the bootstrap file. */
static void bootstrap_directory(struct layout_watch *l)
{
    struct shard_view v;
    shard_get_view(l->shards->by_id[SHARD_DIRECTORY].shard, clock_monotonic_ms(&clock_system), &v);
    l->current = false;
    if (!l->submitting && v.own_term_committed && v.committed_index >= v.commit_index) {
        submit_layout(l);
    }
}

static void look_done(struct job *j)
{
    struct layout_watch *l = container_of(j, struct layout_watch, look.job);
    const Mq__Layout *ours = l->self->layout->message;
    Mq__QueryResult *r = l->look.status != OK ? NULL
                                              : mq__query_result__unpack(NULL, l->look.result.size,
                                                                         l->look.result.data);
    Mq__Layout *m = r != NULL ? r->layout : NULL;
    l->looking = false;
    if (r == NULL && l->look.status != STATUS_NOT_FOUND) {
        l->current = false;
    } else if (m == NULL || binary_equal(m->cluster_id, ours->restored_from)) {
        bootstrap_directory(l);
    } else if (!binary_equal(m->cluster_id, ours->cluster_id)) {
        self_fail(l->self, STATUS_WRONG_CLUSTER, "MQ-BOOTSTRAP-MISMATCH",
                  "the directory holds the layout of another cluster");
    } else {
        r->layout = NULL;
        offer(l, m, true);
        shards_recorded(l->shards);
    }
    mq__query_result__free_unpacked(r, NULL);
}

/* `clusterctl recover` replaces the bootstrap file of a node that it has retired. */
static void look_for_successor(struct layout_watch *l, uint64_t now_ms)
{
    struct layout next;
    struct error unused = {0};
    l->retired_look_ms = now_ms + RETIRED_LOOK_MS;
    if (layout_load(l->self->config->bootstrap_file, &next, &unused) == OK) {
        if (layout_succeeds(next.message, l->self->layout->message->cluster_id)) {
            self_begin_anew(l->self);
        }
        layout_deinit(&next);
    }
}

void layout_watch_tick(struct layout_watch *l, uint64_t now_ms)
{
    static const uint8_t query[] = {10 << 3 | 2, 0}; /* mq.Query{layout: {}} */
    struct node_shard *directory = shards_find(l->shards, SHARD_DIRECTORY);
    save(l);
    if (host_past(l->self->host) == PAST_RETIRED && now_ms >= l->retired_look_ms) {
        look_for_successor(l, now_ms);
    }
    if (l->current || l->looking || now_ms - l->looked_ms < LOOK_MS || directory == NULL ||
        l->self->stopping) {
        return;
    }
    l->current = l->looking = true;
    l->looked_ms = now_ms;
    l->look.replica = directory->replica;
    l->look.query = (struct bytes){query, sizeof(query)};
    look_start(&l->look, l->self->loop, LANE_READ, look_done);
}
