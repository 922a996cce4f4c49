/* The decisions come first. finish() is the one place where the request ends. */
#include "mailhost/copy/prune.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#define SEEN_WAYS  8u /* slots in which one entry may lie */
#define SEEN_BYTES (2 * PRUNE_SEEN_MAX * sizeof(struct uuid))
#define SEEN_EXACT sizeof(struct uuid) /* bytes of a hash that must be equal */
#define SEEN_EVER  (SEEN_EXACT / 2)    /* with any changed_ms */

enum seen_as { SEEN_DELETED, SEEN_OFFERED };

struct seen_key {
    struct uuid hash;
    size_t first; /* of its ways */
};

struct prune_mailbox {
    struct dsync_mailbox box;
    enum prune_work work;
};

/* ---- what runs have named ---- */

/* changed_ms affects only the second half of the hash. */
static struct seen_key key_of(enum seen_as as, const struct deletion *d, uint64_t changed_ms)
{
    struct seen_key k = {.first = as * PRUNE_SEEN_MAX + XXH3_64bits(d, sizeof(*d)) %
                                                            (PRUNE_SEEN_MAX / SEEN_WAYS) *
                                                            SEEN_WAYS};
    XXH128_hash_t hash = XXH3_128bits(d, sizeof(*d));
    XXH128_canonical_t bytes;
    hash.low64 ^= changed_ms;
    XXH128_canonicalFromHash(&bytes, hash);
    memcpy(&k.hash, &bytes, sizeof(k.hash));
    return k;
}

/* size: SEEN_EXACT or SEEN_EVER. */
static bool was_seen(const struct prune_seen *s, struct seen_key k, size_t size)
{
    bool found = false;
    for (size_t i = 0; s->slots != NULL && i < SEEN_WAYS; i++) {
        found = found || memcmp(&s->slots[k.first + i], &k.hash, size) == 0;
    }
    return found;
}

static bool was_deleted(const struct prune_seen *s, const struct deletion *d)
{
    return was_seen(s, key_of(SEEN_DELETED, d, 0), SEEN_EXACT);
}

static bool has_slots(struct prune_seen *s)
{
    s->slots = s->slots != NULL ? s->slots : calloc(1, SEEN_BYTES);
    return s->slots != NULL;
}

static void remember(struct prune_seen *s, struct seen_key k)
{
    if (!has_slots(s) || was_seen(s, k, SEEN_EXACT)) {
        return;
    }
    struct uuid *ways = s->slots + k.first;
    memmove(ways + 1, ways, (SEEN_WAYS - 1) * sizeof(*ways));
    ways[0] = k.hash;
    if (s->has_file) { /* if this fails, a restart forgets the entry */
        (void)!pwrite(s->file, ways, SEEN_WAYS * sizeof(*ways), (off_t)(k.first * sizeof(*ways)));
    }
}

