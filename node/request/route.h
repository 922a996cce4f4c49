/* A cache of user -> shard. An entry becomes wrong when its user moves, is renamed or is removed.
 * The old shard then answers MOVED, and the entry is dropped. */
#ifndef MQ_NODE_ROUTE_H
#define MQ_NODE_ROUTE_H

#include "base/buffer.h"
#include "base/identity.h"

#define ROUTES_N 16384u /* one slot for each hash of a name */

struct route { /* zeroed = empty */
    uint32_t shard_plus_one;
    uint8_t size;
    char user[59];
};

/* NULL: it is not known. */
struct route *route_find(struct route *routes, struct bytes user);
void route_put(struct route *routes, struct bytes user, shard_id shard);
void route_forget(struct route *routes, struct bytes user);

#endif
