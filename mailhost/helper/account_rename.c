#include "mailhost/helper/account_rename.h"

#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/text.h"
#include "mailhost/helper/account_files.h"
#include "mailhost/helper/kept.h"

#define PLACE_TRIES 3u

static bool has_same_shape(const struct account_note *a, const struct account_note *b)
{
    size_t n = strlen(a->places[0]), m = strlen(b->places[0]);
    return a->places_n > 0 && a->places_n == b->places_n && a->owner == b->owner &&
           strncmp(a->sign, a->places[0], n) == 0 && strncmp(b->sign, b->places[0], m) == 0 &&
           strcmp(a->sign + n, b->sign + m) == 0;
}

/* The administrator may rename the directory once more, or move it back. Returns false if it has
 * gone. The note then has its `sign` as `moved`, so nothing is searched again. */
static bool find_moved(const char *user, int ended, struct account_note *n)
{
    if (account_identity(n->moved) == n->identity || account_mount(n->moved) != n->mount) {
        return true;
    }
    if (strcmp(n->moved, n->sign) == 0) {
        return false;
    }
    bool found = account_files_find(n, user);
    if (!found) {
        memcpy(n->moved, n->sign, sizeof(n->moved));
    }
    (void)account_note_write(ended, KEPT_ENDED_NOTE, n);
    return found;
}

/* This store was the home when the directory was renamed, and another one has ended the rename. The
 * new name may be another person's by now. So the directory becomes a copy under the former name,
 * which only a home with its INBOX can claim. */
static bool put_back(const char *former, int ended, struct account_note *n)
{
    char name[USER_NAME_MAX + 1], place[PATH_MAX];
    if (account_identity(n->moved) != n->identity ||
        !account_files_name(n, former, n->moved, name)) {
        return true;
    }
    for (unsigned i = n->places_n; i-- > 0;) {
        if (account_files_place(n->places[i], former, name, place) &&
            !look_put_away(place, n->owner, ended, (char[]){(char)('0' + i), '\0'})) {
            return false;
        }
    }
    n->moved[0] = '\0';
    return account_note_write(ended, KEPT_ENDED_NOTE, n);
}

/* The new name may have empty directories, also from a try that a crash has ended. Dovecot makes
 * them again whenever it looks at the user. */
static bool take_place(const struct look *l, int ended, unsigned i)
{
    char name[] = {(char)('0' + i), '\0'}, empty[48], beside[PATH_MAX] = "";
    bool is_beside = readlinkat(ended, name, beside, sizeof(beside) - 1) > 0 &&
                     strstr(beside, "/" KEPT_BESIDE) != NULL;
    if (faccessat(ended, name, F_OK, 0) != 0) {
        return true;
    }
    for (unsigned tries = 0; tries < PLACE_TRIES; tries++) {
        text_format(empty, sizeof(empty), "empty-%s-%" PRIu64 "-%u", name,
                    clock_wall_ms(&clock_system), tries);
        if (look_put_away(l->now.places[i], l->now.owner, ended, empty) &&
            renameat(ended, is_beside ? beside : name, AT_FDCWD, l->now.places[i]) == 0) {
            return fsync(ended) == 0;
        }
    }
    return false;
}

/* The mail comes last, so that no client finds it without its indexes. */
static bool take_places(struct look *l, const struct account_note *former, bool lives, int ended)
{
    if (faccessat(ended, "0", F_OK, 0) != 0 && (!lives || account_note_has_gone(former))) {
        return true;
    }
    if (!account_note_ask_places(l->dovecot, l->prefix, &l->now)) {
        return false;
    }
    bool done = has_same_shape(former, &l->now);
    for (unsigned i = former->places_n; done && i-- > 0;) {
        done = (!lives || look_put_away(former->places[i], former->owner, ended,
                                        (char[]){(char)('0' + i), '\0'})) &&
               take_place(l, ended, i);
    }
    return done || doveadm_server_fail(l->dovecot, DSYNC_FAILED,
                                       "cannot move the copy of the renamed account from %s or "
                                       "%s/" KEPT_ENDED " to %s. Move it by hand",
                                       former->places[0], l->dovecot->config->kept_directory,
                                       l->now.places[0]);
}

static bool is_recorded(const struct look *l, const char *name)
{
    bool found = false;
    for (unsigned i = 0; i < RENAMES_MAX; i++) {
        found |= strcmp(l->formers->names[i], name) == 0;
    }
    return found;
}

/* A copy moves from its place to the ended accounts, so the search goes in that order. */
static bool has_copy(const struct look *l, const char *name, const struct uuid *inbox)
{
    char path[PATH_MAX];
    return look_still_has(l, name, inbox) ||
           access(look_ended_path(l, name, inbox, "0", path), F_OK) == 0;
}

