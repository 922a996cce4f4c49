#include "ctl/model/cluster_view.h"

#include <stdlib.h>
#include <string.h>

#include "proto/words.h"

static int index_of(const struct cluster_view *v, uint32_t node)
{
    for (unsigned i = 0; i < v->nodes_n; i++) {
        if (v->nodes[i].node == node) {
            return (int)i;
        }
    }
    return -1;
}

static void read_node(const Mq__NodeView *from, struct view_node *n)
{
    struct sentence state;
    sentence_init(&state, n->state, sizeof(n->state));
    n->node = from->node;
    n->name = from->name;
    n->site = from->site;
    n->role = from->role <= ROLE_STANDBY ? (enum node_role)from->role : ROLE_DATA;
    n->address = from->address;
    n->up = from->known && from->up;
    n->heard_known = from->age_ms != UINT64_MAX;
    n->heard_ms = from->age_ms;
    n->version = n->up ? from->version : "";
    if (n->up) { /* else they would be old values */
        n->feature_level = from->feature_level;
        words_of_node(from->state, from->details, &state);
        n->disk_free_bytes = from->disk_free_bytes;
        n->disk_total_bytes = from->disk_total_bytes;
        n->certificate_expires_ms = from->certificate_expires_ms;
        n->fsync_us = from->fsync_us;
    }
}

static void read_replica(const Mq__ReplicaView *from, const struct view_node *n,
                         struct view_replica *r)
{
    r->pending = from->pending;
    r->voter = from->voter && n->role != ROLE_STANDBY;
    r->known = n->up && from->known;
    r->lag_known = n->up && from->lag_known;
    if (r->known) {
        struct sentence state;
        sentence_init(&state, r->state, sizeof(r->state));
        words_of_replica(from->state, from->fetched_percent, from->details, &state);
        r->ok = from->state == SHARD_RUNNING;
        r->commit_index = from->commit_index;
        r->applied_index = from->applied_index;
    }
    if (r->lag_known) {
        r->lag_ms = from->lag_ms;
        r->lag_entries = from->lag_entries;
        r->lag_bytes = from->lag_bytes;
        r->slope_known = from->lag_slope_known;
        r->slope_us = from->lag_slope_us;
        r->eta_ms = from->eta_ms;
        r->course = from->lag_course;
    }
}

static void read_shard(const struct cluster_view *v, const Mq__ShardView *from,
                       struct view_shard *s)
{
    int leader = from->leader_known ? index_of(v, from->leader) : -1;
    bool current = leader >= 0 && (v->nodes[leader].up || from->leader_hearsay);
    s->shard = from->shard;
    s->name = from->name;
    s->preference = from->preference;
    s->preference_n = from->n_preference;
    s->cross_site = from->durability_state == DURABILITY_CROSS_SITE;
    s->leader = current && v->quorum ? leader : -1; /* a leader that is cut off thinks it leads */
    s->led_ms = current ? from->led_ms : 0;
    s->term = from->term;
    s->epoch = from->epoch;
    for (size_t i = 0; i < from->n_replicas && s->replicas_n < MEMBERS_MAX; i++) {
        int index = index_of(v, from->replicas[i]->node);
        if (index >= 0) {
            struct view_replica *r = &s->replicas[s->replicas_n++];
            r->node = (unsigned)index;
            read_replica(from->replicas[i], &v->nodes[index], r);
            s->voters += r->voter;
            s->voters_up += r->voter && r->ok;
        }
    }
}

enum status cluster_view_read(const Mq__StatusView *from, struct cluster_view *v)
{
    bool good = from->n_nodes <= NODES_MAX && from->n_shards <= SHARDS_MAX &&
                from->cluster_id.len == sizeof(v->cluster.bytes) && from->verdict != NULL &&
                from->verdict->mail != NULL;
    for (size_t i = 0; i < from->n_feeds; i++) {
        good = good && from->feeds[i]->status != NULL;
    }
    if (!good) {
        return STATUS_MALFORMED;
    }
    memset(v, 0, sizeof(*v));
    memcpy(v->cluster.bytes, from->cluster_id.data, sizeof(v->cluster.bytes));
    v->said = from;
    v->cluster_name = from->cluster_name;
    v->node = from->node;
    v->quorum = from->quorum;
    v->feature_level = from->feature_level;
    v->local_majority = from->local_majority;
    v->quorum_ms = from->quorum_ms;
    v->as_of_ms = from->as_of_ms;
    for (size_t i = 0; i < from->n_nodes; i++) {
        read_node(from->nodes[i], &v->nodes[v->nodes_n++]);
    }
    for (size_t i = 0; i < from->n_shards; i++) {
        read_shard(v, from->shards[i], &v->shards[v->shards_n++]);
    }
    return OK;
}

void cluster_view_free(struct cluster_view *v)
{
    if (v != NULL) {
        mq__admin_result__free_unpacked(v->result, NULL);
        free(v);
    }
}

const struct view_shard *cluster_view_shard(const struct cluster_view *v, uint32_t shard)
{
    for (unsigned i = 0; i < v->shards_n; i++) {
        if (v->shards[i].shard == shard) {
            return &v->shards[i];
        }
    }
    return NULL;
}

const struct view_replica *cluster_view_replica(const struct view_shard *s, unsigned node)
{
    for (unsigned i = 0; i < s->replicas_n; i++) {
        if (s->replicas[i].node == node) {
            return &s->replicas[i];
        }
    }
    return NULL;
}
