#include "node/bodies/mend.h"

#include <stdio.h>
#include <string.h>

#include "node/bodies/user_record.h"

/* ---- progress ---- */

bool mend_follow(struct mend_progress *p, const Mq__Home *home)
{
    struct mend_progress now = {.kind = MEND_NONE};
    if (home != NULL && home->mend != MEND_NONE && home->mend < MENDS) {
        now = (struct mend_progress){.kind = (enum mend)home->mend,
                                     .generation = home->generation,
                                     .ordered_ms = home->mend_ms};
    }
    if (now.kind == p->kind && now.generation == p->generation && now.ordered_ms == p->ordered_ms) {
        return false;
    }
    *p = now;
    return true;
}

void mend_encode(const struct mend_progress *p, Mq__MailMend *out)
{
    mq__mail_mend__init(out);
    out->kind = p->kind;
    out->generation = p->generation;
    out->ordered_ms = p->ordered_ms;
    out->step = p->step;
    out->after = (ProtobufCBinaryData){sizeof(p->after), (uint8_t *)(uintptr_t)p->after.bytes};
}

struct mend_progress mend_decode(const Mq__MailMend *m)
{
    struct mend_progress p = {.kind = MEND_NONE};
    if (m != NULL && m->kind < MENDS && m->step <= MEND_TIDY && m->after.len == sizeof(p.after)) {
        p.kind = (enum mend)m->kind;
        p.generation = m->generation;
        p.ordered_ms = m->ordered_ms;
        p.step = (enum mend_step)m->step;
        memcpy(p.after.bytes, m->after.data, sizeof(p.after));
    }
    return p;
}

/* ---- the scan ---- */

/* With numbers above all that any store may have given out. */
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
                              .messages = copy != NULL ? copy->messages : 0,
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

static bool has_work(const struct mend_progress *p, const Mq__Mailbox *m,
                     const Mq__StoreCursor *home, const Mq__StoreCursor *copy)
{
    if (p->kind == MEND_RESTORE) { /* the record may not know what the home has lost */
        return copy != NULL && (p->step == MEND_FOLDERS || home != NULL);
    }
    if (p->step == MEND_FOLDERS) {
        return p->kind == MEND_REPAIR && home == NULL && copy != NULL && copy->messages > 0 &&
               strcmp(m->name, "INBOX") != 0;
    }
    return home != NULL && (copy == NULL || copy->diverged > 0 || copy->messages != m->messages ||
                            home->messages != m->messages);
}

void mend_scan_mailbox(struct mend_scan *s, const struct mend_progress *p, const Mq__Mailbox *m)
{
    const Mq__StoreCursor *home = user_record_store(m, s->home),
                          *copy = user_record_store(m, s->copy);
    s->held = s->held || (m->held_messages > 0 && (home != NULL || copy != NULL));
    if (p->kind == MEND_NONE || m->guid.len != sizeof(struct uuid)) {
        return;
    }
    if (strcmp(m->name, "INBOX") == 0 && (home != NULL || copy != NULL)) {
        *(home != NULL ? &s->inbox : &s->stray) = describe(m, copy);
    }
    if (uuid_zero(&s->mailbox.guid) && is_behind(m->guid.data, &p->after) &&
        has_work(p, m, home, copy)) {
        s->mailbox = describe(m, copy);
        s->reported_uidnext = home == NULL || home->in_progress ? 0 : home->uidnext;
        s->copy_uidnext = copy == NULL || copy->in_progress ? 0 : copy->uidnext;
        s->discards = p->kind == MEND_SEED && copy != NULL && copy->diverged == 0;
        s->unusable = copy == NULL || copy->uidvalidity != m->uidvalidity;
    }
}

/* ---- the plan ---- */

/* A store that lost its disk has made a new INBOX for stray mail. An INBOX that is older than that
 * of the home may be the mail of a former owner of the name, and must never come home. UIDVALIDITY
 * is a time in Dovecot. */
static void adopt_stray_inbox(struct mend_scan *s, const struct mend_progress *p)
{
    if (p->kind == MEND_REPAIR && uuid_equal(&s->mailbox.guid, &s->inbox.guid) && s->unusable &&
        s->stray.uidvalidity > s->inbox.uidvalidity) {
        s->mailbox.source = s->stray.guid;
    }
}

/* The copy is that of another person, or the home has lost everything. */
static bool copy_is_older(const struct mend_scan *s)
{
    return !uuid_zero(&s->stray.guid) && s->stray.messages > 0 &&
           s->stray.uidvalidity <= s->inbox.uidvalidity;
}

enum mend_action mend_plan(struct mend_scan *s, struct mend_progress *p)
{
    bool restores = p->kind == MEND_RESTORE, found = !uuid_zero(&s->mailbox.guid);
    if (!restores && (s->held || copy_is_older(s))) {
        *p = (struct mend_progress){.kind = MEND_NONE}; /* an administrator decides that first */
    }
    if (p->kind == MEND_NONE || (p->step == MEND_TIDY && !restores)) {
        return MEND_RUN;
    }
    if (p->step == MEND_FOLDERS) {
        p->after = s->mailbox.guid;
        p->step = found ? MEND_FOLDERS : MEND_MESSAGES;
        return found ? MEND_SEND_FOLDER : MEND_ASK_AGAIN;
    }
    if (found) {
        adopt_stray_inbox(s, p);
        return MEND_COMPARE;
    }
    p->step = MEND_TIDY;
    p->after = (struct uuid){0};
    return restores ? MEND_RUN : MEND_OVERWRITE;
}
