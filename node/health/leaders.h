/* Who leads each shard, and whether that is as it must be.
 *
 *   two replicas say that they lead in one term   TWO_LEADERS, red: Raft's promise is broken, or a
 *                                                 data directory was copied
 *   replicas differ at one index                  DIVERGENCE, red
 *   two leaders of different terms                STALE_LEADER, blue: the older one is cut off,
 *                                                 acknowledges nothing, and steps down
 *   no leader, or just enough voters              see footing.h
 *   the leader is not at the preferred site       AWAY; if it moved just now: LEADER_MOVED */
#ifndef MQ_NODE_HEALTH_LEADERS_H
#define MQ_NODE_HEALTH_LEADERS_H

#include "node/health/finding.h"

#define MOVED_SHOWN_MS 60000u

void leaders_judge(const struct observation *o, struct findings *f);
/* Adds why the shard is led where it is, such as "bj1 was not heard for 0.51s". */
void leaders_why(const struct observation *o, const struct observed_shard *s,
                 struct sentence *out_s);

#endif
