/* Generates the bootstrap file from a topology. Its ids, epochs and replica ids have never existed
 * before. */
#ifndef MQ_CTL_SETUP_TOPOLOGY_LAYOUT_H
#define MQ_CTL_SETUP_TOPOLOGY_LAYOUT_H

#include "base/random.h"
#include "ctl/setup/topology.h"

/* Appends the encoded mq.Layout to `out`. log_key: the id of the key that seals mail shards. Nodes
 * are numbered from 1 in the order of the file. Fails with NO_MEMORY. */
enum status topology_layout(const struct topology *t, struct random *random, uint64_t now_ms,
                            uint64_t log_key, struct buffer *out, struct uuid *out_cluster);

#endif
