#include "ctl/serve/cache.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/list.h"
#include "base/log_line.h"

#define POLL_SILENCE_S  20u
#define OTHER_SILENCE_S 600u
#define AGAIN_MS        5000u /* after an error */
#define HASTE           10u   /* a change of the status divides a pause by this */
#define REST            10u   /* a command that reads all users pauses REST times its duration */

enum asks { ONE_NODE, ALL_NODES, ALL_USERS };

static const struct {
    const char *name;
    const char *words[5];
    unsigned pause_s;
    enum asks asks;
} rows[CACHE_OBJECTS] = {
    [CACHE_STATUS] = {"status", {"poll"}, 1, ALL_NODES},
    [CACHE_MEMBERS] = {.name = "members"},
    [CACHE_SHARDS] = {.name = "shards"},
    [CACHE_FEEDS] = {.name = "feeds"},
    [CACHE_EXPLAIN] = {.name = "explain"},
    [CACHE_METRICS] = {.name = "metrics"},
    [CACHE_EVENTS] = {"events", {"events", "--limit", "300"}, 4, ALL_NODES},
    [CACHE_OPERATIONS] = {"operations", {"op", "list"}, 10, ALL_NODES},
    [CACHE_INCIDENT] = {"incident", {"incident", "show"}, 5, ONE_NODE},
    [CACHE_INCIDENTS] = {"incidents", {"incident", "list"}, 10, ONE_NODE},
    [CACHE_QUEUES] = {"queues", {"queue", "list"}, 10, ONE_NODE},
    [CACHE_COPIES] = {"copies", {"copy", "status"}, 10, ALL_USERS},
    [CACHE_USERS] = {"users", {"user", "list", "--limit", "50"}, 20, ONE_NODE},
    [CACHE_DOCTOR] = {"doctor", {"doctor"}, 300, ALL_NODES},
    [CACHE_HISTORY] = {.name = "history"},
};

const struct cache_entry *cache_find(const struct cache *c, const char *name)
{
    for (unsigned i = 0; i < CACHE_OBJECTS; i++) {
        if (strcmp(rows[i].name, name) == 0) {
            return &c->entries[i];
        }
    }
    return NULL;
}

static enum status start(const struct cache *c, const char *const *words, bool of_one_node,
                         struct subcommand *command)
{
    const char *all[SUBCOMMAND_WORDS_MAX + 1] = {"clusterctl", "-o", "ndjson"};
    unsigned n = 3;
    if (c->config != NULL) {
        all[n++] = "--config";
        all[n++] = c->config;
    }
    if (of_one_node && c->node[0] != '\0') {
        all[n++] = "--node";
        all[n++] = c->node;
    }
    if (of_one_node && c->node[0] != '\0' && !c->quorum) {
        all[n++] = "--local";
    }
    while (*words != NULL && n < SUBCOMMAND_WORDS_MAX) {
        all[n++] = *words++;
    }
    return subcommand_start(command, c->base, all);
}

enum status cache_ask(const struct cache *c, const char *const *words, struct subcommand *command)
{
    return start(c, words, true, command);
}

/* ---- answers ---- */

static void keep(struct cache_entry *e, const void *data, size_t size)
{
    block_unref(e->answer);
    e->answer = block_copy(data, size);
    e->answered_ms = clock_monotonic_ms(&clock_system);
}

static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

static void take_status(struct cache *c, const json_t *status)
{
    const json_t *source = json_object_get(status, "source");
    const char *severity = text_of(status, "severity");
    const char *id = text_of(json_array_get(json_object_get(status, "messages"), 0), "id");
    if (strcmp(c->node, text_of(source, "node")) != 0) {
        log_info("event=serve.source node=%s summary=\"%s\"", text_of(source, "node"),
                 text_of(status, "summary"));
    }
    text_format(c->node, sizeof(c->node), "%s", text_of(source, "node"));
    c->quorum = strcmp(text_of(source, "consistency"), "quorum") == 0;
    uint64_t state =
        hash_bytes(hash_bytes(HASH_START + c->quorum, severity, strlen(severity)), id, strlen(id));
    for (unsigned i = CACHE_POLLED; state != c->state && i < CACHE_OBJECTS; i++) {
        struct cache_entry *e = &c->entries[i];
        uint64_t soon_ms = e->answered_ms + rows[i].pause_s * 1000 / HASTE;
        e->due_ms = rows[i].asks != ALL_USERS && soon_ms < e->due_ms ? soon_ms : e->due_ms;
    }
    c->state = state;
}

