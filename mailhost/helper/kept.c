/* Root works here in directories that belong to users, so no step follows a link. */
#include "mailhost/helper/kept.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"
#include "mailhost/base/mailbox_name.h"
#include "mailhost/base/uid_set.h"
#include "mailhost/helper/reader.h"
#include "mailhost/helper/work_folder.h"

#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define MAIL      "mail"
#define DEPTH_MAX 256u /* of directories; folders may be nested */

static bool failed(struct doveadm_server *s, const char *what)
{
    return doveadm_server_fail(s, DSYNC_FAILED, "cannot %s in %s: %s", what,
                               s->config->kept_directory, strerror(errno));
}

/* ---- keeping ---- */

int kept_open(const struct doveadm_server *s)
{
    int top = open(s->config->kept_directory, DIRECTORY & ~O_NOFOLLOW);
    if (top >= 0 && faccessat(top, KEPT_MARK, F_OK, 0) != 0) {
        close(top);
        return -1;
    }
    return top;
}

bool kept_takes_user(const char *name)
{
    errno = EINVAL;
    return strchr(name, '/') == NULL && name[0] != '.';
}

static int open_user(int top, const char *name)
{
    if (!kept_takes_user(name)) {
        return -1;
    }
    if (mkdirat(top, name, 0711) == 0) {
        fsync(top);
    } else if (errno != EEXIST) {
        return -1;
    }
    return openat(top, name, DIRECTORY);
}

/* The Maildir gets its name last, so a crash leaves none that has the wrong owner. */
static bool make_maildir(struct doveadm_server *s, int user)
{
    struct doveadm_account a;
    if (faccessat(user, MAIL, F_OK, 0) == 0) {
        return true;
    }
    if (!doveadm_server_account(s, &a)) {
        return false;
    }
    (void)mkdirat(user, MAIL ".new", 0700);
    return (fchmod(user, 0711) == 0 &&
            fchownat(user, MAIL ".new", a.uid, a.gid, AT_SYMLINK_NOFOLLOW) == 0 &&
            renameat(user, MAIL ".new", user, MAIL) == 0 && fsync(user) == 0) ||
           failed(s, "make the Maildir of the user");
}

bool kept_prepare(struct doveadm_server *s, int *out_directory)
{
    int top = kept_open(s);
    if (top < 0) {
        return doveadm_server_fail(s, DSYNC_FAILED,
                                   "%s is not prepared: mount its disk, or run mailfeed configure",
                                   s->config->kept_directory);
    }
    int user = open_user(top, s->user);
    bool made = user >= 0 ? make_maildir(s, user) : failed(s, "make the directory of the user");
    close(top);
    if (made && out_directory != NULL) {
        *out_directory = user;
    } else {
        close(user);
    }
    return made;
}

bool kept_name(const struct doveadm_server *s, const struct uuid *mailbox,
               char out[DSYNC_MAILBOX_MAX + 1])
{
    char path[PATH_MAX], guid[UUID_TEXT_SIZE];
    uuid_format(mailbox, guid);
    snprintf(path, sizeof(path), "%s/%s/%s", s->config->kept_directory, s->user, guid);
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    ssize_t n = fd < 0 ? -1 : read(fd, out, DSYNC_MAILBOX_MAX);
    close(fd);
    out[n > 0 ? n : 0] = '\0';
    return n > 0;
}

static bool note_name(struct doveadm_server *s, int user, const char *guid,
                      const struct dsync_mailbox *m)
{
    char noted[DSYNC_MAILBOX_MAX + 1];
    ssize_t size = (ssize_t)strlen(m->name);
    if (kept_name(s, &m->guid, noted) && strcmp(noted, m->name) == 0) {
        return true;
    }
    int fd = openat(user, "name.new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool written = (fd >= 0 && write(fd, m->name, (size_t)size) == size && fsync(fd) == 0 &&
                    renameat(user, "name.new", user, guid) == 0 && fsync(user) == 0) ||
                   failed(s, "note the name of a folder");
    close(fd);
    return written;
}

