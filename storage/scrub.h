/* Checks all pages of a db without LMDB. It reads them with pread, on any thread, and any
 * content ends with a status.
 *
 * scrub_before_open() runs once in the life of a process, before LMDB maps the file. Usually it
 * only looks at the directory twice. It reads all pages if the last process ended with a fault in
 * this environment (env_fault.h), if the file is shorter than its checkpoint, or if the caller
 * wants it.
 *
 * scrub_run() checks the newest durable checkpoint, pinned as for a snapshot: its structure, and
 * the digest of all pairs. Apply and readers go on meanwhile. If the pin holds back too many pages,
 * it is taken away, and the answer is CANCELED. */
#ifndef MQ_STORAGE_SCRUB_H
#define MQ_STORAGE_SCRUB_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/status.h"
#include "storage/db.h"

/* go_on() is called every few pages. Any status but OK ends the scrub with that status. */
struct scrub_owner {
    enum status (*go_on)(void *arg);
    void *arg;
};

/* look: read all pages in any case. CORRUPT: LMDB must not read this file. Anything that can't be
 * judged here is left to db_open(). */
enum status scrub_before_open(const struct db_options *o, bool look,
                              const struct scrub_owner *owner, struct error *e);

/* Appends an encoded mq.QueryResult to out, as the answer to a QueryDigest with `recompute`.
 * CORRUPT: the pages are damaged. *out_whole: the pages are good, and their pairs have the right
 * digest. Also CANCELED, NOT_FOUND, NO_MEMORY, or a failure of the disk. */
enum status scrub_run(struct db *s, const struct scrub_owner *owner, struct buffer *out,
                      bool *out_whole);

#endif
