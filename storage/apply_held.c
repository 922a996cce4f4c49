/* Held deletions: what a store has lost by accident stays in the record until an administrator
 * accepts it. The feed says so in its report if no client can have done it
 * (mailhost/mailbox/accident.h). The record itself holds a store that loses too much
 * (apply_deleted.c), and the last sound text of a message that was damaged at home.
 *
 *   report    `hold`: the marks of the store go, so that no report counts the store as having the
 *             messages. A message that would be expunged stays, and is `held`. A mailbox that no
 *             store has any more stays, too (JOB_HOLD_SLOT), and so does one that only copies have
 *             (JOB_HOLD_LEAD)
 *   return    a store that leads reports the message again: it is no longer held
 *   release   a job expunges the held messages of a mailbox, or removes the mailbox if no store
 *             has it
 *
 * The mailbox counts its held messages, and the shard counts both. */
#include "storage/apply.h"

#include <string.h>

#define DROP_ROWS 8u /* a removed mailbox touches its own row, its user, jobs and sums */

void apply_held_begin(struct apply *a, struct mailbox_row *m, uint32_t store)
{
    if (m->held_ms == 0) {
        m->held_ms = a->rows->system.time_ms;
        m->held_store = store;
    }
}

void apply_held_settle(struct mailbox_row *m)
{
    if (m->held_messages == 0 && m->clearing == 0) {
        m->held_ms = 0;
        m->held_store = 0;
    }
}

void apply_held_release(struct apply *a, const struct mailbox_row *m, const char *user)
{
    struct job_row j = {
        .kind = JOB_RELEASE_HELD, .generation = m->current.number, .owner = m->owner};
    if (m->held_ms != 0) {
        memcpy(j.guid, m->guid, sizeof(j.guid));
        memcpy(j.user, user, strlen(user) + 1);
        rows_job_new(a->rows, &j);
        apply_deleted_accept(a, m->held_store);
    }
}

enum progress apply_held_release_step(struct apply *a, struct job_row *j, uint32_t *left)
{
    struct mailbox_row *m = rows_mailbox_find(a->rows, j->owner, j->guid);
    uint32_t max = *left / 4;
    uint32_t *uids = arena_alloc(a->arena, (max + 1) * sizeof(*uids));
    uint32_t n = 0;
    struct store_sums before;
    if (uids == NULL) {
        rows_fail(a->rows, STATUS_NO_MEMORY);
        return JOB_GOES_ON;
    }
    if (m == NULL || m->current.number != j->generation || m->held_ms == 0) {
        return JOB_DONE;
    }
    apply_sums_take(m, &before);
    if (m->cursor_count == 0) {
        apply_mailbox_drop(a, m, j->user);
        apply_sums_settle(a, &before, NULL);
        *left -= DROP_ROWS;
        return JOB_DONE;
    }
    bool more = apply_job_uids(a, j, uids, max, &n);
    for (uint32_t i = 0; i < n && a->rows->failed == OK; i++) {
        apply_message_release(a, m, uids[i]);
        *left -= 4;
    }
    apply_held_settle(m);
    const struct cursor_row *lead = mailbox_lead(m);
    if (!more && lead != NULL && lead->messages == 0 && apply_lead_lost(lead)) {
        struct cursor_row lost = *lead;
        m = apply_mailbox_lost(a, m, &lost, j->user, false);
    }
    apply_sums_settle(a, &before, m);
    if (m != NULL) {
        rows_mailbox_touch(a->rows, m);
    }
    return more ? JOB_GOES_ON : JOB_DONE;
}
