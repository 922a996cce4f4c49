#include "mailhost/helper/account.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/text.h"
#include "mailhost/helper/account_files.h"
#include "mailhost/helper/kept.h"

#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)
/* In the directory of an ended account. Its places have the names 0, 1 and 2. */
#define ENDED_KEPT "kept"

struct look {
    struct doveadm_server *dovecot;
    const char *prefix;
    int top, notes; /* the kept directory, and KEPT_ACCOUNTS in it; -1: there is none */
    struct account_note noted;
    struct account_note now; /* as Dovecot has the user; NOTE_NONE: it has no such user */
    struct uuid lost;        /* as in struct account_answer */
};

static int make_directory(int parent, const char *name)
{
    if (mkdirat(parent, name, 0700) == 0) {
        fsync(parent);
    }
    return openat(parent, name, DIRECTORY | O_NOFOLLOW);
}

static void look_open(struct look *l, struct doveadm_server *s, const struct dsync_order *o)
{
    *l = (struct look){.dovecot = s, .prefix = o->names.prefix, .top = kept_open(s)};
    l->notes = kept_takes_user(s->user) ? make_directory(l->top, KEPT_ACCOUNTS) : -1;
}

static void look_close(struct look *l)
{
    close(l->notes);
    close(l->top);
}

static bool cannot_note(const struct look *l)
{
    return doveadm_server_fail(l->dovecot, DSYNC_FAILED, "cannot write a note in %s: %s",
                               l->dovecot->config->kept_directory, strerror(errno));
}

static bool dovecot_may_know(struct doveadm_server *s, const char *user)
{
    const char *own = s->user;
    s->user = user;
    bool may = doveadm_server_field(s, "uid") != NULL || s->end != DSYNC_NO_USER;
    s->user = own;
    return may;
}

/* ---- the names of an account ---- */

static const char *link_of(const struct uuid *inbox, char out[1 + UUID_TEXT_SIZE])
{
    out[0] = '.';
    uuid_format(inbox, out + 1);
    return out;
}

/* Returns false unless this account had another name last. */
static bool find_other_name(const struct look *l, const struct uuid *inbox,
                            char out[USER_NAME_MAX + 1])
{
    char link[1 + UUID_TEXT_SIZE];
    ssize_t n = readlinkat(l->notes, link_of(inbox, link), out, USER_NAME_MAX);
    out[n > 0 ? n : 0] = '\0';
    return n > 0 && strcmp(out, l->dovecot->user) != 0;
}

static void note_name(const struct look *l, const struct uuid *inbox)
{
    char link[1 + UUID_TEXT_SIZE], other[USER_NAME_MAX + 1];
    if (find_other_name(l, inbox, other)) {
        (void)unlinkat(l->notes, link_of(inbox, link), 0);
    }
    (void)!symlinkat(l->dovecot->user, l->notes, link_of(inbox, link));
}

/* ---- the end ---- */

/* A user may own a directory above the place, and swap it for a link. So root checks the owner in
 * the directory in which it renames. A place never leaves its disk. */
