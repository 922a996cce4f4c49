#include "node/data/cluster_config.h"

#include <stdio.h>
#include <string.h>

#include "base/cluster_settings.h"
#include "base/log_line.h"
#include "base/sentence.h"
#include "base/text.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/events.h"
#include "proto/net/loop.h"
#include "node/self.h"
#include "proto/queue_order.h"

#define LOOK_MS 250u /* a busy directory applies all the time: one look in so long is enough */

static uint32_t first_level(const struct self *self)
{
    uint32_t level = self->layout->message->first_level;
    return level != 0 ? level : 1;
}

void cluster_config_init(struct cluster_config *c, struct self *self, const struct shards *shards)
{
    memset(c, 0, sizeof(*c));
    c->self = self;
    c->shards = shards;
    c->file = *self->config;
    c->dirty = true;
    c->level = first_level(self);
    struct cluster_settings s;
    cluster_config_defaults(c, &s);
    c->user_shards = s.user_shards;
    c->delay_max_ms = s.delay_max_ms;
    c->lag_max_ms = s.lag_max_ms;
}

void cluster_config_deinit(struct cluster_config *c)
{
    mq__settings__free_unpacked(c->settings, NULL);
    c->settings = NULL;
    if (!c->querying) { /* else a thread hangs and still writes into it; the process ends anyway */
        buffer_deinit(&c->look.result);
    }
}

void cluster_config_applied(struct cluster_config *c, uint64_t index)
{
    c->dirty = true;
    c->applied = index;
}

size_t cluster_config_items(const struct setting_list *list, char *out[SETTING_LIST_MAX])
{
    for (unsigned i = 0; i < list->n; i++) {
        out[i] = (char *)(uintptr_t)list->items[i];
    }
    return list->n;
}

/* ---- taking ---- */

void cluster_config_defaults(const struct cluster_config *own, struct cluster_settings *out)
{
    const struct config *c = &own->file;
    *out = (struct cluster_settings){.preference = c->preference,
                                     .unprotected_writes = true,
                                     .checkpoint_bytes = c->checkpoint_bytes,
                                     .checkpoint_interval_ms = c->checkpoint_interval_ms,
                                     .client_bytes_max = c->client_bytes_max,
                                     .client_requests_max = c->client_requests_max,
                                     .node_bytes_max = c->node_bytes_max,
                                     .node_requests_max = c->node_requests_max,
                                     .feature_level = first_level(own->self),
                                     .delay_max_ms = COPY_DELAY_MAX_MS,
                                     .lag_max_ms = FAILOVER_LAG_MAX_MS,
                                     .interval_min_ms = FAILOVER_INTERVAL_MIN_MS,
                                     .user_shards = {.n = 1, .items = {"*=home"}}};
}

static void put_in_force(struct cluster_config *own, const struct cluster_settings *s)
{
    struct config *c = own->self->config;
    c->preference = s->preference;
    c->checkpoint_bytes = s->checkpoint_bytes;
    c->checkpoint_interval_ms = s->checkpoint_interval_ms;
    c->client_bytes_max = s->client_bytes_max;
    c->client_requests_max = s->client_requests_max;
    c->node_bytes_max = s->node_bytes_max;
    c->node_requests_max = s->node_requests_max;
    struct host_tuning t = {.preference = s->preference,
                            .protect_writes = !s->unprotected_writes,
                            .checkpoint_bytes = s->checkpoint_bytes,
                            .checkpoint_ms = (uint32_t)s->checkpoint_interval_ms,
                            .level = (uint32_t)s->feature_level};
    own->level = t.level > own->level ? t.level : own->level;
    own->user_shards = s->user_shards;
    own->copy_to = s->copy_to;
    own->takeovers = s->takeovers;
    own->alone = s->alone;
    memcpy(own->emergency, s->emergency, sizeof(own->emergency));
    own->delay_max_ms = s->delay_max_ms;
    own->lag_max_ms = s->lag_max_ms;
    own->interval_min_ms = s->interval_min_ms;
    own->return_after_ms = s->return_after_ms;
    own->paused = s->paused;
    own->mode = MODE_OBSERVE + (unsigned)s->mode;
    host_tune(own->self->host, &t);
}

static bool is_pair(const Mq__Setting *s)
{
    return strncmp(s->key, PAIR_SETTING, strlen(PAIR_SETTING)) == 0;
}

