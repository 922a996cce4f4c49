/* Stores: their sites, how much they have reported, what they have of this shard, and which of them
 * leads a mailbox.
 *
 * Several stores may have the same mailbox, with the same GUID, UIDVALIDITY and UIDs, because one
 * is a copy of the other. Each store has its own cursor, and a mark on each message that it has.
 * MODSEQ belongs to each server alone.
 *
 * One store leads the mailbox. Its report decides about name, flags, MODSEQ and HIGHESTMODSEQ, and
 * a message that it removes is expunged. Another store only adds its marks, and messages that the
 * leading store lacks. So a copy that is behind never undoes a change.
 *
 * The user's home (apply_home.c) leads each mailbox that it has, also while it is silent. If the
 * user has no home, or the home lacks the mailbox, the first store that reports the mailbox leads
 * it. Another store takes the lead from one that has been silent for LEAD_SILENT_MS. The first one
 * leads again with its next report. A store that takes the lead must compare everything.
 *
 * When the leading store loses the mailbox, another store leads at once: the home, else the oldest.
 * The rows stay as they were until that store reports.
 *
 * Each command also adjusts the sums of each store: it compares what the mailbox adds before and
 * after. */
#include "storage/apply_allowance.h"

#include <string.h>

#include "base/must.h"

/* ---- places ---- */

static bool same_site(const struct store_row *s, struct bytes site)
{
    return s->site_size == site.size &&
           (site.size == 0 || memcmp(s->site, site.data, site.size) == 0);
}

static bool placed(const struct store_row *s)
{
    return s->site_size > 0 || s->mailboxes > 0 || s->messages > 0;
}

enum status apply_store_check(struct apply *a, uint32_t number, struct bytes site)
{
    const struct store_row *s = number == 0 ? NULL : rows_store_state(a->rows, number, false);
    if (site.size > 0 && !apply_name_ok(site, SITE_BYTES_MAX)) {
        return apply_refuse(a, REFUSAL_SITE_NAME);
    }
    if (s != NULL && s->stage == STORE_GOING) {
        return apply_refuse(a, REFUSAL_STORE_GOING);
    }
    if (s != NULL && site.size > 0 && placed(s) && !same_site(s, site)) {
        return apply_refuse(a, REFUSAL_STORE_MOVED);
    }
    return OK;
}

static void place_store(struct apply *a, struct store_row *s, struct bytes site)
{
    struct key k = key_text('s', site);
    struct bytes value;
    uint8_t bytes[4];
    if (rows_get(a->rows, TABLE_STORE, &k, &value)) {
        s->place = value.size == 4 ? get_le32(value.data) : 0;
        rows_fail(a->rows, s->place == 0 || s->place > STORES_MAX ? STATUS_CORRUPT : OK);
    } else {
        put_le32(bytes, s->number);
        rows_put_new(a->rows, TABLE_STORE, &k, (struct bytes){bytes, sizeof(bytes)});
        s->place = s->number;
    }
    s->site_size = (uint8_t)site.size;
    memcpy(s->site, site.data, site.size);
    a->rows->places[s->number] = 0;
}

void apply_store_heard(struct apply *a, uint32_t number, struct bytes site, enum store_stage stage)
{
    struct store_row *s = rows_store_state(a->rows, number, true);
    if (s == NULL) {
        return;
    }
    if (site.size > 0 && !placed(s)) {
        place_store(a, s, site);
        stage = STORE_REPORTED;
    }
    s->stage = stage > s->stage ? stage : s->stage;
    s->heard_ms = a->rows->system.time_ms;
    rows_store_touch(a->rows, s);
}

uint32_t apply_store_new(struct apply *a, struct bytes name)
{
    uint32_t number = 0;
    if (allowance_has_room(a, ALLOWANCE_STORES, 0, a->rows->system.stores, STORES_MAX, 1)) {
        number = rows_store_new(a->rows, name);
    }
    struct store_row *s = number == 0 ? NULL : rows_store_state(a->rows, number, true);
    if (s == NULL) {
        apply_refuse(a, REFUSAL_STORES_FULL);
        return 0;
    }
    s->taker = allowance_taker(a);
    allowance_change(a, ALLOWANCE_STORES, 0, s->taker, 1);
    a->rows->system.stores++;
    return number;
}

/* Notes the stores to which the users of this one are copied. Their hosts may read the records of
 * these users (storage/query_mailbox.c). */
static void note_copies(struct apply *a, uint32_t number, struct bytes copy, struct bytes third)
{
    uint8_t names[2 * STORE_BYTES_MAX + 1] = {0};
    struct key k = key_store_copy(number);
    if (copy.size == 0) {
        (void)rows_delete(a->rows, TABLE_STORE, &k);
        return;
    }
    memcpy(names, copy.data, copy.size);
    memcpy(names + copy.size + 1, third.data, third.size);
    rows_put(a->rows, TABLE_STORE, &k,
             (struct bytes){names, copy.size + (third.size > 0) + third.size});
}

