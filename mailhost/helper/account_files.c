#include "mailhost/helper/account_files.h"

#include <ftw.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>

#include "base/sentence.h"
#include "base/text.h"

#define OPEN_DIRECTORIES_MAX 16
#define HASH_NAME_MAX        2u /* a directory with so short a name is one like /vmail/an/anna */

/* ---- the newest message ---- */

static uint64_t newest_ms; /* nftw() passes no argument */

static uint64_t ms_of(struct timespec t)
{
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static bool lies_in(const char *path, const char *name, const char *directory)
{
    size_t n = strlen(directory);
    return (size_t)(name - path) >= n && memcmp(name - n, directory, n) == 0;
}

/* mdbox appends to its files, so only a directory of the other formats shows each new message. A
 * flag renames a file in `cur`, and a client may choose its mtime. So its birth counts there. */
static int on_file(const char *path, const struct stat *st, int type, struct FTW *at)
{
    const char *name = path + at->base;
    uint64_t ms = type != FTW_NS ? ms_of(st->st_ctim) : 0;
    if (type == FTW_D && ms <= newest_ms &&
        (strcmp(name, "cur") == 0 || strcmp(name, "new") == 0 || strcmp(name, "dbox-Mails") == 0)) {
        return FTW_SKIP_SUBTREE;
    }
    if (type != FTW_F || ms <= newest_ms) {
        return FTW_CONTINUE;
    }
    if (lies_in(path, name, "/cur/")) {
        uint64_t birth_ms = account_birth_ms(path);
        ms = birth_ms != 0 && birth_ms < ms ? birth_ms : ms;
    } else if (!lies_in(path, name, "/new/") && strncmp(name, "u.", 2) != 0 &&
               strncmp(name, "m.", 2) != 0) {
        ms = 0;
    }
    newest_ms = ms > newest_ms ? ms : newest_ms;
    return FTW_CONTINUE;
}

/* The dot behind the place leads through it if it is a link. */
uint64_t account_files_written_ms(const struct account_note *n, uint64_t after_ms)
{
    char top[PATH_MAX];
    newest_ms = after_ms;
    text_format(top, sizeof(top), "%s/.", n->places[0]);
    if (n->places_n > 0) {
        (void)nftw(top, on_file, OPEN_DIRECTORIES_MAX, FTW_PHYS | FTW_ACTIONRETVAL);
    }
    return newest_ms > after_ms ? newest_ms : 0;
}

/* ---- another name ---- */

static bool comes_from_name(const char *part, size_t n, const char *user)
{
    size_t local = strcspn(user, "@");
    const char *domain = user + local + (user[local] == '@');
    return n <= HASH_NAME_MAX || (n == strlen(domain) && strncasecmp(part, domain, n) == 0) ||
           ((n == local || n == strlen(user)) && strncasecmp(part, user, n) == 0);
}

bool account_files_find(struct account_note *n, const char *user)
{
    char pattern[2 * PATH_MAX];
    struct sentence s;
    glob_t found = {0};
    sentence_init(&s, pattern, sizeof(pattern));
    for (const char *at = n->sign; *at == '/';) {
        size_t size = strcspn(++at, "/");
        bool changes = at > n->sign + 1 && size > 0 && comes_from_name(at, size, user);
        sentence_add(&s, changes ? "/*" : "/");
        for (size_t i = 0; !changes && i < size; i++) {
            sentence_add(&s, strchr("*?[\\", at[i]) != NULL ? "\\%c" : "%c", at[i]);
        }
        at += size;
    }
    n->moved[0] = '\0';
    (void)glob(pattern, GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && n->moved[0] == '\0'; i++) {
        const char *path = found.gl_pathv[i];
        if (account_identity(path) == n->identity && strchr(path, '\n') == NULL) {
            text_format(n->moved, sizeof(n->moved), "%s", path);
        }
    }
    globfree(&found);
    return n->moved[0] != '\0';
}
