/* Compares the replicas of a shard by their digests at one index.
 *
 * A replica without a digest does not count. Neither does a replica whose own rows do not give its
 * digest. A replica that differs from a majority of the others is wrong. Without such a majority
 * nobody can say which replica is wrong. */
#ifndef MQ_NODE_HEALTH_REPLICAS_H
#define MQ_NODE_HEALTH_REPLICAS_H

#include <stdbool.h>
#include <stdint.h>

struct replica_digest {
    bool known;
    bool damaged; /* its rows do not give its digest */
    uint8_t digest[16];
};

enum replica_verdict {
    REPLICA_SILENT, /* gave no digest */
    REPLICA_SAME,
    REPLICA_DIFFERS, /* from a majority of the others */
    REPLICA_DISPUTED /* replicas differ, and no digest has a majority */
};

/* out_verdicts has room for n. */
void replicas_judge(const struct replica_digest *replicas, unsigned n,
                    enum replica_verdict *out_verdicts);

#endif
