/* The age of the oldest message that waits for its copy. A message waits when only one site has it,
 * unless it is a held deletion. It may wait in a mailbox that the other site lacks entirely. It
 * also waits until two sites have read it back (apply_readback.c).
 *
 * Messages carry no time of their own. Each cursor has two groups of them instead:
 *
 *   old    the messages below a UID. They have waited since `oldest` at most
 *   new    the others. They have waited since `next` at most
 *
 * When the last old message is copied, the new ones become the old ones. So a mailbox that always
 * lacks its newest message stays young, and one message that is never copied keeps it old.
 *
 * Each cursor with waiting messages has a row in an index, ordered by store and time. One seek
 * finds the oldest message of a store (query_loss.c). */
#include "storage/apply.h"

#include <string.h>

void apply_waiting_count(struct waiting *w, uint32_t uid, uint64_t size, bool in)
{
    uint64_t old = uid < w->new_uid ? 1 : 0;
    w->messages = in ? w->messages + 1 : w->messages - 1;
    w->bytes = in ? w->bytes + size : w->bytes - size;
    w->old_messages = in ? w->old_messages + old : w->old_messages - old;
}

void apply_waiting_restart(struct waiting *w, uint64_t messages, uint64_t bytes)
{
    *w = (struct waiting){.messages = messages, .bytes = bytes, .next = w->oldest};
}

static void regroup(struct waiting *w, uint32_t uidnext, struct waiting_since now)
{
    if (w->messages == 0) {
        *w = (struct waiting){0};
        return;
    }
    if (w->messages == w->old_messages) {
        w->next = (struct waiting_since){0};
    } else if (w->next.recorded_ms == 0) {
        w->next = now;
    }
    if (w->old_messages == 0) {
        w->oldest = w->next;
        w->next = (struct waiting_since){0};
        w->new_uid = uidnext;
        w->old_messages = w->messages;
    }
}

void apply_waiting_take(const struct mailbox_row *m, struct waiting_rows *out_r)
{
    out_r->n = 0;
    if (m == NULL) {
        return;
    }
    out_r->owner = m->owner;
    memcpy(out_r->guid, m->guid, sizeof(out_r->guid));
    for (unsigned i = 0; i < m->cursor_count; i++) {
        const struct cursor_row *c = &m->cursors[i];
        if (c->waiting.oldest.recorded_ms != 0) {
            out_r->of[out_r->n++] = (struct waiting_row){c->store, c->slot, c->waiting.oldest};
        }
    }
}

static bool has_row(const struct waiting_rows *r, const struct waiting_row *x)
{
    for (const struct waiting_row *y = r->of; y < r->of + r->n; y++) {
        if (y->store == x->store && y->slot == x->slot &&
            y->since.recorded_ms == x->since.recorded_ms &&
            y->since.complete_ms == x->since.complete_ms) {
            return true;
        }
    }
    return false;
}

void apply_waiting_settle(struct apply *a, const struct waiting_rows *before, struct mailbox_row *m)
{
    struct waiting_rows after;
    for (unsigned i = 0; m != NULL && i < m->cursor_count; i++) {
        struct cursor_row *c = &m->cursors[i];
        const struct store_row *s = rows_store_state(a->rows, c->store, false);
        regroup(&c->waiting, m->current.uidnext,
                (struct waiting_since){a->rows->system.time_ms, s != NULL ? s->complete_ms : 0});
    }
    apply_waiting_take(m, &after);
    for (const struct waiting_row *x = before->of; x < before->of + before->n; x++) {
        if (!has_row(&after, x)) {
            struct key k = key_waiting(x, before->owner, before->guid);
            rows_delete(a->rows, TABLE_STORE, &k);
        }
    }
    for (const struct waiting_row *x = after.of; x < after.of + after.n; x++) {
        if (!has_row(before, x)) {
            struct key k = key_waiting(x, after.owner, after.guid);
            rows_put_new(a->rows, TABLE_STORE, &k, (struct bytes){NULL, 0});
        }
    }
}
