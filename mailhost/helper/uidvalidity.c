/* The counter lies in the top control directory, beside a file COUNTER that repeats its value. */
#include "mailhost/helper/uidvalidity.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define COUNTER    "dovecot-uidvalidity"
#define HEX_DIGITS 8u
#define LEVELS_MAX 3 /* below the top, as in mailboxes/INBOX/dbox-Mails */

static bool is_old_counter(int top, const char *name, uint64_t now_s)
{
    struct stat st;
    const size_t prefix = strlen(COUNTER ".");
    return strlen(name) == prefix + HEX_DIGITS && strncmp(name, COUNTER ".", prefix) == 0 &&
           strspn(name + prefix, "0123456789abcdef") == HEX_DIGITS &&
           strtoull(name + prefix, NULL, 16) < now_s &&
           fstatat(top, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
           st.st_size == 0;
}

/* A race in Dovecot can leave several of them. */
static bool remove_old_counters(const char *top, uint64_t now_s)
{
    const struct dirent *e;
    int failure = 0;
    DIR *d = opendir(top);
    if (d == NULL) {
        return false;
    }
    while ((e = readdir(d)) != NULL) {
        if (is_old_counter(dirfd(d), e->d_name, now_s) && unlinkat(dirfd(d), e->d_name, 0) != 0) {
            failure = errno;
        }
    }
    closedir(d);
    errno = failure;
    return failure == 0;
}

bool uidvalidity_restart(const char *control, uint64_t now_s)
{
    char path[PATH_MAX];
    size_t n = strlen(control);
    if (control[0] != '/' || n + sizeof("/" COUNTER) > sizeof(path)) {
        errno = EINVAL;
        return false;
    }
    for (int level = 0; level <= LEVELS_MAX && n > 0; level++) {
        snprintf(path, sizeof(path), "%.*s/" COUNTER, (int)n, control);
        if (access(path, F_OK) == 0) {
            path[n] = '\0';
            return remove_old_counters(path, now_s);
        }
        if (errno != ENOENT) {
            return false;
        }
        n = (size_t)((const char *)memrchr(control, '/', n) - control);
    }
    return true;
}
