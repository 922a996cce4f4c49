/* The slots of one kind of connection. When there are too few, this chooses the connection to
 * close. Pure.
 *
 * An identity is an address for connections that have shown no certificate yet, else the
 * certificate's name. The connections of one identity stand side by side, the oldest first, so that
 * one walk along the list counts them. */
#ifndef MQ_PROTO_NET_SLOTS_H
#define MQ_PROTO_NET_SLOTS_H

#include <stdint.h>

#include "base/list.h"

struct slot {
    struct list link;
    uint64_t identity;
};

struct slots {
    struct list list; /* struct slot */
    unsigned n;
};

struct sockaddr_storage;
/* An IPv6 network of 64 bits is one identity: a host with one of its addresses may use all. */
uint64_t slots_identity(const struct sockaddr_storage *a);

void slots_init(struct slots *p);
/* Returns how many the identity has now. */
unsigned slots_add(struct slots *p, struct slot *fresh, uint64_t identity);
/* Does nothing if the slot is in no list. */
void slots_remove(struct slots *p, struct slot *gone);

/* Call it after `fresh` was added. Returns NULL if there are at most all_max slots, and at most
 * each_max for its identity. Otherwise it returns a slot of the identity that has the most: the one
 * that was unused for the longest time, or the newest if all are in use. unused_ms returns 0 for a
 * slot in use. */
struct slot *slots_surplus(const struct slots *p, struct slot *fresh, unsigned all_max,
                           unsigned each_max, uint64_t (*unused_ms)(const struct slot *p));

#endif
