#include "node/events.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/text.h"

#define TOLD_MS 60000u

static struct event *add(struct events *r)
{
    r->next = r->next == 0 ? 1 : r->next;
    struct event *e = &r->items[r->next % EVENTS_MAX];
    memset(e, 0, sizeof(*e));
    e->sequence = r->next++;
    return e;
}

static uint64_t oldest(const struct events *r)
{
    return r->next > EVENTS_MAX ? r->next - EVENTS_MAX : 1;
}

const struct event *events_after(const struct events *r, uint64_t after)
{
    uint64_t at = after + 1 > oldest(r) ? after + 1 : oldest(r);
    return after != UINT64_MAX && at < r->next ? &r->items[at % EVENTS_MAX] : NULL;
}

bool events_lost(const struct events *r, uint64_t after)
{
    return after + 1 < oldest(r);
}

void events_add(struct events *e, const char *id, enum event_severity severity, const char *object,
                const char *key, const char *format, ...)
{
    va_list args;
    struct event *at = add(e);
    at->unix_ms = clock_wall_ms(&clock_system);
    at->id = id;
    at->severity = severity;
    snprintf(at->object, sizeof(at->object), "%s", object);
    snprintf(at->key, sizeof(at->key), "%s", key != NULL ? key : "");
    va_start(args, format);
    text_format_list(at->text, sizeof(at->text), format, args);
    va_end(args);
}

static bool is(const struct event *x, const char *id, const char *object)
{
    return strcmp(x->id, id) == 0 && strcmp(x->object, object) == 0;
}

bool events_told(const struct events *e, const char *id, const char *object)
{
    uint64_t now_ms = clock_wall_ms(&clock_system);
    for (uint64_t at = e->next; at > oldest(e); at--) {
        const struct event *x = &e->items[(at - 1) % EVENTS_MAX];
        if (is(x, id, object)) {
            return now_ms - x->unix_ms < TOLD_MS;
        }
    }
    return false;
}

bool events_crowded(const struct events *e, const char *id, const char *object)
{
    unsigned n = 0;
    for (uint64_t at = e->next; at > oldest(e); at--) {
        n += is(&e->items[(at - 1) % EVENTS_MAX], id, object) ? 1 : 0;
    }
    return n >= EVENTS_OWN_MAX && events_told(e, id, object);
}

void event_encode(const struct event *e, Mq__EventView *out_m)
{
    mq__event_view__init(out_m);
    out_m->sequence = e->sequence;
    out_m->unix_ms = e->unix_ms;
    out_m->id = (char *)(uintptr_t)e->id;
    out_m->severity = (uint32_t)e->severity;
    out_m->object = (char *)(uintptr_t)e->object;
    out_m->key = (char *)(uintptr_t)e->key;
    out_m->text = (char *)(uintptr_t)e->text;
}
