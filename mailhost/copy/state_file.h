/* A file in the state directory of the feed: lines of text, each with a checksum. A handle; its
 * owner says what the lines mean. A later line overrides an earlier one.
 *
 *   state_file_open -> state_file_read, once -> state_file_add ... -> state_file_turn -> `synced`
 *
 * A thread appends and syncs all lines that wait, so many changes cost one sync. The file is
 * replaced as a whole after the start, after a failure, and when it has grown to twice its size. A
 * crash may cut off the last lines, which were not synced. Any other damage stops the start. */
#ifndef MQ_MAILHOST_COPY_STATE_FILE_H
#define MQ_MAILHOST_COPY_STATE_FILE_H

#include <uv.h>

#include "base/buffer.h"
#include "base/error.h"

#define STATE_LINE_MAX 1024u
#define STATE_AGAIN_MS 5000u /* after a failure */

struct state_file {
    /* Set by the owner before. */
    int directory; /* borrowed; -1: nothing is kept, and each line counts as synced */
    const char *name;
    void (*add_all)(struct state_file *f); /* adds the lines of a whole new file */
    uint64_t added, synced;                /* lines since the start */
    enum status failed;                    /* of the last write */
    uint64_t again_ms;
    uint64_t size, size_max; /* of the file; at size_max it is replaced */
    struct buffer waiting;
    bool lacks_line; /* a line was lost for lack of memory */
    /* The thread has these while `writes` is true. */
    bool writes, replaces;
    uv_work_t work;
    struct buffer written;
    uint64_t written_lines;
    int error;
};

/* Makes the directory if it is missing, and locks it. Root gives it to `user`, so this must be
 * called before the feed gives up its rights. BUSY: another feed has it. */
enum status state_file_open(const char *path, const char *user, int *out_directory,
                            struct error *e);
/* take() gets each line without its checksum, and returns false if it does not understand it.
 * CORRUPT, or the status of an errno. */
enum status state_file_read(struct state_file *f, bool (*take)(struct state_file *f, char *line));
/* Returns the number that `synced` reaches when this line is on the disk. */
uint64_t state_file_add(struct state_file *f, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* To be called often: begins a write if one is due. */
void state_file_turn(struct state_file *f, uv_loop_t *loop);
/* After the loop has run out. */
void state_file_deinit(struct state_file *f);

#endif
