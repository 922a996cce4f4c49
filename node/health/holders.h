/* Which replicas can go on with a shard when others are gone.
 *
 * Raft keeps acknowledged entries as long as a majority is left. But a witness of a mail shard
 * keeps only the log. When that is full, it removes entries that a voter far behind still lacks
 * (docs/design/log.md). Only data voters have these entries then. A majority of the witness and of
 * voters that lack them can't serve anybody.
 *
 * A replica can go on when it has everything before the first entry that the remaining witnesses
 * can still give. */
#ifndef MQ_NODE_HEALTH_HOLDERS_H
#define MQ_NODE_HEALTH_HOLDERS_H

#include "node/health/finding.h"

/* The first entry that every good, remaining witness of a shard still has. 0: the shard needs no
 * witness, or no witness has told it. gone: by replica. */
uint64_t holders_first(const struct observation *o, const struct observed_shard *s,
                       const bool *gone);
/* True when the replica has everything before that entry. The leader's replica has. Of other
 * replicas only known entries count. Reports may be SAID_MS_MAX apart, so a replica that lags no
 * more than that counts as complete. */
bool holders_reaches(const struct observed_shard *s, const struct observed_replica *r,
                     uint64_t first);
/* SOLE_SITE: entries that no voter of another site has or could get from a witness. WRITES_REFUSED:
 * such writes are refused instead, because raft.unprotected_writes is no. */
void holders_judge(const struct observation *o, struct findings *f);

#endif
