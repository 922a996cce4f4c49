/* When the lag of a shard's replicas will cross its limit, as `lag --eta` shows it. Pure. A replica
 * whose node is down falls behind without limit, so it comes before every other replica. */
#ifndef MQ_CTL_MODEL_LAG_ETA_H
#define MQ_CTL_MODEL_LAG_ETA_H

#include "ctl/model/cluster_view.h"

#define LAG_ETA_SIZE (NAME_MAX_BYTES + 64)

/* The trend of a replica's lag: "down", or what the node reports ("never", "breach", "clears",
 * "not_falling"). "" = not known. */
const char *lag_course(const struct cluster_view *v, const struct view_replica *r);
/* Describes the worst replica: "bj1 down", "bj1 +1 down", "bj2 in 11m20s", "never". "?" = not
 * known. */
void lag_eta_format(const struct cluster_view *v, const struct view_shard *shard, char *text,
                    size_t size);

#endif
