/* When the lag of a shard's copies will cross its limit, as `lag --eta` shows it. Pure. A copy
 * whose node is down falls behind without limit, so it comes before every other copy. */
#ifndef MQ_CTL_LAG_ETA_H
#define MQ_CTL_LAG_ETA_H

#include "ctl/cluster_view.h"

#define LAG_ETA_SIZE (NAME_MAX_BYTES + 64)

/* The trend of a copy's lag: "down", or what the node reports ("never", "breach", "clears",
 * "not_falling"). "" = not known. */
const char *lag_course(const struct cluster_view *v, const struct view_replica *r);
/* Describes the worst copy: "bj1 down", "bj1 +1 down", "bj2 in 11m20s", "never". "?" = not
 * known. */
void lag_eta_format(const struct cluster_view *v, const struct view_shard *shard, char *text,
                    size_t size);

#endif
