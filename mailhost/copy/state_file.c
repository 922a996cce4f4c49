/* All paths are relative to the open directory: the feed may have no right to walk there. */
#include "mailhost/copy/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/list.h"
#include "base/must.h"

#define SUM_SIZE   9u /* eight digits and a blank */
#define SPARE_SIZE (64u * 1024u)

static void checksum(const char *text, char out[SUM_SIZE + 1])
{
    snprintf(out, SUM_SIZE + 1, "%08" PRIx32 " ",
             (uint32_t)hash_bytes(HASH_START, text, strlen(text)));
}

/* ---- the start ---- */

enum status state_file_open(const char *path, const char *user, int *out_directory, struct error *e)
{
    const struct passwd *p = geteuid() == 0 ? getpwnam(user) : NULL;
    bool made = mkdir(path, 0700) == 0;
    int fd = made || errno == EEXIST ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    /* Only a new directory changes its owner: a wrong setting must not give away /etc. */
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0 &&
        (!made || p == NULL || fchown(fd, p->pw_uid, p->pw_gid) == 0)) {
        *out_directory = fd;
        return OK;
    }
    int why = errno;
    if (fd >= 0) {
        close(fd);
    }
    return error_set(e, why == EWOULDBLOCK ? STATUS_BUSY : status_from_errno(why),
                     "[feed] state_directory: cannot use %s: %s", path,
                     why == EWOULDBLOCK ? "another mailfeed uses it" : strerror(why));
}

static bool is_whole(char *line)
{
    char sum[SUM_SIZE + 1];
    size_t n = strlen(line);
    if (n <= SUM_SIZE || line[n - 1] != '\n') {
        return false;
    }
    line[n - 1] = '\0';
    checksum(line + SUM_SIZE, sum);
    return memcmp(line, sum, SUM_SIZE) == 0;
}

enum status state_file_read(struct state_file *f, bool (*take)(struct state_file *f, char *line))
{
    char line[SUM_SIZE + STATE_LINE_MAX + 1];
    if (f->directory < 0) {
        return OK;
    }
    int fd = openat(f->directory, f->name, O_RDONLY | O_CLOEXEC);
    FILE *in = fd >= 0 ? fdopen(fd, "r") : NULL;
    if (in == NULL) {
        enum status s = errno == ENOENT ? OK : status_from_errno(errno);
        if (fd >= 0) {
            close(fd);
        }
        return s;
    }
    bool cut = false, damaged = false, first = true;
    while (!damaged && fgets(line, sizeof(line), in) != NULL) {
        bool whole = is_whole(line);
        damaged = whole ? cut || !take(f, line + SUM_SIZE) : first; /* no crash cuts the first */
        cut = !whole;
        first = false;
    }
    enum status s = ferror(in) ? STATUS_IO : damaged ? STATUS_CORRUPT : OK;
    fclose(in);
    return s;
}

/* ---- writing ---- */

uint64_t state_file_add(struct state_file *f, const char *format, ...)
{
    char text[STATE_LINE_MAX], sum[SUM_SIZE + 1];
    va_list args;
    if (f->directory < 0) {
        return 0;
    }
    va_start(args, format);
    int n = vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    must(n > 0 && (size_t)n < sizeof(text));
    checksum(text, sum);
    text[n] = '\n';
    if (buffer_append(&f->waiting, sum, SUM_SIZE) != OK ||
        buffer_append(&f->waiting, text, (size_t)n + 1) != OK) {
        f->lacks_line = true;
    }
    return ++f->added;
}

static bool write_all(int fd, const struct buffer *b)
{
    for (size_t at = 0; at < b->size;) {
        ssize_t n = write(fd, b->data + at, b->size - at);
        if (n < 0 && errno != EINTR) {
            return false;
        }
        at += n > 0 ? (size_t)n : 0;
    }
    return true;
}

/* Runs in a thread. */
static void on_work(uv_work_t *w)
{
    struct state_file *f = container_of(w, struct state_file, work);
    int dir = f->directory;
    char fresh[32];
    snprintf(fresh, sizeof(fresh), "%s.new", f->name);
    int fd = openat(dir, f->replaces ? fresh : f->name,
                    O_WRONLY | O_CLOEXEC | (f->replaces ? O_CREAT | O_TRUNC : O_APPEND), 0600);
    bool done = fd >= 0 && write_all(fd, &f->written) && fdatasync(fd) == 0 &&
                (!f->replaces || (renameat(dir, fresh, dir, f->name) == 0 && fsync(dir) == 0));
    f->error = done ? 0 : errno;
    if (fd >= 0) {
        close(fd);
    }
}

/* A sync that has failed may have dropped pages, so the next write replaces the file. */
static void on_written(uv_work_t *w, int canceled)
{
    struct state_file *f = container_of(w, struct state_file, work);
    f->writes = false;
    if (canceled != 0 || f->error != 0) {
        f->failed = canceled != 0 ? STATUS_CANCELED : status_from_errno(f->error);
        f->again_ms = uv_now(w->loop) + STATE_AGAIN_MS;
    } else {
        f->failed = OK;
        f->synced = f->written_lines;
        f->size = (f->replaces ? 0 : f->size) + f->written.size;
        f->size_max = f->replaces ? 2 * f->size + SPARE_SIZE : f->size_max;
    }
    buffer_deinit(&f->written);
}

void state_file_turn(struct state_file *f, uv_loop_t *loop)
{
    if (f->writes || f->synced == f->added || uv_now(loop) < f->again_ms) {
        return;
    }
    f->replaces = f->failed != OK || f->lacks_line || f->size >= f->size_max;
    if (f->replaces) {
        f->lacks_line = false;
        buffer_clear(&f->waiting);
        f->add_all(f);
    }
    if (f->lacks_line) {
        f->failed = STATUS_NO_MEMORY;
        f->again_ms = uv_now(loop) + STATE_AGAIN_MS;
        return;
    }
    f->written = f->waiting;
    f->waiting = (struct buffer){0};
    f->written_lines = f->added;
    f->writes = true;
    must(uv_queue_work(loop, &f->work, on_work, on_written) == 0);
}

void state_file_deinit(struct state_file *f)
{
    buffer_deinit(&f->waiting);
}
