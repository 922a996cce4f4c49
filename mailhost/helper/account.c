#include "mailhost/helper/account.h"

#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/text.h"
#include "mailhost/helper/account_files.h"
#include "mailhost/helper/account_rename.h"
#include "mailhost/helper/kept.h"

/* ---- the end ---- */

/* Moves the kept mail of the noted account out of the way, and with `places` also its copy. */
static bool retire(struct look *l, bool places)
{
    const struct account_note *n = &l->noted;
    const char *user = l->dovecot->user;
    int ended = look_open_ended(l, user, &n->inbox, true);
    bool done = ended >= 0;
    for (unsigned i = 0; done && places && i < n->places_n; i++) {
        done = look_put_away(n->places[i], n->owner, ended, (char[]){(char)('0' + i), '\0'});
    }
    done = (done && (renameat(l->top, user, ended, LOOK_ENDED_KEPT) == 0 || errno == ENOENT) &&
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
    if (look_find_other_name(l, &l->noted.inbox, name)) {
        account_note_read(l->notes, name, &other);
    }
    return strcmp(other.sign, l->noted.sign) != 0 &&
           (l->now.state == NOTE_NONE || strcmp(l->now.sign, l->noted.sign) != 0 ||
            uuid_equal(&l->now.inbox, &l->noted.inbox));
}

static bool has_ended(const struct account_note *n, const struct account_question *q)
{
    return n->state != NOTE_NONE && (n->ended_ms < q->ended_ms && !uuid_zero(&q->successor)
                                         ? !uuid_equal(&n->inbox, &q->successor)
                                         : n->since_ms < q->ended_ms);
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
    return (account_note_write(l->notes, l->dovecot->user, &l->noted) || look_cannot_note(l)) &&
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
    DIR *d = fdopendir(openat(l->notes, ".", LOOK_DIRECTORY));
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
            n.lost += look_may_know(l->dovecot, e->d_name);
        }
    }
    if (d != NULL) {
        closedir(d);
    }
    return n;
}

static bool is_noted(const struct look *l, uint64_t identity)
{
    const char *top = l->dovecot->config->kept_directory;
    char pattern[PATH_MAX];
    struct account_note n = {0};
    glob_t found = {0};
    text_format(pattern, sizeof(pattern),
                "%s/{" KEPT_ACCOUNTS "/*," KEPT_ENDED "/*/*/" KEPT_ENDED_NOTE "}", top);
    (void)glob(pattern, GLOB_NOSORT | GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && n.identity != identity; i++) {
        account_note_read(AT_FDCWD, found.gl_pathv[i], &n);
    }
    globfree(&found);
    return n.identity == identity;
}

/* Two renames can put the directory of another account into the place of an absent one. A restore
 * brings an unknown directory instead, which the note then takes. */
static bool has_left_its_place(struct look *l)
{
    struct account_note *n = &l->noted;
    uint64_t identity = account_identity(n->sign);
    if (identity == 0 || identity == n->identity) {
        return account_note_has_gone(n);
    }
    if (is_noted(l, identity) || account_files_find(n, l->dovecot->user)) {
        return true;
    }
    n->identity = identity;
    (void)account_note_write(l->notes, l->dovecot->user, n);
    return false;
}

/* A script can rename another account onto the name between two looks. A copy of that account's
 * directory has the same INBOX, but is an accident. So is a user database that points to it while
 * the noted mail is still there. */
static bool is_ousted(const struct look *l)
{
    char name[USER_NAME_MAX + 1];
    return account_identity(l->noted.sign) != l->noted.identity && !uuid_zero(&l->noted.inbox) &&
           !uuid_equal(&l->now.inbox, &l->noted.inbox) &&
           look_find_other_name(l, &l->now.inbox, name) && is_noted(l, l->now.identity);
}

/* The directory was renamed and has a user again, and the former name has stayed. Another directory
 * with the same INBOX proves nothing: it may be a backup, restored after an accident. */
