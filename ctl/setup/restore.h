/* What `snapshot restore` adds to `init`: the shards of the new cluster begin with the states of a
 * saved file (node/data/seed.h). They keep their numbers, because the directory names them so.
 * Their epochs rise, so that no new lease or session is taken for an old one. */
#ifndef MQ_CTL_SETUP_RESTORE_H
#define MQ_CTL_SETUP_RESTORE_H

#include <limits.h>

#include "base/buffer.h"
#include "base/error.h"
#include "ctl/output/screen.h"
#include "proto/revoked.h"
#include "proto/seal.h"

/* Both fail as snapshot_file_read does, or with INVALID, NO_MEMORY or an error of the disk. */
/* Checks the whole file, and gives the shards of `layout`, an encoded layout, their seeds. A shard
 * that the file lacks gets none, and begins empty. The screen, if any, gets the warnings of the
 * file. `revoked` gets the revocations of the file, and the layout gets all of them. */
enum status restore_plan(const char *file, const struct seal *keys, struct revoked *revoked,
                         struct buffer *layout, struct screen *screen, struct error *e);
/* Writes the pages of each shard into dir/NODE, for each node that keeps its state. The one
 * node of a recovered cluster gets them in `dir`. */
enum status restore_write(const char *file, const struct seal *keys, const struct buffer *encoded,
                          const char *dir, struct error *e);
const char *restore_seed_path(const char *dir, uint32_t shard, char out[PATH_MAX]);

#endif