/* The directory shows that the namespace exists, and that kept_expire() will find its mail. */
static bool make_folder(struct doveadm_server *s, int user, const char *folder)
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), MAIL "/.%s", folder + strlen(KEPT_PREFIX));
    if (faccessat(user, path, F_OK, 0) != 0) {
        (void)doveadm_server_run(s, WORDS("mailbox create", "--", folder));
    }
    return faccessat(user, path, F_OK, 0) == 0 ||
           doveadm_server_fail(s, DSYNC_FAILED, "Dovecot has no namespace for kept mail in %s",
                               s->config->kept_directory);
}

static void count_values(void *arg, const char *data, size_t size)
{
    uint64_t *n = arg;
    for (size_t i = 0; i < size; i++) {
        *n += data[i] == '\t';
    }
}

/* found: may be NULL. A move succeeds without a word if its messages have gone before. */
static bool keep(struct doveadm_server *s, const struct dsync_mailbox *m, const char *suffix,
                 const char *uids, uint64_t *found)
{
    char guid[UUID_TEXT_SIZE], folder[sizeof(KEPT_PREFIX KEPT_REPLACED) + UUID_TEXT_SIZE];
    int user = -1;
    uuid_format(&m->guid, guid);
    snprintf(folder, sizeof(folder), KEPT_PREFIX "%s%s", guid, suffix);
    if (!kept_prepare(s, &user)) {
        return false;
    }
    bool ready = note_name(s, user, guid, m) && make_folder(s, user, folder);
    close(user);
    return ready &&
           (found == NULL ||
            doveadm_server_stream(s, WORDS("fetch", "uid", "mailbox-guid", guid, "uid", uids),
                                  count_values, found)) &&
           doveadm_server_run(s, WORDS("move", "--", folder, "mailbox-guid", guid, "uid", uids));
}

bool kept_prune(struct doveadm_server *s, const struct dsync_order *o, const char *uids,
                uint64_t *out_kept)
{
    struct folder_name name = {""};
    *out_kept = 0;
    if (uids[0] != '\0' && !keep(s, &o->mailbox, "", uids, out_kept)) {
        return false;
    }
    if (o->task == DSYNC_PRUNE_FOLDER && !work_folder_find(s, &o->mailbox.guid, &name)) {
        return false;
    }
    if (name.text[0] != '\0') { /* with mail in it, the folder stays, and the record shows that */
        (void)doveadm_server_run(s, WORDS("mailbox delete", "-e", "--", name.text));
    }
    return true;
}

bool kept_replace(struct doveadm_server *s, const struct dsync_order *o, const char *uids)
{
    struct dsync_mailbox box = o->mailbox, *m = &box;
    box.guid = box.source;
    mailbox_name_swap_separator(box.name, o->names.separator);
    static struct uid_set some;
    char guid[UUID_TEXT_SIZE];
    uint64_t dropped = 0;
    const char *value, *suffix = o->task == DSYNC_REPLACE_DAMAGED ? KEPT_DAMAGED : KEPT_REPLACED;
    bool done = uids[0] == '\0' || keep(s, m, suffix, uids, NULL);
    uuid_format(&m->guid, guid);
    while (!done) { /* each round removes some messages, or fails */
        memset(&some, 0, sizeof(some));
        doveadm_server_disconnect(s);
        if (!doveadm_server_run(s, WORDS("fetch", "uid", "mailbox-guid", guid, "uid", uids))) {
            return false;
        }
        while (some.n < READER_MESSAGES_MAX && (value = doveadm_server_value(s)) != NULL) {
            (void)uid_set_add(&some, (uint32_t)strtoul(value, NULL, 10));
        }
        done = some.n < READER_MESSAGES_MAX;
        if (some.n > 0 && !(reader_drop_unreadable(s, &m->guid, some.text, &dropped) &&
                            keep(s, m, suffix, some.text, NULL))) {
            return false;
        }
    }
    return true;
}

/* ---- expiring ---- */

static DIR *open_directory(int parent, const char *name)
{
    int fd = openat(parent, name, DIRECTORY);
    return fd < 0 ? NULL : fdopendir(fd);
}