static bool is_renamed(const struct look *l)
{
    char name[USER_NAME_MAX + 1];
    struct account_note other = {0};
    if (account_identity(l->noted.sign) != l->noted.identity &&
        !uuid_equal(&l->now.inbox, &l->noted.inbox) &&
        look_find_other_name(l, &l->noted.inbox, name)) {
        account_note_read(l->notes, name, &other);
    }
    return other.state == NOTE_LIVES && other.identity == l->noted.identity &&
           account_identity(other.sign) == other.identity;
}

/* The user is absent, or has just come back. */
static bool judge_absence(struct look *l)
{
    struct account_note *n = &l->noted;
    if (uuid_zero(&n->inbox) || account_mount(n->sign) != n->mount ||
        (l->now.state == NOTE_NONE ? !has_left_its_place(l)
                                   : uuid_equal(&l->now.inbox, &n->inbox))) {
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

/* ---- a new person ---- */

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

/* Dovecot puts the second into a GUID. */
static uint32_t made_s(const struct uuid *inbox)
{
    return get_le32(inbox->bytes + 4);
}

/* Release 1.0.0 left the copy of a removed account in its place. Only the record can tell such mail
 * from that of an account which is enabled again. On a new disk only its GUID shows its age. */
static bool is_found_mail(const struct look *l)
{
    char name[USER_NAME_MAX + 1], notes[PATH_MAX];
    bool is_empty;
    text_format(notes, sizeof(notes), "%s/" KEPT_ACCOUNTS, l->dovecot->config->kept_directory);
    return l->noted.state == NOTE_NONE && !uuid_zero(&l->now.inbox) &&
           !look_find_name(l, &l->now.inbox, name) &&
           (account_birth_ms(l->now.sign) <= account_birth_ms(notes) ||
            made_s(&l->now.inbox) < account_birth_ms(notes) / 1000) &&
           (!look_ask_is_empty(l, &is_empty) || !is_empty);
}

/* The note keeps an INBOX that has gone, because the name may vanish only after its mail. */
static bool note_user(struct look *l, const struct account_question *q)
{
    struct account_note *n = &l->noted, *now = &l->now;
    bool unasked = n->unasked || (!q->asked && is_found_mail(l));
    if (!uuid_zero(&now->inbox)) {
        (void)account_rename_follow(l, &now->inbox, false);
        look_note_name(l, &now->inbox);
    }
    bool same = n->places_n > 0 && (uuid_zero(&now->inbox) || uuid_equal(&now->inbox, &n->inbox));
    bool moved =
        !uuid_zero(&now->inbox) &&
        (strcmp(now->sign, n->sign) != 0 || now->mount != n->mount || now->identity != n->identity);
    if (same && !moved && n->absent_ms == 0 && (n->at_home || !q->at_home)) {
        return true;
    }
    if (same && !moved) {
        *now = *n;
    } else if (!account_note_ask_places(l->dovecot, l->prefix, now)) {
        return false;
    }
    uint64_t now_ms = clock_wall_ms(&clock_system);
    now->state = NOTE_LIVES;
    now->absent_ms = now->unsure = 0;
    now->unasked = unasked;
    now->at_home = q->at_home || (same && n->at_home);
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

/* A new person under an old name looks like an accident to this user alone. So does an account
 * that was copied there. An older INBOX of this name ends an accident, and a repair brings one. */
static bool has_lost_inbox_alone(struct look *l, bool replaced)
{
    const struct account_note *n = &l->noted;
    char name[USER_NAME_MAX + 1];
    bool is_own = look_find_name(l, &l->now.inbox, name)
                      ? strcmp(name, l->dovecot->user) == 0 ||
                            (!replaced && look_is_restored(l, &l->now.inbox))
                      : !replaced;
    bool is_older =
        is_own && !uuid_zero(&l->now.inbox) && made_s(&l->now.inbox) <= made_s(&n->inbox);
    if (n->state != NOTE_LIVES || l->now.state != NOTE_LIVES || l->now.mount != n->mount ||
        l->now.identity == n->identity || uuid_equal(&l->now.inbox, &n->inbox) ||
        uuid_zero(&n->inbox) || is_older ||
        l->dovecot->config->inbox_replaced != INBOX_REPLACED_HOLD) {
        return false;
    }
    struct sample others = sample_others(l, 0);
    return others.whole > others.lost;
}

/* ---- the tasks ---- */

static bool look_at(struct look *l, const struct account_question *q)
{
    struct account_note *n = &l->noted;
    char other[USER_NAME_MAX + 1];
    bool known = account_note_ask_inbox(l->dovecot, &l->now);
    if (!known && l->dovecot->end != DSYNC_NO_USER) {
        return false;
    }
    l->now.state = known ? NOTE_LIVES : NOTE_NONE;
    if (l->notes < 0) {
        return q->ended_ms == 0 || kept_prepare(l->dovecot, NULL);
    }
    if (look_find_other_name(l, &l->now.inbox, other)) {
        l->other = hash_bytes(HASH_START, other, strlen(other));
    }
    if (known && !q->at_home && !account_rename_give_up(l, q)) {
        return false;
    }
    if (has_ended(n, q) && !follow_end(l, q)) {
        return false;
    }
    if (n->state != NOTE_NONE && (n->ended_ms < q->ended_ms || (n->unasked && q->asked))) {
        n->ended_ms = n->ended_ms < q->ended_ms ? q->ended_ms : n->ended_ms;
        n->since_ms = n->since_ms < q->ended_ms ? q->ended_ms : n->since_ms;
        n->unasked &= !q->asked;
        (void)account_note_write(l->notes, l->dovecot->user, n);
    }
    if (n->state == NOTE_LIVES && n->absent_ms == 0 &&
        (!known || (q->at_home && (is_ousted(l) || is_renamed(l))))) {
        uint64_t now_ms = clock_wall_ms(&clock_system);
        n->absent_ms = now_ms > n->since_ms ? now_ms : n->since_ms + 1;
        n->unsure = known;
        (void)account_note_write(l->notes, l->dovecot->user, n);
    }
    if (n->state == NOTE_LIVES && n->absent_ms != 0 && !judge_absence(l)) {
        return false;
    }
    if (n->state == NOTE_GONE && q->home_lives) {
        n->state = NOTE_LIVES;
        n->inbox = (struct uuid){0};
        if (!account_note_write(l->notes, l->dovecot->user, n)) {
            return look_cannot_note(l);
        }
    }
    if (q->at_home && has_lost_inbox_alone(l, q->replaced)) {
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
    return (uuid_zero(&q->inbox) || account_rename_follow(l, &q->inbox, q->has_left)) &&
           note_user(l, q);
}

bool account_look(struct doveadm_server *s, const struct dsync_order *o, struct account_answer *out)
{
    static struct look l;
    const struct account_note *n = &l.noted;
    const struct account_question *q = &o->account;
    char name[USER_NAME_MAX + 1];
    look_open(&l, s, o);
    (void)flock(l.notes, LOCK_EX);
    account_note_read(l.notes, s->user, &l.noted);
    bool unchanged = q->only_files && n->state == NOTE_LIVES && n->absent_ms != 0 &&
                     (uuid_zero(&n->inbox) || account_identity(n->sign) == n->identity);
    struct uuid before = n->inbox;
    bool done = unchanged || look_at(&l, q);
    *out = (struct account_answer){.absent_ms = n->absent_ms,
                                   .ended_ms = n->ended_ms,
                                   .unsure = n->unsure,
                                   .other = l.other,
                                   .has_twin = look_has_twin(&l, &l.now.inbox),
                                   .state = n->state == NOTE_GONE      ? ACCOUNT_ENDED
                                            : l.now.state == NOTE_NONE ? ACCOUNT_ABSENT
                                                                       : ACCOUNT_OPEN};
    const struct account_note *seen = l.now.state == NOTE_NONE ? n : &l.now;
    if (!account_note_has_gone(seen) || seen->moved[0] != '\0') {
        out->inbox = seen->inbox;
    }
    out->lost = l.lost;
    if (done && q->comes && !uuid_zero(&q->inbox) &&
        (q->lacks || !uuid_equal(&out->inbox, &q->inbox))) {
        done = account_rename_want(&l, &q->inbox, WANT_FOR_WAIT);
        out->has_wanted = account_rename_is_wanted(&l, &q->inbox);
    }
    out->has_wanted |= !uuid_equal(&before, &n->inbox) && (account_rename_is_wanted(&l, &before) ||
                                                           account_rename_is_wanted(&l, &n->inbox));
    if (done && account_rename_awaits(&l, &q->inbox, name)) {
        out->awaited = hash_bytes(HASH_START, name, strlen(name));
    }
    if (out->state == ACCOUNT_ENDED && l.now.state == NOTE_LIVES) {
        out->successor = l.now.inbox;
    }
    out->renames = account_rename_list(&l, q);
    out->unasked = out->state == ACCOUNT_OPEN && n->unasked;
    if (done && q->at_home && out->state == ACCOUNT_ABSENT) {
        out->written_ms = account_files_written_ms(
            n, q->reported_ms < n->absent_ms ? q->reported_ms : n->absent_ms);
    }
    look_close(&l);
    return done;
}

bool account_keep_former(struct doveadm_server *s, const struct dsync_order *o)
{
    static struct look l;
    if (uuid_zero(&o->mailbox.source)) {
        return true;
    }
    look_open(&l, s, o);
    account_note_read(l.notes, s->user, &l.now); /* it says which INBOX the user has */
    bool done = account_rename_want(&l, &o->mailbox.source, WANT_FOR_OPENING);
    look_close(&l);
    return done;
}

void account_expect_mailbox(struct doveadm_server *s, const struct dsync_order *o)
{
    static struct look l;
    char name[USER_NAME_MAX + 1];
    look_open(&l, s, o);
    if (look_find_other_name(&l, &o->mailbox.guid, name)) {
        look_note_restored(&l, &o->mailbox.guid);
    }
    look_close(&l);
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

/* The gate admits this run only when no stranded mail is left. */
static void note_as_copy(struct look *l)
{
    if (l->noted.at_home && flock(l->notes, LOCK_EX) == 0) {
        account_note_read(l->notes, l->dovecot->user, &l->noted);
    }
    if (l->noted.at_home) {
        l->noted.at_home = false;
        (void)account_note_write(l->notes, l->dovecot->user, &l->noted);
    }
}

/* Most runs have no work here, and do not wait for the lock. */
bool account_prepare(struct doveadm_server *s, const struct dsync_order *o)
{
    static struct look l;
    const struct uuid *inbox = &o->mailbox.source;
    char name[USER_NAME_MAX + 1];
    bool done = true;
    look_open(&l, s, o);
    account_note_read(l.notes, s->user, &l.noted);
    note_as_copy(&l);
    bool is_new = !uuid_equal(&l.noted.inbox, inbox) &&
                  (o->formers.names[0][0] != '\0' || look_find_other_name(&l, inbox, name));
    if ((l.noted.state == NOTE_RETIRED || is_new) && account_note_ask_inbox(s, &l.now)) {
        if (account_rename_awaits(&l, inbox, name)) {
            done = doveadm_server_fail(s, DSYNC_FAILED,
                                       "the copy waits for the end of its former name %s", name);
        } else if (flock(l.notes, LOCK_EX) == 0 && account_note_ask_inbox(s, &l.now)) {
            account_note_read(l.notes, s->user, &l.noted);
            welcome(&l);
            (void)account_rename_follow(&l, inbox, false);
            done = !is_new || uuid_equal(&l.now.inbox, inbox) ||
                   account_rename_want(&l, inbox, WANT_FOR_RUN);
        }
    }
    look_close(&l);
    return done;
}
