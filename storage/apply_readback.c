/* What the stores have read of a message. Marks only prove that Dovecot's index has it.
 *
 *   unread   A store that copies mail must read each message that is new to it. The message waits
 *            for its copy until then (apply_waiting.c). Mail that a store had before it got a
 *            partner counts by its GUID until the first scrub
 *   read     The first store that reads the message gives it its hash
 *   agreed   A second store has read the same. This hash never changes again
 *   damaged  A store cannot read the message, or reads another text. It does not count as having
 *            the message, until it reads the right text again
 *   disputed A store reads another text, and no hash was agreed on. The row keeps both hashes, and
 *            an administrator decides
 *
 * A cursor counts the unread and the damaged messages of its store. */
#include "storage/apply.h"

#include <string.h>

static void settle(struct message_row *row)
{
    if (message_disputed(row) && (row->proof.agreed || row->proof.damaged == 0)) {
        row->hash.size = HASH_BYTES;
    }
}

static void decide(struct message_row *row, uint16_t bit, uint8_t *hashes)
{
    struct proof *p = &row->proof;
    if (message_disputed(row) && (p->damaged & bit) != 0) {
        memcpy(hashes, hashes + HASH_BYTES, HASH_BYTES);
        p->damaged = (uint16_t)((p->damaged | p->read) & ~bit);
        p->read = bit;
    }
    p->agreed |= message_disputed(row);
}

static void compare(struct message_row *row, uint16_t bit, struct bytes hash, uint8_t *hashes)
{
    struct proof *p = &row->proof;
    bool readable = hash.size == HASH_BYTES;
    bool same = readable && row->hash.size > 0 && memcmp(hashes, hash.data, HASH_BYTES) == 0;
    p->unread &= (uint16_t)~bit;
    if (readable && !same && !p->agreed && (p->read & ~bit) == 0) { /* no store disagrees */
        memcpy(hashes, hash.data, HASH_BYTES);
        row->hash.size = HASH_BYTES;
        same = true;
    }
    p->read = (uint16_t)(same ? p->read | bit : p->read & ~bit);
    p->damaged = (uint16_t)(same ? p->damaged & ~bit : p->damaged | bit);
    p->agreed |= same && p->read != bit;
    if (readable && !same) {
        memcpy(hashes + HASH_BYTES, hash.data, HASH_BYTES);
        row->hash.size = 2 * HASH_BYTES;
    }
}

void apply_readback_judge(struct message_row *row, uint16_t bit, const struct bytes *hash,
                          uint8_t room[2 * HASH_BYTES])
{
    if (row->hash.size > 0) {
        memcpy(room, row->hash.data, row->hash.size);
    }
    row->hash.data = room;
    if (hash == NULL) {
        decide(row, bit, room);
    } else {
        compare(row, bit, *hash, room);
    }
    settle(row);
}

void apply_readback_forget(struct message_row *row, uint16_t bit)
{
    row->proof.unread &= (uint16_t)~bit;
    row->proof.read &= (uint16_t)~bit;
    row->proof.damaged &= (uint16_t)~bit;
    settle(row);
}

void apply_readback_count(struct cursor_row *c, uint32_t uid, const struct proof *p, bool in)
{
    if ((p->unread & (1u << c->slot)) != 0) {
        c->unread_uid = in && (c->unread == 0 || uid < c->unread_uid) ? uid : c->unread_uid;
        c->unread = in ? c->unread + 1 : c->unread - 1;
    }
    if ((p->damaged & (1u << c->slot)) != 0) {
        c->damaged = in ? c->damaged + 1 : c->damaged - 1;
    }
}

void apply_readback_answer(struct apply *a, const struct cursor_row *c)
{
    a->report.unread_uid = c->unread > 0 ? c->unread_uid : 0;
    a->report.damaged = c->damaged;
    a->report.scrubbed_ms = c->scrubbed_ms;
}

static void take_messages(struct apply *a, const Mq__ReadBack *c, struct mailbox_row *m,
                          uint8_t slot)
{
    for (size_t i = 0; i < c->n_messages && a->rows->failed == OK; i++) {
        struct bytes hash = apply_data(c->messages[i]->hash);
        struct message_row row;
        uint32_t uid = c->messages[i]->uid;
        if (apply_message_read(a, m, slot, uid, c->decides ? NULL : &hash, &row) &&
            (row.proof.damaged & (1u << slot)) != 0 && a->report.damaged_uid == 0) {
            a->report.damaged_uid = uid;
            a->report.disputed = message_disputed(&row);
        }
    }
}

enum status apply_read_back(struct apply *a, const Mq__ReadBack *c)
{
    enum status s = OK;
    struct store_sums before;
    uint64_t now_ms = a->rows->system.time_ms;
    uint32_t owner = apply_owner(a, apply_text(c->user), &s);
    if (owner == 0) {
        return s;
    }
    if (c->mailbox.len != MAILBOX_GUID_BYTES || apply_text(c->store).size > STORE_BYTES_MAX) {
        return apply_refuse(a, REFUSAL_REPORT_NAMES);
    }
    if (c->n_messages > READ_BACK_MESSAGES_MAX) {
        return apply_refuse(a, REFUSAL_PAGE_TOO_BIG);
    }
    struct mailbox_row *m = rows_mailbox_find(a->rows, owner, c->mailbox.data);
    struct cursor_row *own =
        m == NULL ? NULL : mailbox_cursor_find(m, rows_store_find(a->rows, apply_text(c->store)));
    if (own == NULL || m->current.uidvalidity != c->uidvalidity) {
        return apply_refuse(a, REFUSAL_MAILBOX_UNKNOWN);
    }
    a->report = (Mq__ResultReport)MQ__RESULT_REPORT__INIT;
    a->answer = MQ__RESULT__BODY_REPORT;
    apply_sums_take(m, &before);
    take_messages(a, c, m, own->slot);
    if (c->scrubbed_ms > own->scrubbed_ms) {
        own->scrubbed_ms = c->scrubbed_ms < now_ms ? c->scrubbed_ms : now_ms;
    }
    apply_sums_settle(a, &before, m);
    rows_mailbox_touch(a->rows, m);
    apply_readback_answer(a, own);
    return OK;
}
