/* A small durable file of "key value" lines, with a check sum in the last line. Identity,
 * incarnation and known peers are such files. People may read them, but the node notices a change
 * by hand. A write replaces the whole file or nothing. */
#ifndef MQ_NODE_RECORD_FILE_H
#define MQ_NODE_RECORD_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/disk.h"
#include "base/error.h"

#define RECORD_FILE_BYTES_MAX 32768

struct record_file {
    char text[RECORD_FILE_BYTES_MAX]; /* lines, without the sum */
    uint32_t size;
    bool overflow;
};

void record_file_init(struct record_file *r);
/* A key has no blanks; neither key nor value has a newline. */
void record_file_put(struct record_file *r, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The n-th value of that key, copied. False: there is none, or it does not fit. */
bool record_file_find(const struct record_file *r, const char *key, unsigned n, char *out_value,
                      size_t size);
bool record_file_find_u64(const struct record_file *r, const char *key, unsigned n,
                          uint64_t *out_value);
/* NOT_FOUND, IO, CORRUPT (with what to do). Writing fails with TOO_BIG, NO_SPACE or IO. */
enum status record_file_read(struct disk *d, const char *path, struct record_file *out_r,
                             struct error *e);
enum status record_file_write(struct disk *d, const char *directory, const char *name,
                              const struct record_file *r, const char *site, const char *site_dir);

#endif
