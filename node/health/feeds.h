/* Judges the feeds by their last status: a feed is silent, its sweeps are late, or it reports
 * problems of its own. Of a silent feed only the silence is reported, because the rest is old. */
#ifndef MQ_NODE_HEALTH_FEEDS_H
#define MQ_NODE_HEALTH_FEEDS_H

#include "node/health/finding.h"
#include "proto/api.pb-c.h"

#define FEED_FINDINGS_MAX      3u /* problems of one feed that are named; `feed show` has all */
#define FEED_SWEEPS_LATE       6u /* intervals without a complete sweep */
#define FEED_SWEEP_LATE_MS_MIN 120000u

/* Adds the findings, and sets `silent` and `severity` of each feed in the view. */
void feeds_judge(Mq__StatusView *v, struct findings *f);

#endif
