#include "node/request/route.h"

#include <string.h>

#include "base/hash.h"

static struct route *slot_of(struct route *routes, struct bytes user)
{
    uint64_t h = hash_bytes(HASH_START, user.data, user.size);
    return &routes[(h ^ (h >> 32)) % ROUTES_N];
}

struct route *route_find(struct route *routes, struct bytes user)
{
    struct route *at = slot_of(routes, user);
    bool same = at->shard_plus_one != 0 && at->size == user.size &&
                memcmp(at->user, user.data, user.size) == 0;
    return same ? at : NULL;
}

void route_put(struct route *routes, struct bytes user, shard_id shard)
{
    struct route *at = slot_of(routes, user);
    if (user.size <= sizeof(at->user)) {
        at->shard_plus_one = shard + 1;
        at->size = (uint8_t)user.size;
        memcpy(at->user, user.data, user.size);
    }
}

void route_forget(struct route *routes, struct bytes user)
{
    struct route *at = route_find(routes, user);
    if (at != NULL) {
        at->shard_plus_one = 0;
    }
}
