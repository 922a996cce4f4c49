/* Each task returns a descriptor, NOTHING, or -1 with errno. The queue directory is the worker's
 * working directory, because the path of a socket must be short. */
#include "mailhost/helper/queue_door.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "mailhost/base/postconf.h"
#include "mailhost/helper/answer.h"

#define NOTHING      (-2)
#define HASH_LEVELS  5u /* hash_queue_depth; a long ID has no more digits for it */
#define OF_MESSAGES  4u /* so many of `queues` have messages; the others have notes */
#define AS_DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

static const char *const queues[] = {"incoming", "active", "deferred", "hold",
                                     "defer",    "bounce", "trace"};

struct door {
    const struct feed_config *config;
    bool entered;
    uid_t uid; /* of mail_owner */
    gid_t gid;
};

static bool enter(struct door *d)
{
    struct buffer b = {0};
    bool known = postconf_run(d->config->postconf, postconf_first(d->config),
                              (const char *[]){"-hx", "queue_directory", "mail_owner", NULL},
                              &postconf_quietly, &b);
    char *rest = known ? (char *)b.data : NULL;
    const char *directory = strsep(&rest, "\n"), *owner = strsep(&rest, "\n");
    const struct passwd *p = owner != NULL ? getpwnam(owner) : NULL;
    d->entered = p != NULL && directory != NULL && chdir(directory) == 0;
    if (d->entered) {
        d->uid = p->pw_uid;
        d->gid = p->pw_gid;
    }
    buffer_deinit(&b);
    return d->entered;
}

static int fail_with(int fd)
{
    int why = errno;
    close(fd);
    errno = why;
    return -1;
}

/* The directory belongs to root, so nobody can put a link in the place of the socket. */
static int listen_for_postfix(const struct door *d)
{
    struct sockaddr_un a = {AF_UNIX, DOOR_MILTER};
    (void)mkdir("mailquorum", 0700);
    int directory = open("mailquorum", AS_DIRECTORY);
    if (directory < 0 || fchown(directory, geteuid(), d->gid) != 0 ||
        fchmod(directory, 0750) != 0) {
        return fail_with(directory);
    }
    close(directory);
    (void)unlink(DOOR_MILTER);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    return fd >= 0 && bind(fd, (struct sockaddr *)&a, sizeof(a)) == 0 &&
                   chmod(DOOR_MILTER, 0666) == 0
               ? fd
               : fail_with(fd);
}

/* Postfix owns this directory. A link there must not lead root to another server. */
static int dial_postfix(const struct door *d)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    struct stat st = {0};
    int name = open(DOOR_REPLAY, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (name < 0 || fstat(name, &st) != 0 || !S_ISSOCK(st.st_mode) || st.st_uid != d->uid) {
        errno = name < 0 ? errno : EPERM;
        return fail_with(name);
    }
    snprintf(a.sun_path, sizeof(a.sun_path), "/proc/self/fd/%d", name);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    fd = fd >= 0 && connect(fd, (struct sockaddr *)&a, sizeof(a)) == 0 ? fd : fail_with(fd);
    (void)fail_with(name);
    return fd;
}

/* Returns the directory that has the file. Postfix names subdirectories by the microseconds. */
static int find(const char *queue, const char *id)
{
    char hash[16];
    struct stat st;
    snprintf(hash, sizeof(hash), "%05X", (unsigned)(queue_id_us(id) % 1000000));
    int at = open(queue, AS_DIRECTORY);
    for (unsigned i = 0; at >= 0 && fstatat(at, id, &st, AT_SYMLINK_NOFOLLOW) != 0; i++) {
        int below = errno == ENOENT && i < HASH_LEVELS
                        ? openat(at, (char[]){hash[i], '\0'}, AS_DIRECTORY)
                        : -1;
        (void)fail_with(at);
        at = below;
    }
    return at;
}

