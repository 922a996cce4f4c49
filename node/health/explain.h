/* Explains in words where a shard is led: since when and why, each candidate, and why the leader is
 * not at the preferred site. */
#ifndef MQ_NODE_HEALTH_EXPLAIN_H
#define MQ_NODE_HEALTH_EXPLAIN_H

#include "raft/rules/candidate.h"

/* "leader sh2 (shanghai) since 09:15:31Z term 41: bj1 was not heard for 0.51s; candidates: sh2 ok;
 * sh1 NO caught_up: ...". */
void explain_leader(const struct observation *o, const struct observed_shard *s,
                    struct sentence *out_s);
/* "not in beijing because: bj1 NO alive: ...". Adds nothing when the leader is there, or when there
 * is no leader. */
void explain_away(const struct observation *o, const struct observed_shard *s,
                  struct sentence *out_s);

#endif
