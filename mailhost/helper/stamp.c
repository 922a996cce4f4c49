/* A line of an order is "FOLDERS ANEW USER". */
#include "mailhost/helper/stamp.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/clock.h"

#define LOG          "dovecot.index.log"
#define LIST_LOG     "dovecot.list.index.log"
#define ASK_AGAIN_MS 600000u /* after Dovecot has named no path */

enum { TOP_OF_MAIL, TOP_OF_INDEXES, TOPS };

struct top {
    char *path;          /* NULL: there is none, or it is that of the mail */
    struct buffer paths; /* below it, each with a NUL */
};

struct place {
    const char *user; /* the key */
    struct top tops[TOPS];
    uint64_t asked_ms;
    uint64_t walked;  /* hashes.tree when `paths` was complete; 0: it may not be */
    uint64_t entries; /* a hash of all that the walk has seen */
    uint32_t logs;
};

static void *places; /* of tsearch(3); at most users_max */
static uint64_t places_n;

enum status stamp_ask(struct buffer *text, const char *user, uint32_t folders, bool anew)
{
    char line[USER_NAME_MAX + 32];
    int n = snprintf(line, sizeof(line), "%u %d %s\n", folders, anew, user);
    return buffer_append(text, line, (size_t)n);
}

/* ---- where the mail is ---- */

static bool has_inbox(struct doveadm_server *s, const char *top)
{
    size_t n = strlen(top);
    const char *path = doveadm_server_run(s, WORDS("mailbox path", "-t", "mailbox", "INBOX"))
                           ? doveadm_server_value(s)
                           : NULL;
    return path != NULL && strncmp(path, top, n) == 0 && (path[n] == '\0' || path[n] == '/');
}

static void ask_tops(struct doveadm_server *s, const char *prefix, struct place *p)
{
    free(p->tops[TOP_OF_MAIL].path);
    free(p->tops[TOP_OF_INDEXES].path);
    char *mail = doveadm_server_top(s, "mailbox", prefix);
    char *indexes = mail != NULL ? doveadm_server_top(s, "index", prefix) : NULL;
    if (indexes != NULL && strcmp(mail, indexes) == 0) {
        free(indexes);
        indexes = NULL;
    } else if (indexes != NULL && !has_inbox(s, mail)) { /* its log would hide that */
        free(mail);
        mail = NULL;
    }
    p->tops[TOP_OF_MAIL].path = mail;
    p->tops[TOP_OF_INDEXES].path = indexes;
    p->asked_ms = s->lost ? 0 : clock_monotonic_ms(&clock_system);
    p->walked = 0;
}

static int compare_places(const void *a, const void *b)
{
    return strcmp(((const struct place *)a)->user, ((const struct place *)b)->user);
}

static struct place *find_place(const struct doveadm_server *s)
{
    struct place **found = tfind(&(struct place){.user = s->user}, &places, compare_places);
    if (found != NULL || places_n == s->config->users_max ||
        !doveadm_user_allowed(s->config, s->user)) {
        return found != NULL ? *found : NULL;
    }
    struct place *p = calloc(1, sizeof(*p) + strlen(s->user) + 1);
    if (p != NULL) {
        p->user = memcpy(p + 1, s->user, strlen(s->user));
    }
    if (p == NULL || tsearch(p, &places, compare_places) == NULL) {
        free(p);
        return NULL;
    }
    places_n++;
    return p;
}

/* ---- the walk ---- */

static bool add_path(struct top *t, const char *directory, const char *name)
{
    return buffer_append(&t->paths, directory, strlen(directory)) == OK &&
           buffer_append(&t->paths, name, strlen(name) + 1) == OK &&
           t->paths.size <= STAMP_PATHS_MAX;
}

static bool has_messages(const char *name)
{
    return strcmp(name, "cur") == 0 || strcmp(name, "new") == 0 || strcmp(name, "storage") == 0 ||
           strcmp(name, "dbox-Mails") == 0;
}

/* Takes fd. path: of that directory below the top, empty or with a slash at its end. */
static bool walk(struct place *p, struct top *t, int fd, char path[PATH_MAX], unsigned depth)
{
    DIR *directory = depth < STAMP_DEPTH_MAX ? fdopendir(fd) : NULL;
    size_t n = strlen(path);
    bool whole = directory != NULL;
    for (const struct dirent *e; whole && (e = readdir(directory)) != NULL; path[n] = '\0') {
        const char *name = e->d_name;
        struct stat st;
        p->entries += XXH3_64bits_withSeed(name, strlen(name), e->d_ino + XXH3_64bits(path, n));
        if (strcmp(name, LOG) == 0 || strcmp(name, LIST_LOG) == 0) {
            p->logs += strcmp(name, LOG) == 0;
            whole = add_path(t, path, name);
        }
        if (e->d_type == DT_LNK && fstatat(fd, name, &st, 0) == 0 && S_ISDIR(st.st_mode)) {
            whole = false;
        }
        if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "tmp") == 0 ||
            (e->d_type != DT_DIR && e->d_type != DT_UNKNOWN) ||
            fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISDIR(st.st_mode)) {
            continue;
        }
        whole = (size_t)snprintf(path + n, PATH_MAX - n, "%s/", name) < PATH_MAX - n &&
                add_path(t, path, has_messages(name) ? "" : ".");
        if (whole && !has_messages(name)) {
            whole = walk(p, t, openat(fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
                         path, depth + 1);
        } else if (whole && strcmp(name, "dbox-Mails") == 0 &&
                   faccessat(fd, "dbox-Mails/" LOG, F_OK, 0) == 0) {
            p->logs++;
            whole = add_path(t, path, LOG);
        }
    }
    (void)(directory != NULL ? closedir(directory) : close(fd));
    return whole;
}

