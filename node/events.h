/* What happened on this node lately, for people: a ring of EVENTS_MAX events in memory. A start
 * empties it. Each event has a message id of docs/messages.md. Several nodes may see the same
 * thing, such as a shard's new leader. Their events then carry the same key, and a reader of all
 * rings shows the event once.
 *
 * node/admin/event_watch.h finds most events by looking. What can't be seen afterwards is added
 * where it happens. */
#ifndef MQ_NODE_EVENTS_H
#define MQ_NODE_EVENTS_H

#include <stdbool.h>

#include "base/identity.h"
#include "proto/api.pb-c.h"

#define EVENTS_MAX     1024u
#define EVENTS_OWN_MAX 256u
#define EVENT_TEXT_MAX 240u

enum event_severity { EVENT_OK, EVENT_BLUE, EVENT_YELLOW, EVENT_ORANGE, EVENT_RED };

struct event {
    uint64_t sequence; /* from 1, without gaps, in this life of the node */
    uint64_t unix_ms;
    const char *id; /* a literal */
    enum event_severity severity;
    char object[NAME_MAX_BYTES + 1];
    char key[64]; /* empty: this node's own */
    char text[EVENT_TEXT_MAX];
};

struct events {    /* zeroed = empty */
    uint64_t next; /* sequence of the next; 0 = 1 */
    struct event items[EVENTS_MAX];
};

/* object, key: copied; key may be NULL. */
void events_add(struct events *e, const char *id, enum event_severity severity, const char *object,
                const char *key, const char *format, ...) __attribute__((format(printf, 6, 7)));
/* True when the last minute has an event with this id and object. Callers then add none, so that
 * one repeated cause does not push other events out. */
bool events_told(const struct events *e, const char *id, const char *object);
/* Like events_told(), but only for an object that has EVENTS_OWN_MAX events with this id
 * already. */
bool events_crowded(const struct events *e, const char *id, const char *object);
/* The oldest event with a sequence above `after`; NULL = none. */
const struct event *events_after(const struct events *e, uint64_t after);
/* True when the ring has dropped events above `after`. */
bool events_lost(const struct events *e, uint64_t after);
/* out_m borrows from e. */
void event_encode(const struct event *e, Mq__EventView *out_m);

#endif
