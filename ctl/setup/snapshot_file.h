/* The file of `clusterctl snapshot save` (proto/snapshot.proto). It holds one consistent checkpoint
 * of every shard. The log key encrypts and authenticates all of it (snapshot_seal.h).
 *
 * Writing:
 * 1. snapshot_writer_open creates FILE.part and locks it. If a killed save has left that file
 *    behind, the writer starts it again.
 * 2. For each shard, call snapshot_writer_shard, then snapshot_writer_data with its pages in order.
 *    A missing shard has no pages. An unfinished shard can be taken back.
 * 3. snapshot_writer_finish ends the file, syncs it, and reads everything again.
 * 4. snapshot_writer_publish gives the file its name.
 *
 * Reading: snapshot_file_read passes the head, the shards and the pages to a visitor as they come.
 * The visitor sees authentic frames only, but they are all frames only if snapshot_file_read
 * returns OK. Only one frame is in memory at a time.
 *
 * Failures: EXISTS (nothing is overwritten), NO_SPACE and other statuses of the disk, CORRUPT for
 * any bytes that differ from what was written, NO_KEY, VERSION for a newer file, MALFORMED for
 * pages out of order, INVALID, NO_MEMORY. */
#ifndef MQ_CTL_SETUP_SNAPSHOT_FILE_H
#define MQ_CTL_SETUP_SNAPSHOT_FILE_H

#include <stdbool.h>

#include "base/buffer.h"
#include "base/error.h"
#include "proto/seal.h"
#include "proto/snapshot.pb-c.h"

#define SNAPSHOT_VERSION 1u

struct snapshot_visitor { /* each may be NULL; any status but OK ends the reading with it */
    enum status (*head)(void *arg, const Mq__SnapshotFileHead *head);
    enum status (*shard)(void *arg, const Mq__SnapshotFileShard *shard);
    enum status (*data)(void *arg, uint64_t offset, struct bytes data, bool last);
    void *arg;
};

struct snapshot_writer;
/* The first of the keys seals the file. They are borrowed for the call. */
enum status snapshot_writer_open(const char *path, const struct seal *keys,
                                 const Mq__SnapshotFileHead *head, struct snapshot_writer **out_w,
                                 struct error *e);
/* From now on, a shard fails with NO_SPACE if it would leave less than this free on the disk. */
void snapshot_writer_keep_free(struct snapshot_writer *w, uint64_t bytes);
/* Fails with MALFORMED, and writes nothing, if snapshot_file_read would refuse this shard. */
enum status snapshot_writer_shard(struct snapshot_writer *w, const Mq__SnapshotFileShard *shard,
                                  struct error *e);
/* `data` is the frame's own payload. The pieces follow each other without a gap, and the last one
 * ends the shard. */
enum status snapshot_writer_data(struct snapshot_writer *w, uint64_t offset, struct bytes data,
                                 bool last, struct error *e);
/* Takes the shard back that has begun and not ended. Fails with the errors of the disk. */
enum status snapshot_writer_undo(struct snapshot_writer *w, struct error *e);
/* The visitor sees what the disk gives back. */
enum status snapshot_writer_finish(struct snapshot_writer *w, const struct snapshot_visitor *v,
                                   struct error *e);
/* `path` may differ from that of snapshot_writer_open, in the same directory. */
enum status snapshot_writer_publish(struct snapshot_writer *w, const char *path, struct error *e);
/* Removes the file if it is not published. NULL is ok. */
void snapshot_writer_free(struct snapshot_writer *w);

/* The id of the key that the file claims to need. CORRUPT: it is no snapshot. */
enum status snapshot_file_key_id(const char *path, uint64_t *out_id, struct error *e);
enum status snapshot_file_read(const char *path, const struct seal *keys,
                               const struct snapshot_visitor *v, struct error *e);

#endif
