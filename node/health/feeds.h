/* Judges the feeds by their last status: a feed is silent, its reports are late, or it reports
 * problems of its own. Of a silent feed only the silence is reported, because the rest is old. All
 * users of a feed who have the same problem make one finding. */
#ifndef MQ_NODE_HEALTH_FEEDS_H
#define MQ_NODE_HEALTH_FEEDS_H

#include "node/health/finding.h"
#include "proto/mail_sums.h"

#define FEED_SWEEPS_LATE       6u     /* intervals without a complete sweep */
#define FEED_WINDOW_MS_MAX     60000u /* between two sweeps of a store whose mail is copied */
#define FEED_SWEEP_LATE_MS_MIN 120000u

/* Adds the findings, and sets `silent` and `severity` of each feed in the view. */
void feeds_judge(Mq__StatusView *v, const struct mail_sums *sums, struct findings *f);

#endif
