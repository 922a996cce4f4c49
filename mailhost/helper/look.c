#include "mailhost/helper/look.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/text.h"
#include "mailhost/helper/kept.h"

#define MARK_SIZE (UUID_TEXT_SIZE + 18u)

static int make_directory(int parent, const char *name)
{
    if (mkdirat(parent, name, 0700) == 0) {
        fsync(parent);
    }
    return openat(parent, name, LOOK_DIRECTORY | O_NOFOLLOW);
}

void look_open(struct look *l, struct doveadm_server *s, const struct dsync_order *o)
{
    *l = (struct look){
        .dovecot = s, .prefix = o->names.prefix, .formers = &o->formers, .top = kept_open(s)};
    l->notes = kept_takes_user(s->user) ? make_directory(l->top, KEPT_ACCOUNTS) : -1;
}

void look_close(struct look *l)
{
    close(l->notes);
    close(l->top);
}

bool look_cannot_note(const struct look *l)
{
    return doveadm_server_fail(l->dovecot, DSYNC_FAILED, "cannot write a note in %s: %s",
                               l->dovecot->config->kept_directory, strerror(errno));
}

bool look_may_know(struct doveadm_server *s, const char *user)
{
    const char *own = s->user;
    s->user = user;
    bool may = doveadm_server_field(s, "uid") != NULL || s->end != DSYNC_NO_USER;
    s->user = own;
    return may;
}

/* A run that comes before the directory has moved at the home makes an empty INBOX. */
bool look_ask_is_empty(const struct look *l, bool *out_is_empty)
{
    struct doveadm_server *s = l->dovecot;
    *out_is_empty = true;
    if (uuid_zero(&l->now.inbox)) {
        return true;
    }
    bool listed = doveadm_server_list(s, "messages", l->prefix);
    for (const char *n; listed && *out_is_empty && doveadm_server_value(s) != NULL;) { /* a name */
        *out_is_empty = (n = doveadm_server_value(s)) != NULL && strcmp(n, "0") == 0;
    }
    return listed;
}

/* ---- the names of an account ---- */

static const char *link_of(const struct uuid *inbox, char out[1 + UUID_TEXT_SIZE])
{
    out[0] = '.';
    uuid_format(inbox, out + 1);
    return out;
}

bool look_find_name(const struct look *l, const struct uuid *inbox, char out[USER_NAME_MAX + 1])
{
    char link[1 + UUID_TEXT_SIZE];
    ssize_t n = readlinkat(l->notes, link_of(inbox, link), out, USER_NAME_MAX);
    out[n > 0 ? n : 0] = '\0';
    return n > 0;
}

bool look_find_other_name(const struct look *l, const struct uuid *inbox,
                          char out[USER_NAME_MAX + 1])
{
    return look_find_name(l, inbox, out) && strcmp(out, l->dovecot->user) != 0;
}

bool look_still_has(const struct look *l, const char *name, const struct uuid *inbox)
{
    struct account_note n;
    account_note_read(l->notes, name, &n);
    return n.state == NOTE_LIVES && uuid_equal(&n.inbox, inbox) &&
           account_identity(n.sign) == n.identity;
}

/* user: NULL for the mark of a twin. */
static const char *mark_of(const struct uuid *inbox, const char *user, char out[MARK_SIZE])
{
    char link[1 + UUID_TEXT_SIZE];
    if (user == NULL) {
        text_format(out, MARK_SIZE, "%s+", link_of(inbox, link));
    } else {
        text_format(out, MARK_SIZE, "%s-%016" PRIx64, link_of(inbox, link),
                    hash_bytes(HASH_START, user, strlen(user)));
    }
    return out;
}

static bool has_mark(const struct look *l, const struct uuid *inbox, const char *user)
{
    char mark[MARK_SIZE];
    return faccessat(l->notes, mark_of(inbox, user, mark), F_OK, 0) == 0;
}