static const char *next_name(DIR *d)
{
    const struct dirent *e;
    while (d != NULL && (e = readdir(d)) != NULL) {
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) {
            return e->d_name;
        }
    }
    return NULL;
}

static bool is_older(int parent, const char *name, time_t before)
{
    struct stat st;
    return fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_ctime < before;
}

/* Returns how many files it has removed. */
static uint64_t remove_files(int parent, const char *directory, time_t before)
{
    uint64_t removed = 0;
    DIR *d = open_directory(parent, directory);
    for (const char *name; (name = next_name(d)) != NULL;) {
        removed += is_older(dirfd(d), name, before) && unlinkat(dirfd(d), name, 0) == 0;
    }
    if (d != NULL) {
        closedir(d);
    }
    return removed;
}

/* The name of a mailbox is noted until undelete has no more mail of it. */
static void expire_note(int user, int mail, const char *folder)
{
    char deleted[UUID_TEXT_SIZE + 1], replaced[sizeof(deleted) + sizeof(KEPT_REPLACED)];
    struct uuid guid;
    text_format(deleted, sizeof(deleted), "%.*s", UUID_TEXT_SIZE, folder);
    text_format(replaced, sizeof(replaced), "%s" KEPT_REPLACED, deleted);
    if (uuid_parse(deleted + 1, &guid) && faccessat(mail, deleted, F_OK, 0) != 0 &&
        faccessat(mail, replaced, F_OK, 0) != 0) {
        (void)unlinkat(user, deleted + 1, 0);
    }
}

/* A folder goes when it has been empty for a whole retention. The kernel removes only empty
 * directories, so a message that comes at this moment stays. */
static uint64_t expire_folder(int user, int mail, const char *name, time_t before)
{
    int fd = openat(mail, name, DIRECTORY);
    bool idle = is_older(fd, "cur", before) && is_older(fd, "new", before);
    uint64_t removed = remove_files(fd, "cur", before) + remove_files(fd, "new", before);
    (void)remove_files(fd, "tmp", before);
    if (idle && removed == 0 && unlinkat(fd, "new", AT_REMOVEDIR) == 0 &&
        unlinkat(fd, "cur", AT_REMOVEDIR) == 0) {
        (void)unlinkat(fd, "tmp", AT_REMOVEDIR);
        (void)remove_files(mail, name, INT64_MAX); /* Dovecot's indexes */
        if (unlinkat(mail, name, AT_REMOVEDIR) == 0) {
            expire_note(user, mail, name);
        }
    }
    close(fd);
    return removed;
}

static uint64_t expire_user(int top, const char *name, time_t before)
{
    uint64_t removed = 0;
    struct stat st;
    int user = openat(top, name, DIRECTORY);
    DIR *mail = fstat(user, &st) == 0 && st.st_uid == geteuid() ? open_directory(user, MAIL) : NULL;
    for (const char *folder; (folder = next_name(mail)) != NULL;) {
        removed += folder[0] == '.' ? expire_folder(user, dirfd(mail), folder, before) : 0;
    }
    if (mail != NULL) {
        closedir(mail);
    }
    close(user);
    return removed;
}

static bool is_our_link(int parent, const char *name, char out[PATH_MAX])
{
    struct stat st;
    ssize_t n = readlinkat(parent, name, out, PATH_MAX - 1);
    out[n > 0 ? n : 0] = '\0';
    return n > 0 && fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
           st.st_uid == geteuid() && strncmp(basename(out), KEPT_BESIDE, strlen(KEPT_BESIDE)) == 0;
}

static bool erase_tree(int parent, const char *name, unsigned depth, bool removes, uint64_t *files)
{
    DIR *d = depth < DEPTH_MAX ? open_directory(parent, name) : NULL;
    if (d == NULL && errno == ENOENT) {
        return true;
    }
    char beside[PATH_MAX];
    bool erased = d != NULL || !is_our_link(parent, name, beside) ||
                  erase_tree(AT_FDCWD, beside, depth + 1, removes, files);
    int flags = d != NULL ? AT_REMOVEDIR : 0;
    *files += d == NULL;
    for (const char *entry; erased && d != NULL && (entry = next_name(d)) != NULL;) {
        erased = erase_tree(dirfd(d), entry, depth + 1, removes, files);
    }
    if (d != NULL) {
        closedir(d);
    }
    return erased && (!removes || unlinkat(parent, name, flags) == 0);
}

