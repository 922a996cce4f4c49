#include "node/data/user_rule.h"

#include <fnmatch.h>
#include <string.h>

#include "base/hash.h"

/* The place of the site among those that the shard prefers. */
static size_t distance(const Mq__LayoutShard *s, const char *site)
{
    size_t i = 0;
    while (i < s->n_preference && strcmp(s->preference[i], site) != 0) {
        i++;
    }
    return i < s->n_preference ? i : SIZE_MAX;
}

static shard_id home_shard(const Mq__Layout *f, const char *user, const char *site)
{
    uint64_t nearest = SIZE_MAX, n = 0;
    for (size_t i = 0; i < f->n_shards; i++) {
        size_t d = distance(f->shards[i], site);
        if (f->shards[i]->shard != SHARD_DIRECTORY && d <= nearest) {
            n = d < nearest ? 1 : n + 1;
            nearest = d;
        }
    }
    uint64_t place = n == 0 ? 0 : hash_bytes(HASH_START, user, strlen(user)) % n;
    for (size_t i = 0; i < f->n_shards; i++) {
        const Mq__LayoutShard *s = f->shards[i];
        if (s->shard != SHARD_DIRECTORY && distance(s, site) == nearest && place-- == 0) {
            return s->shard;
        }
    }
    return SHARD_DIRECTORY;
}

static shard_id shard_named(const Mq__Layout *f, const char *name)
{
    for (size_t i = 0; i < f->n_shards; i++) {
        if (strcmp(f->shards[i]->name, name) == 0) {
            return f->shards[i]->shard;
        }
    }
    return SHARD_DIRECTORY;
}

/* Splits at the last '=', because a user's name may have one. */
static const char *split(const char *rule, char pattern[SETTING_ITEM_MAX])
{
    const char *at = strrchr(rule, '=');
    if (at == NULL) {
        return NULL;
    }
    memcpy(pattern, rule, (size_t)(at - rule));
    pattern[at - rule] = '\0';
    return at + 1;
}

shard_id user_rule_shard(const struct setting_list *rules, const Mq__Layout *f, const char *user,
                         const char *site)
{
    char pattern[SETTING_ITEM_MAX];
    for (unsigned i = 0; i < rules->n; i++) {
        const char *to = split(rules->items[i], pattern);
        if (to == NULL || fnmatch(pattern, user, 0) != 0) {
            continue;
        }
        return strcmp(to, "home") == 0 ? home_shard(f, user, site) : shard_named(f, to);
    }
    return SHARD_DIRECTORY;
}

bool user_rules_trust_hosts(const struct setting_list *rules)
{
    char pattern[SETTING_ITEM_MAX];
    for (unsigned i = 0; i < rules->n; i++) {
        const char *to = split(rules->items[i], pattern);
        if (to != NULL && strcmp(to, "home") == 0 && strncmp(pattern, "queue/", 6) != 0) {
            return true;
        }
    }
    return false;
}

enum status user_rules_check(const struct setting_list *rules, const Mq__Layout *f, struct error *e)
{
    char pattern[SETTING_ITEM_MAX];
    for (unsigned i = 0; i < rules->n; i++) {
        const char *to = split(rules->items[i], pattern);
        bool word = to != NULL && (strcmp(to, "home") == 0 || strcmp(to, "none") == 0);
        if (!word && (to == NULL || shard_named(f, to) == SHARD_DIRECTORY)) {
            return error_set(e, STATUS_INVALID,
                             "%s: there is no shard of this name for users. A rule is "
                             "PATTERN=SHARD, PATTERN=home or PATTERN=none; clusterctl shards lists "
                             "them",
                             rules->items[i]);
        }
    }
    return OK;
}
