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

enum part { PART_FIXED, PART_HASH, PART_DOMAIN, PART_LOCAL, PART_NAME };

static const char *domain_of(const char *user)
{
    const char *at = strchrnul(user, '@');
    return at + (*at == '@');
}

/* How the directory at this place of n->sign depends on the name of the user. */
static enum part part_at(const struct account_note *n, const char *at, const char *user)
{
    size_t size = strcspn(at, "/");
    bool begins_name = strncasecmp(at, user, size) == 0;
    if (at == n->sign + 1 || size == 0) {
        return PART_FIXED;
    }
    if (begins_name && (user[size] == '\0' || user[size] == '@')) {
        return user[size] == '\0' ? PART_NAME : PART_LOCAL;
    }
    if (size == strlen(domain_of(user)) && strncasecmp(at, domain_of(user), size) == 0) {
        return PART_DOMAIN;
    }
    return size <= HASH_NAME_MAX ? PART_HASH : PART_FIXED;
}

void account_files_pattern(const struct account_note *n, const char *user,
                           char out[ACCOUNT_PATTERN_SIZE])
{
    struct sentence s;
    sentence_init(&s, out, ACCOUNT_PATTERN_SIZE);
    for (const char *at = n->sign; *at == '/';) {
        size_t size = strcspn(++at, "/");
        bool changes = part_at(n, at, user) != PART_FIXED;
        sentence_add(&s, changes ? "/*" : "/");
        for (size_t i = 0; !changes && i < size; i++) {
            sentence_add(&s, strchr("*?[\\", at[i]) != NULL ? "\\%c" : "%c", at[i]);
        }
        at += size;
    }
}

bool account_files_name(const struct account_note *n, const char *user, const char *path,
                        char out[USER_NAME_MAX + 1])
{
    const char *parts[PART_NAME + 1] = {[PART_DOMAIN] = domain_of(user)};
    for (const char *at = n->sign; *at == '/' && *path == '/'; at = strchrnul(at, '/')) {
        parts[part_at(n, ++at, user)] = ++path;
        path = strchrnul(path, '/');
    }
    const char *first = parts[PART_NAME] != NULL ? parts[PART_NAME] : parts[PART_LOCAL];
    const char *domain = parts[PART_NAME] != NULL ? "" : parts[PART_DOMAIN];
    if (first != NULL) {
        text_format(out, USER_NAME_MAX + 1, "%.*s%s%.*s", (int)strcspn(first, "/"), first,
                    domain[0] != '\0' ? "@" : "", (int)strcspn(domain, "/"), domain);
    }
    return first != NULL;
}

bool account_files_find(struct account_note *n, const char *user)
{
    char pattern[ACCOUNT_PATTERN_SIZE];
    glob_t found = {0};
    account_files_pattern(n, user, pattern);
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

bool account_files_place(const char *place, const char *user, const char *name, char out[PATH_MAX])
{
    static struct account_note n;
    char pattern[ACCOUNT_PATTERN_SIZE], owner[USER_NAME_MAX + 1];
    glob_t found = {0};
    text_format(n.sign, sizeof(n.sign), "%s", place);
    account_files_pattern(&n, user, pattern);
    out[0] = '\0';
    (void)glob(pattern, GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && out[0] == '\0'; i++) {
        if (account_files_name(&n, user, found.gl_pathv[i], owner) && strcmp(owner, name) == 0) {
            text_format(out, PATH_MAX, "%s", found.gl_pathv[i]);
        }
    }
    globfree(&found);
    return out[0] != '\0';
}
