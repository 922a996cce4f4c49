#include "mailhost/copy/repair.h"

#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "base/cluster_settings.h"
#include "mailhost/cluster/user_record.h"

/* ---- progress ---- */

const Mq__Home *repair_order(const Mq__Home *home, const char *third, unsigned to)
{
    if (home == NULL || home->repair == REPAIR_NONE) {
        return home;
    }
    bool names_third = home->repair_store[0] != '\0' && strcmp(home->repair_store, third) == 0;
    return names_third == (to == COPY_THIRD) ? home : NULL;
}

bool repair_follow(struct repair_progress *p, const Mq__Home *home)
{
    struct repair_progress now = {.kind = REPAIR_NONE};
    if (home != NULL && home->repair != REPAIR_NONE && home->repair < REPAIRS) {
        now = (struct repair_progress){.kind = (enum repair)home->repair,
                                       .generation = home->generation,
                                       .ordered_ms = home->repair_ms,
                                       .undelete = undelete_decode(home->undelete)};
    }
    return repair_adopt(p, &now);
}

bool repair_adopt(struct repair_progress *p, const struct repair_progress *order)
{
    if (order->kind == p->kind && order->generation == p->generation &&
        order->ordered_ms == p->ordered_ms) {
        p->undelete = order->undelete;
        return false;
    }
    *p = *order;
    return true;
}

void repair_encode(const struct repair_progress *p, Mq__MailRepair *out)
{
    mq__mail_repair__init(out);
    out->kind = p->kind;
    out->generation = p->generation;
    out->ordered_ms = p->ordered_ms;
    out->step = p->step;
    out->after_uid = p->after_uid;
    out->gained_ms = p->gained_ms;
    out->after = (ProtobufCBinaryData){sizeof(p->after), (uint8_t *)(uintptr_t)p->after.bytes};
}

struct repair_progress repair_decode(const Mq__MailRepair *m)
{
    struct repair_progress p = {.kind = REPAIR_NONE};
    if (m != NULL && m->kind < REPAIRS && m->step <= REPAIR_TIDY &&
        m->after.len == sizeof(p.after)) {
        p.kind = (enum repair)m->kind;
        p.generation = m->generation;
        p.ordered_ms = m->ordered_ms;
        p.step = (enum repair_step)m->step;
        p.after_uid = m->after_uid;
        p.gained_ms = m->gained_ms;
        memcpy(p.after.bytes, m->after.data, sizeof(p.after));
    }
    return p;
}

/* ---- the scan ---- */

/* The result has a UIDNEXT and a MODSEQ above all that any store may have given out. */
static struct dsync_mailbox describe(const Mq__Mailbox *m, const Mq__StoreCursor *copy)
{
    uint64_t uidnext = m->uidnext, modseq = m->highestmodseq;
    for (size_t i = 0; i < m->n_stores; i++) {
        uidnext = m->stores[i]->uidnext > uidnext ? m->stores[i]->uidnext : uidnext;
        modseq = m->stores[i]->modseq > modseq ? m->stores[i]->modseq : modseq;
    }
    uidnext += NUMBERS_UNSEEN;
    struct dsync_mailbox d = {.uidvalidity = m->uidvalidity,
                              .uidnext = (uint32_t)(uidnext < UINT32_MAX ? uidnext : UINT32_MAX),
                              .modseq = modseq + NUMBERS_UNSEEN,
                              .messages = copy != NULL ? copy->messages - copy->damaged : 0,
                              .subscribed = m->subscribed != 0};
    memcpy(d.guid.bytes, m->guid.data, sizeof(d.guid));
    d.source = d.guid;
    snprintf(d.name, sizeof(d.name), "%s", m->name);
    return d;
}

static bool is_behind(const void *guid, const struct uuid *after)
{
    return memcmp(guid, after->bytes, sizeof(after->bytes)) > 0;
}

static bool undeletes(const struct repair_progress *p)
{
    return p->undelete.since_ms != 0;
}

/* The home has deleted the folder, and the copy has given up all that the home had there. */
static bool has_only_stranded(const Mq__Mailbox *m, const char *home, const Mq__StoreCursor *copy)
{
    bool left = true;
    for (size_t i = 0; i < m->n_stores; i++) {
        left &= strcmp(m->stores[i]->store, home) != 0;
    }
    return left && (m->n_stores == 1 ? m->messages : copy->messages) > 0 && copy->deleted == 0 &&
           strcmp(m->name, "INBOX") != 0;
}

/* The step FOLDERS also finishes a restored INBOX, and raises a UIDNEXT below the copy's. */
static bool has_work(const struct repair_scan *s, const struct repair_progress *p,
                     const Mq__Mailbox *m, const Mq__StoreCursor *home, const Mq__StoreCursor *copy)
{
    if (undeletes(p)) {
        return copy != NULL && undelete_covers(&p->undelete, m->name) &&
               (p->step == REPAIR_FOLDERS || home != NULL);
    }
    if (p->step == REPAIR_FOLDERS) {
        return p->kind != REPAIR_SEED && copy != NULL &&
               (m->deleted_ms == 0 || has_only_stranded(m, s->home, copy)) &&
               (s->lacks_folders || home == NULL || m->held_messages > 0 ||
                home->uidnext < copy->uidnext || strcmp(m->name, "INBOX") == 0);
    }
    return home != NULL && (copy == NULL || copy->diverged + copy->damaged + home->damaged > 0 ||
                            copy->messages != m->messages || home->messages != m->messages);
}