enum status apply_store_position(struct apply *a, const Mq__StorePosition *c)
{
    struct bytes name = apply_text(c->store);
    struct bytes site = apply_text(c->site);
    struct bytes copy = apply_text(c->copy);
    struct bytes third = apply_text(c->third);
    if (!apply_name_ok(name, STORE_BYTES_MAX) ||
        (copy.size > 0 && !apply_name_ok(copy, STORE_BYTES_MAX)) ||
        (third.size > 0 && !apply_name_ok(third, STORE_BYTES_MAX))) {
        return apply_refuse(a, REFUSAL_STORE_NAME);
    }
    uint32_t number = rows_store_find(a->rows, name);
    enum status s = apply_store_check(a, number, site);
    if (s != OK) {
        return s;
    }
    number = number == 0 ? apply_store_new(a, name) : number;
    if (number == 0) {
        return refusal_status(a->refusal);
    }
    apply_store_heard(a, number, site, STORE_REPORTED);
    note_copies(a, number, copy, third);
    struct store_row *row = rows_store_state(a->rows, number, true);
    uint64_t now_ms = a->rows->system.time_ms;
    uint64_t complete_ms = c->age_ms < now_ms ? now_ms - c->age_ms : 0;
    complete_ms = c->complete_wall_ms < complete_ms ? c->complete_wall_ms : complete_ms;
    if (row != NULL && complete_ms > row->complete_ms) {
        row->complete_ms = complete_ms;
    }
    return OK;
}

/* ---- who leads ---- */

bool apply_home_due(struct apply *a, uint32_t store, const struct owner_row *owner)
{
    const struct store_row *s = rows_store_state(a->rows, store, false);
    return owner->home.store == 0 && owner->home.next == 0 && s != NULL && s->site_size > 0 &&
           same_site(s, owner->site);
}

bool apply_store_is_stranger(struct apply *a, uint32_t store, struct bytes name,
                             const struct home *h)
{
    struct key k = key_store_copy(h->store);
    struct bytes copies;
    return h->store != 0 && store != h->store && store != h->next &&
           rows_get(a->rows, TABLE_STORE, &k, &copies) && !store_copies_have(copies, name);
}

enum lead apply_lead(struct apply *a, struct mailbox_row *m, const struct cursor_row *own,
                     uint32_t store, uint32_t home)
{
    const struct cursor_row *lead = m == NULL ? NULL : mailbox_lead(m);
    if (m != NULL && m->deleted_ms != 0 && home != 0) { /* only a home brings it back */
        return store == home ? LEAD_TAKES : LEAD_FOLLOWS;
    }
    if (store != home && m != NULL && mailbox_cursor_find(m, home) != NULL) {
        return LEAD_FOLLOWS;
    }
    if (lead == NULL || lead == own) {
        return LEAD_OWN;
    }
    if (store == home || (own != NULL && own < lead)) {
        return LEAD_TAKES;
    }
    const struct store_row *theirs = rows_store_state(a->rows, lead->store, false);
    bool silent = theirs == NULL || theirs->heard_ms + LEAD_SILENT_MS < a->rows->system.time_ms;
    return silent ? LEAD_INHERITS : LEAD_FOLLOWS;
}

void apply_lead_pass(struct mailbox_row *m, uint32_t home)
{
    struct cursor_row *next = mailbox_cursor_find(m, home);
    for (unsigned i = 0; next == NULL; i++) {
        must(i < m->cursor_count);
        next = mailbox_cursor_live(m, &m->cursors[i]) ? &m->cursors[i] : NULL;
    }
    m->lead_slot = next->slot;
    m->lead_uid = m->current.uidnext;
    cursor_restart(next); /* as a follower it only moved its marks */
}

/* ---- sums ---- */

void apply_sums_take(const struct mailbox_row *m, struct store_sums *out_s)
{
    out_s->n = 0;
    apply_waiting_take(m, &out_s->waiting);
    if (m == NULL || m->current.number == 0) {
        return;
    }
    out_s->of[out_s->n++] = (struct store_row){.mailboxes = 1,
                                               .messages = m->current.messages,
                                               .bytes = m->current.bytes,
                                               .held_mailboxes = m->held_ms != 0 ? 1 : 0,
                                               .held_messages = m->held_messages};
    for (unsigned i = 0; i < m->cursor_count; i++) {
        const struct cursor_row *c = &m->cursors[i];
        bool live = mailbox_cursor_live(m, c);
        out_s->of[out_s->n++] = (struct store_row){
            .number = c->store,
            .mailboxes = live ? 1 : 0,
            .messages = c->messages,
            .bytes = c->bytes,
            .sole_messages = c->sole_messages,
            .sole_bytes = c->sole_bytes,
            .waiting_messages = c->waiting.messages,
            .waiting_bytes = c->waiting.bytes,
            .missing_messages = live ? m->current.messages - c->messages : 0,
            .missing_bytes = live ? m->current.bytes - c->bytes : 0,
            .diverged = c->diverged,
        };
    }
}

static void add(uint64_t *sum, uint64_t x, bool in)
{
    *sum = in ? *sum + x : *sum - x;
}

