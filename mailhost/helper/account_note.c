#include "mailhost/helper/account_note.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/text.h"

#define NEW_NOTE ".new"
#define MOVED    "moved "

/* ---- the file ---- */

static bool read_path(FILE *in, char out[PATH_MAX])
{
    bool found = fgets(out, PATH_MAX, in) != NULL;
    out[found ? strcspn(out, "\n") : 0] = '\0';
    return found;
}

void account_note_read(int directory, const char *name, struct account_note *out)
{
    char line[PATH_MAX], *at = line;
    FILE *in = fdopen(openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC), "r");
    *out = (struct account_note){0};
    if (in == NULL) {
        return;
    }
    (void)read_path(in, line);
    out->state = (unsigned)strtoul(at, &at, 10);
    out->since_ms = strtoull(at, &at, 10);
    out->absent_ms = strtoull(at, &at, 10);
    out->owner = (unsigned)strtoul(at, &at, 10);
    out->mount = (unsigned)strtoul(at, &at, 10);
    at += strspn(at, " ");
    bool is_whole = uuid_parse(strsep(&at, " "), &out->inbox) && read_path(in, out->sign);
    if (at != NULL) {
        out->ended_ms = strtoull(at, &at, 10);
        out->identity = strtoull(at, &at, 10);
        out->unasked = (unsigned)strtoul(at, &at, 10);
        out->unsure = strtoull(at, &at, 10) != 0;
        out->at_home = strtoull(at, &at, 10) != 0;
    }
    while (is_whole && read_path(in, line)) {
        if (strncmp(line, MOVED, strlen(MOVED)) == 0) {
            text_format(out->moved, PATH_MAX, "%s", line + strlen(MOVED));
        } else if (out->places_n < ACCOUNT_PLACES_MAX) {
            text_format(out->places[out->places_n++], PATH_MAX, "%s", line);
        }
    }
    if (!is_whole) {
        *out = (struct account_note){0};
    }
    fclose(in);
}

