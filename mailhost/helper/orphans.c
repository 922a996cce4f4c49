#include "mailhost/helper/orphans.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/sentence.h"
#include "base/text.h"
#include "mailhost/helper/account_files.h"
#include "mailhost/helper/kept.h"

struct layout {
    char pattern[ACCOUNT_PATTERN_SIZE];
    char user[USER_NAME_MAX + 1];
    struct account_note note;
};

/* A restore gives a directory another identity, and a rename another path. So both count. */
struct search {
    void *noted; /* a tree of identities, and of hashes of paths */
    struct layout layouts[ORPHANS_PATTERNS_MAX + 1];
    unsigned layouts_n;
};

static int compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

static void add_noted(struct search *x, uint64_t number)
{
    uint64_t *key = malloc(sizeof(*key));
    if (key != NULL) {
        *key = number;
        void **node = tsearch(key, &x->noted, compare);
        free(node == NULL || *node != key ? key : NULL);
    }
}

static uint64_t hash_of(const char *path)
{
    return hash_bytes(HASH_START, path, strlen(path));
}

static void read_note(struct search *x, int notes, const char *user)
{
    char name[USER_NAME_MAX + 1];
    struct layout *l = &x->layouts[x->layouts_n], *same = x->layouts;
    account_note_read(notes, user, &l->note);
    if (l->note.state == NOTE_NONE || l->note.sign[0] == '\0') {
        return;
    }
    add_noted(x, l->note.identity);
    add_noted(x, hash_of(l->note.sign));
    text_format(l->user, sizeof(l->user), "%s", user);
    account_files_pattern(&l->note, user, l->pattern);
    while (strcmp(same->pattern, l->pattern) != 0) {
        same++;
    }
    x->layouts_n += same == l && x->layouts_n < ORPHANS_PATTERNS_MAX &&
                    account_files_name(&l->note, user, l->note.sign, name);
}

/* A renamed directory belongs to its ended account until the new name comes. */
static void read_ended(struct search *x, const char *kept_directory)
{
    char pattern[PATH_MAX];
    struct account_note n;
    glob_t found = {0};
    text_format(pattern, sizeof(pattern), "%s/" KEPT_ENDED "/*/*/" KEPT_ENDED_NOTE, kept_directory);
    (void)glob(pattern, GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        account_note_read(AT_FDCWD, found.gl_pathv[i], &n);
        add_noted(x, n.identity);
    }
    globfree(&found);
}

static int is_read_error(const char *path, int error)
{
    (void)path;
    return error != ENOENT && error != ENOTDIR;
}

/* An account that still has its former name is not listed, because that name has the copy. */
static void add_wanted(const char *kept_directory, struct sentence *out)
{
    char path[PATH_MAX], user[USER_NAME_MAX];
    struct stat st;
    glob_t found = {0};
    text_format(path, sizeof(path), "%s/" KEPT_ENDED "/*/*", kept_directory);
    int result = glob(path, 0, is_read_error, &found);
    if (result != 0 && result != GLOB_NOMATCH) {
        sentence_add(out, "%s/" KEPT_ENDED "\n", kept_directory);
    }
    for (size_t i = 0; result == 0 && i < found.gl_pathc; i++) {
        const char *ended = found.gl_pathv[i];
        text_format(path, sizeof(path), "%s/" KEPT_WANTED, ended);
        ssize_t n = readlink(path, user, sizeof(user));
        text_format(path, sizeof(path), "%s/0", ended);
        if (n > 0 && lstat(path, &st) == 0) {
            sentence_add(out, "%.*s%s\n", (int)n, user, ended);
        } else if (is_read_error(path, errno)) {
            sentence_add(out, "%s\n", ended);
        }
    }
    globfree(&found);
}

static void add_names(const struct search *x, const struct layout *l, struct sentence *out)
{
    char name[USER_NAME_MAX + 1];
    glob_t found = {0};
    (void)glob(l->pattern, GLOB_ONLYDIR, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *path = found.gl_pathv[i];
        if (tfind(&(uint64_t){hash_of(path)}, &x->noted, compare) == NULL &&
            tfind(&(uint64_t){account_identity(path)}, &x->noted, compare) == NULL &&
            account_files_name(&l->note, l->user, path, name) && strchr(name, '\n') == NULL) {
            sentence_add(out, "%s\n", name);
        }
    }
    globfree(&found);
}

bool orphans_list(struct doveadm_server *s, char out[DSYNC_STATE_MAX + 1])
{
    static struct search x;
    struct sentence names;
    int top = kept_open(s);
    DIR *d = fdopendir(openat(top, KEPT_ACCOUNTS, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    close(top);
    sentence_init(&names, out, DSYNC_STATE_MAX);
    if (d == NULL) {
        return doveadm_server_fail(s, DSYNC_FAILED, "no account has a note yet");
    }
    x.layouts_n = 0;
    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        if (e->d_name[0] != '.') {
            read_note(&x, dirfd(d), e->d_name);
        }
    }
    closedir(d);
    read_ended(&x, s->config->kept_directory);
    add_wanted(s->config->kept_directory, &names);
    for (unsigned i = 0; i < x.layouts_n; i++) {
        add_names(&x, &x.layouts[i], &names);
    }
    sentence_add(&names, x.layouts_n > 0 ? ORPHANS_END : "");
    tdestroy(x.noted, free);
    x.noted = NULL;
    return true;
}