static void note_mark(const struct look *l, const struct uuid *inbox, const char *user)
{
    char mark[MARK_SIZE];
    if (mknodat(l->notes, mark_of(inbox, user, mark), S_IFREG | 0600, 0) == 0) {
        fsync(l->notes);
    }
}

bool look_has_twin(const struct look *l, const struct uuid *inbox)
{
    return has_mark(l, inbox, NULL);
}

bool look_is_restored(const struct look *l, const struct uuid *inbox)
{
    return has_mark(l, inbox, l->dovecot->user);
}

void look_note_restored(const struct look *l, const struct uuid *inbox)
{
    note_mark(l, inbox, l->dovecot->user);
}

void look_note_name(const struct look *l, const struct uuid *inbox)
{
    char link[1 + UUID_TEXT_SIZE], other[USER_NAME_MAX + 1];
    struct account_note n;
    if (look_find_other_name(l, inbox, other)) {
        account_note_read(l->notes, other, &n);
        if (n.state == NOTE_LIVES && uuid_equal(&n.inbox, inbox) && n.identity != l->now.identity) {
            note_mark(l, inbox, NULL);
        }
        (void)unlinkat(l->notes, link_of(inbox, link), 0);
    }
    (void)!symlinkat(l->dovecot->user, l->notes, link_of(inbox, link));
}

/* ---- the directory of an ended account ---- */

/* A user may own a directory above the place, and swap it for a link. So root checks the owner in
 * the directory in which it renames. A place never leaves its disk. */
bool look_put_away(const char *place, uid_t owner, int ended, const char *name)
{
    char above[PATH_MAX], beside[PATH_MAX];
    struct stat st;
    const char *own = basename(place);
    text_format(above, sizeof(above), "%.*s", (int)(own - place), place);
    text_format(beside, sizeof(beside), "%s" KEPT_BESIDE "%" PRIu64 "-%s", above,
                clock_wall_ms(&clock_system), name);
    int parent = open(above, LOOK_DIRECTORY);
    bool exists = parent >= 0 && fstatat(parent, own, &st, AT_SYMLINK_NOFOLLOW) == 0;
    bool done = exists ? st.st_uid != owner && !S_ISLNK(st.st_mode) : errno == ENOENT;
    if (exists && !done) {
        (void)unlinkat(ended, name, 0); /* a crash may have left the link */
        done = (renameat(parent, own, ended, name) == 0 ||
                (errno == EXDEV && symlinkat(beside, ended, name) == 0 && fsync(ended) == 0 &&
                 renameat(parent, own, parent, basename(beside)) == 0)) &&
               fsync(parent) == 0;
    }
    close(parent);
    return done;
}

const char *look_ended_path(const struct look *l, const char *user, const struct uuid *inbox,
                            const char *file, char out[PATH_MAX])
{
    char guid[UUID_TEXT_SIZE];
    uuid_format(inbox, guid);
    text_format(out, PATH_MAX, "%s/" KEPT_ENDED "/%s/%s/%s", l->dovecot->config->kept_directory,
                user, guid, file);
    return out;
}

/* An account that was put back can end a second time. Its first directory then steps aside. */
int look_open_ended(const struct look *l, const char *user, const struct uuid *inbox, bool anew)
{
    char guid[UUID_TEXT_SIZE], other[UUID_TEXT_SIZE + 24];
    int all = make_directory(l->top, KEPT_ENDED), of_name = make_directory(all, user);
    uuid_format(inbox, guid);
    text_format(other, sizeof(other), "%s/" KEPT_ENDED_NOTE, guid);
    if (anew && faccessat(of_name, other, F_OK, 0) == 0) {
        text_format(other, sizeof(other), "%s-%" PRIu64, guid, clock_wall_ms(&clock_system));
        (void)renameat(of_name, guid, of_name, other);
    }
    int ended = make_directory(of_name, guid);
    close(of_name);
    close(all);
    return ended;
}