static bool put_away(const char *place, uid_t owner, int ended, const char *name)
{
    char above[PATH_MAX], beside[PATH_MAX];
    struct stat st;
    const char *own = basename(place);
    text_format(above, sizeof(above), "%.*s", (int)(own - place), place);
    text_format(beside, sizeof(beside), "%s" KEPT_BESIDE "%" PRIu64 "-%s", above,
                clock_wall_ms(&clock_system), name);
    int parent = open(above, DIRECTORY);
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

/* An account that was put back can end a second time. Its first directory then steps aside. */
static int open_ended(const struct look *l, const char *user, const struct uuid *inbox, bool anew)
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

/* Moves the kept mail of the noted account out of the way, and with `places` also its copy. */
static bool retire(struct look *l, bool places)
{
    const struct account_note *n = &l->noted;
    const char *user = l->dovecot->user;
    int ended = open_ended(l, user, &n->inbox, true);
    bool done = ended >= 0;
    for (unsigned i = 0; done && places && i < n->places_n; i++) {
        done = put_away(n->places[i], n->owner, ended, (char[]){(char)('0' + i), '\0'});
    }
    done = (done && (renameat(l->top, user, ended, ENDED_KEPT) == 0 || errno == ENOENT) &&
            fsync(l->top) == 0 && account_note_write(ended, KEPT_ENDED_NOTE, n)) ||
           doveadm_server_fail(l->dovecot, DSYNC_FAILED,
                               "cannot move the mail of the ended account to %s: %s",
                               l->dovecot->config->kept_directory, strerror(errno));
    close(ended);
    return done;
}

/* The places may have the mail of a new person by now, or that of the account under a new name. */
static bool has_own_places(const struct look *l)
{
    char name[USER_NAME_MAX + 1];
    struct account_note other = {0};
    if (find_other_name(l, &l->noted.inbox, name)) {
        account_note_read(l->notes, name, &other);
    }
    return strcmp(other.sign, l->noted.sign) != 0 &&
           (l->now.state == NOTE_NONE || strcmp(l->now.sign, l->noted.sign) != 0 ||
            uuid_equal(&l->now.inbox, &l->noted.inbox));
}

/* The record says that the noted account has ended. A home moves no mail, because its
 * administrator has removed that. */
static bool follow_end(struct look *l, const struct account_question *q)
{
    bool places = !q->at_home && l->noted.state == NOTE_LIVES && has_own_places(l);
    if (l->noted.state == NOTE_LIVES && !retire(l, places)) {
        return false;
    }
    bool retired = places || l->noted.state == NOTE_RETIRED;
    l->noted = (struct account_note){.state = retired ? NOTE_RETIRED : NOTE_LIVES,
                                     .since_ms = q->ended_ms,
                                     .ended_ms = q->ended_ms};
    return (account_note_write(l->notes, l->dovecot->user, &l->noted) || cannot_note(l)) &&
           (!places || l->now.state == NOTE_NONE || account_note_ask_inbox(l->dovecot, &l->now));
}

struct sample { /* of the other users on this host */
    unsigned whole, lost;
};

/* A repair brings back the mail of the others. So a directory counts as lost, too, if it was made
 * after before_ms. Without that time it must be the noted one. */
static struct sample sample_others(struct look *l, uint64_t before_ms)
{
    struct account_note other;
    struct sample n = {0};
    DIR *d = fdopendir(openat(l->notes, ".", DIRECTORY));
    const struct dirent *e;
    while (d != NULL && n.whole + n.lost < ACCOUNT_SAMPLE_MAX && (e = readdir(d)) != NULL) {
        account_note_read(l->notes, e->d_name, &other);
        if (other.state != NOTE_LIVES || uuid_zero(&other.inbox) || other.absent_ms != 0 ||
            (before_ms != 0 && other.since_ms > before_ms) ||
            strcmp(e->d_name, l->dovecot->user) == 0) {
            continue;
        }
        if (before_ms != 0 ? account_birth_ms(other.sign) <= before_ms
                           : account_identity(other.sign) == other.identity) {
            n.whole++;
        } else {
            n.lost += dovecot_may_know(l->dovecot, e->d_name);
        }
    }
    if (d != NULL) {
        closedir(d);
    }
    return n;
}

static bool has_gone(const struct account_note *n)
{
    return access(n->sign, F_OK) != 0 && errno == ENOENT;
}

/* The user is absent, or has just come back. */
static bool judge_absence(struct look *l)
{
    struct account_note *n = &l->noted;
    bool lacks = l->now.state == NOTE_NONE ? has_gone(n) : !uuid_equal(&l->now.inbox, &n->inbox);
    if (uuid_zero(&n->inbox) || !lacks || account_mount(n->sign) != n->mount) {
        return true;
    }
    (void)account_files_find(n, l->dovecot->user);
    struct sample others = sample_others(l, n->absent_ms);
    if (others.lost > others.whole) {
        n->inbox = (struct uuid){0};
    } else if (retire(l, false)) {
        n->state = NOTE_GONE;
    } else {
        return false;
    }
    (void)account_note_write(l->notes, l->dovecot->user, n);
    return true;
}

/* ---- a new name, or a new person ---- */

static bool has_same_shape(const struct account_note *a, const struct account_note *b)
{
    size_t n = strlen(a->places[0]), m = strlen(b->places[0]);
    return a->places_n > 0 && a->places_n == b->places_n && a->owner == b->owner &&
           strncmp(a->sign, a->places[0], n) == 0 && strncmp(b->sign, b->places[0], m) == 0 &&
           strcmp(a->sign + n, b->sign + m) == 0;
}

static void take_place(const struct look *l, int ended, unsigned i)
{
    char name[] = {(char)('0' + i), '\0'}, empty[] = {'n', name[0], '\0'}, beside[PATH_MAX] = "";
    bool is_beside = readlinkat(ended, name, beside, sizeof(beside) - 1) > 0 &&
                     strstr(beside, "/" KEPT_BESIDE) != NULL;
    if (faccessat(ended, name, F_OK, 0) == 0 &&
        put_away(l->now.places[i], l->now.owner, ended, empty)) {
        (void)renameat(ended, is_beside ? beside : name, AT_FDCWD, l->now.places[i]);
    }
}

/* A run that comes before the directory has moved at the home makes an empty INBOX. */
static bool has_no_message(const struct look *l)
{
    struct doveadm_server *s = l->dovecot;
    if (uuid_zero(&l->now.inbox)) {
        return true;
    }
    bool is_empty = doveadm_server_list(s, "messages", l->prefix);
    for (const char *n; is_empty && doveadm_server_value(s) != NULL;) { /* the name */
        is_empty = (n = doveadm_server_value(s)) != NULL && strcmp(n, "0") == 0;
    }
    return is_empty;
}

/* Takes what this account has left under its former name. It takes the copy only if the new name
 * has no message, and the mail last, so that no client finds it without its indexes. */
static void take_from(struct look *l, const char *name, const struct uuid *inbox)
{
    struct account_note former;
    int ended = open_ended(l, name, inbox, false);
    account_note_read(l->notes, name, &former);
    bool lives = former.state == NOTE_LIVES && uuid_equal(&former.inbox, inbox);
    if (!lives) {
        account_note_read(ended, KEPT_ENDED_NOTE, &former);
    }
    (void)renameat2(lives ? l->top : ended, lives ? name : ENDED_KEPT, l->top, l->dovecot->user,
                    RENAME_NOREPLACE);
    if (!uuid_equal(&l->now.inbox, inbox) && has_no_message(l) &&
        account_note_ask_places(l->dovecot, l->prefix, &l->now) &&
        has_same_shape(&former, &l->now)) {
        for (unsigned i = former.places_n; i-- > 0;) {
            if (!lives ||
                put_away(former.places[i], former.owner, ended, (char[]){(char)('0' + i), '\0'})) {
                take_place(l, ended, i);
            }
        }
    }
    close(ended);
    note_name(l, inbox);
}

static void follow_rename(struct look *l, const struct uuid *inbox)
{
    char name[USER_NAME_MAX + 1];
    if (find_other_name(l, inbox, name) && !dovecot_may_know(l->dovecot, name)) {
        take_from(l, name, inbox);
    }
}

/* The Sieve script of the ended account may lie outside its places, and may redirect. */
static void welcome(struct look *l)
{
    if (l->noted.state != NOTE_RETIRED) {
        return;
    }
    if (doveadm_server_run(l->dovecot, WORDS("sieve list")) &&
        memmem(l->dovecot->answer, l->dovecot->answer_n, "ACTIVE", strlen("ACTIVE")) != NULL) {
        (void)doveadm_server_run(l->dovecot, WORDS("sieve deactivate")); /* it makes an INBOX */
    }
    doveadm_server_disconnect(l->dovecot); /* Dovecot may have no such command */
    if (doveadm_server_field(l->dovecot, "uid") != NULL) {
        l->noted.state = NOTE_LIVES;
        (void)account_note_write(l->notes, l->dovecot->user, &l->noted);
    }
}

/* Release 1.0.0 left the copy of a removed account in its place. Only the record can tell such mail
 * from that of an account which is enabled again. */
static bool is_found_mail(const struct look *l)
{
    char link[1 + UUID_TEXT_SIZE], notes[PATH_MAX];
    text_format(notes, sizeof(notes), "%s/" KEPT_ACCOUNTS, l->dovecot->config->kept_directory);
    return l->noted.state == NOTE_NONE && !uuid_zero(&l->now.inbox) &&
           faccessat(l->notes, link_of(&l->now.inbox, link), F_OK, AT_SYMLINK_NOFOLLOW) != 0 &&
           account_birth_ms(l->now.sign) <= account_birth_ms(notes) && !has_no_message(l);
}

/* The note keeps an INBOX that has gone, because the name may vanish only after its mail. */
static bool note_user(struct look *l, bool asked)
{
    struct account_note *n = &l->noted, *now = &l->now;
    bool unasked = n->unasked || (!asked && is_found_mail(l));
    if (!uuid_zero(&now->inbox)) {
        follow_rename(l, &now->inbox);
        note_name(l, &now->inbox);
    }
    bool same = n->places_n > 0 && (uuid_zero(&now->inbox) || uuid_equal(&now->inbox, &n->inbox));
    bool moved =
        !uuid_zero(&now->inbox) &&
        (strcmp(now->sign, n->sign) != 0 || now->mount != n->mount || now->identity != n->identity);
    if (same && !moved && n->absent_ms == 0) {
        return true;
    }
    if (same && !moved) {
        *now = *n;
    } else if (!account_note_ask_places(l->dovecot, l->prefix, now)) {
        return false;
    }
    uint64_t now_ms = clock_wall_ms(&clock_system);
    now->state = NOTE_LIVES;
    now->absent_ms = 0;
    now->unasked = unasked;
    now->moved[0] = '\0';
    now->ended_ms = n->ended_ms;
    if (n->state == NOTE_NONE && account_birth_ms(now->sign) < now_ms) {
        now_ms = account_birth_ms(now->sign); /* it may be the copy of a former owner */
    }
    now->since_ms = same || n->since_ms > now_ms ? n->since_ms : now_ms;
    *n = *now;
    (void)account_note_write(l->notes, l->dovecot->user, n);
    return true;
}

/* A new person under an old name looks like an accident to this user alone. */
static bool has_lost_inbox_alone(struct look *l)
{
    const struct account_note *n = &l->noted;
    bool is_older = !uuid_zero(&l->now.inbox) && /* Dovecot puts the time into a GUID */
                    get_le32(l->now.inbox.bytes + 4) < get_le32(n->inbox.bytes + 4);
    if (n->state != NOTE_LIVES || l->now.state != NOTE_LIVES || l->now.mount != n->mount ||
        l->now.identity == n->identity || uuid_equal(&l->now.inbox, &n->inbox) ||
        uuid_zero(&n->inbox) || is_older ||
        l->dovecot->config->inbox_replaced != INBOX_REPLACED_HOLD) {
        return false;
    }
    struct sample others = sample_others(l, 0);
    return others.whole > others.lost;
}

/* ---- a directory that was only renamed ---- */

/* The administrator may rename the directory once more, or put it back. A note whose
 * directory has gone has its `sign` as `moved`. */
static bool waits_for_name(const struct look *l, int ended, struct account_note *n)
{
    char name[USER_NAME_MAX + 1];
    if (strcmp(n->moved, n->sign) != 0 && account_identity(n->moved) != n->identity &&
        account_mount(n->moved) == n->mount) {
        if (!account_files_find(n, l->dovecot->user)) {
            memcpy(n->moved, n->sign, sizeof(n->moved));
        }
        (void)account_note_write(ended, KEPT_ENDED_NOTE, n);
    }
    return strcmp(n->moved, n->sign) != 0 && !find_other_name(l, &n->inbox, name);
}

static DIR *list_ended(const struct look *l, const char *user)
{
    char path[PATH_MAX];
    text_format(path, sizeof(path), KEPT_ENDED "/%s", user);
    return l->notes >= 0 ? fdopendir(openat(l->top, path, DIRECTORY | O_NOFOLLOW)) : NULL;
}

/* Reads the note of the last account of this name that has ended. */
static void read_last_ended(const struct look *l, const char *user, struct account_note *out)
{
    char path[PATH_MAX];
    struct account_note n;
    DIR *d = list_ended(l, user);
    *out = (struct account_note){0};
    for (const struct dirent *e; d != NULL && (e = readdir(d)) != NULL;) {
        text_format(path, sizeof(path), "%s/" KEPT_ENDED_NOTE, e->d_name);
        account_note_read(dirfd(d), path, &n);
        if (n.state != NOTE_NONE && n.since_ms >= out->since_ms) {
            *out = n;
        }
    }
    if (d != NULL) {
        closedir(d);
    }
}

/* Until the new name is enabled, only the renamed directory shows it. A store that never had that
 * directory knows that the rename is over when the new name has taken the copy. */
static void find_heir(const struct look *l, struct account_answer *out)
{
    char name[USER_NAME_MAX + 1];
    struct account_note n;
    read_last_ended(l, l->dovecot->user, &n);
    bool is_taken = !uuid_zero(&n.inbox) && find_other_name(l, &n.inbox, name);
    if (is_taken || (n.moved[0] != '\0' && strcmp(n.moved, n.sign) != 0 &&
                     account_files_name(&n, l->dovecot->user, n.moved, name))) {
        out->heir = hash_bytes(HASH_START, name, strlen(name));
    }
    if (is_taken && out->renamed == RENAMED_UNKNOWN) { /* the new name may have had other mail */
        struct uuid inbox = n.inbox;
        account_note_read(l->notes, name, &n);
        out->renamed = uuid_equal(&n.inbox, &inbox) ? RENAMED_OVER : RENAMED_UNKNOWN;
    }
}

/* The home was lost after the rename of the directory, so no run names the INBOX. */
static bool inherit(struct look *l, const char *former)
{
    char name[USER_NAME_MAX + 1];
    struct account_note n;
    read_last_ended(l, former, &n);
    if (uuid_zero(&n.inbox) || !find_other_name(l, &n.inbox, name) || strcmp(name, former) != 0) {
        return true;
    }
    take_from(l, name, &n.inbox);
    return account_note_ask_inbox(l->dovecot, &l->now);
}

/* A disabled account may get its new name years later, so its copy must not expire meanwhile. The
 * retention begins anew when that ends. Returns what this store knows. */
static enum renamed follow_renamed(const struct look *l, const struct account_question *q)
{
    struct account_note n;
    enum renamed found = RENAMED_UNKNOWN;
    DIR *d = list_ended(l, l->dovecot->user);
    for (const struct dirent *e; d != NULL && (e = readdir(d)) != NULL;) {
        int ended = e->d_name[0] != '.' ? openat(dirfd(d), e->d_name, DIRECTORY | O_NOFOLLOW) : -1;
        account_note_read(ended, KEPT_ENDED_NOTE, &n);
        if (q->renamed == RENAMED_WAITS) {
            (void)mknodat(ended, KEPT_HELD, S_IFREG | 0600, 0);
        } else if (q->renamed == RENAMED_OVER) {
            (void)unlinkat(ended, KEPT_HELD, 0);
        }
        if (n.moved[0] != '\0' && found != RENAMED_WAITS) {
            found = waits_for_name(l, ended, &n) ? RENAMED_WAITS : RENAMED_OVER;
        }
        close(ended);
    }
    if (d != NULL) {
        closedir(d);
    }
    return found;
}

/* ---- the tasks ---- */

static bool look_at(struct look *l, const struct account_question *q)
{
    struct account_note *n = &l->noted;
    bool known = account_note_ask_inbox(l->dovecot, &l->now);
    if (!known && l->dovecot->end != DSYNC_NO_USER) {
        return false;
    }
    l->now.state = known ? NOTE_LIVES : NOTE_NONE;
    if (l->notes < 0) {
        return q->ended_ms == 0 || kept_prepare(l->dovecot, NULL);
    }
    if (n->state != NOTE_NONE && n->since_ms < q->ended_ms && !follow_end(l, q)) {
        return false;
    }
    if (n->state != NOTE_NONE && (n->ended_ms < q->ended_ms || (n->unasked && q->asked))) {
        n->ended_ms = n->ended_ms < q->ended_ms ? q->ended_ms : n->ended_ms;
        n->unasked &= !q->asked;
        (void)account_note_write(l->notes, l->dovecot->user, n);
    }
    if (n->state == NOTE_LIVES && !known && n->absent_ms == 0) {
        uint64_t now_ms = clock_wall_ms(&clock_system);
        n->absent_ms = now_ms > n->since_ms ? now_ms : n->since_ms + 1;
        (void)account_note_write(l->notes, l->dovecot->user, n);
    }
    if (n->state == NOTE_LIVES && n->absent_ms != 0 && !judge_absence(l)) {
        return false;
    }
    if (n->state == NOTE_GONE && q->home_lives) {
        n->state = NOTE_LIVES;
        n->inbox = (struct uuid){0};
        if (!account_note_write(l->notes, l->dovecot->user, n)) {
            return cannot_note(l);
        }
    }
    if (q->at_home && has_lost_inbox_alone(l)) {
        l->lost = n->inbox;
    }
    if (!known || q->replaced || !uuid_zero(&l->lost) ||
        (n->state == NOTE_GONE && !uuid_equal(&l->now.inbox, &n->inbox))) {
        return true;
    }
    welcome(l);
    if (n->state == NOTE_NONE) {
        n->since_ms = n->ended_ms = q->ended_ms;
    }
    return (q->former[0] == '\0' || inherit(l, q->former)) && note_user(l, q->asked);
}

bool account_look(struct doveadm_server *s, const struct dsync_order *o, struct account_answer *out)
{
    static struct look l;
    const struct account_note *n = &l.noted;
    const struct account_question *q = &o->account;
    look_open(&l, s, o);
    (void)flock(l.notes, LOCK_EX);
    account_note_read(l.notes, s->user, &l.noted);
    bool unchanged = q->only_files && n->state == NOTE_LIVES && n->absent_ms != 0 &&
                     (uuid_zero(&n->inbox) || !has_gone(n));
    bool done = unchanged || look_at(&l, q);
    *out = (struct account_answer){.absent_ms = n->absent_ms,
                                   .ended_ms = n->ended_ms,
                                   .state = n->state == NOTE_GONE      ? ACCOUNT_ENDED
                                            : l.now.state == NOTE_NONE ? ACCOUNT_ABSENT
                                                                       : ACCOUNT_OPEN};
    const struct account_note *seen = l.now.state == NOTE_NONE ? n : &l.now;
    if (!has_gone(seen) || seen->moved[0] != '\0') {
        out->inbox = seen->inbox;
    }
    out->lost = l.lost;
    out->renamed = follow_renamed(&l, q);
    find_heir(&l, out);
    out->unasked = out->state == ACCOUNT_OPEN && n->unasked;
    if (done && q->at_home && out->state == ACCOUNT_ABSENT) {
        out->written_ms = account_files_written_ms(
            n, q->reported_ms < n->absent_ms ? q->reported_ms : n->absent_ms);
    }
    look_close(&l);
    return done;
}

bool account_has_mail(struct doveadm_server *s, char out_path[PATH_MAX], struct uuid *out_inbox)
{
    static struct look l;
    look_open(&l, s, &(struct dsync_order){0});
    account_note_read(l.notes, s->user, &l.noted);
    look_close(&l);
    memcpy(out_path, l.noted.places[0], PATH_MAX);
    *out_inbox = l.noted.inbox;
    return l.noted.state == NOTE_LIVES && access(l.noted.sign, F_OK) == 0;
}

/* Most runs have no work here, and do not wait for the lock. */
void account_prepare(struct doveadm_server *s, const struct dsync_order *o)
{
    static struct look l;
    char name[USER_NAME_MAX + 1];
    look_open(&l, s, o);
    account_note_read(l.notes, s->user, &l.noted);
    if ((l.noted.state == NOTE_RETIRED || find_other_name(&l, &o->mailbox.source, name)) &&
        flock(l.notes, LOCK_EX) == 0 && account_note_ask_inbox(s, &l.now)) {
        account_note_read(l.notes, s->user, &l.noted);
        welcome(&l);
        follow_rename(&l, &o->mailbox.source);
    }
    look_close(&l);
}
