/* One message of one generation: its row, its tombstone, and the counters of its mailbox.
 *
 * A live row has a bit for each store that has the message, and knows which store reported it last.
 * A held row is live, too: the store that led the mailbox has lost the message by accident
 * (apply_held.c).
 *
 * An expunged row stays, with its GUID, as long as its tombstone. So one scan finds all changes
 * since a number, and a UID that comes back is recognised. It also stays as long as a store that
 * lags behind has the message. Otherwise the next full comparison of that store would bring the
 * message back. The cursor of that store counts these rows (`deleted`).
 *
 * Two stores may have different messages under one UID: both took mail while they could not reach
 * each other. The row is that of the store that leads. The other store has a bit in `others`, live
 * row or not, and its cursor counts these bits (`diverged`). */
#include "storage/apply.h"

#include <string.h>

#define TOMBSTONE_ROW_BYTES 12u

static bool get_message(struct apply *a, const struct key *k, struct message_row *out_row)
{
    struct bytes value;
    if (!rows_get(a->rows, TABLE_MESSAGE, k, &value)) {
        return false;
    }
    rows_fail(a->rows, message_row_decode(value, out_row));
    return a->rows->failed == OK;
}

/* Writes a row. Its strings may lie in the old value, so the row is encoded before that is
 * overwritten. */
static void put_message(struct apply *a, const struct key *k, const struct message_row *row,
                        bool is_new)
{
    uint8_t bytes[ROW_BYTES_MAX];
    struct bytes value = {bytes, message_row_encode(row, bytes)};
    if (is_new) {
        rows_put_new(a->rows, TABLE_MESSAGE, k, value);
    } else {
        rows_put(a->rows, TABLE_MESSAGE, k, value);
    }
}

static void count(struct apply *a, struct mailbox_row *m, struct generation *g, uint32_t uid,
                  const struct message_row *row, bool in)
{
    uint64_t unseen = (row->flags & MQ__MESSAGE_FLAG__FLAG_SEEN) == 0 ? 1 : 0;
    g->messages = in ? g->messages + 1 : g->messages - 1;
    g->unseen = in ? g->unseen + unseen : g->unseen - unseen;
    g->bytes = in ? g->bytes + row->size : g->bytes - row->size;
    apply_marks_count(a, m, g, uid, row, in);
}

/* Counts an expunged message in or out for the stores that still have it. */
static void count_deleted(struct mailbox_row *m, const struct generation *g, unsigned slots,
                          bool in)
{
    for (unsigned i = 0; g == &m->current && i < m->cursor_count; i++) {
        struct cursor_row *c = &m->cursors[i];
        if ((slots & (1u << c->slot)) != 0) {
            c->deleted = in ? c->deleted + 1 : c->deleted - 1;
        }
    }
}

static bool same_bytes(struct bytes x, struct bytes y)
{
    return x.size == y.size && (x.size == 0 || memcmp(x.data, y.data, x.size) == 0);
}

/* ---- as reported ---- */

static struct message_row as_reported(struct apply *a, const Mq__Message *c, uint8_t slot)
{
    struct message_row row = {
        .last_slot = slot,
        .keyword_count = (uint8_t)c->n_keywords,
        .slots = (uint16_t)(1u << slot),
        .flags = c->flags,
        .added_s = (uint32_t)(a->rows->system.time_ms / 1000),
        .modseq = c->modseq,
        .date = c->internal_date,
        .size = c->size,
        .guid = apply_data(c->guid),
    };
    if (c->n_keywords == 0) {
        return row;
    }
    size_t size = 0; /* exact, because a page may have 1,000 messages with 64 keywords each */
    for (size_t i = 0; i < c->n_keywords; i++) {
        size += strlen(c->keywords[i]) + 1;
    }
    uint8_t *at = arena_alloc(a->arena, size);
    if (at == NULL) {
        rows_fail(a->rows, STATUS_NO_MEMORY);
        return row;
    }
    row.keywords.data = at;
    for (size_t i = 0; i < c->n_keywords; i++) {
        size_t n = strlen(c->keywords[i]);
        *at++ = (uint8_t)n;
        memcpy(at, c->keywords[i], n);
        at += n;
    }
    row.keywords.size = size;
    return row;
}

static bool same_content(const struct message_row *x, const struct message_row *y)
{
    return x->flags == y->flags && x->modseq == y->modseq && x->date == y->date &&
           x->size == y->size && x->keyword_count == y->keyword_count &&
           same_bytes(x->guid, y->guid) && same_bytes(x->keywords, y->keywords);
}

/* An empty GUID matches every GUID. */
static bool other_guid(const struct message_row *old, const Mq__Message *c)
{
    return old->guid.size > 0 && c->guid.len > 0 && !same_bytes(old->guid, apply_data(c->guid));
}

