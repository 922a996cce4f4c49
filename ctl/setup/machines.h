/* The small set-up: two mail hosts, each with a node, and a witness. `clusterctl init` takes these
 * three machines from its flags, or asks for them at a terminal. The result is the text of a
 * topology file, so all that follows is the same as for any other cluster. */
#ifndef MQ_CTL_SETUP_MACHINES_H
#define MQ_CTL_SETUP_MACHINES_H

#include "ctl/client/ctl.h"

#define MACHINES_CLUSTER_NAME  "mail-prod" /* without --name */
#define MACHINES_TOPOLOGY_SIZE 4096

/* Looks a host up by its name if it has no address. INVALID: a machine is missing or wrong. */
enum status machines_topology(struct ctl *c, char out_text[MACHINES_TOPOLOGY_SIZE]);

#endif
