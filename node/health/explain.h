/* Explains in words where a shard is led: since when and why, each candidate, and why the leader is
 * not at the preferred site. */
#ifndef MQ_NODE_HEALTH_EXPLAIN_H
#define MQ_NODE_HEALTH_EXPLAIN_H

#include "raft/rules/candidate.h"

/* Adds "led by sh2 (shanghai) since 09:15:31Z (term 41). Reason: bj1 was not heard for 0.51s. Who
 * else could lead: sh1 yes; ...". */
void explain_leader(const struct observation *o, const struct observed_shard *s,
                    struct sentence *out_s);
/* Adds "The shard prefers beijing. Who could lead there: bj1 NO, ...". Adds nothing when the leader
 * is there, or when there is no leader. */
void explain_away(const struct observation *o, const struct observed_shard *s,
                  struct sentence *out_s);

#endif
