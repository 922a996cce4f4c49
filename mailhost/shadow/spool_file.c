#include "mailhost/shadow/spool_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#define LEVEL 3

static enum status give(struct block *b, size_t size, enum status s, struct block **out)
{
    if (s != OK) {
        block_unref(b);
        return s;
    }
    b->size = (uint32_t)size;
    *out = b;
    return OK;
}

enum status spool_file_pack(struct bytes raw, struct block **out)
{
    struct block *b = block_new(ZSTD_compressBound(raw.size));
    ZSTD_CCtx *z = ZSTD_createCCtx();
    size_t n = 0;
    if (b != NULL && z != NULL) {
        (void)ZSTD_CCtx_setParameter(z, ZSTD_c_compressionLevel, LEVEL);
        (void)ZSTD_CCtx_setParameter(z, ZSTD_c_checksumFlag, 1);
        n = ZSTD_compress2(z, b->data, b->size, raw.data, raw.size);
    }
    ZSTD_freeCCtx(z);
    return give(b, n, n == 0 || ZSTD_isError(n) ? STATUS_NO_MEMORY : OK, out);
}

uint32_t spool_file_raw_size(struct bytes packed)
{
    unsigned long long size = ZSTD_getFrameContentSize(packed.data, packed.size);
    return size <= SPOOL_FILE_MAX ? (uint32_t)size : 0;
}

enum status spool_file_unpack(struct bytes packed, struct block **out)
{
    struct block *b = block_new(spool_file_raw_size(packed));
    if (b == NULL) {
        return STATUS_NO_MEMORY;
    }
    size_t n = ZSTD_decompress(b->data, b->size, packed.data, packed.size);
    return give(b, n, n == 0 || n != b->size ? STATUS_CORRUPT : OK, out);
}

enum status spool_file_read(int fd, struct block **out)
{
    struct stat st;
    if (fd < 0) {
        return status_from_errno(errno);
    }
    enum status s = fstat(fd, &st) != 0           ? status_from_errno(errno)
                    : st.st_size > SPOOL_FILE_MAX ? STATUS_TOO_BIG
                                                  : OK;
    struct block *b = s == OK ? block_new((size_t)st.st_size) : NULL;
    s = s == OK && b == NULL ? STATUS_NO_MEMORY : s;
    size_t at = 0;
    for (ssize_t n = 1; s == OK && n != 0 && at<b->size; at += n> 0 ? (size_t)n : 0) {
        n = pread(fd, b->data + at, b->size - at, (off_t)at);
        s = n < 0 && errno != EINTR ? status_from_errno(errno) : OK;
    }
    close(fd);
    return give(b, at, s, out);
}

enum status spool_file_load(int directory, const char *name, struct block **out)
{
    struct block *packed = NULL;
    enum status s = spool_file_read(openat(directory, name, O_RDONLY | O_CLOEXEC), &packed);
    s = packed != NULL ? spool_file_unpack((struct bytes){packed->data, packed->size}, out) : s;
    block_unref(packed);
    return s;
}

enum status spool_file_write(int directory, const char *name, struct bytes packed)
{
    char fresh[NAME_MAX];
    snprintf(fresh, sizeof(fresh), "%s" SPOOL_FILE_FRESH, name);
    int fd = openat(directory, fresh, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool good = fd >= 0;
    for (size_t at = 0; good && at < packed.size;) {
        ssize_t n = write(fd, packed.data + at, packed.size - at);
        good = n >= 0 || errno == EINTR;
        at += n > 0 ? (size_t)n : 0;
    }
    good = good && fdatasync(fd) == 0 && renameat(directory, fresh, directory, name) == 0 &&
           fsync(directory) == 0;
    enum status s = good ? OK : status_from_errno(errno);
    if (fd >= 0) {
        close(fd);
    }
    if (!good) {
        (void)unlinkat(directory, fresh, 0);
        (void)unlinkat(directory, name, 0);
    }
    return s;
}
