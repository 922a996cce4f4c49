/* The cluster as one node reports it (mq.StatusView), with nodes and replicas arranged in rows. The
 * rows hide old values of a node that is not heard. Their texts are borrowed from the message.
 * Pure. */
#ifndef MQ_CTL_MODEL_CLUSTER_VIEW_H
#define MQ_CTL_MODEL_CLUSTER_VIEW_H

#include <stdbool.h>

#include "base/identity.h"
#include "base/status.h"
#include "proto/api.pb-c.h"
#include "proto/states.h"

struct view_node {
    node_id node;
    const char *name, *site, *address, *version;
    enum node_role role;
    char state[200];
    uint32_t feature_level; /* the highest it understands */
    bool up;                /* heard of within the last second or so */
    bool heard_known;
    uint64_t heard_ms; /* how long ago; 0 for the node that answers */
    uint64_t disk_free_bytes, disk_total_bytes, certificate_expires_ms, fsync_us;
};

struct view_replica {
    unsigned node;         /* place in nodes[] */
    bool voter, known, ok; /* known: its node has just reported the state and the indexes */
    bool pending;          /* it does not have the role that the layout wants */
    bool lag_known;
    uint32_t course; /* enum lag_course */
    uint64_t eta_ms;
    bool slope_known;
    int64_t slope_us; /* microseconds of lag a second */
    uint64_t lag_ms, lag_entries, lag_bytes, commit_index, applied_index;
    char state[200];
};

struct view_shard {
    shard_id shard;
    const char *name;
    bool cross_site; /* two sites have every acknowledged write */
    int leader;      /* place in nodes[]; -1 = unknown */
    uint64_t term, epoch;
    uint64_t led_ms; /* 0 = not known */
    size_t preference_n;
    char *const *preference;
    struct view_replica replicas[MEMBERS_MAX];
    unsigned replicas_n;
    unsigned voters, voters_up;
};

struct cluster_view {
    const char *cluster_name, *node;
    struct uuid cluster;
    bool quorum;
    uint32_t feature_level; /* of the cluster */
    bool local_majority;    /* no quorum was asked for, and the node hears a majority by itself */
    uint64_t quorum_ms, as_of_ms;
    struct view_node nodes[NODES_MAX];
    unsigned nodes_n;
    struct view_shard shards[SHARDS_MAX];
    unsigned shards_n;
    const Mq__StatusView *said; /* the message; it has a verdict, and each feed has a status */
    Mq__AdminResult *result;    /* owns `said`; NULL: `said` is borrowed */
};

/* Returns MALFORMED when the view lacks a part or exceeds the maxima. `v` is borrowed as
 * long as out_view lives. The struct is large, so allocate it. */
enum status cluster_view_read(const Mq__StatusView *v, struct cluster_view *out_view);
/* Frees a view from calloc(), and its `result`. NULL is fine. */
void cluster_view_free(struct cluster_view *v);
/* NULL when the view lacks the shard. */
const struct view_shard *cluster_view_shard(const struct cluster_view *v, uint32_t shard);
/* NULL when the node holds no replica. */
const struct view_replica *cluster_view_replica(const struct view_shard *s, unsigned node);

#endif
