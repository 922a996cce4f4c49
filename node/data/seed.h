/* The first state of a replica in a cluster that `clusterctl snapshot restore` has made. It is
 * installed like a snapshot from another node, so its pages and its digest are checked. */
#ifndef MQ_NODE_SEED_H
#define MQ_NODE_SEED_H

#include "proto/command.pb-c.h"
#include "raft/shard.h"

struct seed;

/* The pages lie beside bootstrap_file. NULL: no memory. */
struct seed *seed_new(const char *bootstrap_file, const Mq__LayoutSeed *m,
                      const struct shard_options *o);
void seed_free(struct seed *s);
bool seed_exists(const char *bootstrap_file, shard_id shard);
/* Makes a durable environment of it. Blocks. Errors: CORRUPT, or a failure of the disk or the
 * install. */
enum status seed_install(const struct seed *s, const struct state_machine *m,
                         struct uuid *out_environment, struct error *e);

#endif
