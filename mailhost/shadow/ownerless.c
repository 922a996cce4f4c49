#include "mailhost/shadow/ownerless.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mailhost/shadow/shadow.h"
#include "mailhost/shadow/spool_file.h"

enum status ownerless_write(int state, const char *id, size_t n, const char *address,
                            struct bytes text)
{
    char name[QUEUE_ID_SIZE + 32], line[SHADOW_ADDRESS_SIZE + 32];
    struct buffer all = {0};
    bool exists = (mkdirat(state, OWNERLESS, 0700) == 0 || errno == EEXIST) && fsync(state) == 0;
    int directory = exists ? openat(state, OWNERLESS, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (directory < 0) {
        return status_from_errno(errno);
    }
    snprintf(name, sizeof(name), "%s-%zu.eml", id, n);
    int size = snprintf(line, sizeof(line), "Delivered-To: %s\r\n", address);
    enum status s = buffer_append(&all, line, (size_t)size);
    s = s == OK ? buffer_append(&all, text.data, text.size) : s;
    s = s == OK ? spool_file_write(directory, name, (struct bytes){all.data, all.size}) : s;
    buffer_deinit(&all);
    close(directory);
    return s;
}

static int is_message(const struct dirent *e)
{
    return fnmatch("*.eml", e->d_name, 0) == 0;
}

enum status ownerless_count(int state, uint64_t *out_n)
{
    struct dirent **all = NULL;
    int n = scandirat(state, OWNERLESS, &all, is_message, NULL);
    enum status s = n >= 0 || errno == ENOENT ? OK : status_from_errno(errno);
    for (int i = 0; i < n; i++) {
        free(all[i]);
    }
    free(all);
    *out_n = n > 0 ? (uint64_t)n : 0;
    return s;
}