bool account_note_write(int directory, const char *name, const struct account_note *n)
{
    char guid[UUID_TEXT_SIZE];
    int fd = openat(directory, NEW_NOTE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    uuid_format(&n->inbox, guid);
    bool written =
        dprintf(fd, "%u %" PRIu64 " %" PRIu64 " %u %u %s %" PRIu64 " %" PRIu64 " %u %u %u\n%s\n",
                n->state, n->since_ms, n->absent_ms, n->owner, n->mount, guid, n->ended_ms,
                n->identity, n->unasked, n->unsure, n->at_home, n->sign) > 0;
    for (unsigned i = 0; written && i < n->places_n; i++) {
        written = dprintf(fd, "%s\n", n->places[i]) > 0;
    }
    written = written && (n->moved[0] == '\0' || dprintf(fd, MOVED "%s\n", n->moved) > 0) &&
              fsync(fd) == 0 && renameat(directory, NEW_NOTE, directory, name) == 0 &&
              fsync(directory) == 0;
    close(fd);
    return written;
}

bool account_note_has_gone(const struct account_note *n)
{
    return access(n->sign, F_OK) != 0 && errno == ENOENT;
}

/* ---- what Dovecot says ---- */

unsigned account_mount(const char *path)
{
    char part[PATH_MAX];
    struct stat above = {0}, st;
    unsigned mount = 0;
    (void)stat("/", &above);
    for (unsigned n = 1; path[n - 1] != '\0'; n++) {
        snprintf(part, sizeof(part), "%.*s", (int)n, path);
        if ((path[n] == '/' || path[n] == '\0') && stat(part, &st) == 0) {
            mount = st.st_dev != above.st_dev ? n : mount;
            above = st;
        }
    }
    return mount;
}

/* A file system gives the inode of a removed directory to the next one, so its birth counts. */
uint64_t account_identity(const char *path)
{
    struct statx st = {0};
    if (statx(AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &st) != 0) {
        return 0;
    }
    uint64_t facts[] = {st.stx_ino, (uint64_t)st.stx_btime.tv_sec, st.stx_btime.tv_nsec};
    return hash_bytes(HASH_START, facts, sizeof(facts)) | 1;
}

uint64_t account_birth_ms(const char *path)
{
    struct statx st = {0};
    return statx(AT_FDCWD, path, 0, STATX_BTIME, &st) == 0
               ? (uint64_t)st.stx_btime.tv_sec * 1000 + st.stx_btime.tv_nsec / 1000000
               : UINT64_MAX;
}

static bool is_path(const char *path)
{
    return path != NULL && path[0] == '/' && path[1] != '\0' && strchr(path, '\n') == NULL &&
           strlen(path) < PATH_MAX - sizeof("/cur\n");
}

/* Each lookup makes the top of a Maildir again, and only a client or a delivery makes `cur`. */
bool account_note_ask_inbox(struct doveadm_server *s, struct account_note *n)
{
    if (!doveadm_server_run(s, WORDS("mailbox path", "-t", "mailbox", "INBOX"))) {
        return false;
    }
    const char *path = doveadm_server_value(s);
    n->inbox = (struct uuid){0};
    n->sign[0] = '\0';
    if (is_path(path)) {
        text_format(n->sign, sizeof(n->sign), "%s%s", path,
                    strcmp(basename(path), "dbox-Mails") == 0 ? "" : "/cur");
    }
    n->mount = account_mount(n->sign);
    n->identity = account_identity(n->sign);
    if (n->identity == 0) {
        return true;
    }
    const char *name = doveadm_server_list(s, "guid", NULL) ? doveadm_server_value(s) : NULL;
    const char *guid = name != NULL ? doveadm_server_value(s) : NULL;
    return (guid != NULL && uuid_parse(guid, &n->inbox)) ||
           doveadm_server_fail(s, DSYNC_FAILED, "Dovecot names no GUID of the INBOX");
}

static bool is_within(const char *path, const char *directory)
{
    size_t n = strlen(directory);
    return strncmp(path, directory, n) == 0 && (path[n] == '\0' || path[n] == '/');
}

static void add_place(struct account_note *n, const char *path)
{
    bool is_new = is_path(path) && n->places_n < ACCOUNT_PLACES_MAX;
    for (unsigned i = 0; is_new && i < n->places_n; i++) {
        is_new = !is_within(path, n->places[i]);
    }
    if (is_new) {
        text_format(n->places[n->places_n++], PATH_MAX, "%s", path);
    }
}

/* The home of a virtual user also has Sieve scripts and attributes. But all users may share one
 * home, and that of a system account has other files. */
static bool is_mail_home(const char *home, const char *mail, const char *user, uid_t owner)
{
    const struct passwd *login = getpwuid(owner);
    const char *name = basename(home);
    size_t n = strlen(name);
    struct stat st;
    return is_path(home) && is_within(mail, home) && strncmp(user, name, n) == 0 &&
           (user[n] == '\0' || user[n] == '@') &&
           (login == NULL || !is_within(login->pw_dir, home)) &&
           (stat(home, &st) != 0 || st.st_uid == owner);
}

bool account_note_ask_places(struct doveadm_server *s, const char *prefix, struct account_note *n)
{
    static const char *const types[] = {"mailbox", "index", "control"};
    struct doveadm_account account;
    n->places_n = 0;
    if (!doveadm_server_account(s, &account)) {
        return false;
    }
    n->owner = account.uid;
    for (unsigned i = 0; i < ACCOUNT_PLACES_MAX; i++) {
        char *top = doveadm_server_top(s, types[i], prefix);
        const char *home = i == 0 && top != NULL ? doveadm_server_field(s, "home") : NULL;
        add_place(n, home != NULL && is_mail_home(home, top, s->user, n->owner) ? home : top);
        free(top);
    }
    return !s->lost;
}
