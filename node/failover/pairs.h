/* The pairs of mail stores, as the directory has them. Each is a setting of the cluster that only
 * the leader writes. So one version covers the pairs, the mode and the pause. Pure. */
#ifndef MQ_NODE_FAILOVER_PAIRS_H
#define MQ_NODE_FAILOVER_PAIRS_H

#include "node/failover/pair_plan.h"
#include "proto/command.pb-c.h"

#define PAIRS_MAX       16u
#define PAIR_KEY_SIZE   32u
#define PAIR_VALUE_SIZE 256u

struct pairs {
    struct pair slots[PAIRS_MAX]; /* number 0: the slot is free */
};

/* A pair of another cluster has come with a backup, and its slot is free. all: may be NULL. */
void pairs_read(const Mq__Settings *all, const struct uuid *cluster, struct pairs *out);
void pairs_encode(const struct pair *p, unsigned slot, const struct uuid *cluster,
                  char out_key[PAIR_KEY_SIZE], char out_value[PAIR_VALUE_SIZE]);
/* The pair that the store must obey, or NULL. *out_host: its index there. A survivor may have got
 * another partner, while the old pair still waits for its lost host. */
const struct pair *pairs_find(const struct pairs *all, const char *store, unsigned *out_host);

#endif
