/* The events of several nodes, sorted by time. When several nodes saw the same event (the same
 * key), the list keeps only the earliest report. Pure. */
#ifndef MQ_CTL_MODEL_EVENT_LIST_H
#define MQ_CTL_MODEL_EVENT_LIST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/identity.h"
#include "base/status.h"
#include "proto/api.pb-c.h"

#define EVENT_KEYS_MAX 512u /* remembered while following */

struct event_row {
    uint64_t unix_ms, sequence;
    uint32_t severity;
    char node[NAME_MAX_BYTES + 1], object[NAME_MAX_BYTES + 1];
    char id[48], key[64], text[256];
};

struct event_list { /* zeroed = empty */
    size_t n, room;
    struct event_row *rows; /* owned */
    char keys[EVENT_KEYS_MAX][64];
    unsigned keys_next;
};

void event_list_free(struct event_list *l);
void event_list_clear(struct event_list *l); /* the rows; keys stay, so that none comes twice */
/* Fails with NO_MEMORY. */
enum status event_list_add(struct event_list *l, const char *node, const Mq__EventView *e);
/* Sorts by time, node and sequence. Drops each event whose key the list has seen before. */
void event_list_order(struct event_list *l);

#endif
