#include "node/net/descriptors.h"

#define OWN        96u /* log segments, certificates, listeners, the loop, libraries */
#define EACH_NODE  8u  /* links both ways, dials, snapshots */
#define EACH_SHARD 8u  /* an environment, its next checkpoint, and a snapshot in or out */

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

struct descriptors_allowance descriptors_allowance(uint64_t limit, uint32_t nodes, uint32_t shards,
                                                   uint64_t clients_wanted)
{
    uint64_t ours = OWN + (uint64_t)EACH_NODE * nodes + (uint64_t)EACH_SHARD * shards;
    uint64_t left = limit > 2 * ours ? limit - ours : limit / 2;
    struct descriptors_allowance d;
    d.handshakes = least(left / 4, HANDSHAKES_MAX);
    d.handshakes = d.handshakes > 0 ? d.handshakes : 1;
    d.clients = left > d.handshakes ? least(left - d.handshakes, clients_wanted) : 1;
    return d;
}

uint64_t descriptors_reserved(uint64_t clients)
{
    return least(clients / 8, 32);
}
