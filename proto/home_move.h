/* HomeMove names its users by a sum. clusterctl adds up the users of its plan, and apply adds up
 * those that it would change. So the command moves no user whom the plan did not show. Pure. */
#ifndef MQ_PROTO_HOME_MOVE_H
#define MQ_PROTO_HOME_MOVE_H

#include <stdbool.h>

#include "base/buffer.h"
#include "base/hash.h"
#include "proto/states.h"

static inline bool home_move_is_planned(uint32_t stage)
{
    return stage == MOVE_WAITS || stage == MOVE_RELEASED;
}

/* True if an order to move a user would change nothing. is_aim: the order names the user's next
 * home, or the home of a user without one. A failover ends a repair, and takes the place of a
 * switchover. */
static inline bool home_move_is_ordered(bool is_aim, uint32_t stage, bool repairs, bool planned)
{
    return is_aim && (planned || (!repairs && stage == MOVE_FORCED));
}

/* Adds a user to a sum that began as 0. Users come in the order of their names. */
static inline uint64_t home_move_sum(uint64_t sum, struct bytes user, uint64_t generation)
{
    uint8_t numbers[16];
    put_be64(numbers, sum);
    put_be64(numbers + 8, generation);
    return hash_bytes(hash_bytes(HASH_START, numbers, sizeof(numbers)), user.data, user.size);
}

#endif
