/* Findings about what operators have ordered: nodes that join, leave, or take part less for a time.
 * Also about shards that can't keep the durability that was ordered. */
#ifndef MQ_RAFT_RULES_CHANGES_H
#define MQ_RAFT_RULES_CHANGES_H

#include "raft/rules/finding.h"

#define CHANGES_WARN_MS 1800000u /* before a drain or a suspension ends */

void changes_judge(const struct observation *o, struct findings *f);

#endif
