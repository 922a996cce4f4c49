/* The sending side of a snapshot: the raw pages of a pinned checkpoint, one frame at a time (K2).
 *
 * snapshot_source_new() checks the request and takes a pin, or finds the pin of a receiver that
 * comes back -> head -> data; each piece is read on the snapshot thread after the one before has
 * left -> end.
 *
 * After a broken connection the pin stays for a while, so that the receiver can resume. The state
 * machine ends a pin when the db has grown too much.
 *
 * A source may be freed while its job waits for the snapshot thread. The job then goes on without
 * an owner. When there are too many of these, new requests are refused BUSY. */
#include <stdlib.h>
#include <string.h>

#include "base/log_line.h"
#include "base/must.h"
#include "proto/peer.pb-c.h"
#include "raft/shard_internal.h"

#define SNAPSHOT_PIECE_BYTES (256u * 1024u)
#define PARKED_MS            30000
#define PARKED_COMPLETE_MS   3000 /* the last piece may have been lost with its connection */
#define PARKED_MAX           8
#define ABANDONED_MAX        8

/* A pinned checkpoint. One source uses it, or it waits for a receiver to come back, or it is being
 * closed on the snapshot thread. */
struct snapshot_pin {
    struct list link; /* host's snapshot_sources when parked */
    struct job job;
    struct shard *shard;
    struct sm_snapshot *snapshot;
    struct sm_descriptor descriptor;
    uint64_t expires_ms;
};

struct snapshot_source {
    struct host *host;
    struct shard *shard;
    struct job job;
    bool busy, freed, head_sent, complete;
    node_id to;
    uint64_t min_index, max_index, offset;
    struct snapshot_pin *pin;
    uint8_t *data;
    size_t data_size;
    enum status status;
    void *user;
};

shard_id snapshot_source_shard(const struct snapshot_source *c)
{
    return shard_get_id(c->shard);
}

void *snapshot_source_user(struct snapshot_source *c)
{
    return c->user;
}

void snapshot_source_set_user(struct snapshot_source *c, void *user)
{
    c->user = user;
}

/* ---- pins ---- */

static void work_close_pin(struct job *j)
{
    struct snapshot_pin *p = container_of(j, struct snapshot_pin, job);
    p->shard->o.machine.ops->snapshot_close(p->snapshot);
}

static void on_pin_closed(struct job *j)
{
    struct snapshot_pin *p = container_of(j, struct snapshot_pin, job);
    block_unref(p->descriptor.configuration);
    free(p);
}

static void close_pin(struct host *h, struct snapshot_pin *p)
{
    list_remove(&p->link);
    p->job.work = work_close_pin;
    p->job.done = on_pin_closed;
    host_job(h, LANE_SNAPSHOT, &p->job);
}

static void park_pin(struct host *h, struct snapshot_pin *p, uint64_t ms)
{
    uint32_t parked = 0;
    list_each(n, &h->snapshot_sources)
    {
        parked++;
    }
    if (parked >= PARKED_MAX) {
        close_pin(h, container_of(h->snapshot_sources.next, struct snapshot_pin, link));
    }
    p->expires_ms = host_now(h) + ms;
    list_push_back(&h->snapshot_sources, &p->link);
}

void snapshot_sources_close(struct host *h)
{
    list_each_safe(n, &h->snapshot_sources)
    {
        struct snapshot_pin *p = container_of(n, struct snapshot_pin, link);
        if (!h->closing && !h->stopping && host_now(h) < p->expires_ms) {
            continue;
        }
        if (!h->closing) {
            close_pin(h, p);
        } else { /* no job runs any more */
            list_remove(&p->link);
            p->shard->o.machine.ops->snapshot_close(p->snapshot);
            block_unref(p->descriptor.configuration);
            free(p);
        }
    }
}

static struct snapshot_pin *find_parked(struct host *h, struct shard *s,
                                        const Mq__SnapshotRequest *m)
{
    list_each(n, &h->snapshot_sources)
    {
        struct snapshot_pin *p = container_of(n, struct snapshot_pin, link);
        bool same = p->shard == s && m->environment.len == 16 &&
                    m->checkpoint == p->descriptor.checkpoint &&
                    memcmp(m->environment.data, p->descriptor.environment.bytes, 16) == 0;
        if (same) {
            list_remove(&p->link);
            return p;
        }
    }
    return NULL;
}

/* ---- frames ---- */

