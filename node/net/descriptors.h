/* How many descriptors strangers may hold, so that our own files and peers always find one. A db
 * that cannot open its next checkpoint is lost, and a flood of connections must not cause that.
 * Pure. */
#ifndef MQ_NODE_DESCRIPTORS_H
#define MQ_NODE_DESCRIPTORS_H

#include <stdint.h>

#define HANDSHAKES_MAX 1024u /* at once */

struct descriptors_allowance {
    uint64_t handshakes; /* connections without an identity yet: 1 to HANDSHAKES_MAX */
    uint64_t clients;    /* at least 1, at most clients_wanted */
};

/* limit: of the process. clients_wanted: [limits] connections_max. */
struct descriptors_allowance descriptors_allowance(uint64_t limit, uint32_t nodes, uint32_t shards,
                                                   uint64_t clients_wanted);

/* How many of these client connections are reserved for administrators. */
uint64_t descriptors_reserved(uint64_t clients);

#endif