/* Finds the former name under which this store has the account. It may have missed later ones. */
static bool find_recorded(const struct look *l, const struct uuid *inbox,
                          char out[USER_NAME_MAX + 1])
{
    char path[PATH_MAX];
    struct account_note n;
    for (unsigned i = 0; i < RENAMES_MAX && l->formers->names[i][0] != '\0'; i++) {
        memcpy(out, l->formers->names[i], USER_NAME_MAX + 1);
        account_note_read(AT_FDCWD, look_ended_path(l, out, inbox, KEPT_ENDED_NOTE, path), &n);
        if (has_copy(l, out, inbox) || n.moved[0] != '\0') {
            return true;
        }
    }
    return false;
}

bool account_rename_awaits(struct look *l, const struct uuid *inbox, char out[USER_NAME_MAX + 1])
{
    bool is_empty;
    bool may_be_twin = l->formers->has_twin || look_has_twin(l, inbox);
    bool waits =
        find_recorded(l, inbox, out)
            ? look_still_has(l, out, inbox)
            : look_find_other_name(l, inbox, out) &&
                  (l->formers->is_early || (!may_be_twin && look_still_has(l, out, inbox)));
    return waits && !uuid_equal(&l->now.inbox, inbox) &&
           (!look_ask_is_empty(l, &is_empty) || is_empty);
}

/* The link changes last, so each step is repeated after a crash. */
bool account_rename_follow(struct look *l, const struct uuid *inbox, bool has_left)
{
    char name[USER_NAME_MAX + 1], path[PATH_MAX];
    struct account_note former;
    if (!find_recorded(l, inbox, name) &&
        !(has_left ? look_find_name : look_find_other_name)(l, inbox, name)) {
        return true;
    }
    account_note_read(l->notes, name, &former);
    bool lives = former.state == NOTE_LIVES && uuid_equal(&former.inbox, inbox);
    if (!lives) {
        look_ended_path(l, name, inbox, KEPT_ENDED_NOTE, path);
        account_note_read(AT_FDCWD, path, &former);
    }
    bool has_it = uuid_equal(&l->now.inbox, inbox), is_empty = true;
    bool is_own = has_it && former.identity == l->now.identity; /* the very directory */
    bool stays = lives && (has_left ? strcmp(name, l->dovecot->user) == 0
                                    : (!is_own && look_still_has(l, name, inbox)) ||
                                          look_may_know(l->dovecot, name));
    if (stays || !(is_own || is_recorded(l, name))) {
        return true;
    }
    if (!has_it && (!look_ask_is_empty(l, &is_empty) || !is_empty)) {
        return !is_empty;
    }
    int ended = look_open_ended(l, name, inbox, false);
    (void)renameat2(lives ? l->top : ended, lives ? name : LOOK_ENDED_KEPT, l->top,
                    l->dovecot->user, RENAME_NOREPLACE);
    bool has_moved =
        !has_it && !lives && former.moved[0] != '\0' && find_moved(name, ended, &former);
    bool done = has_it || ((!has_moved || put_back(name, ended, &former) || look_cannot_note(l)) &&
                           take_places(l, &former, lives, ended) &&
                           account_note_ask_inbox(l->dovecot, &l->now));
    close(ended);
    if (done) {
        look_note_name(l, inbox);
    }
    return done;
}

/* ---- a copy that the user has not got ---- */

static bool want(struct look *l, const char *name, const struct uuid *inbox)
{
    int ended = look_open_ended(l, name, inbox, false);
    bool done = ((symlinkat(l->dovecot->user, ended, KEPT_WANTED) == 0 || errno == EEXIST) &&
                 fsync(ended) == 0) ||
                look_cannot_note(l);
    close(ended);
    return done;
}

/* Without a recorded name, each copy with this INBOX may be that of the account. */
bool account_rename_want(struct look *l, const struct uuid *inbox, enum want why)
{
    char name[USER_NAME_MAX + 1], path[PATH_MAX];
    struct account_note n;
    glob_t found = {0};
    if (find_recorded(l, inbox, name)) {
        return why != WANT_FOR_OPENING || !has_copy(l, name, inbox) || want(l, name, inbox);
    }
    bool done = why == WANT_FOR_RUN || uuid_equal(&l->now.inbox, inbox) ||
                !look_find_other_name(l, inbox, name) || !look_still_has(l, name, inbox) ||
                want(l, name, inbox);
    (void)glob(look_ended_path(l, "*", inbox, "0", path), GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; done && i < found.gl_pathc; i++) {
        const char *former = basename(dirname(dirname(found.gl_pathv[i])));
        account_note_read(AT_FDCWD, look_ended_path(l, former, inbox, KEPT_ENDED_NOTE, path), &n);
        done = (why == WANT_FOR_RUN && !n.at_home) || want(l, former, inbox);
    }
    globfree(&found);
    return done;
}

bool account_rename_is_wanted(const struct look *l, const struct uuid *inbox)
{
    char path[PATH_MAX];
    glob_t found = {0};
    bool is_wanted = glob(look_ended_path(l, "*", inbox, KEPT_WANTED, path), 0, NULL, &found) == 0;
    globfree(&found);
    return is_wanted;
}

/* ---- a directory that was only renamed ---- */

