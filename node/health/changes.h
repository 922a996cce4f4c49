/* Findings about what operators have ordered: nodes that join, leave, or take part less for a time.
 * Also about shards that can't keep the durability that was ordered. */
#ifndef MQ_NODE_HEALTH_CHANGES_H
#define MQ_NODE_HEALTH_CHANGES_H

#include "node/health/finding.h"

#define CHANGES_WARN_MS 1800000u /* before a drain or a suspension ends */

void changes_judge(const struct observation *o, struct findings *f);

#endif
