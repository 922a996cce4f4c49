/* What `snapshot restore` adds to `init`: the shards of the new cluster begin with the states of a
 * saved file (node/data/seed.h). They keep their numbers, because the directory names them so.
 * Their epochs rise, so that no new lease or session is taken for an old one. */
#ifndef MQ_CTL_SETUP_RESTORE_H
#define MQ_CTL_SETUP_RESTORE_H

#include "base/buffer.h"
#include "base/error.h"

/* Both fail as snapshot_file_read does, or with INVALID, NO_MEMORY or an error of the disk. */
/* Checks the whole file, and gives the shards of `layout`, an encoded layout, their seeds. */
enum status restore_plan(const char *file, struct buffer *layout, struct error *e);
/* Writes the pages of each shard into dir/NODE, for each node that keeps its state. */
enum status restore_write(const char *file, const struct buffer *encoded, const char *dir,
                          struct error *e);

#endif