enum status prune_seen_open(struct prune_seen *s, int directory)
{
    if (!has_slots(s)) {
        return STATUS_NO_MEMORY;
    }
    s->file = openat(directory, "seen", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    s->has_file = s->file >= 0 && read(s->file, s->slots, SEEN_BYTES) >= 0;
    enum status status = s->has_file ? OK : status_from_errno(errno);
    if (!s->has_file && s->file >= 0) {
        close(s->file);
    }
    return status;
}

void prune_seen_add(struct prune_seen *s, const struct deletion *d)
{
    remember(s, key_of(SEEN_DELETED, d, 0));
}

void prune_seen_add_offered(struct prune_seen *s, const struct deletion *message,
                            uint64_t changed_ms)
{
    remember(s, key_of(SEEN_OFFERED, message, changed_ms));
}

void prune_seen_deinit(struct prune_seen *s)
{
    if (s->has_file) {
        close(s->file);
    }
    free(s->slots);
}

/* ---- what may go ---- */

static bool is_since(uint64_t since_ms, uint64_t bound_ms)
{
    return since_ms != 0 && since_ms <= bound_ms;
}

enum prune_work prune_judge(struct prune_plan *p, const struct prune_seen *seen,
                            const Mq__Mailbox *m)
{
    const Mq__StoreCursor *home = user_record_store(m, p->home),
                          *copy = user_record_store(m, p->copy);
    uint64_t unreadable = home != NULL ? home->damaged : 0; /* the copy may never get these */
    uint64_t elsewhere = user_record_elsewhere(m, home, copy);
    bool lacks = m->messages > (copy != NULL ? copy->messages : 0) + unreadable + elsewhere &&
                 (copy == NULL || is_since(copy->missing_ms, p->bounds.gained_ms));
    p->waits |= home != NULL && (lacks || home->in_progress);
    p->waits |= m->held_messages > 0 && (home != NULL || copy != NULL);
    if (copy == NULL || m->guid.len != sizeof(struct uuid)) {
        return PRUNE_NOTHING;
    }
    if (home == NULL && m->deleted_ms == 0) { /* UIDVALIDITY is a time in Dovecot */
        struct deletion d = {0};
        memcpy(&d.mailbox, m->guid.data, sizeof(d.mailbox));
        return m->uidvalidity >= p->home_ms / 1000 && was_deleted(seen, &d) ? PRUNE_UNREPORTED
                                                                            : PRUNE_NOTHING;
    }
    if (home == NULL) {
        return m->deleted_ms <= p->bounds.deleted_ms ? PRUNE_FOLDER : PRUNE_NOTHING;
    }
    return home->lead && copy->deleted + user_record_beyond(m, copy, home) > 0 ? PRUNE_MESSAGES
                                                                               : PRUNE_NOTHING;
}

bool prune_takes(const struct prune_plan *p, const struct prune_seen *seen,
                 const struct uuid *mailbox, enum prune_work work, const Mq__MessageRow *m)
{
    if (m->expunged || work == PRUNE_UNREPORTED) {
        return work >= PRUNE_FOLDER || (uint64_t)m->message->internal_date <= p->bounds.deleted_ms;
    }
    struct bytes guid = {m->message->guid.data, m->message->guid.len};
    struct deletion d = {*mailbox, dsync_guid128(guid), m->message->uid};
    struct seen_key offer = key_of(SEEN_OFFERED, &d, p->changed_ms);
    return (was_deleted(seen, &d) && (!m->early || was_seen(seen, offer, SEEN_EXACT))) ||
           (work == PRUNE_FOLDER && was_seen(seen, offer, SEEN_EVER) &&
            was_deleted(seen, &(struct deletion){.mailbox = *mailbox}));
}

/* ---- the steps ---- */

static struct prune_mailbox *current(const struct prune *p)
{
    return (struct prune_mailbox *)p->mailboxes.data + p->at;
}

static void finish(struct prune *p)
{
    buffer_deinit(&p->mailboxes);
    p->step = PRUNE_IDLE;
    p->end = p->plan.waits && p->end != MAIL_END_NOT_KEPT ? MAIL_END_WAITS : p->end;
    p->done(p);
}

static bool on_messages(struct user_record *r, const Mq__QueryResult *result)
{
    struct prune *p = r->arg;
    const struct prune_mailbox *m = current(p);
    for (size_t i = 0; i < result->n_messages; i++) {
        const Mq__MessageRow *row = result->messages[i];
        if (prune_takes(&p->plan, p->seen, &m->box.guid, m->work, row) &&
            !uid_set_add(&p->uids, row->message->uid)) {
            return false; /* the next request finds the rest */
        }
    }
    return true;
}

static void list_next(struct prune *p);

static void on_listed(struct user_record *r, enum status status)
{
    struct prune *p = r->arg;
    const struct prune_mailbox *m = current(p);
    p->plan.waits = status != OK || p->canceled;
    p->step = PRUNE_MOVES;
    bool whole = m->work >= PRUNE_FOLDER;
    if (!p->plan.waits && (p->uids.n > 0 || whole)) {
        p->plan.waits = dsync_start(p->dsync, whole ? DSYNC_PRUNE_FOLDER : DSYNC_PRUNE, r->user,
                                    &m->box, p->uids.text) != OK;
        if (!p->plan.waits) {
            return;
        }
    }
    p->at++;
    list_next(p);
}

/* A mailbox that fails stops no other one. After a folder has gone, another run must end its
 * subscription. */
void prune_moved(struct prune *p)
{
    uint64_t kept = 0; /* while the record lags, it names messages that have gone already */
    if (p->dsync->end == DSYNC_OK && p->dsync->state.size == sizeof(kept)) {
        memcpy(&kept, p->dsync->state.data, sizeof(kept));
    }
    *p->kept_total += kept;
    if (p->dsync->end != DSYNC_OK) {
        p->end = MAIL_END_NOT_KEPT;
        snprintf(p->why, sizeof(p->why), "%s", p->dsync->why);
    } else if (current(p)->work >= PRUNE_FOLDER && p->end == MAIL_END_DONE) {
        p->end = MAIL_END_AGAIN;
    }
    p->at++;
    list_next(p);
}

static void list_next(struct prune *p)
{
    p->plan.waits |= p->canceled;
    if (p->plan.waits || p->at == p->mailboxes.size / sizeof(struct prune_mailbox)) {
        finish(p);
        return;
    }
    p->step = PRUNE_LISTS;
    memset(&p->uids, 0, sizeof(p->uids));
    p->record.mailbox = &current(p)->box.guid;
    p->record.surplus = current(p)->work != PRUNE_UNREPORTED ? p->plan.copy : NULL;
    p->record.early_ms = p->plan.changed_ms;
    p->record.page = on_messages;
    p->record.done = on_listed;
    user_record_ask(&p->record);
}

static bool on_mailboxes(struct user_record *r, const Mq__QueryResult *result)
{
    struct prune *p = r->arg;
    const Mq__Home *home = result->home;
    p->plan.waits |= home == NULL || strcmp(home->store, p->plan.home) != 0 ||
                     (home->next[0] != '\0' && home->stage != MOVE_WAITS) ||
                     home->repair != REPAIR_NONE;
    p->plan.home_ms = home != NULL && home->generation > 1 ? home->since_ms : 0;
    p->plan.changed_ms = home != NULL ? home->changed_ms : 0;
    for (size_t i = 0; i < result->n_mailboxes; i++) {
        const Mq__Mailbox *m = result->mailboxes[i];
        struct prune_mailbox x = {.work = prune_judge(&p->plan, p->seen, m)};
        if (x.work != PRUNE_NOTHING) {
            memcpy(&x.box.guid, m->guid.data, sizeof(x.box.guid));
            snprintf(x.box.name, sizeof(x.box.name), "%s", m->name);
            (void)buffer_append(&p->mailboxes, &x, sizeof(x));
        }
    }
    return !p->plan.waits;
}

static void on_read(struct user_record *r, enum status status)
{
    struct prune *p = r->arg;
    p->plan.waits |= status != OK;
    list_next(p);
}

void prune_start(struct prune *p, const char *user, const struct prune_plan *plan)
{
    p->step = PRUNE_READS;
    p->plan = *plan;
    p->canceled = false;
    p->end = MAIL_END_DONE;
    p->why[0] = '\0';
    p->at = 0;
    buffer_init(&p->mailboxes, PRUNE_MAILBOXES_MAX * sizeof(struct prune_mailbox));
    p->record = (struct user_record){
        .uplink = p->uplink, .user = user, .page = on_mailboxes, .done = on_read, .arg = p};
    user_record_ask(&p->record);
}
