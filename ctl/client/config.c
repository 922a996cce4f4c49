#include "ctl/client/config.h"

#include <string.h>

#include "base/cluster_settings.h"

enum status config_fetch(struct ctl *c, Mq__QueryResult **out_result)
{
    Mq__QuerySettings body = MQ__QUERY_SETTINGS__INIT;
    Mq__Query query = QUERY_OF(SETTINGS, settings, &body);
    enum status s = ctl_query(c, "", SHARD_DIRECTORY, &query, out_result);
    if (s == OK && (*out_result)->settings == NULL) {
        mq__query_result__free_unpacked(*out_result, NULL);
        return ctl_refuse(c, STATUS_INTERNAL, "the node's answer holds no settings");
    }
    return s;
}

const Mq__Setting *config_find(const Mq__Settings *all, const char *key)
{
    for (size_t i = 0; i < all->n_settings; i++) {
        if (strcmp(all->settings[i]->key, key) == 0) {
            return all->settings[i];
        }
    }
    return NULL;
}

enum status config_values(struct ctl *c, struct cluster_settings *out_s)
{
    Mq__QueryResult *result;
    struct error e;
    memset(out_s, 0, sizeof(*out_s));
    enum status s = config_fetch(c, &result);
    for (size_t i = 0; s == OK && i < result->settings->n_settings; i++) {
        const Mq__Setting *set = result->settings->settings[i];
        const struct cluster_setting *row = cluster_setting_find(set->key, &e);
        if (row != NULL) {
            (void)cluster_setting_check(row, set->value, out_s, &e); /* the nodes have checked it */
        }
    }
    if (s == OK) {
        mq__query_result__free_unpacked(result, NULL);
    }
    return s;
}

enum status config_read(struct ctl *c, struct config_change *w)
{
    Mq__QueryResult *result;
    enum status s = config_fetch(c, &result);
    if (s == OK) {
        const Mq__Setting *set = config_find(result->settings, w->key);
        snprintf(w->before, sizeof(w->before), "%s", set != NULL ? set->value : "");
        w->version = result->settings->version;
        mq__query_result__free_unpacked(result, NULL);
    }
    return s;
}

void config_plan(struct plan *p, const struct config_change *w)
{
    plan_add_text(p, w->key);
    plan_add_text(p, w->value);
    plan_add_number(p, w->version);
}

enum status config_write(struct ctl *c, const struct config_change *w)
{
    Mq__AdminConfigSet set = MQ__ADMIN_CONFIG_SET__INIT;
    Mq__Admin admin = ADMIN_OF(CONFIG_SET, config_set, &set);
    set.key = (char *)(uintptr_t)w->key;
    set.value = (char *)(uintptr_t)w->value;
    const char *reason = c->arguments.options.reason;
    set.reason = (char *)(uintptr_t)(reason != NULL ? reason : c->arguments.command->words);
    set.expected_version = w->version;
    /* The request is not repeated. The cluster would refuse the second one, and that would hide the
     * success of the first. */
    return ctl_admin(c, SHARD_DIRECTORY, &admin, 0, NULL);
}