/* A node that catches up sees only the last reason, so each host's time is told by itself. */
static void tell_alone(const struct cluster_config *c, const struct setting_list *now)
{
    for (unsigned i = 0; c->settings != NULL && i < now->n; i++) {
        char store[SETTING_ITEM_MAX], key[64], since[TIME_TEXT_SIZE];
        text_format(store, sizeof(store), "%.*s", (int)strcspn(now->items[i], "="), now->items[i]);
        const char *value = cluster_setting_item(now, store);
        struct alone_time t = alone_time_decode(value);
        if (strcmp(value, cluster_setting_item(&c->alone, store)) != 0) {
            text_format(key, sizeof(key), "alone/%s/%s", value, store);
            events_add(c->self->events, "MQ-EVENT-QUEUE", EVENT_BLUE, ALONE_SETTING, key,
                       "the host of store %s %s since %s%s", store,
                       alone_time_lasts(t) ? "is alone" : "was alone",
                       time_format(t.since_ms, since),
                       alone_time_lasts(t) ? ", and accepts mail without a second shadow"
                                           : ". All its mail has a second shadow again");
        }
    }
}

static void tell(const struct cluster_config *c, const Mq__Settings *now)
{
    uint64_t before = c->settings != NULL ? c->settings->version : 0;
    for (size_t i = 0; i < now->n_settings; i++) {
        const Mq__Setting *s = now->settings[i];
        char key[64];
        if (s->version <= before || c->settings == NULL || strcmp(s->key, ALONE_SETTING) == 0) {
            continue;
        }
        snprintf(key, sizeof(key), "setting/%llu", (unsigned long long)s->version);
        if (is_pair(s)) {
            events_add(c->self->events, "MQ-EVENT-FAILOVER", EVENT_BLUE, "", key, "%s", s->reason);
        } else if (strncmp(s->key, "queue.", strlen("queue.")) == 0) {
            events_add(c->self->events, "MQ-EVENT-QUEUE", EVENT_BLUE, s->key, key, "%s", s->reason);
        } else {
            events_add(c->self->events, "MQ-EVENT-SETTING", EVENT_BLUE, s->key, key,
                       "%s is %.60s now, by %s: %.100s", s->key, s->value, s->author, s->reason);
        }
    }
}

/* Takes *settings over. */
static void take(struct cluster_config *c, Mq__Settings *settings)
{
    struct cluster_settings s;
    cluster_config_defaults(c, &s);
    c->problem[0] = '\0';
    for (size_t i = 0; i < settings->n_settings; i++) {
        struct error e = {0};
        if (is_pair(settings->settings[i])) {
            continue;
        }
        const struct cluster_setting *row = cluster_setting_find(settings->settings[i]->key, &e);
        if (row == NULL || cluster_setting_check(row, settings->settings[i]->value, &s, &e) != OK) {
            text_format(c->problem, sizeof(c->problem), "%s", e.text);
            log_warn("event=setting.not_taken text=\"%s\"", c->problem);
        }
    }
    tell_alone(c, &s.alone);
    put_in_force(c, &s);
    log_info("event=settings.taken version=%llu settings=%zu",
             (unsigned long long)settings->version, settings->n_settings);
    tell(c, settings);
    mq__settings__free_unpacked(c->settings, NULL);
    c->settings = settings;
}

/* ---- reading ---- */

struct bytes cluster_config_query(uint8_t packed[CLUSTER_CONFIG_QUERY_MAX])
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QuerySettings body = MQ__QUERY_SETTINGS__INIT;
    query.body_case = MQ__QUERY__BODY_SETTINGS;
    query.settings = &body;
    return (struct bytes){packed, mq__query__pack(&query, packed)};
}

void cluster_config_take(struct cluster_config *c, struct bytes result)
{
    Mq__QueryResult *r = mq__query_result__unpack(NULL, result.size, result.data);
    if (r != NULL && r->settings != NULL && !c->self->stopping &&
        (c->settings == NULL || r->settings->version > c->settings->version)) {
        Mq__Settings *settings = r->settings;
        r->settings = NULL;
        take(c, settings);
    }
    mq__query_result__free_unpacked(r, NULL);
}

static void look_done(struct job *j)
{
    struct cluster_config *c = container_of(j, struct cluster_config, look.job);
    c->querying = false;
    if (c->look.status == OK) {
        c->taken = c->looks_at;
        cluster_config_take(c, (struct bytes){c->look.result.data, c->look.result.size});
    } else {
        c->dirty = true; /* a snapshot replaces the state just now: look again */
    }
}

void cluster_config_tick(struct cluster_config *c, uint64_t now_ms)
{
    const struct node_shard *directory = &c->shards->by_id[SHARD_DIRECTORY];
    if (!c->dirty || c->querying || now_ms - c->looked_ms < LOOK_MS || directory->shard == NULL ||
        directory->replica == NULL || c->self->stopping) {
        return;
    }
    c->dirty = false;
    c->querying = true;
    c->looked_ms = now_ms;
    c->looks_at = c->applied;
    c->look.replica = directory->replica;
    c->look.query = cluster_config_query(c->query);
    look_start(&c->look, c->self->loop, LANE_READ, look_done);
}