static void take_metrics(struct cache *c, const json_t *data)
{
    const char *text = text_of(data, "text");
    struct cache_entry *e = &c->entries[CACHE_HISTORY];
    uint64_t now_ms = clock_monotonic_ms(&clock_system);
    block_unref(c->exposition);
    c->exposition = text[0] != '\0' ? block_copy(text, strlen(text)) : NULL;
    history_add(&c->history, now_ms, json_object_get(data, "figures"));
    if (now_ms - e->answered_ms >= HISTORY_STEP_MS_MIN) {
        json_t *all = json_pack("{s:s, s:s, s:o}", "api", "v1", "kind", "history", "data",
                                history_json(&c->history));
        char *dump = json_dumps(all, JSON_COMPACT | JSON_REAL_PRECISION(6));
        if (dump != NULL) {
            keep(e, dump, strlen(dump));
        }
        free(dump);
        json_decref(all);
    }
}

static void on_polled(struct subcommand *command, struct bytes line)
{
    struct cache *c = container_of(command, struct cache_entry, command)->cache;
    unsigned object = c->polled++ % CACHE_POLLED;
    keep(&c->entries[object], line.data, line.size);
    if (object == CACHE_STATUS || object == CACHE_METRICS) {
        json_t *answer = json_loadb((const char *)line.data, line.size, 0, NULL);
        if (object == CACHE_STATUS) {
            take_status(c, answer);
        } else {
            take_metrics(c, json_object_get(answer, "data"));
        }
        json_decref(answer);
    }
}

static void on_line(struct subcommand *command, struct bytes line)
{
    keep(container_of(command, struct cache_entry, command), line.data, line.size);
}

/* The envelope begins with its version and its kind. */
static bool is_error(const struct cache_entry *e)
{
    static const char head[] = "{\"api\":\"v1\",\"kind\":\"error\"";
    return e->answer == NULL || e->answered_ms < e->started_ms ||
           (e->answer->size >= sizeof(head) && memcmp(e->answer->data, head, strlen(head)) == 0);
}

static void on_end(struct subcommand *command)
{
    struct cache_entry *e = container_of(command, struct cache_entry, command);
    ptrdiff_t object = e - e->cache->entries;
    uint64_t now_ms = clock_monotonic_ms(&clock_system), pause_ms = rows[object].pause_s * 1000ull;
    uint64_t rest_ms = rows[object].asks == ALL_USERS ? REST * (now_ms - e->started_ms) : 0;
    if (e->answered_ms < e->started_ms) {
        log_warn("event=serve.no_answer object=%s", rows[object].name);
    }
    e->due_ms = now_ms + (is_error(e) && pause_ms > AGAIN_MS ? AGAIN_MS
                          : rest_ms > pause_ms               ? rest_ms
                                                             : pause_ms);
}

/* ---- the handle ---- */

/* The other commands wait for the first look, which finds a node that answers. */
void cache_tick(struct cache *c, uint64_t now_ms)
{
    for (unsigned i = 0; i < CACHE_OBJECTS; i++) {
        struct cache_entry *e = &c->entries[i];
        bool polls = i == CACHE_STATUS;
        if (rows[i].words[0] == NULL || e->command.pid != 0 || now_ms < e->due_ms ||
            (!polls && c->entries[CACHE_STATUS].answer == NULL)) {
            continue;
        }
        e->cache = c;
        e->started_ms = now_ms;
        e->due_ms = now_ms + AGAIN_MS;
        e->command = (struct subcommand){.on_line = polls ? on_polled : on_line,
                                         .on_end = on_end,
                                         .silence_s_max = polls ? POLL_SILENCE_S : OTHER_SILENCE_S,
                                         .logs = polls};
        c->polled = polls ? 0 : c->polled;
        enum status s = start(c, rows[i].words, rows[i].asks != ALL_NODES, &e->command);
        if (s != OK) {
            log_warn("event=serve.no_child object=%s status=%s", rows[i].name, status_name(s));
        }
    }
}

void cache_close(struct cache *c)
{
    for (struct cache_entry *e = c->entries; e < c->entries + CACHE_OBJECTS; e++) {
        subcommand_stop(&e->command);
        block_unref(e->answer);
    }
    block_unref(c->exposition);
}