void repair_scan_mailbox(struct repair_scan *s, const struct repair_progress *p,
                         const Mq__Mailbox *m)
{
    const Mq__StoreCursor *home = user_record_store(m, s->home),
                          *copy = user_record_store(m, s->copy);
    if (p->kind == REPAIR_NONE || m->guid.len != sizeof(struct uuid)) {
        return;
    }
    if (strcmp(m->name, "INBOX") == 0 && (home != NULL || copy != NULL)) {
        *(home != NULL ? &s->inbox : &s->stray) = describe(m, copy);
        s->stray_deleted = home == NULL ? m->deleted_ms != 0 : s->stray_deleted;
    }
    if (uuid_zero(&s->mailbox.guid) && is_behind(m->guid.data, &p->after) &&
        has_work(s, p, m, home, copy)) {
        s->mailbox = describe(m, copy);
        /* A refill goes on after a failure, but not in the folder of an earlier order. */
        XXH64_hash_t order =
            XXH3_64bits_withSeed(m->guid.data, m->guid.len, p->ordered_ms + m->uidvalidity);
        s->mailbox.staged = s->mailbox.guid;
        memcpy(s->mailbox.staged.bytes + STAGED_SHARED_BYTES, &order, sizeof(order));
        s->reported_uidnext = home == NULL || home->in_progress ? 0 : home->uidnext;
        s->copy_uidnext = copy == NULL || copy->in_progress ? 0 : copy->uidnext;
        s->copy_unread = copy != NULL && copy->unread_uid != 0;
        s->copy_holds = copy == NULL || m->held_messages == 0
                            ? 0
                            : copy->messages + copy->deleted + copy->diverged;
        s->discards = p->kind == REPAIR_SEED && copy != NULL && copy->diverged == 0 &&
                      home != NULL && home->damaged == 0;
        s->unusable = copy == NULL || copy->uidvalidity != m->uidvalidity;
        s->unscrubbed = !s->unusable && p->kind != REPAIR_SEED && home != NULL &&
                        home->scrubbed_ms < p->ordered_ms;
    }
}

/* ---- the plan ---- */

/* A store that lost its disk has made a new INBOX for stray mail. An INBOX that is older than that
 * of the home may be the mail of a former owner of the name, and must never come home. UIDVALIDITY
 * is a time in Dovecot. */
static void adopt_stray_inbox(struct repair_scan *s, const struct repair_progress *p)
{
    if (p->kind == REPAIR_RESTORE && !undeletes(p) &&
        uuid_equal(&s->mailbox.guid, &s->inbox.guid) && s->unusable &&
        s->stray.uidvalidity > s->inbox.uidvalidity) {
        s->mailbox.source = s->stray.guid;
    }
}

/* The copy has another INBOX, which is not younger than that of the home. It may be another
 * person's, or the home has lost everything. */
static bool copy_is_older(const struct repair_scan *s)
{
    return !uuid_zero(&s->stray.guid) && s->stray.messages > 0 &&
           s->stray.uidvalidity <= s->inbox.uidvalidity;
}

enum repair_action repair_plan(struct repair_scan *s, struct repair_progress *p)
{
    bool found = !uuid_zero(&s->mailbox.guid);
    if (copy_is_older(s) && (s->stray_deleted || undeletes(p) || p->kind == REPAIR_SEED)) {
        *p = (struct repair_progress){.kind = REPAIR_NONE}; /* an administrator decides first */
    }
    if (p->kind == REPAIR_NONE) {
        return REPAIR_RUN;
    }
    if (p->step == REPAIR_KEPT) {
        return undeletes(p) ? REPAIR_LEND_KEPT : REPAIR_RUN;
    }
    if (p->step == REPAIR_FOLDERS) {
        p->after = s->mailbox.guid;
        p->step = found ? REPAIR_FOLDERS : REPAIR_MESSAGES;
        return found ? REPAIR_SEND_FOLDER : REPAIR_ASK_AGAIN;
    }
    if (found) {
        adopt_stray_inbox(s, p);
        return REPAIR_COMPARE;
    }
    p->step = undeletes(p) && p->step == REPAIR_MESSAGES ? REPAIR_KEPT : REPAIR_TIDY;
    p->after = (struct uuid){0};
    p->after_uid = 0;
    p->gained_ms = s->record_ms;
    return p->step == REPAIR_KEPT ? REPAIR_LEND_KEPT : REPAIR_RUN;
}

enum repair_work repair_judge(const struct repair_scan *s, struct repair_comparison c,
                              struct repair_progress *p)
{
    if (c.stranded) {
        p->step = REPAIR_MESSAGES; /* another run to the copy must follow before the end */
        return s->discards ? REPAIR_DISCARD : REPAIR_LEND;
    }
    if (!undeletes(p) && !c.gap && !s->unusable && c.surplus && p->step == REPAIR_TIDY) {
        return REPAIR_DROP;
    }
    /* TIDY follows a run to the copy. A refill that waits for room must not delay stranded mail. */
    bool later = (c.moved || s->disk_full) && p->step == REPAIR_MESSAGES;
    bool refills = !undeletes(p) && (s->unusable || (c.gap && !later));
    if (refills && s->unscrubbed) {
        return REPAIR_SCRUB;
    }
    p->after = s->mailbox.guid;
    return refills ? REPAIR_REFILL : REPAIR_NEXT;
}