static void send_head(struct snapshot_source *c)
{
    Mq__SnapshotHead m = MQ__SNAPSHOT_HEAD__INIT;
    m.status = c->status;
    m.text = (char *)status_text(c->status);
    uint8_t environment[16];
    if (c->status == OK) {
        struct sm_descriptor *d = &c->pin->descriptor;
        memcpy(environment, d->environment.bytes, sizeof(environment));
        m.index = d->index;
        m.term = d->term;
        m.configuration = (ProtobufCBinaryData){d->configuration->size, d->configuration->data};
        m.configuration_index = d->configuration_index;
        m.size = d->size;
        m.level = d->level;
        m.environment = (ProtobufCBinaryData){sizeof(environment), environment};
        m.checkpoint = d->checkpoint;
        m.digest = (ProtobufCBinaryData){sizeof(d->digest), d->digest};
        m.offset = c->offset;
        log_info("event=snapshot.serving shard=%u to_node=%u", c->shard->o.shard, c->to);
    }
    size_t size = mq__snapshot_head__get_packed_size(&m);
    uint8_t *header = malloc(size);
    struct block *frame = NULL;
    if (header != NULL) {
        mq__snapshot_head__pack(&m, header);
        if (frame_block_new(FRAME_SNAPSHOT_HEAD, (struct bytes){header, size},
                            (struct bytes){NULL, 0}, &frame) == OK) {
            c->head_sent = true;
            c->host->o.snapshot_send(c->host->o.arg, c, frame);
            block_unref(frame);
        }
        free(header);
    }
    if (frame == NULL || c->status != OK) {
        c->host->o.snapshot_end(c->host->o.arg, c);
    }
}

static void send_data(struct snapshot_source *c)
{
    Mq__SnapshotData m = MQ__SNAPSHOT_DATA__INIT;
    m.offset = c->offset;
    m.last = c->offset + c->data_size >= c->pin->descriptor.size;
    uint8_t header[32];
    size_t size = mq__snapshot_data__pack(&m, header);
    struct block *frame;
    struct bytes payload = {c->data, c->data_size};
    if (frame_block_new(FRAME_SNAPSHOT_DATA, (struct bytes){header, size}, payload, &frame) != OK) {
        c->host->o.snapshot_end(c->host->o.arg, c);
        return;
    }
    c->offset += c->data_size;
    c->complete = m.last;
    c->host->o.snapshot_send(c->host->o.arg, c, frame);
    block_unref(frame);
}

/* ---- steps ---- */

static void free_now(struct snapshot_source *c)
{
    if (c->pin != NULL) {
        if (c->status != OK || !c->head_sent) { /* no receiver can resume it */
            close_pin(c->host, c->pin);
        } else {
            park_pin(c->host, c->pin, c->complete ? PARKED_COMPLETE_MS : PARKED_MS);
        }
    }
    free(c->data);
    free(c);
}

static void free_abandoned(struct snapshot_source *c)
{
    must(c->host->snapshots_abandoned > 0);
    c->host->snapshots_abandoned--;
    free_now(c);
}

static void work_open(struct job *j)
{
    struct snapshot_source *c = container_of(j, struct snapshot_source, job);
    struct state_machine *m = &c->shard->o.machine;
    c->status =
        m->ops->snapshot_open(m->self, c->min_index, &c->pin->snapshot, &c->pin->descriptor);
}

static void on_opened(struct job *j)
{
    struct snapshot_source *c = container_of(j, struct snapshot_source, job);
    c->busy = false;
    if (c->status != OK) {
        free(c->pin);
        c->pin = NULL;
    } else if (c->pin->descriptor.configuration == NULL ||
               c->pin->descriptor.index > c->max_index) {
        /* This replica is still empty, or the log of the receiver ends before the checkpoint. */
        c->status = STATUS_NOT_FOUND;
    }
    if (c->freed) {
        free_abandoned(c);
        return;
    }
    send_head(c);
}

static void work_read(struct job *j)
{
    struct snapshot_source *c = container_of(j, struct snapshot_source, job);
    c->status = c->shard->o.machine.ops->snapshot_read(c->pin->snapshot, c->offset, c->data,
                                                       SNAPSHOT_PIECE_BYTES, &c->data_size);
}

static void on_read(struct job *j)
{
    struct snapshot_source *c = container_of(j, struct snapshot_source, job);
    c->busy = false;
    if (c->freed) {
        free_abandoned(c);
        return;
    }
    c->status = c->status == OK && c->data_size == 0 ? STATUS_CORRUPT : c->status;
    if (c->status != OK) {
        log_warn("event=snapshot.source_failed shard=%u status=%s", c->shard->o.shard,
                 status_name(c->status));
        c->host->o.snapshot_end(c->host->o.arg, c);
        return;
    }
    send_data(c);
}

