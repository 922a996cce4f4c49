/* Do users have no mail, because the host of their home is gone? The cluster does not see Dovecot
 * itself. It says so when one of these has lasted longer than copy.delay_max:
 *
 *   - the feed reports that Dovecot does not answer
 *   - neither the record nor this node has heard the feed
 *
 * A restart is shorter than that. A silence does not count when an operator has caused it: the feed
 * was told to stop, or the nodes of its site were. */
#ifndef MQ_NODE_HEALTH_HOMES_H
#define MQ_NODE_HEALTH_HOMES_H

#include "node/health/finding.h"
#include "proto/mail_sums.h"

/* Also sets `service` of each feed in the view. Call feeds_judge() first. */
void homes_judge(const struct observation *o, Mq__StatusView *v, const struct mail_sums *sums,
                 struct findings *f);

/* Users by the service of their home. The counts are lower limits unless the sums are whole. */
struct homes_count {
    uint64_t all, down, unknown;
};
struct homes_count homes_count(const Mq__StatusView *v, const struct mail_sums *sums);

#endif