/* The file may move to a queue that was looked at before, so there are two rounds. */
static int open_message(const struct door *d, const char *id)
{
    struct stat st;
    errno = ENOENT;
    for (unsigned i = 0; i < 2 * OF_MESSAGES && errno == ENOENT; i++) {
        int at = find(queues[i % OF_MESSAGES], id);
        int fd = at >= 0 ? openat(at, id, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1;
        (void)fail_with(at);
        if (fd >= 0) {
            errno = EPERM;
            return fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_uid == d->uid
                       ? fd
                       : fail_with(fd);
        }
    }
    return -1;
}

static int remove_message(const char *id)
{
    for (size_t i = 0; i < sizeof(queues) / sizeof(*queues); i++) {
        int at = find(queues[i], id);
        bool removed = at >= 0 && unlinkat(at, id, 0) == 0;
        (void)fail_with(at);
        if (!removed && errno != ENOENT) {
            return -1;
        }
    }
    return NOTHING;
}

/* In `incoming`, cleanup marks a complete file by its mode. */
static bool list_below(int fd, const char *queue, unsigned level, FILE *out)
{
    DIR *d = fd >= 0 ? fdopendir(fd) : NULL;
    struct stat st;
    if (d == NULL) {
        (void)fail_with(fd);
        return errno == ENOENT;
    }
    bool whole = true;
    for (const struct dirent *e; whole && (errno = 0, e = readdir(d)) != NULL;) {
        if (!queue_id_valid(e->d_name)) {
            continue;
        }
        if (e->d_name[1] == '\0') {
            whole = level == HASH_LEVELS ||
                    list_below(openat(fd, e->d_name, AS_DIRECTORY), queue, level + 1, out);
        } else if (queue != queues[0] || (fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                                          (st.st_mode & S_IXUSR) != 0)) {
            fprintf(out, "%c%s\n", strcmp(queue, "hold") == 0 ? 'H' : 'W', e->d_name);
        }
    }
    int why = errno;
    closedir(d);
    errno = why;
    return whole && why == 0;
}

static int list_messages(void)
{
    if (access(DOOR_MILTER, F_OK) != 0) {
        errno = ENOTSOCK;
        return -1;
    }
    int fd = memfd_create("queue", MFD_CLOEXEC);
    FILE *out = fd >= 0 ? fdopen(dup(fd), "w") : NULL;
    bool whole = out != NULL;
    for (unsigned i = 0; whole && i < OF_MESSAGES; i++) {
        whole = list_below(open(queues[i], AS_DIRECTORY), queues[i], 0, out);
    }
    return out != NULL && fclose(out) == 0 && whole ? fd : fail_with(fd);
}

static int sync_queue(void)
{
    int fd = open(".", AS_DIRECTORY);
    int result = fd >= 0 && syncfs(fd) == 0 ? NOTHING : -1;
    (void)fail_with(fd);
    return result;
}

static int carry_out(struct door *d, const struct door_order *o)
{
    bool named = queue_id_us(o->id) != 0;
    if (!d->entered && !enter(d)) {
        errno = EIO;
        return -1;
    }
    errno = EINVAL;
    return o->task == DOOR_LISTEN            ? listen_for_postfix(d)
           : o->task == DOOR_DIAL            ? dial_postfix(d)
           : o->task == DOOR_OPEN && named   ? open_message(d, o->id)
           : o->task == DOOR_LIST            ? list_messages()
           : o->task == DOOR_REMOVE && named ? remove_message(o->id)
           : o->task == DOOR_SYNC            ? sync_queue()
                                             : -1;
}

void queue_door_serve(int feed, const struct feed_config *config)
{
    struct door d = {.config = config};
    struct door_order o;
    while (config->shadow != SHADOWS_OFF && recv(feed, &o, sizeof(o), 0) == sizeof(o)) {
        int fd = carry_out(&d, &o);
        int32_t error = fd == -1 ? errno : 0;
        (void)helper_answer(feed, &(struct iovec){&error, sizeof(error)}, 1, fd);
    }
}
