/* The file is a checksum, and then for each user a struct row, the name with its NUL, and the
 * state. Only this host reads it, so the numbers have its byte order. */
#include "mailhost/resume.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/hash.h"
#include "base/log_line.h"

#define NAME     "resume"
#define NEW_NAME "resume.new"
#define SUM_SIZE sizeof(uint64_t)

struct row {
    uint64_t digest;
    uint16_t name_size;
    uint16_t third; /* 1: the digest also holds for the third store */
    uint32_t state_size;
};

/* The checksum also covers the cluster, the stores and the namespaces. So a change of these makes
 * the file invalid. */
static uint64_t checksum(const struct feed_config *c, const struct buffer *file)
{
    uint64_t seed = hash_bytes(HASH_START, &c->cluster, sizeof(c->cluster));
    for (const struct copy_target *t = c->copies; t < c->copies + COPIES; t++) {
        seed = hash_bytes(seed, t->store, strlen(t->store) + 1);
    }
    for (unsigned i = 0; i < c->copy_namespaces.n; i++) {
        const char *prefix = c->copy_namespaces.items[i];
        seed = hash_bytes(seed, prefix, strlen(prefix) + 1);
    }
    return XXH3_64bits_withSeed(file->data + SUM_SIZE, file->size - SUM_SIZE, seed);
}

/* ---- reading ---- */

/* Reads the file, and removes it from the disk. */
static bool take_file(int directory, struct buffer *out)
{
    struct stat st;
    int fd = openat(directory, NAME, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    bool whole = fstat(fd, &st) == 0 && (size_t)st.st_size >= SUM_SIZE &&
                 buffer_reserve(out, (size_t)st.st_size, NULL) == OK &&
                 read(fd, out->data, (size_t)st.st_size) == st.st_size;
    out->size = whole ? (size_t)st.st_size : 0;
    close(fd);
    return unlinkat(directory, NAME, 0) == 0 && fsync(directory) == 0 && whole;
}

/* Returns how many users have got a digest. */
static uint32_t take_rows(const struct buffer *file, struct roster *roster)
{
    uint32_t users = 0;
    struct row row;
    for (size_t at = SUM_SIZE; file->size - at >= sizeof(row);) {
        memcpy(&row, file->data + at, sizeof(row));
        const char *name = (const char *)file->data + at + sizeof(row);
        at += sizeof(row) + (uint64_t)row.name_size + row.state_size;
        if (at > file->size || row.name_size == 0 || name[row.name_size - 1] != '\0') {
            break;
        }
        struct feed_user *u = roster_find(roster, name);
        if (u != NULL) {
            u->resumes = row.digest;
            u->resumes_third = row.third != 0;
            users++;
        }
        if (u != NULL && row.state_size > 0) {
            (void)buffer_append(&u->copy[COPY_PARTNER].dsync, name + row.name_size, row.state_size);
        }
    }
    return users;
}

void resume_read(struct resume *r, const struct feed_config *c, struct roster *roster)
{
    struct buffer file = {0};
    r->read = true;
    if (c->state_directory[0] == '\0') {
        return;
    }
    bool valid = take_file(c->state, &file) && get_le64(file.data) == checksum(c, &file);
    if (c->copies[COPY_PARTNER].store[0] != '\0') {
        log_info("event=copy.resumes users=%u then=\"each other user gets a run\"",
                 valid ? take_rows(&file, roster) : 0);
    }
    buffer_deinit(&file);
    resume_write(r, c, roster, false);
}

/* ---- writing ---- */

struct writing {
    struct buffer file;
    enum status status;
    bool last;
};

static void add(struct writing *w, const void *data, size_t size)
{
    w->status = w->status == OK && size > 0 ? buffer_append(&w->file, data, size) : w->status;
}

static bool is_untouched(const struct copy_user *u)
{
    return u->state == COPY_IDLE && u->copied_ms == 0;
}

/* A visit tells the copier about its reports only when it ends. */
static void add_user(void *arg, struct feed_user *u)
{
    struct writing *w = arg;
    const struct copy_user *third = &u->copy[COPY_THIRD];
    bool untouched = u->resumes != 0 && is_untouched(&u->copy[COPY_PARTNER]);
    bool copied =
        u->resumes == 0 && u->state != USER_RUNNING && schedule_is_copied(&u->copy[COPY_PARTNER]);
    struct row row = {
        .digest = untouched ? u->resumes
                  : copied  ? roster_digest(u)
                            : 0,
        .name_size = (uint16_t)(strlen(u->name) + 1),
        .third = untouched ? u->resumes_third && is_untouched(third) : schedule_is_copied(third),
        .state_size = w->last ? (uint32_t)u->copy[COPY_PARTNER].dsync.size : 0};
    u->in_resume_file = row.digest != 0;
    if (u->in_resume_file) {
        add(w, &row, sizeof(row));
        add(w, u->name, row.name_size);
        add(w, u->copy[COPY_PARTNER].dsync.data, row.state_size);
    }
}

static enum status replace_file(int directory, const struct buffer *file)
{
    int fd = openat(directory, NEW_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) {
        return status_from_errno(errno);
    }
    errno = ENOSPC; /* of a short write */
    enum status s = write(fd, file->data, file->size) == (ssize_t)file->size &&
                            renameat(directory, NEW_NAME, directory, NAME) == 0
                        ? OK
                        : status_from_errno(errno);
    close(fd);
    return s;
}

void resume_write(struct resume *r, const struct feed_config *c, struct roster *roster, bool last)
{
    struct writing w = {.last = last};
    if (!r->read || c->state_directory[0] == '\0' || c->copies[COPY_PARTNER].store[0] == '\0') {
        return;
    }
    add(&w, &(uint64_t){0}, SUM_SIZE);
    roster_each(roster, add_user, &w);
    uint64_t sum = w.status == OK ? checksum(c, &w.file) : 0;
    if (w.status == OK && sum != r->written) {
        put_le64(w.file.data, sum);
        w.status = replace_file(c->state, &w.file);
    }
    if (w.status != OK && !r->failed) {
        log_warn("event=copy.resume_failed why=\"%s\" then=\"a restart costs more runs\"",
                 status_text(w.status));
    }
    r->failed = w.status != OK;
    if (r->failed) {
        (void)unlinkat(c->state, NAME, 0); /* it may name a user who was withdrawn */
    }
    r->written = r->failed ? 0 : sum;
    buffer_deinit(&w.file);
}

void resume_withdraw(struct resume *r, const struct feed_config *c, struct roster *roster,
                     const struct feed_user *u)
{
    if (u->in_resume_file) {
        resume_write(r, c, roster, false);
        (void)fsync(c->state); /* a new file that a power loss has cut fails its checksum */
    }
}