bool apply_message_conflicts(struct apply *a, const struct generation *g, uint16_t own,
                             const Mq__Message *c)
{
    struct message_row old;
    if (c->uid >= g->uidnext) {
        return false;
    }
    struct key k = key_u32_u32(g->number, c->uid);
    if (!get_message(a, &k, &old) || !other_guid(&old, c)) {
        return false;
    }
    uint16_t had = old.expunged ? (uint16_t)(1u << old.last_slot) : old.slots;
    return old.held || (had & own) != 0;
}

/* ---- different messages under one UID ---- */

/* Sets which stores have another message than the row, and counts it for them. */
static void set_others(struct mailbox_row *m, struct message_row *row, uint16_t others)
{
    for (unsigned i = 0; i < m->cursor_count; i++) {
        struct cursor_row *c = &m->cursors[i];
        uint16_t bit = (uint16_t)(1u << c->slot);
        c->diverged += (others & bit) != 0 ? 1 : 0;
        c->diverged -= (row->others & bit) != 0 ? 1 : 0;
    }
    row->others = others;
}

/* The record is about to have another message under this UID, or none. These stores differed from
 * the old one. Whether they differ from the new one shows when they compare again. */
static void compare_again(struct mailbox_row *m, uint16_t slots)
{
    for (unsigned i = 0; i < m->cursor_count; i++) {
        if ((slots & (1u << m->cursors[i].slot)) != 0) {
            cursor_restart(&m->cursors[i]);
        }
    }
}

/* A store that does not lead has another message under this UID. */
static void differ(struct apply *a, struct mailbox_row *m, struct generation *g, uint32_t uid,
                   uint8_t slot)
{
    struct key k = key_u32_u32(g->number, uid);
    struct message_row row;
    uint16_t bit = (uint16_t)(1u << slot);
    if (get_message(a, &k, &row) && (row.others & bit) != 0) {
        return;
    }
    apply_message_unmark(a, m, g, uid, slot, false, false); /* if it had the record's message */
    if (get_message(a, &k, &row)) {
        set_others(m, &row, (uint16_t)(row.others | bit));
        put_message(a, &k, &row, false);
    }
}

static void bring_back(struct apply *a, struct mailbox_row *m, struct generation *g,
                       const struct message_row *old)
{
    count_deleted(m, g, old->slots, false);
    struct key k = key_u32_u64(g->number, old->change);
    if (rows_delete(a->rows, TABLE_TOMBSTONE, &k)) {
        g->tombstones--;
    }
}

/* Adds the mark of a store that does not lead. What the leading store reported stays; only missing
 * facts are filled in. */
static void only_mark(struct message_row *row, const struct message_row *old, uint8_t slot)
{
    struct bytes guid = row->guid;
    struct proof proof = row->proof;
    *row = *old;
    row->slots = (uint16_t)(old->slots | (1u << slot));
    row->guid = old->guid.size > 0 ? old->guid : guid;
    row->proof = proof;
}

/* A store still shows a message that is expunged. */
static void lag_behind(struct apply *a, const struct key *k, struct message_row *gone, uint8_t slot)
{
    if ((gone->slots & (1u << slot)) == 0) {
        gone->slots = (uint16_t)(gone->slots | (1u << slot));
        put_message(a, k, gone, false);
    }
}

/* The store that leads has another message under this UID, and never had the one of the record. */
static void replace(struct apply *a, struct mailbox_row *m, struct generation *g,
                    const Mq__Message *c, const struct message_row *old, struct message_row *row)
{
    struct key k = key_u32_u32(g->number, c->uid);
    compare_again(m, (uint16_t)(old->others & ~row->slots));
    if (!old->expunged) {
        count(a, m, g, c->uid, old, false);
    }
    row->others = old->others;
    set_others(m, row, (uint16_t)((old->others | old->slots) & ~row->slots));
    row->change = ++g->change;
    put_message(a, &k, row, false);
    count(a, m, g, c->uid, row, true);
    if (old->expunged) {
        bring_back(a, m, g, old);
    }
}

/* Keeps the fields of the old row that a report does not have. */
static void inherit(struct message_row *row, const struct message_row *old)
{
    uint16_t unread = (uint16_t)(row->proof.unread & (old->expunged ? ~0u : ~(unsigned)old->slots));
    row->guid = row->guid.size > 0 ? row->guid : old->guid;
    row->hash = old->hash;
    row->proof = old->proof;
    row->proof.unread |= unread;
    row->others = old->others;
    row->added_s = old->added_s;
}

