/* The counter lies in the top control directory, beside a file COUNTER that repeats its value. */
#include "mailhost/helper/uidvalidity.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define COUNTER    "dovecot-uidvalidity"
#define HEX_DIGITS 8u
#define LEVELS_MAX 3 /* below the top, as in mailboxes/INBOX/dbox-Mails */

uint32_t uidvalidity_plan(uint64_t now_s, uint32_t known, uint64_t generation)
{
    uint64_t highest = known > now_s && known - now_s <= UIDVALIDITY_AHEAD_S_MAX ? known : now_s;
    return (uint32_t)(highest + generation % 1024 * UIDVALIDITY_ROOM);
}

static bool is_counter(int top, const char *name)
{
    struct stat st;
    const size_t prefix = strlen(COUNTER ".");
    return strlen(name) == prefix + HEX_DIGITS && strncmp(name, COUNTER ".", prefix) == 0 &&
           strspn(name + prefix, "0123456789abcdef") == HEX_DIGITS &&
           fstatat(top, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
           st.st_size == 0;
}

/* A race in Dovecot can leave several counters, and Dovecot may go on with any of them. */
static bool raise_counters(const char *top, uint32_t floor)
{
    char raised[sizeof(COUNTER ".") + HEX_DIGITS];
    const struct dirent *e;
    int failure = 0;
    bool found = false;
    DIR *d = opendir(top);
    if (d == NULL) {
        return false;
    }
    snprintf(raised, sizeof(raised), COUNTER ".%08" PRIx32, floor);
    while ((e = readdir(d)) != NULL) {
        if (is_counter(dirfd(d), e->d_name)) {
            found = true;
            if (strcmp(e->d_name, raised) < 0 &&
                renameat(dirfd(d), e->d_name, dirfd(d), raised) != 0) {
                failure = errno;
            }
        }
    }
    closedir(d);
    errno = found ? failure : ENOENT;
    return errno == 0;
}

bool uidvalidity_raise(const char *control, uint32_t floor)
{
    char path[PATH_MAX];
    struct stat st;
    size_t n = control[0] == '/' ? strlen(control) : 0;
    if (n + sizeof("/" COUNTER) > sizeof(path)) {
        errno = ENAMETOOLONG;
        return false;
    }
    for (int level = 0; level <= LEVELS_MAX && n > 0; level++) {
        snprintf(path, sizeof(path), "%.*s/" COUNTER, (int)n, control);
        if (lstat(path, &st) == 0) { /* access() would ignore setfsuid() */
            path[n] = '\0';
            return raise_counters(path, floor);
        }
        if (errno != ENOENT && errno != ENOTDIR) {
            return false;
        }
        n = (size_t)((const char *)memrchr(control, '/', n) - control);
    }
    errno = ENOENT;
    return false;
}
