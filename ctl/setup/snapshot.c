/* clusterctl snapshot save writes a file with a checkpoint of every shard. Each checkpoint is
 * durable on one of the shard's nodes. It includes everything that was acknowledged before the
 * command began.
 *
 * clusterctl snapshot inspect shows what such a file holds. It checks every byte and needs no
 * node. */
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/text.h"
#include "ctl/client/snapshot_stream.h"
#include "ctl/client/ctl.h"
#include "ctl/setup/snapshot_file.h"

#define AGAIN_MS 250 /* until a checkpoint that is new enough may be there */

static const struct column columns[] = {{"SHARD", "shard", AS_IS},       {"EPOCH", "epoch", AS_IS},
                                        {"INDEX", "index", AS_IS},       {"TERM", "term", AS_IS},
                                        {"SIZE", "size_bytes", AS_SIZE}, {"FROM", "node", AS_IS},
                                        {"DIGEST", "digest", AS_IS},     {0}};

static json_t *shard_json(const Mq__SnapshotFileShard *m)
{
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "shard", json_text(m->name),
                     "epoch", json_u64(m->epoch_number), "epoch_id", json_u64(m->epoch_id), "index",
                     json_u64(m->index), "term", json_u64(m->term), "size_bytes",
                     json_count(m->size), "node", json_text(m->node), "digest",
                     json_hex((struct bytes){m->digest.data, m->digest.len}));
}

/* ---- inspect ---- */

struct inspecting {
    struct screen *s;
    uint64_t taken_ms;
};

static enum status on_head(void *arg, const Mq__SnapshotFileHead *m)
{
    struct inspecting *i = arg;
    struct uuid cluster;
    memcpy(cluster.bytes, m->cluster_id.data, sizeof(cluster.bytes));
    uuid_format(&cluster, i->s->cluster_id);
    snprintf(i->s->cluster_name, sizeof(i->s->cluster_name), "%s", m->cluster_name);
    i->taken_ms = m->taken_ms;
    return OK;
}

static enum status on_shard(void *arg, const Mq__SnapshotFileShard *m)
{
    struct inspecting *i = arg;
    screen_row(i->s, shard_json(m));
    return OK;
}

enum status run_snapshot_inspect(struct ctl *c)
{
    const char *path = c->arguments.args[0];
    struct screen *s = ctl_screen(c, "snapshot");
    struct inspecting i = {.s = s};
    struct snapshot_visitor visitor = {.head = on_head, .shard = on_shard, .arg = &i};
    uint8_t sum[32];
    char hex[65], age[SPAN_TEXT_SIZE];
    screen_table(s, "shards", columns);
    enum status status = snapshot_file_read(path, &visitor, sum, &c->error);
    if (status != OK) {
        return status;
    }
    hex_format((struct bytes){sum, sizeof(sum)}, hex, sizeof(hex));
    s->verdict = true;
    screen_summary(s, "%s is complete: %s of cluster %s, taken %s ago", path,
                   COUNT(s->rows_n, "shard", "shards"), s->cluster_name,
                   age_format(clock_wall_ms(&clock_system), i.taken_ms, age));
    screen_note(s, "cluster %s, sha256 %s", s->cluster_id, hex);
    screen_set(s, "file", json_text(path));
    screen_set(s, "taken", json_time(i.taken_ms));
    screen_set(s, "cluster_id", json_text(s->cluster_id));
    screen_set(s, "sha256", json_text(hex));
    return OK;
}

/* ---- save ---- */

struct saving {
    struct ctl *c;
    const Mq__Layout *f;
    const Mq__LayoutShard *shard;
    const Mq__LayoutNode *node; /* that is asked */
    struct snapshot_writer *w;
    Mq__SnapshotFileShard now; /* that is being written; its digest: */
    uint8_t digest[16];
    bool disk; /* the failure is ours: no other node helps */
};

static enum status on_stream_head(void *arg, const Mq__SnapshotHead *h, struct error *e)
{
    struct saving *v = arg;
    Mq__SnapshotFileShard m = MQ__SNAPSHOT_FILE_SHARD__INIT;
    m.shard = v->shard->shard;
    m.name = v->shard->name;
    m.epoch_number = v->shard->epoch_number;
    m.epoch_id = v->shard->epoch_id;
    m.node = v->node->name;
    m.index = h->index;
    m.term = h->term;
    m.size = h->size;
    m.digest = h->digest;
    m.configuration = h->configuration;
    m.configuration_index = h->configuration_index;
    m.environment = h->environment;
    m.checkpoint = h->checkpoint;
    m.level = h->level;
    enum status s = snapshot_writer_shard(v->w, &m, e);
    v->disk = s != OK && s != STATUS_MALFORMED;
    if (s == OK) {
        v->now = m;
        memcpy(v->digest, h->digest.data, sizeof(v->digest));
        v->now.digest = (ProtobufCBinaryData){sizeof(v->digest), v->digest};
    }
    return s;
}

static enum status on_stream_data(void *arg, uint64_t offset, struct bytes data, bool last,
                                  struct error *e)
{
    struct saving *v = arg;
    enum status s = snapshot_writer_data(v->w, offset, data, last, e);
    v->disk = s != OK && s != STATUS_MALFORMED;
    return s;
}

