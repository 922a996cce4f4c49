/* The settings of the whole cluster that are in force on this node. The node reads them from its
 * own replica of the directory, and they replace what its file says. A setting that this version
 * does not know, or that is out of its bounds, is left out and named.
 *
 *   the directory applies an entry -> a query of the replica on a read thread -> self->config,
 *   host_tune */
#ifndef MQ_NODE_CLUSTER_CONFIG_H
#define MQ_NODE_CLUSTER_CONFIG_H

#include "base/setting_text.h"
#include "base/settings.h"
#include "node/config.h"
#include "node/data/look.h"
#include "proto/api.pb-c.h"
#include "proto/states.h"

#define CLUSTER_CONFIG_QUERY_MAX 16u

struct cluster_settings;
struct self;
struct shards;

struct cluster_config {
    struct self *self;
    const struct shards *shards;
    struct config file;     /* what the file says */
    Mq__Settings *settings; /* in force; owned; NULL = none was read yet */
    struct look look;
    uint8_t query[CLUSTER_CONFIG_QUERY_MAX];
    bool dirty, querying;
    uint64_t looked_ms;
    /* Indexes of the directory. applied: its last applied entry. looks_at: where the running look
     * began. taken: the settings in force are at least so new. */
    uint64_t applied, looks_at, taken;
    uint32_t level;                  /* the cluster's feature level, as far as this node has read */
    struct setting_list user_shards; /* node/data/user_rule.h */
    struct setting_list copy_to, takeovers, alone;
    char emergency[SETTING_TEXT_MAX];
    uint64_t delay_max_ms, lag_max_ms, interval_min_ms, return_after_ms;
    bool paused;
    enum failover_mode mode; /* not known before the first settings are read */
    char problem[200];       /* about a setting that could not be taken; empty = none */
};

/* self->config still holds what the file says. It is copied before settings replace it. */
void cluster_config_init(struct cluster_config *c, struct self *self, const struct shards *shards);
void cluster_config_deinit(struct cluster_config *c);
/* The directory has applied something. */
void cluster_config_applied(struct cluster_config *c, uint64_t index);
void cluster_config_tick(struct cluster_config *c, uint64_t now_ms);
/* A query for the newest settings, for a reader who can't wait until this node has applied them.
 * cluster_config_take() gets the answer, an encoded mq.QueryResult. */
struct bytes cluster_config_query(uint8_t packed[CLUSTER_CONFIG_QUERY_MAX]);
void cluster_config_take(struct cluster_config *c, struct bytes result);
/* Lets `out` point to the items, for a message. Returns their number. */
size_t cluster_config_items(const struct setting_list *list, char *out[SETTING_LIST_MAX]);
/* The values on this node of all settings that the cluster does not set. */
void cluster_config_defaults(const struct cluster_config *c, struct cluster_settings *out);

#endif
