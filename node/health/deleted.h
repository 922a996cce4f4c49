/* Findings about deleted mail: deletions that are held, and large ones that are not. Pure.
 *
 * Each is one finding for all shards. The users of one store may be in many shards, and one
 * accident must send one page. */
#ifndef MQ_NODE_HEALTH_DELETED_H
#define MQ_NODE_HEALTH_DELETED_H

#include "node/health/finding.h"

void deleted_judge(const struct observation *o, struct findings *f);

#endif