/* Notes since when each store lacks messages. When it has all those below its mark, the missing
 * ones are younger than the mark, and a new mark is made. */
static void note_missing(struct apply *a, struct mailbox_row *m)
{
    uint64_t now_ms = a->rows->system.time_ms;
    for (unsigned i = 0; i < m->cursor_count; i++) {
        struct cursor_row *c = &m->cursors[i];
        uint64_t lacks = mailbox_cursor_live(m, c) ? m->current.messages - c->messages : 0;
        if (lacks == 0) {
            c->missing_ms = c->mark_ms = c->mark_messages = 0;
            c->mark_uid = 0;
        } else if (c->mark_messages == 0) {
            c->missing_ms = c->missing_ms == 0 ? now_ms : c->mark_ms;
            c->mark_uid = m->current.uidnext;
            c->mark_ms = now_ms;
            c->mark_messages = lacks;
        }
    }
}

static void settle(struct apply *a, const struct store_sums *sums, bool in)
{
    for (unsigned i = 0; i < sums->n; i++) {
        const struct store_row *x = &sums->of[i];
        struct store_row *s = rows_store_state(a->rows, x->number, true);
        if (s == NULL) {
            return;
        }
        add(&s->mailboxes, x->mailboxes, in);
        add(&s->messages, x->messages, in);
        add(&s->bytes, x->bytes, in);
        add(&s->sole_messages, x->sole_messages, in);
        add(&s->sole_bytes, x->sole_bytes, in);
        add(&s->waiting_messages, x->waiting_messages, in);
        add(&s->waiting_bytes, x->waiting_bytes, in);
        add(&s->missing_messages, x->missing_messages, in);
        add(&s->missing_bytes, x->missing_bytes, in);
        add(&s->diverged, x->diverged, in);
        add(&s->held_mailboxes, x->held_mailboxes, in);
        add(&s->held_messages, x->held_messages, in);
        rows_store_touch(a->rows, s);
    }
}

void apply_sums_settle(struct apply *a, const struct store_sums *before, struct mailbox_row *m)
{
    struct store_sums after;
    apply_waiting_settle(a, &before->waiting, m);
    apply_sums_take(m, &after);
    if (before->n == after.n && memcmp(before->of, after.of, after.n * sizeof(after.of[0])) == 0) {
        return;
    }
    if (m != NULL) {
        note_missing(a, m);
    }
    settle(a, &after, true); /* add first, so that no sum falls below zero */
    settle(a, before, false);
}

static struct cursor_row *cursor_at(struct mailbox_row *m, unsigned slot)
{
    for (unsigned i = 0; i < m->cursor_count; i++) {
        if (m->cursors[i].slot == slot) {
            return &m->cursors[i];
        }
    }
    return NULL;
}

/* The cursor that counts a message with these marks as the only one of its site. NULL: several
 * sites have the message, or none. */
static struct cursor_row *sole_of(struct apply *a, struct mailbox_row *m, uint16_t slots)
{
    struct cursor_row *first = NULL;
    uint32_t place = 0;
    for (unsigned slot = 0; slot < SLOTS_MAX; slot++) {
        struct cursor_row *c = (slots & (1u << slot)) != 0 ? cursor_at(m, slot) : NULL;
        uint32_t its = c == NULL ? 0 : rows_store_place(a->rows, c->store);
        if (c == NULL) {
            continue;
        }
        if (first != NULL && its != place) {
            return NULL;
        }
        first = first == NULL ? c : first;
        place = its;
    }
    return first;
}

/* A third store that has not read the message yet delays nothing. */
static bool is_unproven(struct apply *a, struct mailbox_row *m, const struct message_row *row)
{
    uint16_t proven = (uint16_t)(message_sound_slots(row) & ~row->proof.unread);
    return row->proof.unread != 0 && (proven == 0 || sole_of(a, m, proven) != NULL);
}

void apply_marks_count(struct apply *a, struct mailbox_row *m, const struct generation *g,
                       uint32_t uid, const struct message_row *row, bool in)
{
    if (g != &m->current) {
        return; /* not visible yet: show_pending() counts it as a whole */
    }
    for (unsigned i = 0; i < m->cursor_count; i++) {
        struct cursor_row *c = &m->cursors[i];
        if ((row->slots & (1u << c->slot)) != 0) {
            add(&c->messages, 1, in);
            add(&c->bytes, row->size, in);
        } else if (uid < c->mark_uid) {
            add(&c->mark_messages, 1, in);
        }
        apply_readback_count(c, uid, &row->proof, in);
    }
    add(&m->held_messages, row->held ? 1 : 0, in);
    struct cursor_row *sole = sole_of(a, m, message_sound_slots(row));
    if (sole != NULL) {
        add(&sole->sole_messages, 1, in);
        add(&sole->sole_bytes, row->size, in);
    }
    struct cursor_row *waits =
        sole == NULL && is_unproven(a, m, row) ? cursor_at(m, row->last_slot) : sole;
    if (waits != NULL && !row->held) {
        apply_waiting_count(&waits->waiting, uid, row->size, in);
    }
}
