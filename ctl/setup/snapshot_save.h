/* Fetches a checkpoint of each shard from the data and standby nodes, and writes it into a snapshot
 * file. It never asks a witness for one, because the state of a witness is not trusted.
 *
 * snapshot_save_layout -> snapshot_save_open -> snapshot_save_shards -> snapshot_writer_finish.
 *
 * Each shard ends in one of three states (proto/snapshot.proto):
 * 1. A quorum names the index of the last acknowledged write, and a node sends a checkpoint that
 *    reaches it. The shard is CONFIRMED.
 * 2. Otherwise the node with the newest checkpoint sends that one. The shard is UNCONFIRMED.
 * 3. If no node sends any, the shard is MISSING. */
#ifndef MQ_CTL_SETUP_SNAPSHOT_SAVE_H
#define MQ_CTL_SETUP_SNAPSHOT_SAVE_H

#include "ctl/client/ctl.h"
#include "ctl/setup/snapshot_file.h"

/* The layout that a quorum confirms. Without a quorum, and with --local, it is the layout of the
 * node that answers, and *out_quorum is false. */
enum status snapshot_save_layout(struct ctl *c, const Mq__Layout **out_f, bool *out_quorum);
/* Finds the log key of the cluster, and begins the file. Fails as log_key_find and
 * snapshot_writer_open do. */
enum status snapshot_save_open(struct ctl *c, const Mq__Layout *f, const char *path,
                               struct snapshot_writer **out_w);
enum save_mode {
    SAVE_CONFIRMED,
    SAVE_LOCAL,      /* it waits for no quorum, and confirms no shard */
    SAVE_WHOLE_LOGS, /* the same, but it retires each node of `f`, and no shard may be missing */
};

/* Fails with an error of the disk, with TIMEOUT at the deadline of the command, or with the error
 * of a node if all shards are missing. */
enum status snapshot_save_shards(struct ctl *c, const Mq__Layout *f, enum save_mode mode,
                                 struct snapshot_writer *w);

#endif
