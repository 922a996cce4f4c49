/* The next change of a shard's members (Ongaro's thesis, chapter 4; docs/design/members.md).
 *
 * An operator says which role each replica should have. The leader gets there one step at a time: a
 * new replica becomes a standby, catches up, and then votes. The rule has no memory, so each new
 * leader goes on where the last one stopped. */
#ifndef MQ_RAFT_RULES_MEMBERSHIP_H
#define MQ_RAFT_RULES_MEMBERSHIP_H

#include <stdbool.h>

#define MEMBERSHIP_VOTERS_MIN 3u /* unless the operator wants fewer */

enum membership_role { MEMBERSHIP_NONE, MEMBERSHIP_STANDBY /* gets the log */, MEMBERSHIP_VOTER };

/* How well a replica follows the leader. */
enum pace {
    PACE_SILENT,
    PACE_BEHIND,
    PACE_MATCHES,  /* it has the last change, and an entry of the leader's term */
    PACE_CAUGHT_UP /* it also has nearly all entries, and nothing hinders it */
};

struct membership_replica {
    enum membership_role role, wish;
    enum pace pace;
    bool leads;
    const char *site; /* borrowed */
};

/* Returns the replica that gets *out_role now; -1: none. Ask only when the last change and an entry
 * of the leader's term are committed. */
int membership_plan(const struct membership_replica *replicas, unsigned n,
                    enum membership_role *out_role);

#endif
