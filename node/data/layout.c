/* Reads and checks layouts, and decides when a node bootstraps. Every field is bounded here,
 * because later code copies names into fixed buffers. */
#include "node/data/layout.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/disk.h"
#include "proto/revoked.h"
#include "proto/unpack.h"

static bool name_ok(const char *name)
{
    size_t n = strlen(name);
    return n > 0 && n <= NAME_MAX_BYTES &&
           strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.") == n;
}

static enum status check_nodes(const Mq__Layout *m, struct error *e)
{
    char host[128], port[8];
    if (m->n_nodes == 0 || m->n_nodes > NODES_MAX) {
        return error_set(e, STATUS_INVALID, "it names %zu nodes, 1 to %d are possible", m->n_nodes,
                         NODES_MAX);
    }
    for (size_t i = 0; i < m->n_nodes; i++) {
        const Mq__LayoutNode *n = m->nodes[i];
        if (n->node == 0 || n->node > NODES_MAX || !name_ok(n->name) || !name_ok(n->site) ||
            n->role > ROLE_STANDBY || n->maintenance > MAINTENANCE_LEAVES ||
            strlen(n->address) >= sizeof(((struct layout_node *)0)->address) ||
            !address_split(n->address, host, sizeof(host), port, sizeof(port))) {
            return error_set(e, STATUS_INVALID,
                             "node %zu has an impossible id, name, site, role or address", i + 1);
        }
        for (size_t j = 0; j < i; j++) {
            if (m->nodes[j]->node == n->node || strcmp(m->nodes[j]->name, n->name) == 0) {
                return error_set(e, STATUS_INVALID, "node %s is named twice", n->name);
            }
        }
    }
    return OK;
}

static enum status check_shard(const Mq__Layout *m, const Mq__LayoutShard *s, struct error *e)
{
    if (s->shard >= SHARDS_MAX || !name_ok(s->name) || s->epoch_number == 0 || s->epoch_id == 0 ||
        (s->seed != NULL && s->seed->digest.len != 16)) {
        return error_set(e, STATUS_INVALID, "shard %u has an impossible id, name or epoch",
                         s->shard);
    }
    if (s->n_members == 0 || s->n_members > MEMBERS_MAX || s->n_preference > NODES_MAX) {
        return error_set(e, STATUS_INVALID, "shard %s has %zu members, 1 to %d are possible",
                         s->name, s->n_members, MEMBERS_MAX);
    }
    for (size_t i = 0; i < s->n_preference; i++) {
        if (!name_ok(s->preference[i])) {
            return error_set(e, STATUS_INVALID, "shard %s prefers an impossible site", s->name);
        }
    }
    for (size_t i = 0; i < s->n_members; i++) {
        if (layout_node(m, s->members[i]->node) == NULL || s->members[i]->replica == 0) {
            return error_set(e, STATUS_INVALID,
                             "shard %s has a member that is no node, or without replica id",
                             s->name);
        }
        for (size_t j = 0; j < i; j++) {
            if (s->members[j]->node == s->members[i]->node ||
                s->members[j]->replica == s->members[i]->replica) {
                return error_set(e, STATUS_INVALID, "shard %s names a member twice", s->name);
            }
        }
    }
    return OK;
}

enum status layout_check(const Mq__Layout *m, struct error *e)
{
    if (m->cluster_id.len != 16 || m->bootstrap_id.len != 16 || !name_ok(m->cluster_name)) {
        return error_set(e, STATUS_INVALID, "it has no cluster id, bootstrap id or name");
    }
    for (size_t i = 0; i < m->n_recovered_from; i++) {
        if (i >= LAYOUT_RECOVERIES_MAX || m->recovered_from[i].len != 16) {
            return error_set(e, STATUS_INVALID, "its list of earlier clusters is impossible");
        }
    }
    enum status s = check_nodes(m, e);
    bool directory = false;
    for (size_t i = 0; s == OK && i < m->n_revoked; i++) {
        if (i >= REVOKED_MAX || !revocation_valid(m->revoked[i])) {
            s = error_set(e, STATUS_INVALID, "its list of revoked certificates is impossible");
        }
    }
    if (s == OK && (m->n_shards == 0 || m->n_shards > SHARDS_MAX)) {
        s = error_set(e, STATUS_INVALID, "it names %zu shards, 1 to %d are possible", m->n_shards,
                      SHARDS_MAX);
    }
    for (size_t i = 0; s == OK && i < m->n_shards; i++) {
        s = check_shard(m, m->shards[i], e);
        directory = directory || m->shards[i]->shard == SHARD_DIRECTORY;
        for (size_t j = 0; s == OK && j < i; j++) {
            if (m->shards[j]->shard == m->shards[i]->shard) {
                s = error_set(e, STATUS_INVALID, "shard %u is named twice", m->shards[i]->shard);
            }
        }
    }
    return s == OK && !directory ? error_set(e, STATUS_INVALID, "it has no directory (shard 0)")
                                 : s;
}

