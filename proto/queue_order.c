#include "proto/queue_order.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_SIZE 48u

static bool put(const struct setting_list *list, const char *store, const char *value,
                char out[SETTING_TEXT_MAX])
{
    size_t n = strlen(store);
    size_t size = (size_t)snprintf(out, SETTING_TEXT_MAX, "%s=%s", store, value);
    unsigned items = 1;
    for (unsigned i = 0; i < list->n && size < SETTING_TEXT_MAX; i++) {
        if (strncmp(list->items[i], store, n) != 0 || list->items[i][n] != '=') {
            size += (size_t)snprintf(out + size, SETTING_TEXT_MAX - size, " %s", list->items[i]);
            items++;
        }
    }
    return size < SETTING_TEXT_MAX && items <= SETTING_LIST_MAX && n <= NAME_MAX_BYTES &&
           strpbrk(store, "=, \t") == NULL;
}

struct queue_order queue_order_decode(const char *value)
{
    char *end;
    struct queue_order o = {.number = strtoull(value, &end, 10)};
    o.takes = *end == '/' ? (unsigned)strtoul(end + 1, NULL, 10) : 0;
    return o;
}

bool queue_order_put(const struct setting_list *orders, const char *store, unsigned takes,
                     uint64_t wall_ms, char out[SETTING_TEXT_MAX])
{
    char value[VALUE_SIZE];
    uint64_t last = queue_order_decode(cluster_setting_item(orders, store)).number;
    snprintf(value, sizeof(value), "%" PRIu64 "/%u", wall_ms > last ? wall_ms : last + 1, takes);
    return put(orders, store, value, out);
}

struct alone_time alone_time_decode(const char *value)
{
    char *end;
    struct alone_time t = {.since_ms = strtoull(value, &end, 10)};
    t.until_ms = *end == '-' ? strtoull(end + 1, NULL, 10) : 0;
    return t;
}

bool alone_time_put(const struct setting_list *times, const char *store, struct alone_time t,
                    char out[SETTING_TEXT_MAX])
{
    char value[VALUE_SIZE];
    int n = snprintf(value, sizeof(value), "%" PRIu64, t.since_ms);
    if (t.until_ms != 0) {
        snprintf(value + n, sizeof(value) - (size_t)n, "-%" PRIu64, t.until_ms);
    }
    return put(times, store, value, out);
}