static void start(struct snapshot_source *c, void (*work)(struct job *), void (*done)(struct job *))
{
    c->busy = true;
    c->job.work = work;
    c->job.done = done;
    host_job(c->host, LANE_SNAPSHOT, &c->job);
}

void snapshot_source_written(struct snapshot_source *c)
{
    if (c->busy || c->freed || c->status != OK) {
        return;
    }
    if (c->complete) {
        c->host->o.snapshot_end(c->host->o.arg, c);
        return;
    }
    start(c, work_read, on_read);
}

void snapshot_source_free(struct snapshot_source *c)
{
    if (c == NULL || c->freed) {
        return;
    }
    c->freed = true;
    if (c->busy) {
        c->host->snapshots_abandoned++;
    } else {
        free_now(c);
    }
}

/* A snapshot can be read, so a node gets only those of shards whose state it keeps itself. from 0:
 * an operator. */
static bool may_have(const struct shard *s, node_id from, bool whole_log)
{
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        if (s->o.members[i].node == from) {
            return s->o.members[i].role != ROLE_WITNESS ||
                   (s->o.shard == SHARD_DIRECTORY && !whole_log);
        }
    }
    return from == 0;
}

static enum status check(struct host *h, node_id from, const Mq__SnapshotRequest *m,
                         struct shard **out_s)
{
    if (m->cluster_id.len != 16 || memcmp(m->cluster_id.data, h->o.cluster.bytes, 16) != 0) {
        return STATUS_WRONG_CLUSTER;
    }
    struct shard *s = host_find_shard(h, m->shard);
    if (s == NULL || shard_witness(s)) {
        return STATUS_NO_SHARD;
    }
    if (!may_have(s, from, m->whole_log)) {
        return STATUS_DENIED;
    }
    if (m->epoch_number != s->o.epoch.number || m->epoch_id != s->o.epoch.id) {
        return STATUS_WRONG_EPOCH;
    }
    if (m->whole_log) {
        host_retire(h);
        if (!host_retired_for_good(h) || s->state == SHARD_OPENING ||
            s->state == SHARD_RESTARTING) {
            return STATUS_NOT_FOUND;
        }
    } else if (host_past(h) == PAST_RETIRED) {
        return STATUS_BUSY; /* its state may have entries that were never committed */
    }
    if ((s->state != SHARD_RUNNING && s->state != SHARD_STOPPED) ||
        h->snapshots_abandoned >= ABANDONED_MAX) {
        return STATUS_BUSY;
    }
    *out_s = s;
    return OK;
}

static enum status begin(struct snapshot_source *c, const Mq__SnapshotRequest *m)
{
    const struct shard *s = c->shard;
    c->min_index = !m->whole_log          ? m->min_index
                   : s->barred_index != 0 ? s->barred_index - 1
                                          : s->stored;
    c->max_index = m->max_index != 0 ? m->max_index : UINT64_MAX;
    c->data = malloc(SNAPSHOT_PIECE_BYTES);
    if (c->data == NULL) {
        return STATUS_NO_MEMORY;
    }
    c->pin = find_parked(c->host, c->shard, m);
    if (c->pin != NULL && m->offset < c->pin->descriptor.size && m->offset % 4096 == 0) {
        c->offset = m->offset;
        send_head(c);
        return OK;
    }
    if (c->pin == NULL) {
        c->pin = calloc(1, sizeof(*c->pin));
        if (c->pin == NULL) {
            return STATUS_NO_MEMORY;
        }
        c->pin->shard = c->shard;
        start(c, work_open, on_opened);
        return OK;
    }
    send_head(c); /* from the start */
    return OK;
}

enum status snapshot_source_new(struct host *h, node_id from, const struct frame *request,
                                struct snapshot_source **out_c)
{
    Mq__SnapshotRequest *m =
        mq__snapshot_request__unpack(NULL, request->header.size, request->header.data);
    if (m == NULL) {
        return STATUS_MALFORMED;
    }
    struct shard *s = NULL;
    enum status status = check(h, from, m, &s);
    struct snapshot_source *c = status == OK ? calloc(1, sizeof(*c)) : NULL;
    if (c == NULL) {
        mq__snapshot_request__free_unpacked(m, NULL);
        return status == OK ? STATUS_NO_MEMORY : status;
    }
    c->host = h;
    c->shard = s;
    c->to = from;
    *out_c = c; /* the head may be sent from inside: the owner must be able to find it */
    status = begin(c, m);
    mq__snapshot_request__free_unpacked(m, NULL);
    if (status != OK) {
        *out_c = NULL;
        free(c->data);
        free(c);
        return status;
    }
    return OK;
}