/* A replica finds in its log the epoch and the id with which it was born, and refuses others. */
static bool shard_goes_on(const Mq__Layout *before, const Mq__Layout *m, const Mq__LayoutShard *s)
{
    const Mq__LayoutShard *was = layout_shard(before, s->shard);
    if (was == NULL) {
        return s->shard >= before->next_shard;
    }
    bool same_members = s->n_members == was->n_members;
    for (size_t i = 0; i < s->n_members; i++) {
        const Mq__LayoutMember *is = s->members[i], *old = layout_member(was, is->node);
        bool same = old != NULL && old->replica == is->replica;
        if (old != NULL && !same &&
            layout_node(before, is->node)->joined >= layout_node(m, is->node)->joined) {
            return false;
        }
        same_members = same_members && same;
    }
    return s->epoch_number == was->epoch_number && s->epoch_id == was->epoch_id &&
           (s->changed || (same_members && !was->changed));
}

static bool node_goes_on(const Mq__Layout *before, const Mq__LayoutNode *n)
{
    const Mq__LayoutNode *was = layout_node(before, n->node);
    return was == NULL || n->joined > was->joined ||
           (n->joined == was->joined && strcmp(n->name, was->name) == 0 &&
            (n->role == ROLE_WITNESS) == (was->role == ROLE_WITNESS));
}

enum status layout_check_next(const Mq__Layout *before, const Mq__Layout *m, struct error *e)
{
    if (!binary_equal(before->cluster_id, m->cluster_id) ||
        !binary_equal(before->bootstrap_id, m->bootstrap_id) ||
        !binary_equal(before->restored_from, m->restored_from) || before->log_key != m->log_key) {
        return error_set(e, STATUS_INVALID, "the layout is that of another cluster");
    }
    enum status s = layout_check(m, e);
    for (size_t i = 0; s == OK && i < m->n_nodes; i++) {
        if (!node_goes_on(before, m->nodes[i])) {
            s = error_set(e, STATUS_INVALID, "node %s would become another one, with its old data",
                          m->nodes[i]->name);
        }
    }
    for (size_t i = 0; s == OK && i < m->n_shards; i++) {
        if (!shard_goes_on(before, m, m->shards[i])) {
            s = error_set(e, STATUS_INVALID, "the replicas of shard %s could not go on with it",
                          m->shards[i]->name);
        }
    }
    for (size_t i = 0; s == OK && i < before->n_revoked; i++) {
        const Mq__Revocation *r = before->revoked[i];
        if (revoked_before_ms(m->revoked, m->n_revoked, r->kind, r->name) < r->before_ms) {
            s = error_set(e, STATUS_INVALID, "a certificate of %s would be good again", r->name);
        }
    }
    return s;
}

enum status layout_init(struct layout *f, Mq__Layout *m, struct error *e)
{
    memset(f, 0, sizeof(*f));
    enum status s = layout_check(m, e);
    if (s != OK) {
        return s;
    }
    f->encoded = pack_block(&m->base);
    if (f->encoded == NULL) {
        return error_set(e, STATUS_NO_MEMORY, "out of memory");
    }
    memcpy(f->cluster.bytes, m->cluster_id.data, 16);
    memcpy(f->id.bytes, m->bootstrap_id.data, 16);
    snprintf(f->cluster_name, sizeof(f->cluster_name), "%s", m->cluster_name);
    f->nodes_n = (uint32_t)m->n_nodes;
    for (uint32_t i = 0; i < f->nodes_n; i++) {
        struct layout_node *n = &f->nodes[i];
        n->node = m->nodes[i]->node;
        n->role = (enum node_role)m->nodes[i]->role;
        n->joined = m->nodes[i]->joined;
        n->disk = m->nodes[i]->disk;
        n->issued_ms = m->nodes[i]->issued_ms;
        n->joining = m->nodes[i]->joining;
        snprintf(n->name, sizeof(n->name), "%s", m->nodes[i]->name);
        snprintf(n->site, sizeof(n->site), "%s", m->nodes[i]->site);
        snprintf(n->address, sizeof(n->address), "%s", m->nodes[i]->address);
    }
    f->message = m;
    return OK;
}

enum status layout_load(const char *file, struct layout *out_f, struct error *e)
{
    uint8_t *data;
    size_t size;
    enum status s = disk_read_file(&disk_posix, file, &data, &size);
    if (s != OK) {
        return error_set(e, s, "bootstrap file %s: %s. What to do: clusterctl init makes it", file,
                         status_text(s));
    }
    Mq__Layout *m = size > 0 ? mq__layout__unpack(NULL, size, data) : NULL;
    free(data);
    if (m == NULL) {
        return error_set(
            e, STATUS_MALFORMED,
            "bootstrap file %s is no bootstrap file. What to do: clusterctl init makes it", file);
    }
    s = layout_init(out_f, m, e);
    if (s != OK) {
        error_prefix(e, "bootstrap file %s", file);
        mq__layout__free_unpacked(m, NULL);
    }
    return s;
}

