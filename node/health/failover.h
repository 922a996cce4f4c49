/* Judges the pairs of mail stores (proto/pair.h): a takeover is under way, it is over and the lost
 * host is still away, or nothing would move in spite of the mode `auto`. */
#ifndef MQ_NODE_HEALTH_FAILOVER_H
#define MQ_NODE_HEALTH_FAILOVER_H

#include "node/health/finding.h"
#include "proto/mail_sums.h"

void failover_judge(const Mq__StatusView *v, const struct mail_sums *sums, struct findings *f);

#endif
