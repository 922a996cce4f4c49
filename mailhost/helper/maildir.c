/* The kernel renames a directory only over an empty one. So no message can get lost here. */
#include "mailhost/helper/maildir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define UIDLIST     "dovecot-uidlist"
#define UIDLIST_NEW UIDLIST ".mailquorum"
#define KEYWORDS    "dovecot-keywords"
#define DIRECTORY   (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

#define LOCK_PAUSE_MS 20u

enum { INBOX, INBOX_CONTROL, STAGED, STAGED_CONTROL, STAGED_NEW, STAGED_CUR, DIRECTORIES };

bool maildir_exists(const char *path)
{
    int fd = open(path, DIRECTORY);
    bool exists = faccessat(fd, "cur", F_OK, 0) == 0;
    close(fd);
    return exists;
}

static bool have_one_owner(const int fds[DIRECTORIES])
{
    struct stat st[DIRECTORIES];
    for (int i = 0; i < DIRECTORIES; i++) {
        if (fds[i] < 0 || fstat(fds[i], &st[i]) != 0) {
            return false;
        }
        if (st[i].st_uid != st[0].st_uid) {
            errno = EPERM;
            return false;
        }
    }
    return true;
}

/* Moves the messages of new/ into cur/, so that one rename can move all of them. */
static bool gather_in_cur(const int fds[DIRECTORIES])
{
    const struct dirent *e;
    DIR *d = fdopendir(dup(fds[STAGED_NEW]));
    if (d == NULL) {
        return false;
    }
    while ((e = readdir(d)) != NULL &&
           (e->d_name[0] == '.' ||
            renameat(fds[STAGED_NEW], e->d_name, fds[STAGED_CUR], e->d_name) == 0)) {
    }
    closedir(d);
    return e == NULL;
}

/* Dovecot holds this lock for a moment whenever somebody opens a changed folder. */
static int lock_uidlist(int control)
{
    for (unsigned waited_ms = 0;; waited_ms += LOCK_PAUSE_MS) {
        int lock = openat(control, UIDLIST ".lock", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
        if (lock >= 0 || errno != EEXIST || waited_ms >= MAILDIR_LOCK_MS) {
            return lock;
        }
        usleep(LOCK_PAUSE_MS * 1000);
    }
}

static bool cur_is_empty(int inbox)
{
    const struct dirent *e;
    DIR *d = fdopendir(openat(inbox, "cur", DIRECTORY | O_NOFOLLOW));
    if (d == NULL) {
        return false;
    }
    while ((e = readdir(d)) != NULL &&
           (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)) {
    }
    closedir(d);
    errno = ENOTEMPTY;
    return e == NULL;
}

/* The list also has the GUID of the INBOX, so it must never be missing. */
static bool write_uidlist(int control, const char *text)
{
    struct stat st;
    unlinkat(control, UIDLIST_NEW, 0);
    int fd = openat(control, UIDLIST_NEW, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return false;
    }
    bool written = fstat(control, &st) == 0 && fchmod(fd, st.st_mode & 0666) == 0 &&
                   fchown(fd, st.st_uid, st.st_gid) == 0 && dprintf(fd, "%s", text) > 0 &&
                   fsync(fd) == 0;
    close(fd);
    return written && renameat(control, UIDLIST_NEW, control, UIDLIST) == 0;
}

/* The list has only its first line, and that names 1 as the next UID. */
static bool has_given_no_uid(int control)
{
    char text[256] = "";
    int fd = openat(control, UIDLIST, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    ssize_t n = read(fd, text, sizeof(text) - 1);
    close(fd);
    errno = n < 0 ? errno : ENOTEMPTY;
    return n > 0 && strchr(text, '\n') == &text[n - 1] && strstr(text, " N1 ") != NULL;
}

static bool move_messages(const int fds[DIRECTORIES])
{
    int from = fds[STAGED_CONTROL], to = fds[INBOX_CONTROL];
    bool moved = has_given_no_uid(to) && renameat(fds[STAGED], "cur", fds[INBOX], "cur") == 0;
    if (moved && renameat(from, UIDLIST, to, UIDLIST) != 0) {
        renameat(fds[INBOX], "cur", fds[STAGED], "cur"); /* Dovecot makes an empty one again */
        moved = false;
    }
    return moved && (renameat(from, KEYWORDS, to, KEYWORDS) == 0 || errno == ENOENT);
}

/* uidlist: the text of a new UID list; NULL: the INBOX gets the staged list and messages. */
static bool change_under_lock(const int fds[DIRECTORIES], const char *uidlist)
{
    int control = fds[INBOX_CONTROL];
    int lock = lock_uidlist(control);
    if (lock < 0) {
        return false;
    }
    bool changed = uidlist == NULL ? move_messages(fds)
                                   : cur_is_empty(fds[INBOX]) && write_uidlist(control, uidlist);
    close(lock);
    unlinkat(control, UIDLIST ".lock", 0);
    return changed && fsync(fds[INBOX]) == 0 && fsync(control) == 0;
}

static bool change_inbox(const struct maildir *inbox, const struct maildir *staged,
                         const char *uidlist)
{
    int fds[DIRECTORIES] = {[INBOX] = open(inbox->path, DIRECTORY),
                            [INBOX_CONTROL] = open(inbox->control, DIRECTORY),
                            [STAGED] = open(staged->path, DIRECTORY | O_NOFOLLOW),
                            [STAGED_CONTROL] = open(staged->control, DIRECTORY | O_NOFOLLOW)};
    fds[STAGED_NEW] = openat(fds[STAGED], "new", DIRECTORY | O_NOFOLLOW);
    fds[STAGED_CUR] = openat(fds[STAGED], "cur", DIRECTORY | O_NOFOLLOW);
    bool changed = have_one_owner(fds) && gather_in_cur(fds) && change_under_lock(fds, uidlist);
    int why = errno;
    for (int i = 0; i < DIRECTORIES; i++) {
        close(fds[i]);
    }
    errno = why;
    return changed;
}

bool maildir_restart_uids(const struct maildir *inbox, const struct maildir *staged,
                          uint32_t uidvalidity, const char *guid)
{
    char uidlist[128];
    snprintf(uidlist, sizeof(uidlist), "3 V%" PRIu32 " N1 G%.32s\n", uidvalidity, guid);
    return change_inbox(inbox, staged, uidlist);
}

bool maildir_replace(const struct maildir *inbox, const struct maildir *staged)
{
    return change_inbox(inbox, staged, NULL);
}
