/* What the commands save, inspect and restore say about the shards of a snapshot file. */
#ifndef MQ_CTL_SETUP_SNAPSHOT_H
#define MQ_CTL_SETUP_SNAPSHOT_H

#include "ctl/output/screen.h"
#include "proto/snapshot.pb-c.h"

/* For a shard that is unconfirmed or missing, the screen gets a warning and the exit code 10. */
void snapshot_warn(struct screen *s, const Mq__SnapshotFileShard *m);

#endif
