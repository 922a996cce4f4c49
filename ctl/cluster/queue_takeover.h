/* Orders that the partner of a lost host replays its shadows (docs/design/shadows.md). */
#ifndef MQ_CTL_CLUSTER_QUEUE_TAKEOVER_H
#define MQ_CTL_CLUSTER_QUEUE_TAKEOVER_H

#include "ctl/client/ctl.h"

/* For a failover of all users of this store. It orders nothing if a feed says that there are no
 * shadows, or the host may still send its mail itself. A note on the screen says what it did. */
void queue_takeover_with_users(struct ctl *c, const Mq__StatusView *v, const char *store,
                               struct screen *s);
/* For a failover of a store without users, which orders nothing. */
void queue_takeover_advise(const Mq__StatusView *v, const char *store, struct screen *s);

#endif
