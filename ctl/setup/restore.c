#include "ctl/setup/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/sentence.h"
#include "base/text.h"
#include "ctl/client/cert.h"
#include "ctl/setup/snapshot.h"
#include "ctl/setup/snapshot_file.h"
#include "proto/layout_draft.h"
#include "proto/unpack.h"

/* ---- the layout ---- */

struct planning {
    struct uuid cluster;
    Mq__LayoutSeed seeds[SHARDS_MAX];
    uint8_t digests[SHARDS_MAX][16];
    Mq__Layout *layout;
    struct screen *screen;
    struct sentence names;
    struct revoked *revoked;
    size_t saved, matched;
    shard_id shared;
};

static enum status plan_head(void *arg, const Mq__SnapshotFileHead *m)
{
    struct planning *p = arg;
    memcpy(&p->cluster, m->cluster_id.data, sizeof(p->cluster));
    p->layout->restored_from = (ProtobufCBinaryData){sizeof(p->cluster), p->cluster.bytes};
    p->layout->first_level = 0; /* the shards of the backup have their own */
    p->shared = m->shared_dict;
    for (size_t i = 0; i < m->n_revoked; i++) {
        if (revoked_add(p->revoked, m->revoked[i]) == STATUS_FULL) {
            return STATUS_FULL;
        }
    }
    return OK;
}

/* The directory still sends users to the empty shard, which does not know them. */
static void show_assignment(struct screen *s, const Mq__SnapshotFileShard *m)
{
    if (m->shard != SHARD_DIRECTORY) {
        screen_line(
            s, "Shard %s begins empty. When the cluster runs, assign its users again:", m->name);
        screen_line(s,
                    "clusterctl user list -o wide | awk '$2 == \"%s\" {print $1}' | clusterctl "
                    "user assign - %s",
                    m->name, m->name);
    }
}

static enum status plan_shard(void *arg, const Mq__SnapshotFileShard *m)
{
    struct planning *p = arg;
    p->saved++;
    if (p->screen != NULL) {
        snapshot_warn(p->screen, m);
    }
    if (m->shard != SHARD_DIRECTORY) {
        sentence_add(&p->names, " [shard %s]", m->name);
    }
    for (size_t i = 0; i < p->layout->n_shards; i++) {
        Mq__LayoutShard *s = p->layout->shards[i];
        if (strcmp(s->name, m->name) == 0 && s->seed == NULL) {
            p->matched++;
            s->shard = m->shard;
            s->epoch_number = m->epoch_number + 1;
            s->shared_dict = p->shared != 0 ? p->shared == m->shard : s->shared_dict;
            if (m->state == MQ__SNAPSHOT_STATE__SNAPSHOT_MISSING) {
                show_assignment(p->screen, m);
                continue;
            }
            s->seed = &p->seeds[i];
            mq__layout_seed__init(s->seed);
            s->seed->index = m->index;
            s->seed->term = m->term;
            s->seed->size = m->size;
            s->seed->level = m->level;
            if (m->level > 1 && m->level > p->layout->first_level) {
                p->layout->first_level = m->level;
            }
            s->seed->digest = (ProtobufCBinaryData){16, memcpy(p->digests[i], m->digest.data, 16)};
        }
    }
    return OK;
}

enum status restore_plan(const char *file, const struct seal *keys, struct revoked *revoked,
                         struct buffer *layout, struct screen *screen, struct error *e)
{
    Mq__Layout *first = mq__layout__unpack(NULL, layout->size, layout->data);
    struct layout_draft *d = first != NULL ? layout_draft_new(first) : NULL;
    struct planning p = {
        .layout = d != NULL ? &d->message : NULL, .screen = screen, .revoked = revoked};
    struct snapshot_visitor v = {.head = plan_head, .shard = plan_shard, .arg = &p};
    char names[400];
    sentence_init(&p.names, names, sizeof(names));
    enum status s = d != NULL ? snapshot_file_read(file, keys, &v, e)
                              : error_set(e, STATUS_NO_MEMORY, "out of memory");
    if (s == OK && (p.matched != p.saved || p.matched != first->n_shards)) {
        s = error_set(e, STATUS_INVALID,
                      "the topology must have exactly the shards of the snapshot:%s", names);
    } else if (s == OK) {
        d->message.version = 0;
        d->message.revoked = revoked->list;
        d->message.n_revoked = revoked->n;
        /* The CA may be that of the old nodes. A node that recovers keeps its certificate. */
        for (size_t i = 0; i < first->n_nodes && first->n_recovered_from == 0; i++) {
            d->message.nodes[i]->issued_ms = first->created_ms - 1000 * (CERT_BACKDATED_S + 2);
        }
        buffer_clear(layout);
        s = pack_append(&d->message.base, layout);
    }
    free(d);
    mq__layout__free_unpacked(first, NULL);
    return s;
}

/* ---- the pages ---- */

struct writing {
    const Mq__Layout *layout;
    const char *dir;
    FILE *out;
};

const char *restore_seed_path(const char *dir, uint32_t shard, char out[PATH_MAX])
{
    text_format(out, PATH_MAX, "%s/shard-%u.seed", dir, shard);
    return out;
}

/* The nodes of a shard share one file by hard links. */
static enum status write_shard(void *arg, const Mq__SnapshotFileShard *m)
{
    struct writing *w = arg;
    const Mq__LayoutShard *s = layout_shard(w->layout, m->shard);
    char first[PATH_MAX], dir[PATH_MAX], path[PATH_MAX];
    if (m->state == MQ__SNAPSHOT_STATE__SNAPSHOT_MISSING) {
        return OK;
    }
    for (size_t i = 0; s != NULL && i < s->n_members; i++) {
        const Mq__LayoutNode *n = layout_node(w->layout, s->members[i]->node);
        text_format(dir, sizeof(dir), "%s/%s", w->dir,
                    w->layout->n_recovered_from > 0 ? "." : n->name);
        restore_seed_path(dir, s->shard, path);
        if (n->role == ROLE_WITNESS && s->shard != SHARD_DIRECTORY) {
            continue;
        }
        if (w->out != NULL) {
            if (link(first, path) != 0) {
                return status_from_errno(errno);
            }
            continue;
        }
        memcpy(first, path, sizeof(first));
        int fd = open(first, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd < 0 || (w->out = fdopen(fd, "w")) == NULL) {
            return status_from_errno(errno);
        }
    }
    return w->out != NULL ? OK : STATUS_CORRUPT;
}

static enum status write_pages(void *arg, uint64_t offset, struct bytes data, bool last)
{
    struct writing *w = arg;
    bool written = fwrite(data.data, 1, data.size, w->out) == data.size;
    (void)offset;
    if (last) {
        written = written && fflush(w->out) == 0 && fsync(fileno(w->out)) == 0;
        written = fclose(w->out) == 0 && written;
        w->out = NULL;
    }
    return written ? OK : status_from_errno(errno);
}

enum status restore_write(const char *file, const struct seal *keys, const struct buffer *encoded,
                          const char *dir, struct error *e)
{
    Mq__Layout *layout = mq__layout__unpack(NULL, encoded->size, encoded->data);
    struct writing w = {.layout = layout, .dir = dir};
    struct snapshot_visitor v = {.shard = write_shard, .data = write_pages, .arg = &w};
    enum status s = layout != NULL ? snapshot_file_read(file, keys, &v, e) : STATUS_NO_MEMORY;
    mq__layout__free_unpacked(layout, NULL);
    if (w.out != NULL) {
        fclose(w.out);
    }
    return s == OK ? OK : error_set(e, s, "cannot unpack %s: %s", file, status_text(s));
}
