/* Snapshots of a db: the raw pages of its newest durable checkpoint, and their installation as a
 * new environment.
 *
 * Source (snapshot thread): snapshot_open() shares the pin of the checkpoint -> snapshot_read() at
 * any offset, with pread and never through the map -> snapshot_close(). The first two pages are
 * made here: both have the meta page of the checkpoint. A snapshot that stands still while the file
 * grows by a stated amount loses its pin. Then snapshot_read() returns CANCELED, and the reader
 * begins again with a newer checkpoint.
 *
 * Target (snapshot thread): install_begin() makes the new directory -> install_write() in order ->
 * install_commit() checks the pages, writes the two meta pages, syncs, compares the digest, and
 * writes the side file. Until then the meta pages exist only in memory, so nothing can open an
 * unfinished environment. Nothing is renamed; the next start removes environments that the log does
 * not name.
 *
 * Each function may also fail with NO_MEMORY, or as the disk does (NO_SPACE, IO; base/disk.h). */
#ifndef MQ_STORAGE_SNAPSHOT_H
#define MQ_STORAGE_SNAPSHOT_H

#include "storage/checkpoint.h"
#include "storage/env.h"
#include "storage/db.h"

#define SNAPSHOT_PIECE_BYTES (256u * 1024u)

struct snapshot;
/* NOT_FOUND when the durable checkpoint is below min_index. */
enum status snapshot_open(struct db *s, uint64_t min_index, struct snapshot **out_snapshot,
                          struct checkpoint_descriptor *out_d);
/* *out_size < size only at the end. CANCELED: the pin is gone. INVALID: a bad offset. */
enum status snapshot_read(struct snapshot *c, uint64_t offset, uint8_t *data, size_t size,
                          size_t *out_size);
/* Checks all pages; CANCELED as above. The visit's go_on() must call snapshot_canceled(), because a
 * snapshot that stands still loses its pin. CORRUPT: a page is damaged. */
enum status snapshot_check(struct snapshot *c, const struct env_pages_visit *visit);
/* True when the snapshot has lost its pin. The question also shows that the snapshot goes on. */
bool snapshot_canceled(struct snapshot *c);
/* NULL is ok. */
void snapshot_close(struct snapshot *c);

struct install;
/* o->directory is the directory of the new environment. d is the source's description; a reference
 * to its configuration is taken. size: bytes of the snapshot. Errors: INVALID, or VERSION for a
 * later feature level. */
enum status install_begin(const struct db_options *o, const struct uuid *environment,
                          const struct checkpoint_descriptor *d, uint64_t size,
                          struct install **out_i);
/* Pieces must come in order; INVALID unless offset is where the last one ended. */
enum status install_write(struct install *i, uint64_t offset, const uint8_t *data, size_t size);
/* Frees i. CORRUPT when the pages are not the state that the descriptor names; the directory is
 * then removed. INVALID: it ended early. */
enum status install_commit(struct install *i, struct error *e);
/* Frees i and removes the directory. NULL is ok. */
void install_abort(struct install *i);
/* Removes the directory of an environment, with our files in it. */
enum status install_remove(struct disk *disk, const char *directory);

#endif