void apply_message_upsert(struct apply *a, struct mailbox_row *m, struct generation *g,
                          uint8_t slot, bool leads, bool unread, const Mq__Message *c)
{
    struct key k = key_u32_u32(g->number, c->uid);
    struct message_row row = as_reported(a, c, slot);
    row.proof.unread = unread ? row.slots : 0;
    struct message_row old;
    bool is_new = !get_message(a, &k, &old);
    if (a->rows->failed != OK) {
        return;
    }
    if (!is_new && other_guid(&old, c)) {
        if (leads) {
            replace(a, m, g, c, &old, &row);
        } else {
            differ(a, m, g, c->uid, slot);
        }
        return;
    }
    if (!is_new && (old.others & row.slots) != 0) { /* it has the record's message now */
        apply_message_unmark(a, m, g, c->uid, slot, leads, false);
        is_new = !get_message(a, &k, &old);
    }
    if (!is_new) {
        inherit(&row, &old);
    }
    if (!is_new && old.expunged) {
        if ((!leads && old.last_slot != slot) || row.guid.size == 0 ||
            !same_bytes(row.guid, old.guid)) {
            count_deleted(m, g, row.slots & ~(unsigned)old.slots, true);
            lag_behind(a, &k, &old, slot);
            return;
        }
        row.slots |= old.slots;
    } else if (!is_new) {
        row.slots |= old.slots;
        row.held = old.held && !leads;
        if (!leads && (old.slots & (1u << m->lead_slot)) != 0) {
            only_mark(&row, &old, slot);
        }
        if (same_content(&row, &old) && row.slots == old.slots && row.last_slot == old.last_slot &&
            row.held == old.held) {
            return;
        }
        count(a, m, g, c->uid, &old, false);
    }
    row.change = ++g->change;
    put_message(a, &k, &row, is_new);
    count(a, m, g, c->uid, &row, true);
    if (!is_new && old.expunged) {
        bring_back(a, m, g, &old);
    }
}

bool apply_message_read(struct apply *a, struct mailbox_row *m, uint8_t slot, uint32_t uid,
                        const struct bytes *hash, struct message_row *out_row)
{
    struct key k = key_u32_u32(m->current.number, uid);
    uint8_t hashes[2 * HASH_BYTES];
    if (!get_message(a, &k, out_row) || out_row->expunged || (out_row->slots & (1u << slot)) == 0) {
        return false;
    }
    struct message_row old = *out_row;
    apply_readback_judge(out_row, (uint16_t)(1u << slot), hash, hashes);
    if (!same_bytes(old.hash, out_row->hash) || old.proof.unread != out_row->proof.unread ||
        old.proof.read != out_row->proof.read || old.proof.damaged != out_row->proof.damaged) {
        count(a, m, &m->current, uid, &old, false);
        count(a, m, &m->current, uid, out_row, true);
        put_message(a, &k, out_row, false);
    }
    out_row->hash.data = out_row->guid.data = out_row->keywords.data = NULL;
    return true;
}

bool apply_message_sound_elsewhere(struct apply *a, const struct generation *g, uint32_t uid,
                                   uint8_t slot)
{
    struct key k = key_u32_u32(g->number, uid);
    struct message_row row;
    return get_message(a, &k, &row) && (row.proof.damaged & (1u << slot)) != 0 &&
           (row.slots & ~row.proof.damaged) != 0;
}

bool apply_message_splits_copies(struct apply *a, const struct mailbox_row *m, uint32_t uid,
                                 uint8_t slot)
{
    struct key k = key_u32_u32(m->current.number, uid);
    struct message_row row;
    unsigned copies = 0;
    for (const struct cursor_row *c = m->cursors; c < m->cursors + m->cursor_count; c++) {
        copies |= c->slot != slot && mailbox_cursor_live(m, c) ? 1u << c->slot : 0;
    }
    unsigned sound = get_message(a, &k, &row) ? row.slots & ~row.proof.damaged & copies : 0;
    return sound != 0 && sound != copies;
}

/* ---- gone ---- */

static void put_tombstone(struct apply *a, struct mailbox_row *m, struct generation *g,
                          uint32_t uid)
{
    uint8_t value[TOMBSTONE_ROW_BYTES];
    struct key k = key_u32_u64(g->number, g->change);
    uint64_t now_ms = a->rows->system.time_ms;
    put_le32(value, uid);
    put_le64(value + 4, now_ms);
    rows_put_new(a->rows, TABLE_TOMBSTONE, &k, (struct bytes){value, sizeof(value)});
    g->tombstones++;
    if (!g->tombstones_due) {
        struct key what = key_u32(g->number);
        struct key mailbox = key_mailbox(m->owner, m->guid);
        rows_expiry_put(a->rows, now_ms + TOMBSTONE_TTL_MS, EXPIRY_TOMBSTONES, key_bytes(&what),
                        key_bytes(&mailbox));
        g->tombstones_due = true;
    }
    if (g->tombstones > TOMBSTONES_MAX) {
        uint64_t due_ms;
        apply_tombstone_drop(a, g, UINT64_MAX, &due_ms);
    }
}

