/* The parts of `clusterctl init` that `join` needs too. Nothing is overwritten: EXISTS. */
#ifndef MQ_CTL_SETUP_INIT_H
#define MQ_CTL_SETUP_INIT_H

#include <sys/types.h>

#include "ctl/setup/topology.h"

/* Both fail with EXISTS, NO_MEMORY, or an error of the disk. */
enum status init_write_file(const char *path, struct bytes data, mode_t mode, struct error *e);
/* Writes dir/mailquorumd.conf. at: where the files of the node lie on its machine. */
enum status init_write_node_config(const char *cluster, const struct topology_node *n,
                                   const char *dir, const char *at, struct error *e);
/* What stands before the name of a mail host in the name of its directory. */
const char *init_host_prefix(const char *name);

#endif