static bool lacks_mark(int parent, const char *account, const char *mark)
{
    char path[PATH_MAX];
    text_format(path, sizeof(path), "%s/%s", account, mark);
    return faccessat(parent, path, F_OK, AT_SYMLINK_NOFOLLOW) != 0 && errno == ENOENT;
}

/* The directory of an account has the time of its end. */
static void expire_ended(int top, time_t before)
{
    uint64_t files = 0;
    DIR *all = open_directory(top, KEPT_ENDED);
    for (const char *user; (user = next_name(all)) != NULL;) {
        DIR *d = open_directory(dirfd(all), user);
        for (const char *account; (account = next_name(d)) != NULL;) {
            (void)(is_older(dirfd(d), account, before) &&
                   lacks_mark(dirfd(d), account, KEPT_HELD) &&
                   lacks_mark(dirfd(d), account, KEPT_WANTED) &&
                   erase_tree(dirfd(d), account, 0, true, &files));
        }
        if (d != NULL) {
            closedir(d);
        }
        (void)unlinkat(dirfd(all), user, AT_REMOVEDIR);
    }
    if (all != NULL) {
        closedir(all);
    }
}

void kept_expire(struct doveadm_server *s)
{
    uint64_t now_ms = clock_wall_ms(&clock_system), retention_ms = s->config->retention_ms;
    DIR *top = now_ms > retention_ms ? fdopendir(kept_open(s)) : NULL;
    while ((s->user = next_name(top)) != NULL) {
        (void)doveadm_server_wait(s, -1, -1, 0); /* ends this process if the feed has ended */
        if (expire_user(dirfd(top), s->user, (time_t)((now_ms - retention_ms) / 1000)) > 0 &&
            doveadm_user_valid(s->user)) {
            s->lost = false;
            doveadm_server_renew(s);
            (void)doveadm_server_run(s, WORDS("purge"));
        }
    }
    if (top != NULL) {
        expire_ended(dirfd(top), (time_t)((now_ms - retention_ms) / 1000));
        closedir(top);
    }
}

/* ---- erasing ---- */

/* A renamed account may have left a copy under a former name. */
static bool erase_former(int top, const char *user, const char *inbox, bool removes,
                         uint64_t *files)
{
    char path[PATH_MAX];
    bool erased = true;
    DIR *all = open_directory(top, KEPT_ENDED);
    for (const char *name; erased && (name = next_name(all)) != NULL;) {
        snprintf(path, sizeof(path), "%s/%s", name, inbox);
        erased = strcmp(name, user) == 0 || erase_tree(dirfd(all), path, 0, removes, files);
    }
    if (all != NULL) {
        closedir(all);
    }
    return erased;
}

bool kept_erase(struct doveadm_server *s, const struct uuid *inbox, bool removes,
                uint64_t *out_files)
{
    char ended[PATH_MAX], guid[UUID_TEXT_SIZE];
    int top = kept_open(s);
    snprintf(ended, sizeof(ended), KEPT_ENDED "/%s", s->user);
    uuid_format(inbox, guid);
    *out_files = 0;
    bool erased = top >= 0 && kept_takes_user(s->user) &&
                  (uuid_zero(inbox) || erase_former(top, s->user, guid, removes, out_files));
    DIR *own = erased ? open_directory(top, ended) : NULL;
    for (const char *id; erased && (id = next_name(own)) != NULL;) {
        erased = strspn(id, "0") == strlen(id) || strcmp(id, guid) == 0 ||
                 erase_former(top, s->user, id, removes, out_files);
    }
    if (own != NULL) {
        closedir(own);
    }
    erased = (erased && erase_tree(top, ended, 0, removes, out_files) &&
              erase_tree(top, s->user, 0, removes, out_files) && fsync(top) == 0) ||
             failed(s, "erase the kept mail");
    close(top);
    return erased;
}