/* The look at the new name may come before that at the former one. */
bool account_rename_give_up(struct look *l, const struct account_question *q)
{
    char former[USER_NAME_MAX + 1];
    struct account_note n;
    if (q->ended_ms == 0 || uuid_equal(&l->now.inbox, &l->noted.inbox) ||
        !look_find_name(l, &l->now.inbox, former)) {
        return true;
    }
    int ended = look_open_ended(l, former, &l->now.inbox, false);
    account_note_read(ended, KEPT_ENDED_NOTE, &n);
    bool done = n.moved[0] == '\0' || q->ended_ms <= n.absent_ms ||
                !find_moved(former, ended, &n) ||
                ((put_back(former, ended, &n) || look_cannot_note(l)) &&
                 account_note_ask_inbox(l->dovecot, &l->now));
    close(ended);
    return done;
}

/* Only the very directory shows the new name of an account. This store may lack that, because the
 * name that the record has was copied anew. */
static bool is_heir(const struct look *l, const struct account_note *n, uint64_t recorded,
                    const char *name)
{
    struct account_note heir;
    account_note_read(l->notes, name, &heir);
    return heir.state == NOTE_LIVES && uuid_equal(&heir.inbox, &n->inbox) &&
           (heir.identity == n->identity ||
            (n->moved[0] == '\0' && hash_bytes(HASH_START, name, strlen(name)) == recorded));
}

static bool find_heir(const struct look *l, const struct account_note *n, uint64_t recorded,
                      char out[USER_NAME_MAX + 1])
{
    return (look_find_name(l, &n->inbox, out) && is_heir(l, n, recorded, out)) ||
           (n->moved[0] != '\0' && account_files_name(n, l->dovecot->user, n->moved, out) &&
            is_heir(l, n, recorded, out));
}

/* Until the new name is enabled, only the renamed directory shows it. A store that never had that
 * directory knows that the rename is over when the new name has taken the copy. */
static void judge_rename(const struct look *l, bool at_home, int ended, struct account_note *n,
                         struct renames *r)
{
    char name[USER_NAME_MAX + 1];
    const char *user = l->dovecot->user;
    const struct rename *recorded = renames_find(r, &n->inbox);
    bool has_moved = n->moved[0] != '\0';
    bool is_new = recorded == NULL || (has_moved && n->absent_ms > recorded->ended_ms);
    struct rename x = {.inbox = n->inbox, .since_ms = n->ended_ms, .ended_ms = n->absent_ms};
    x = is_new ? x : *recorded;
    if (find_heir(l, n, x.heir, name)) {
        x.heir = hash_bytes(HASH_START, name, strlen(name));
        x.waits = false;
    } else if (has_moved && (is_new || x.waits)) {
        x.waits = find_moved(user, ended, n);
        bool has_name = x.waits && account_files_name(n, user, n->moved, name);
        x.heir = has_name ? hash_bytes(HASH_START, name, strlen(name)) : 0;
    } else if (has_moved && !at_home && find_moved(user, ended, n)) {
        (void)put_back(user, ended, n);
    }
    if (x.ended_ms != 0 && !uuid_zero(&x.inbox)) {
        renames_put(r, &x);
    }
}

/* A disabled account may get its new name years later, so no copy of the name expires meanwhile.
 * Its own copy also waits while the new name is disabled. A lost home may have had the mail in a
 * directory without a copy, so all wait for that store, too. Then the retention begins anew. */
struct renames account_rename_list(const struct look *l, const struct account_question *q)
{
    char path[PATH_MAX];
    struct account_note n;
    struct renames found = q->renames;
    text_format(path, sizeof(path), KEPT_ENDED "/%s", l->dovecot->user);
    DIR *d = l->notes >= 0 ? fdopendir(openat(l->top, path, LOOK_DIRECTORY | O_NOFOLLOW)) : NULL;
    for (const struct dirent *e; d != NULL && (e = readdir(d)) != NULL;) {
        int ended =
            e->d_name[0] != '.' ? openat(dirfd(d), e->d_name, LOOK_DIRECTORY | O_NOFOLLOW) : -1;
        account_note_read(ended, KEPT_ENDED_NOTE, &n);
        const struct rename *x = renames_find(&q->renames, &n.inbox);
        bool is_dormant = x != NULL && (q->dormant >> (x - q->renames.all) & 1u) != 0;
        if (!q->forgotten &&
            (renames_wait(&q->renames) || is_dormant || q->old_home == OLD_HOME_AWAY)) {
            (void)mknodat(ended, KEPT_HELD, S_IFREG | 0600, 0);
        } else if (!q->forgotten && q->old_home == OLD_HOME_HEARD) {
            (void)unlinkat(ended, KEPT_HELD, 0);
        }
        if (strlen(e->d_name) < UUID_TEXT_SIZE) { /* it has not stepped aside */
            judge_rename(l, q->at_home, ended, &n, &found);
        }
        close(ended);
    }
    if (d != NULL) {
        closedir(d);
    }
    return found;
}
