/* The file of `clusterctl snapshot save` (proto/snapshot.proto). It holds one consistent checkpoint
 * of every shard, and a check sum over everything.
 *
 * Writing:
 * 1. snapshot_writer_open creates FILE.part and locks it. If a killed save has left that file
 *    behind, the writer starts it again.
 * 2. For each shard, call snapshot_writer_shard, then snapshot_writer_data with its pages in order.
 *    An unfinished shard can be taken back.
 * 3. snapshot_writer_finish reads everything again, adds the check sum, and syncs. Only then does
 *    the file get its name.
 *
 * Reading: snapshot_file_read passes the head, the shards and the pages to a visitor as they come.
 * They are valid only if snapshot_file_read returns OK. Only one frame is in memory at a time.
 *
 * Failures: EXISTS (nothing is overwritten), NO_SPACE and other statuses of the disk, CORRUPT for
 * any bytes that differ from what was written, VERSION for a newer file, BUSY while another save
 * runs, MALFORMED for pages out of order, INVALID, NO_MEMORY. */
#ifndef MQ_CTL_SETUP_SNAPSHOT_FILE_H
#define MQ_CTL_SETUP_SNAPSHOT_FILE_H

#include <stdbool.h>

#include "base/buffer.h"
#include "base/error.h"
#include "proto/snapshot.pb-c.h"

#define SNAPSHOT_VERSION 1u

struct snapshot_writer;
enum status snapshot_writer_open(const char *path, const Mq__SnapshotFileHead *head,
                                 struct snapshot_writer **out_w, struct error *e);
/* MALFORMED, and nothing is written, for one that snapshot_file_read would not take. */
enum status snapshot_writer_shard(struct snapshot_writer *w, const Mq__SnapshotFileShard *shard,
                                  struct error *e);
/* `data` is the frame's own payload. The pieces follow each other without a gap, and the last one
 * ends the shard. */
enum status snapshot_writer_data(struct snapshot_writer *w, uint64_t offset, struct bytes data,
                                 bool last, struct error *e);
/* Takes the shard back that has begun and not ended. */
enum status snapshot_writer_undo(struct snapshot_writer *w, struct error *e);
enum status snapshot_writer_finish(struct snapshot_writer *w, struct error *e);
/* Removes the file if it is not finished. NULL is ok. */
void snapshot_writer_free(struct snapshot_writer *w);

struct snapshot_visitor { /* each may be NULL; any status but OK ends the reading with it */
    enum status (*head)(void *arg, const Mq__SnapshotFileHead *head);
    enum status (*shard)(void *arg, const Mq__SnapshotFileShard *shard);
    enum status (*data)(void *arg, uint64_t offset, struct bytes data, bool last);
    void *arg;
};
enum status snapshot_file_read(const char *path, const struct snapshot_visitor *v,
                               uint8_t out_sum[32], struct error *e);

#endif
