/* A growing log file, line by line, across rotation, truncation and restarts of the feed.
 *
 *   log_file_open(position of last time, or "") -> log_file_read() now and then ->
 *   log_file_position()
 *
 * Without a position the reader begins at the end of the file. With one it goes on there, also when
 * the file has been rotated meanwhile (log_rotated.h knows the names; copytruncate leaves a copy
 * that begins as the file did). Then it reads the files that were rotated later, in the order of
 * their last change. If it finds the position nowhere, it begins at the start of the present file.
 * `gaps` counts that, and each file that was compressed before it was read: lines may have been
 * missed.
 *
 * Rotation: the reader reads the old file to its end, and for LOG_FILE_GRACE_MS more, because its
 * writer may not know yet; then the next one. Truncation (copytruncate): the reader begins at the
 * start. It misses what was written between its last look and the truncation. That counts as a gap
 * only when the look is over LOG_FILE_GRACE_MS ago, or had not come to the end. The reader waits
 * for a file that is not there, and skips lines over LOG_FILE_LINE_MAX. */
#ifndef MQ_MAILHOST_QUEUE_LOG_FILE_H
#define MQ_MAILHOST_QUEUE_LOG_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

#define LOG_FILE_LINE_MAX     8192u
#define LOG_FILE_READ_MAX     (64u * 1024u) /* bytes of one log_file_read() */
#define LOG_FILE_GRACE_MS     3000u
#define LOG_FILE_HEAD_MAX     256u /* so many first bytes identify a file, with its inode */
#define LOG_FILE_POSITION_MAX 120u

struct log_file {
    const char *path;       /* borrowed */
    int fd;                 /* -1: not open */
    uint64_t inode, offset; /* offset: behind the last line handed out */
    uint64_t rotated_ms;    /* since when another file has the name; 0 = it is this one */
    uint64_t looked_ms;     /* the last look */
    bool behind;            /* the file had more than the last look has read */
    bool skipping;          /* inside a line that is too long */
    uint64_t gaps, lines_skipped;
    size_t at, end; /* of buffer: read, not handed out */
    char buffer[LOG_FILE_READ_MAX];
};

/* OK also when there is no file yet. It fails with the status of errno, such as PERMISSION or
 * IO. */
enum status log_file_open(struct log_file *f, const char *path, const char *position);
void log_file_close(struct log_file *f);
/* Goes back to an earlier position. An empty one is of a time when there was no file. If its file
 * cannot be opened now, the reader waits for it. */
void log_file_again(struct log_file *f, const char *position);
/* Hands out whole lines (borrowed, without their end) until `line` returns false or there are no
 * more for now. It fails with the status of errno, such as PERMISSION or IO. */
enum status log_file_read(struct log_file *f, uint64_t now_ms,
                          bool (*line)(void *arg, const char *data, size_t size), void *arg);
/* The position as a text; empty while nothing is open. */
void log_file_position(const struct log_file *f, char out[LOG_FILE_POSITION_MAX]);

#endif
