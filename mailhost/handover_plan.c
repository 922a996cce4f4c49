#include "mailhost/handover_plan.h"

#include "mailhost/cluster/user_record.h"
#include "proto/states.h"

enum handover_step handover_plan(const struct handover_facts *f)
{
    if (f->over) {
        return HANDOVER_OVER;
    }
    if (f->step == HANDOVER_IDLE) { /* closed: an earlier feed may have released the user */
        return f->closed ? HANDOVER_RECLAIMS : f->absent ? HANDOVER_DRAINS : HANDOVER_PREPARES;
    }
    if (f->absent && f->step < HANDOVER_DRAINS) {
        return HANDOVER_DRAINS;
    }
    if (!f->done || f->step >= HANDOVER_WAITS) {
        return !f->late ? f->step : f->closed ? HANDOVER_RECLAIMS : HANDOVER_FAILED;
    }
    switch (f->step) {
        case HANDOVER_LOOKS:
            return f->changed && !f->unserved ? HANDOVER_COPIES : HANDOVER_CLOSES;
        case HANDOVER_COMPARES:
            return HANDOVER_DRAINS;
        default:
            return f->step + 1;
    }
}

void handover_pace_note(struct handover_pace *p, uint64_t pause_ms)
{
    p->best_ms = p->best_ms == 0 || pause_ms < p->best_ms ? pause_ms : p->best_ms;
    if (pause_ms > HANDOVER_GOOD_MS && pause_ms > p->best_ms + p->best_ms / 4) {
        p->more -= p->more > 0;
    } else if (HANDOVER_USERS_MIN + p->more < HANDOVER_USERS) {
        p->more++;
    }
}

static enum handover_match match_mailbox(const Mq__Mailbox *m, const Mq__StoreCursor *home,
                                         const Mq__StoreCursor *next)
{
    uint64_t unreadable = home != NULL ? home->damaged : 0;
    if (home == NULL && next == NULL) {
        return MATCH_EQUAL;
    }
    if (m->held_messages > 0 ||
        (next != NULL && (next->diverged > 0 || next->damaged > unreadable ||
                          user_record_beyond(m, next, home) > unreadable))) {
        return MATCH_DIFFERS;
    }
    if (next == NULL || next->in_progress || next->deleted > 0 || m->deleted_ms != 0) {
        return MATCH_LAGS;
    }
    return home != NULL && (home->in_progress || user_record_beyond(m, home, next) > unreadable)
               ? MATCH_LAGS
               : MATCH_EQUAL;
}

enum handover_match handover_match(const Mq__QueryResult *page, const char *home, const char *next)
{
    enum handover_match worst =
        page->home == NULL || page->home->repair != REPAIR_NONE ? MATCH_DIFFERS : MATCH_EQUAL;
    for (size_t i = 0; i < page->n_mailboxes; i++) {
        const Mq__Mailbox *m = page->mailboxes[i];
        enum handover_match one =
            match_mailbox(m, user_record_store(m, home), user_record_store(m, next));
        worst = one > worst ? one : worst;
    }
    return worst;
}