static bool walk_tops(struct place *p)
{
    bool whole = true;
    p->entries = p->logs = 0;
    for (struct top *t = p->tops; whole && t < p->tops + TOPS; t++) {
        char path[PATH_MAX] = "";
        buffer_deinit(&t->paths);
        whole = t->path == NULL ||
                (add_path(t, "", ".") &&
                 walk(p, t, open(t->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), path, 0));
    }
    return whole;
}

/* ---- the stamp ---- */

/* 0: something is missing, or young. Dovecot makes lock files even for a listing, so the time of a
 * directory that is walked only says when to walk again. */
struct hashes {
    uint64_t tree, mail;
};

static void hash_path(struct hashes *h, int top, const char *path, uint64_t young_ms)
{
    struct stat st = {0};
    bool exists = fstatat(top, path, &st, AT_SYMLINK_NOFOLLOW) == 0;
    bool is_old = exists && (uint64_t)st.st_ctim.tv_sec * 1000 < young_ms;
    uint64_t owner[] = {st.st_dev, st.st_ino, st.st_mode, st.st_uid, st.st_gid};
    uint64_t time[] = {(uint64_t)st.st_size, (uint64_t)st.st_ctim.tv_sec,
                       (uint64_t)st.st_ctim.tv_nsec};
    uint64_t *timed = path[strlen(path) - 1] == '.' ? &h->tree : &h->mail;
    h->mail = exists && h->mail != 0 ? XXH3_64bits_withSeed(owner, sizeof(owner), h->mail) : 0;
    *timed = is_old && *timed != 0 ? XXH3_64bits_withSeed(time, sizeof(time), *timed) : 0;
}

static struct hashes hash_paths(const struct place *p, uint64_t young_ms)
{
    struct hashes h = {1, p->entries | 1};
    for (const struct top *t = p->tops; t < p->tops + TOPS && t->path != NULL; t++) {
        int top = open(t->path, O_PATH | O_DIRECTORY | O_CLOEXEC);
        const char *paths = (const char *)t->paths.data;
        for (size_t at = 0; at < t->paths.size; at += strlen(paths + at) + 1) {
            hash_path(&h, top, paths + at, young_ms);
        }
        close(top);
    }
    return h;
}

/* A directory that changes during the walk is young, so the next stamp walks again. */
static uint64_t stamp_place(struct place *p)
{
    uint64_t young_ms = clock_wall_ms(&clock_system) - STAMP_YOUNG_MS;
    struct hashes h = p->walked != 0 ? hash_paths(p, young_ms) : (struct hashes){0};
    if (p->tops[TOP_OF_MAIL].path != NULL && (h.tree == 0 || h.tree != p->walked)) {
        h = walk_tops(p) ? hash_paths(p, young_ms) : (struct hashes){0};
        p->walked = h.tree;
    }
    return h.mail;
}

static uint64_t cpu_us(void)
{
    struct timespec used = {0};
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
    return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}

void stamp_users(struct doveadm_server *s, const char *prefix, char *text, struct stamps *out)
{
    uint64_t began_us = cpu_us(), began_ms = clock_monotonic_ms(&clock_system);
    char *line;
    *out = (struct stamps){0};
    for (unsigned i = 0; i < STAMP_USERS_MAX && (line = strsep(&text, "\n")) != NULL; i++) {
        unsigned long folders = strtoul(line, &line, 10), anew = strtoul(line, &line, 10);
        s->user = line + (line[0] == ' ');
        struct place *p = folders > 0 ? find_place(s) : NULL;
        if (p == NULL) {
            continue;
        }
        if (anew != 0 || (p->walked == 0 && began_ms >= p->asked_ms + ASK_AGAIN_MS)) {
            p->asked_ms = 0;
        }
        if (clock_monotonic_ms(&clock_system) - began_ms >= s->config->pull_deadline_ms / 3) {
            continue;
        }
        if (p->asked_ms == 0 && !s->lost) {
            doveadm_server_renew(s);
            ask_tops(s, prefix, p);
        }
        uint64_t stamp = p->asked_ms != 0 ? stamp_place(p) : 0;
        out->users[i] = p->logs >= folders ? stamp : 0;
    }
    out->cpu_us = cpu_us() - began_us;
}