void layout_deinit(struct layout *f)
{
    if (f->message != NULL) {
        mq__layout__free_unpacked(f->message, NULL);
    }
    block_unref(f->encoded);
    memset(f, 0, sizeof(*f));
}

const struct layout_node *layout_find_node(const struct layout *f, node_id node)
{
    for (uint32_t i = 0; i < f->nodes_n; i++) {
        if (f->nodes[i].node == node) {
            return &f->nodes[i];
        }
    }
    return NULL;
}

const struct layout_node *layout_find_name(const struct layout *f, const char *name)
{
    for (uint32_t i = 0; i < f->nodes_n; i++) {
        if (strcmp(f->nodes[i].name, name) == 0) {
            return &f->nodes[i];
        }
    }
    return NULL;
}

/* The place of the node's site in the preference; then come drained nodes, witnesses, and
 * nodes that lose their vote. */
static uint32_t rank_of(const Mq__LayoutShard *shard, const Mq__LayoutNode *n)
{
    uint32_t rank = 0;
    while (rank < shard->n_preference && strcmp(shard->preference[rank], n->site) != 0) {
        rank++;
    }
    return rank + (n->maintenance >= MAINTENANCE_SUSPENDED ? 1500
                   : n->role == ROLE_WITNESS               ? 1000
                   : n->maintenance == MAINTENANCE_DRAINED ? 500
                                                           : 0);
}

enum status layout_shard_options(const Mq__Layout *m, const Mq__LayoutShard *shard, node_id node,
                                 struct shard_options *out_o)
{
    struct shard_options o;
    memset(&o, 0, sizeof(o));
    o.shard = shard->shard;
    snprintf(o.name, sizeof(o.name), "%s", shard->name);
    o.epoch = (struct epoch){.number = shard->epoch_number, .id = shard->epoch_id};
    o.joins = shard->changed;
    o.cross_site = !shard->majority_only;
    if (shard->seed != NULL && !o.joins) {
        o.seed_index = shard->seed->index;
        o.seed_term = shard->seed->term;
    }
    for (size_t i = 0; i < shard->n_members; i++) {
        const Mq__LayoutNode *n = layout_node(m, shard->members[i]->node);
        struct shard_member *member = &o.members[o.members_n++];
        member->replica = shard->members[i]->replica;
        member->node = n->node;
        member->role = (enum node_role)n->role;
        snprintf(member->site, sizeof(member->site), "%s", n->site);
        member->maintenance = (enum maintenance)n->maintenance;
        member->rank = rank_of(shard, n);
        if (n->node == node) {
            o.replica = member->replica;
        }
    }
    if (o.replica == 0) {
        return STATUS_NOT_FOUND;
    }
    *out_o = o;
    return OK;
}

enum bootstrap_verdict bootstrap_refuse(const char *name, char *text, size_t text_size)
{
    snprintf(text, text_size,
             "this node had data before, and its data directory is empty. What to do: mount the "
             "old one, or run clusterctl member replace %s --confirm %s --reason 'empty disk'",
             name, name);
    return BOOTSTRAP_REPLACED;
}

enum bootstrap_verdict bootstrap_decide(const struct layout *f, node_id self, uint64_t disk,
                                        const struct bootstrap_greeting *greetings, char *text,
                                        size_t text_size)
{
    const struct layout_node *me = layout_find_node(f, self);
    if (me->joined != 0) {
        snprintf(text, text_size, "waiting until the cluster admits it");
        return me->disk == 0      ? BOOTSTRAP_WAIT
               : me->disk == disk ? BOOTSTRAP_BEGIN
                                  : bootstrap_refuse(me->name, text, text_size);
    }
    if (f->message != NULL && f->message->version != 0) {
        return bootstrap_refuse(me->name, text, text_size);
    }
    int used = snprintf(text, text_size, "waiting for the first greeting of");
    uint32_t missing = 0;
    for (uint32_t i = 0; i < f->nodes_n; i++) {
        const struct bootstrap_greeting *g = &greetings[i];
        if (f->nodes[i].node == self) {
            continue;
        }
        if (g->heard && g->knows_us) {
            return bootstrap_refuse(me->name, text, text_size);
        }
        if (!g->heard) {
            missing++;
            if (used > 0 && (size_t)used < text_size) {
                used += snprintf(text + used, text_size - (size_t)used, " %s", f->nodes[i].name);
            }
        }
    }
    if (missing > 0) {
        return BOOTSTRAP_WAIT;
    }
    snprintf(text, text_size, "all %u first nodes have greeted", f->nodes_n);
    return BOOTSTRAP_BEGIN;
}
