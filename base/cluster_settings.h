/* Settings of the whole cluster. The directory replicates them. Every node applies a change while
 * it runs, and then ignores what its own file says.
 *
 * clusterctl and the nodes read the same table, with one row for each setting. A key is
 * "section.key", as in the configuration file that it replaces. */
#ifndef MQ_BASE_CLUSTER_SETTINGS_H
#define MQ_BASE_CLUSTER_SETTINGS_H

#include "base/identity.h"
#include "base/setting_text.h"
#include "base/settings.h"

#define CLUSTER_SETTING_KEY_MAX  64
#define COPY_OFF                 "off"
#define PAIR_SETTING             "failover.pair." /* and a number: node/failover/pairs.h */
#define FAILOVER_LAG_MAX_MS      60000u /* the defaults of failover.max_lag and interval_min */
#define FAILOVER_INTERVAL_MIN_MS 3600000u
#define COPY_DELAY_MAX_MS        60000u /* the default of copy.delay_max */
#define INCIDENT_PHASES          4u

/* A store copies the mail of its users to its partner, and perhaps also to a store at a third site.
 * These stores may copy their mail to it. */
enum { COPY_PARTNER, COPY_THIRD, COPIES };

struct copy_target {
    char store[NAME_MAX_BYTES + 1]; /* empty: there is none */
    char address[SETTING_ITEM_MAX]; /* host:port of its feed */
};

struct cluster_settings {
    bool preference, unprotected_writes, paused;
    uint64_t checkpoint_bytes, checkpoint_interval_ms;
    uint64_t client_bytes_max, client_requests_max, node_bytes_max, node_requests_max;
    uint64_t feature_level;
    uint64_t delay_max_ms, lag_max_ms, interval_min_ms;
    uint64_t return_after_ms;        /* 0: never */
    int mode;                        /* enum failover_mode of proto/states.h, less MODE_OBSERVE */
    struct setting_list user_shards; /* node/data/user_rule.h */
    struct setting_list copy_to;     /* STORE=TARGETS, or STORE=off */
    struct setting_list takeovers, alone; /* these two and `emergency`: proto/queue_order.h */
    char emergency[SETTING_TEXT_MAX];
    struct setting_list mail_domains, mail_hosts;  /* for clusterctl doctor */
    char steps[INCIDENT_PHASES][SETTING_TEXT_MAX]; /* for clusterctl incident show */
};

struct cluster_setting {
    struct setting row; /* offsets are of struct cluster_settings */
    const char *effect; /* of a change, in one sentence */
    bool rises;         /* it is never lowered or taken away: a change has no undo */
};

extern const struct cluster_setting cluster_setting_rows[];
extern const size_t cluster_setting_rows_n;

/* The row of "raft.preference", for example. NULL when there is none; e then has a sentence and a
 * suggestion. */
const struct cluster_setting *cluster_setting_find(const char *key, struct error *e);
/* The key of a row. */
const char *cluster_setting_key(const struct cluster_setting *s, char key[CLUSTER_SETTING_KEY_MAX]);
/* Checks that the value parses and is within the row's bounds. *out_s receives it, unless out_s is
 * NULL. Errors: INVALID or TOO_BIG. */
enum status cluster_setting_check(const struct cluster_setting *s, const char *value,
                                  struct cluster_settings *out_s, struct error *e);
/* The text behind NAME= in the first item that begins so; empty: there is none. */
const char *cluster_setting_item(const struct setting_list *list, const char *name);
/* text: STORE@host:port, or two different ones with a + between them. False for any other text, and
 * `out` is empty then. */
bool copy_targets_parse(const char *text, struct copy_target out[COPIES]);

#endif
