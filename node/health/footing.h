/* Whether each shard has enough voters, and how the missing ones come back.
 *
 *   too few voters are good       QUORUM_LOST, red. A person can bring back only nodes that are
 *                                 down. A damaged replica on a living node repairs itself from a
 *                                 data voter, and waits until there is one in order
 *   enough, and no leader         NO_LEADER, red
 *   some node must not be lost    QUORUM_MARGIN, orange
 *
 * Shards whose voters are on the same nodes, and in the same condition, share one finding. Its
 * numbers and names are true for each of them. */
#ifndef MQ_NODE_HEALTH_FOOTING_H
#define MQ_NODE_HEALTH_FOOTING_H

#include "node/health/finding.h"

void footing_judge(const struct observation *o, struct findings *f);

#endif