/* Everything acknowledged by now lies at or below it. */
static enum status position(struct saving *v, uint64_t *out_index)
{
    Mq__QueryDigest digest = MQ__QUERY_DIGEST__INIT;
    Mq__Query query = QUERY_OF(DIGEST, digest, &digest);
    Mq__QueryResult *result;
    ctl_doing(v->c, "shard %s", v->shard->name);
    enum status s = ctl_query(v->c, NULL, v->shard->shard, &query, &result);
    if (s == OK) {
        *out_index = v->c->answer.index;
        mq__query_result__free_unpacked(result, NULL);
    }
    return s;
}

static enum status fetch(struct saving *v, uint64_t min_index, struct error *e)
{
    static const struct snapshot_stream_ops ops = {.head = on_stream_head, .data = on_stream_data};
    Mq__SnapshotRequest r = MQ__SNAPSHOT_REQUEST__INIT;
    r.shard = v->shard->shard;
    r.epoch_number = v->shard->epoch_number;
    r.epoch_id = v->shard->epoch_id;
    r.min_index = min_index;
    r.max_index = UINT64_MAX;
    r.cluster_id = v->f->cluster_id;
    enum status s = snapshot_stream_run(v->c->caller, v->node->name, v->node->address, &r,
                                        v->c->deadline_at_ms, &ops, v, e);
    if (s != OK) {
        struct error undo = {0};
        if (snapshot_writer_undo(v->w, &undo) != OK) {
            v->disk = true;
            *e = undo;
            s = undo.status;
        }
    }
    return s;
}

/* Asks the shard's members in turn until a checkpoint reaches min_index or the time is up. A
 * checkpoint takes a few seconds to get there. A failure that neither another node nor a later
 * attempt can fix ends the loop at once. */
static enum status save_shard(struct saving *v, uint64_t min_index, struct error *out_e)
{
    bool late = false;
    while (!late) {
        for (size_t i = 0; i < v->shard->n_members; i++) {
            v->node = layout_node(v->f, v->shard->members[i]->node);
            bool stateless = v->node == NULL ||
                             (v->node->role == ROLE_WITNESS && v->shard->shard != SHARD_DIRECTORY);
            struct error e = {0};
            if (stateless) {
                continue;
            }
            enum status s = fetch(v, min_index, &e);
            if (s == OK) {
                screen_row(&v->c->screen, shard_json(&v->now));
                return OK;
            }
            if (v->c->arguments.options.verbose) {
                char line[ERROR_TEXT_MAX + 100];
                text_format(line, sizeof(line), "shard %s: %s", v->shard->name, e.text);
                text_clean(line);
                fprintf(v->c->err, "%s\n", line);
            }
            *out_e = e;
            if (v->disk || s == STATUS_DENIED) {
                return s;
            }
        }
        late = caller_now_ms() + AGAIN_MS >= v->c->deadline_at_ms;
        (void)poll(NULL, 0, late ? 0 : AGAIN_MS);
    }
    out_e->status = STATUS_TIMEOUT;
    return error_prefix(out_e,
                        "no node gave a checkpoint of shard %.64s at index %" PRIu64
                        " or beyond in time; the last one",
                        v->shard->name, min_index);
}

static enum status save_all(struct saving *v)
{
    enum status s = OK;
    for (size_t i = 0; s == OK && i < v->f->n_shards; i++) {
        uint64_t min_index;
        v->shard = v->f->shards[i];
        s = position(v, &min_index);
        s = s == OK ? save_shard(v, min_index, &v->c->error) : s;
    }
    return s == OK ? snapshot_writer_finish(v->w, &v->c->error) : s;
}

static enum status begin(struct saving *v, const char *path)
{
    Mq__SnapshotFileHead head = MQ__SNAPSHOT_FILE_HEAD__INIT;
    enum status s = ctl_newest_layout(v->c, &v->f);
    if (s != OK) {
        return s;
    }
    head.version = SNAPSHOT_VERSION;
    head.cluster_id = v->f->cluster_id;
    head.cluster_name = v->f->cluster_name;
    head.taken_ms = clock_wall_ms(&clock_system);
    head.tool = (char *)CTL_VERSION;
    for (size_t i = 0; i < v->f->n_shards; i++) {
        head.shared_dict = v->f->shards[i]->shared_dict ? v->f->shards[i]->shard : head.shared_dict;
    }
    return snapshot_writer_open(path, &head, &v->w, &v->c->error);
}

enum status run_snapshot_save(struct ctl *c)
{
    const char *path = c->arguments.args[0];
    struct saving v = {.c = c};
    struct screen *s = ctl_screen(c, "snapshot");
    screen_table(s, "shards", columns);
    enum status status = begin(&v, path);
    if (status == OK) {
        status = save_all(&v);
        snapshot_writer_free(v.w);
    }
    screen_summary(s,
                   "saved %s into %s. The file has everything that was acknowledged before the "
                   "command started",
                   COUNT(s->rows_n, "shard", "shards"), path);
    screen_set(s, "file", json_text(path));
    return status;
}