/* `row` is counted out already, and has its new change number. */
static void expunge(struct apply *a, struct mailbox_row *m, struct generation *g, uint32_t uid,
                    const struct message_row *row, uint8_t slot)
{
    struct key k = key_u32_u32(g->number, uid);
    struct message_row gone = {.expunged = true,
                               .last_slot = slot,
                               .change = row->change,
                               .modseq = row->modseq,
                               .date = (int64_t)a->rows->system.time_ms,
                               .guid = row->guid,
                               .slots = row->slots,
                               .others = row->others};
    put_message(a, &k, &gone, false);
    count_deleted(m, g, gone.slots, true);
    put_tombstone(a, m, g, uid);
}

void apply_message_unmark(struct apply *a, struct mailbox_row *m, struct generation *g,
                          uint32_t uid, uint8_t slot, bool leads, bool hold)
{
    struct key k = key_u32_u32(g->number, uid);
    struct message_row row;
    uint16_t bit = (uint16_t)(1u << slot);
    if (!get_message(a, &k, &row) || !message_uid_used(&row, slot)) {
        return;
    }
    if (row.expunged || (row.others & bit) != 0) {
        count_deleted(m, g, row.expunged ? row.slots & bit : 0, false);
        row.slots = (uint16_t)(row.slots & ~bit);
        set_others(m, &row, (uint16_t)(row.others & ~bit));
        if (row.expunged && row.change <= g->horizon && (row.slots | row.others) == 0) {
            rows_delete(a->rows, TABLE_MESSAGE, &k); /* its tombstone is gone already */
        } else {
            put_message(a, &k, &row, false);
        }
        return;
    }
    count(a, m, g, uid, &row, false);
    row.slots = (uint16_t)(row.slots & ~bit);
    apply_readback_forget(&row, bit);
    row.change = ++g->change;
    bool stays = row.slots != 0 && !leads;
    if (!stays && !hold && !row.held) {
        expunge(a, m, g, uid, &row, slot);
        return;
    }
    row.held |= !stays;
    if (stays && row.last_slot == slot) {
        row.last_slot = (uint8_t)__builtin_ctz(row.slots);
    }
    count(a, m, g, uid, &row, true);
    put_message(a, &k, &row, false);
}

void apply_message_release(struct apply *a, struct mailbox_row *m, uint32_t uid)
{
    struct generation *g = &m->current;
    struct key k = key_u32_u32(g->number, uid);
    struct message_row row;
    if (!get_message(a, &k, &row) || !row.held) {
        return;
    }
    count(a, m, g, uid, &row, false);
    row.held = false;
    row.change = ++g->change;
    if ((row.slots & (1u << m->lead_slot)) == 0) {
        expunge(a, m, g, uid, &row, m->lead_slot); /* else a report of a copy would bring it back */
        return;
    }
    count(a, m, g, uid, &row, true);
    put_message(a, &k, &row, false);
}

bool apply_tombstone_drop(struct apply *a, struct generation *g, uint64_t before_ms,
                          uint64_t *out_due_ms)
{
    struct message_row gone;
    struct key from = key_u32_u64(g->number, 0);
    struct bytes key;
    struct bytes value;
    *out_due_ms = 0;
    if (!rows_seek(a->rows, TABLE_TOMBSTONE, key_bytes(&from), &key, &value) || key.size != 12 ||
        get_be32(key.data) != g->number) {
        return false;
    }
    if (value.size != TOMBSTONE_ROW_BYTES) {
        rows_fail(a->rows, STATUS_CORRUPT);
        return false;
    }
    uint32_t uid = get_le32(value.data);
    uint64_t at_ms = get_le64(value.data + 4);
    if (at_ms > before_ms) {
        *out_due_ms = at_ms + TOMBSTONE_TTL_MS;
        return false;
    }
    uint64_t change = get_be64(key.data + 4);
    struct key tombstone = key_u32_u64(g->number, change);
    struct key message = key_u32_u32(g->number, uid);
    if (get_message(a, &message, &gone) && (gone.slots | gone.others) == 0) {
        rows_delete(a->rows, TABLE_MESSAGE, &message);
    }
    rows_delete(a->rows, TABLE_TOMBSTONE, &tombstone);
    g->tombstones--;
    g->horizon = change;
    return true;
}

void apply_generation_drop(struct apply *a, struct generation *g)
{
    if (g->number != 0) {
        struct job_row j = {.kind = JOB_DROP_GENERATION, .generation = g->number};
        rows_job_new(a->rows, &j);
        memset(g, 0, sizeof(*g));
    }
}
