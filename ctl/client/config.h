/* The settings of the whole cluster, for commands that change one of them. */
#ifndef MQ_CTL_CLIENT_CONFIG_H
#define MQ_CTL_CLIENT_CONFIG_H

#include "base/setting_text.h"
#include "ctl/client/plan.h"

struct config_change {
    const char *key;
    const char *value;             /* "" = taken away */
    char before[SETTING_TEXT_MAX]; /* "" = not set */
    uint64_t version;
};

/* Fills `before` and `version` for the key. */
enum status config_read(struct ctl *c, struct config_change *w);
/* Adds the change to the hash of the plan. */
void config_plan(struct plan *p, const struct config_change *w);
/* The cluster refuses it if any setting has changed since config_read(). */
enum status config_write(struct ctl *c, const struct config_change *w);

/* The caller frees *out_result, which has `settings`. */
enum status config_fetch(struct ctl *c, Mq__QueryResult **out_result);
/* NULL: the cluster has not set this key. */
const Mq__Setting *config_find(const Mq__Settings *all, const char *key);

struct cluster_settings;
/* All settings of the cluster. Those that are not set are zero. */
enum status config_values(struct ctl *c, struct cluster_settings *out_s);

#endif
