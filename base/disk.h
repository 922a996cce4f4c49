/* File operations as a table, so that a test can lose, tear and fail them (tests/lib/crash_disk.h).
 *
 * All calls block, so only job threads make them, never the loop. Paths are absolute. Each sync
 * names its call site ("log.batch", "checkpoint.side_file"). The crash tests leave out the syncs of
 * one site at a time, and must then find lost data.
 *
 * Each disk_ function fails with the status of its errno (status_from_errno()), such as NOT_FOUND,
 * EXISTS, PERMISSION, NO_SPACE, NO_MEMORY or IO. After a failed sync the caller must end the
 * process (see raft/log.h). A call that needs a descriptor waits up to 5 s for one, then fails with
 * NO_FILES. */
#ifndef MQ_BASE_DISK_H
#define MQ_BASE_DISK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

struct disk;

struct disk_file; /* an open file; owned by the caller until disk_close */

enum disk_open_flags {
    DISK_READ = 1,
    DISK_WRITE = 2,
    DISK_CREATE = 4,    /* mode 0600 */
    DISK_EXCLUSIVE = 8, /* with CREATE: must not exist */
};

struct disk_ops {
    enum status (*open)(struct disk *d, const char *path, int flags, struct disk_file **out_file);
    void (*close)(struct disk *d, struct disk_file *f);
    /* Reads up to size bytes; *out_size < size only at the end of the file. */
    enum status (*read)(struct disk *d, struct disk_file *f, void *data, size_t size, uint64_t at,
                        size_t *out_size);
    /* Writes all or fails. */
    enum status (*write)(struct disk *d, struct disk_file *f, const void *data, size_t size,
                         uint64_t at);
    enum status (*truncate)(struct disk *d, struct disk_file *f, uint64_t size);
    enum status (*size)(struct disk *d, struct disk_file *f, uint64_t *out_size);
    /* Takes disk space for the bytes from `at` to `end` (at < end), so that later writes there need
     * none. The size of the file stays as it is. NO_SPACE: there is not enough for all of them.
     * UNSUPPORTED: the file system can't do it, or this pointer is NULL. */
    enum status (*reserve)(struct disk *d, struct disk_file *f, uint64_t at, uint64_t end);
    /* fdatasync: makes the data durable, and the size if it changed. */
    enum status (*sync)(struct disk *d, struct disk_file *f, const char *site);
    enum status (*sync_dir)(struct disk *d, const char *path, const char *site);
    enum status (*rename)(struct disk *d, const char *from, const char *to);
    enum status (*remove)(struct disk *d, const char *path); /* a file or an empty directory */
    enum status (*make_dir)(struct disk *d,
                            const char *path); /* mode 0700; EXISTS if it is there */
    /* Calls each(name) for every entry except "." and "..", in any order. */
    enum status (*list)(struct disk *d, const char *path, void (*each)(void *arg, const char *name),
                        void *arg);
    /* Free bytes that this user may use, on the file system of path. */
    enum status (*free_bytes)(struct disk *d, const char *path, uint64_t *out_bytes);
};

struct disk {
    const struct disk_ops *ops;
};

/* The real disk. */
extern struct disk disk_posix;

static inline enum status disk_open(struct disk *d, const char *path, int flags,
                                    struct disk_file **out)
{
    return d->ops->open(d, path, flags, out);
}
static inline void disk_close(struct disk *d, struct disk_file *f)
{
    d->ops->close(d, f);
}
static inline enum status disk_read(struct disk *d, struct disk_file *f, void *data, size_t size,
                                    uint64_t at, size_t *out_size)
{
    return d->ops->read(d, f, data, size, at, out_size);
}
static inline enum status disk_write(struct disk *d, struct disk_file *f, const void *data,
                                     size_t size, uint64_t at)
{
    return d->ops->write(d, f, data, size, at);
}
static inline enum status disk_truncate(struct disk *d, struct disk_file *f, uint64_t size)
{
    return d->ops->truncate(d, f, size);
}
static inline enum status disk_size(struct disk *d, struct disk_file *f, uint64_t *out_size)
{
    return d->ops->size(d, f, out_size);
}
static inline enum status disk_reserve(struct disk *d, struct disk_file *f, uint64_t at,
                                       uint64_t end)
{
    return d->ops->reserve == NULL ? STATUS_UNSUPPORTED : d->ops->reserve(d, f, at, end);
}
static inline enum status disk_sync(struct disk *d, struct disk_file *f, const char *site)
{
    return d->ops->sync(d, f, site);
}
static inline enum status disk_sync_dir(struct disk *d, const char *path, const char *site)
{
    return d->ops->sync_dir(d, path, site);
}
static inline enum status disk_rename(struct disk *d, const char *from, const char *to)
{
    return d->ops->rename(d, from, to);
}
static inline enum status disk_remove(struct disk *d, const char *path)
{
    return d->ops->remove(d, path);
}
static inline enum status disk_make_dir(struct disk *d, const char *path)
{
    return d->ops->make_dir(d, path);
}
static inline enum status disk_list(struct disk *d, const char *path,
                                    void (*each)(void *, const char *), void *arg)
{
    return d->ops->list(d, path, each, arg);
}
static inline enum status disk_free_bytes(struct disk *d, const char *path, uint64_t *out_bytes)
{
    return d->ops->free_bytes(d, path, out_bytes);
}

/* Small files, read and written whole. TOO_BIG: the file to read, or a path, is too long. */
#define DISK_SMALL_FILE_MAX (1024 * 1024)
/* Allocates *out_data, which the caller frees. A NUL follows the data and is not counted. */
enum status disk_read_file(struct disk *d, const char *path, uint8_t **out_data, size_t *out_size);
/* Replaces a file in one step: afterwards either the old or the new content is there, whole. Writes
 * a temporary file, syncs it (site), renames it, and syncs the directory (site_dir). With site_dir
 * NULL the caller syncs the directory later. */
enum status disk_replace_file(struct disk *d, const char *dir, const char *name, const void *data,
                              size_t size, const char *site, const char *site_dir);

#endif
