/* One page of a report: everything that a store has in a mailbox (a full comparison, from_modseq
 * 0), or what has changed there.
 *
 *   check    fields, owner, lease, and whether the page continues the store's cursor; no writes yet
 *   target   the current generation, or a new one that is built aside for another UIDVALIDITY
 *   remove   full comparison: marks of this store that the page lacks; else the vanished ones
 *   upsert   the messages that the page lists
 *   finish   counters and cursor; the last page moves the cursor to to_modseq, and makes a new
 *            generation visible as a whole
 *
 * If the store does not lead the mailbox (apply_store.c), only its marks and its cursor change. If
 * it has lost the mailbox, its marks are removed, whether it leads or not. Only when the user's
 * home has deleted a mailbox, its messages are expunged, and the copies follow (`deleted_ms`). The
 * record of the mailbox goes with the last store.
 *
 * Two stores may have different messages under one UID. That refuses no page: the store that leads
 * is right, and the answer tells the other one how many differ (apply_message.c).
 *
 * A store that has become the home may have lost mail while it was a copy. So what its first report
 * of a mailbox lacks is only absent there, and stays in the record for the stores that have it.
 *
 * `hold`: an administrator has to accept what the store has lost (apply_held.c). The same holds
 * when the store has lost too much in a day (apply_deleted.c).
 *
 * A page that would remove more than REPORT_REMOVALS_MAX rows, or look at more than
 * REPORT_SCAN_MAX, is applied only up to some UID. The answer says in_progress and next_uid, and
 * the next page must begin there (first_uid). */
#include "storage/apply_allowance.h"

#include <string.h>

#include "base/must.h"
#include "proto/states.h"

struct page {
    const Mq__Report *c;
    uint32_t mailboxes; /* how many the user has */
    uint32_t home;      /* the store; 0: none */
    uint64_t home_ms;   /* since when */
    bool begins_home;   /* this report makes its store the home */
    bool new_home;      /* this store is the home, but its last whole report was that of a copy */
    bool repairs;       /* a repair of this user concerns this store */
    bool restores;      /* this store is the home, and one of two copies fills it again */
    bool stranger;      /* see apply_store_is_stranger() */
    uint32_t owner;
    uint32_t store;
    uint32_t first;
    uint32_t last; /* shrinks when a limit is reached */
    bool full;
    bool whole; /* no limit was reached */
    bool leads; /* the record follows this store */
    bool hold;  /* what is removed is held */
    enum lead lead;
    struct mailbox_row *m;     /* NULL: unknown mailbox */
    struct cursor_row *cursor; /* NULL: unknown store */
    struct generation *g;
    struct deleted lost;
    uint32_t scanned;
    uint32_t removal_count;
    uint32_t removals[REPORT_REMOVALS_MAX];
};

/* ---- check ---- */

static enum status check_message(struct apply *a, const Mq__Message *m)
{
    if (m->uid == 0 || m->uid > UID_MAX || m->guid.len > GUID_BYTES_MAX || m->flags > 31 ||
        m->size > MESSAGE_SIZE_MAX) {
        return apply_refuse(a, REFUSAL_MESSAGE_FIELDS);
    }
    if (m->n_keywords > KEYWORDS_MAX) {
        return apply_refuse(a, REFUSAL_MESSAGE_KEYWORDS);
    }
    for (size_t i = 0; i < m->n_keywords; i++) {
        if (!apply_name_ok(apply_text(m->keywords[i]), KEYWORD_BYTES_MAX)) {
            return apply_refuse(a, REFUSAL_KEYWORD_TEXT);
        }
        if (i > 0 && strcmp(m->keywords[i - 1], m->keywords[i]) >= 0) {
            return apply_refuse(a, REFUSAL_KEYWORD_ORDER);
        }
    }
    return OK;
}

static enum status check_page(struct apply *a, const struct page *p)
{
    const Mq__Report *c = p->c;
    if (c->n_messages > REPORT_MESSAGES_MAX || c->n_vanished > REPORT_VANISHED_MAX) {
        return apply_refuse(a, REFUSAL_PAGE_TOO_BIG);
    }
    if (!apply_name_ok(apply_text(c->name), MAILBOX_NAME_BYTES_MAX) || c->uidvalidity == 0) {
        return apply_refuse(a, REFUSAL_MAILBOX_NAME);
    }
    if (p->first > p->last || c->to_modseq < c->from_modseq) {
        return apply_refuse(a, REFUSAL_PAGE_RANGE);
    }
    uint32_t previous = p->first - 1;
    for (size_t i = 0; i < c->n_messages; i++) {
        enum status s = check_message(a, c->messages[i]);
        if (s != OK) {
            return s;
        }
        if (c->messages[i]->uid <= previous || c->messages[i]->uid > p->last) {
            return apply_refuse(a, REFUSAL_MESSAGE_ORDER);
        }
        previous = c->messages[i]->uid;
    }
    previous = 0;
    for (size_t i = 0; i < c->n_vanished; i++) {
        const Mq__UidRange *r = c->vanished[i];
        if (r->first <= previous || r->last < r->first) {
            return apply_refuse(a, REFUSAL_VANISHED_ORDER);
        }
        previous = r->last;
    }
    return OK;
}

static void answer_report(struct apply *a, const struct page *p)
{
    a->report = (Mq__ResultReport)MQ__RESULT_REPORT__INIT;
    if (p->m != NULL) {
        a->report.change = p->m->current.change;
    }
    if (p->cursor != NULL) {
        a->report.modseq = p->cursor->compared ? p->cursor->modseq : 0;
        a->report.in_progress = p->cursor->in_progress;
        a->report.next_uid = p->cursor->in_progress ? p->cursor->next_uid : 0;
        a->report.to_modseq = p->cursor->in_progress ? p->cursor->to_modseq : 0;
        a->report.uidvalidity = p->cursor->uidvalidity;
        a->report.messages = p->cursor->messages + p->cursor->deleted + p->cursor->diverged;
        a->report.diverged = p->cursor->diverged;
        apply_readback_answer(a, p->cursor);
        /* A copy may lead a mailbox that the home has deleted. The user is not at home there. */
        a->report.leads = p->m != NULL && p->m->lead_slot == p->cursor->slot &&
                          (p->home == 0 || p->home == p->store);
    }
    a->answer = MQ__RESULT__BODY_REPORT;
}

static enum status refuse_page(struct apply *a, const struct page *p, enum refusal why)
{
    answer_report(a, p);
    return apply_refuse(a, why);
}

/* Only the holder of the live lease of (user, store) may report. */
static enum status check_lease(struct apply *a, struct page *p)
{
    enum status s = OK;
    struct lease_name lease;
    struct bytes store = apply_text(p->c->store);
    p->owner = apply_owner(a, apply_text(p->c->user), &s);
    if (p->owner == 0) {
        return s;
    }
    if (store.size == 0 || store.size > STORE_BYTES_MAX ||
        p->c->mailbox.len != MAILBOX_GUID_BYTES) {
        return apply_refuse(a, REFUSAL_REPORT_NAMES);
    }
    if (!rows_lease_find(a->rows, p->owner, store, &lease) ||
        lease.expires_ms <= a->rows->system.time_ms ||
        !apply_token_equal(p->c->lease, lease.token)) {
        return apply_refuse(a, REFUSAL_REPORT_LEASE);
    }
    p->store = lease.store;
    return OK;
}

static void find_home(struct apply *a, struct page *p)
{
    struct owner_row owner;
    (void)apply_owner_get(a, apply_text(p->c->user), &owner);
    p->mailboxes = owner.mailboxes;
    p->repairs = owner.home.repair != REPAIR_NONE &&
                 (owner.home.repair_store == 0 || owner.home.repair_store == p->store ||
                  owner.home.store == p->store);
    p->restores = owner.home.repair == REPAIR_RESTORE && owner.home.repair_store != 0 &&
                  owner.home.store == p->store;
    p->begins_home = !p->c->home_elsewhere && apply_home_due(a, p->store, &owner);
    p->home = p->begins_home ? p->store : owner.home.store;
    p->home_ms = p->begins_home ? a->rows->system.time_ms : owner.home.since_ms;
    p->new_home = p->home == p->store && p->cursor != NULL &&
                  (p->cursor->new_home || p->cursor->slot != p->m->lead_slot ||
                   p->cursor->reported_ms < owner.home.since_ms);
    p->stranger = p->cursor == NULL &&
                  apply_store_is_stranger(a, p->store, apply_text(p->c->store), &owner.home);
}

static bool other_uidvalidity(const struct page *p)
{
    return p->m != NULL && p->m->current.number != 0 &&
           p->m->current.uidvalidity != p->c->uidvalidity;
}

static bool continues(const struct page *p)
{
    const struct cursor_row *u = p->cursor;
    return u != NULL && u->in_progress && u->uidvalidity == p->c->uidvalidity &&
           u->full == p->full && u->from_modseq == p->c->from_modseq &&
           u->to_modseq == p->c->to_modseq && u->next_uid == p->first;
}

/* The page has another UIDVALIDITY than the mailbox. Checks that this store may bring a new
 * generation. */
static enum status check_generation(struct apply *a, const struct page *p)
{
    const struct mailbox_row *m = p->m;
    if (p->lead == LEAD_FOLLOWS) {
        return refuse_page(a, p, REFUSAL_UIDVALIDITY_FOLLOWS);
    }
    bool mine = m->pending.number != 0 && p->cursor != NULL && m->pending_slot == p->cursor->slot;
    if (p->first > 1) {
        return mine && m->pending.uidvalidity == p->c->uidvalidity && continues(p)
                   ? OK
                   : refuse_page(a, p, REFUSAL_UIDVALIDITY_COMPARE);
    }
    if (!p->full) {
        return refuse_page(a, p, REFUSAL_UIDVALIDITY_COMPARE);
    }
    if (m->pending.number != 0 && !mine &&
        m->pending_ms + PENDING_STALE_MS > a->rows->system.time_ms) {
        return refuse_page(a, p, REFUSAL_UIDVALIDITY_BUSY);
    }
    bool leads = p->cursor != NULL && p->cursor->slot == m->lead_slot;
    if (p->c->uidvalidity < m->current.uidvalidity && !leads && p->lead != LEAD_TAKES) {
        return refuse_page(a, p, REFUSAL_UIDVALIDITY_LATER);
    }
    return OK;
}

static enum status check_sequence(struct apply *a, const struct page *p)
{
    const struct cursor_row *u = p->cursor;
    const Mq__Report *c = p->c;
    if (other_uidvalidity(p)) {
        return check_generation(a, p);
    }
    bool known = u != NULL && u->compared && u->uidvalidity == c->uidvalidity;
    if (p->first > 1) {
        bool resume = known || (u != NULL && u->in_progress);
        return continues(p)
                   ? OK
                   : refuse_page(a, p, resume ? REFUSAL_PAGE_NOT_NEXT : REFUSAL_PAGE_FOLLOWS_NONE);
    }
    if (p->full) {
        return OK;
    }
    if (p->lead == LEAD_TAKES || p->lead == LEAD_INHERITS) {
        return refuse_page(a, p, REFUSAL_STORE_LEADS_NOW);
    }
    if (!known || c->highestmodseq < u->modseq || c->uidnext < u->uidnext) {
        return refuse_page(a, p, REFUSAL_COMPARE_FIRST);
    }
    return u->modseq == c->from_modseq ? OK : refuse_page(a, p, REFUSAL_RANGE_NOT_NEXT);
}

/* The generation that the page continues; NULL: it begins a new one. */
static const struct generation *target_of(const struct page *p)
{
    if (p->m == NULL || (other_uidvalidity(p) && p->first <= 1)) {
        return NULL;
    }
    return other_uidvalidity(p) ? &p->m->pending : &p->m->current;
}

/* Refuses a page that would overflow a counter. */
static enum status check_sums(struct apply *a, const struct page *p)
{
    const struct generation *g = target_of(p);
    uint64_t used = g == NULL ? 0 : g->bytes;
    uint64_t own = g == NULL || p->cursor == NULL ? 0
                   : other_uidvalidity(p)         ? used
                                                  : p->cursor->bytes;
    uint64_t more = 0;
    for (size_t i = 0; i < p->c->n_messages; i++) {
        more += p->c->messages[i]->size;
    }
    if (!allowance_allows(own, used, MAILBOX_SIZE_MAX, more)) {
        return apply_refuse(a, REFUSAL_MAILBOX_SIZE);
    }
    return g == NULL && a->rows->system.next_generation == UINT32_MAX
               ? apply_refuse(a, REFUSAL_MAILBOX_NUMBERS)
               : OK;
}

static bool store_has_room(struct apply *a, const struct mailbox_row *m)
{
    uint64_t taker = allowance_taker(a);
    unsigned own = 0;
    for (unsigned i = 0; i < m->cursor_count; i++) {
        const struct store_row *s = rows_store_state(a->rows, m->cursors[i].store, false);
        own += s != NULL && s->taker == taker;
    }
    return allowance_allows(own, m->cursor_count, SLOTS_MAX, 1); /* also cursors being cleared */
}

/* Checks that there is room for a new mailbox, or for another store of it. */
static enum status check_room(struct apply *a, const struct page *p)
{
    if (p->m != NULL && p->cursor == NULL && !store_has_room(a, p->m)) {
        return apply_refuse(a, REFUSAL_MAILBOX_STORES_FULL);
    }
    if (p->m == NULL && !allowance_has_room(a, ALLOWANCE_MAILBOXES, p->owner, p->mailboxes,
                                            MAILBOXES_PER_USER_MAX, 1)) {
        return apply_refuse(a, REFUSAL_MAILBOXES_FULL);
    }
    return a->rows->failed;
}

/* The store has given a UID to a second message, so it went back to a snapshot. With a partner its
 * new mail must be copied, and its old mail must come back. The record takes a full comparison for
 * that: the copy then has other messages under these UIDs, and a repair brings them home. */
static enum status check_conflicts(struct apply *a, struct page *p)
{
    const struct generation *g = p->leads ? target_of(p) : NULL;
    uint16_t own = p->cursor == NULL ? 0 : (uint16_t)(1u << p->cursor->slot);
    for (size_t i = 0; g != NULL && i < p->c->n_messages; i++) {
        if (!apply_message_conflicts(a, g, own, p->c->messages[i])) {
            continue;
        }
        if (!p->c->reads_back || g != &p->m->current) {
            return refuse_page(a, p, REFUSAL_UID_REUSED);
        }
        p->hold = true;
        return p->full ? OK : refuse_page(a, p, REFUSAL_COMPARE_FIRST);
    }
    return a->rows->failed;
}

/* ---- target ---- */

static void count_mailboxes(struct apply *a, const char *user, int32_t more)
{
    struct owner_row row;
    if (apply_owner_get(a, apply_text(user), &row)) {
        row.mailboxes = (uint32_t)((int32_t)row.mailboxes + more);
        row.left_ms = row.mailboxes == 0 ? a->rows->system.time_ms : 0;
        apply_owner_put(a, apply_text(user), &row);
    }
}

static void begin_generation(struct apply *a, struct generation *g, uint32_t uidvalidity,
                             uint64_t change)
{
    must(g->number == 0);
    g->number = a->rows->system.next_generation++;
    g->uidvalidity = uidvalidity;
    g->uidnext = 1;
    g->change = change;
    g->horizon = change;
}

static struct cursor_row *new_cursor(struct mailbox_row *m, uint32_t store)
{
    unsigned taken = m->clearing;
    for (unsigned i = 0; i < m->cursor_count; i++) {
        taken |= 1u << m->cursors[i].slot;
    }
    must(m->cursor_count < SLOTS_MAX && taken != (1u << SLOTS_MAX) - 1);
    struct cursor_row *u = &m->cursors[m->cursor_count++];
    *u = (struct cursor_row){.store = store, .slot = (uint8_t)__builtin_ctz(~taken)};
    return u;
}

/* The store that was building the pending generation has to begin again. */
static void take_over(struct apply *a, struct mailbox_row *m)
{
    if (m->pending.number == 0) {
        return;
    }
    for (unsigned i = 0; i < m->cursor_count; i++) {
        if (m->cursors[i].slot == m->pending_slot) {
            cursor_restart(&m->cursors[i]);
        }
    }
    apply_generation_drop(a, &m->pending);
}

/* The user has got another home, which has this mailbox: it leads from now on. */
static void follow_home(struct apply *a, struct page *p)
{
    struct cursor_row *home = mailbox_cursor_find(p->m, p->home);
    if (home != NULL && home != p->cursor && p->m->lead_slot != home->slot) {
        take_over(a, p->m);
        apply_lead_pass(p->m, p->home);
        home->new_home = true;
    }
}

/* All checks are done; the writes begin here. */
static bool make_target(struct apply *a, struct page *p)
{
    if (p->m == NULL) {
        p->m = rows_mailbox_new(a->rows, p->owner, p->c->mailbox.data);
        if (p->m == NULL) {
            return false;
        }
        p->m->taker = allowance_taker(a);
        allowance_change(a, ALLOWANCE_MAILBOXES, p->owner, p->m->taker, 1);
        count_mailboxes(a, p->c->user, 1);
    } else {
        follow_home(a, p);
    }
    struct mailbox_row *m = p->m;
    if (p->cursor == NULL) {
        p->cursor = new_cursor(m, p->store);
        p->cursor->scrubbed_ms = a->rows->system.time_ms; /* it has no message yet */
    }
    if (p->leads && (m->current.number == 0 || p->lead != LEAD_OWN)) {
        m->lead_uid = p->c->uidnext;
    }
    if (p->leads) {
        m->lead_slot = p->cursor->slot;
        m->deleted_ms = 0;
    }
    if (m->current.number == 0) {
        begin_generation(a, &m->current, p->c->uidvalidity, a->rows->system.change_floor);
    }
    p->g = &m->current;
    if (other_uidvalidity(p)) {
        p->g = &m->pending;
        if (p->first <= 1) {
            take_over(a, m);
            begin_generation(a, &m->pending, p->c->uidvalidity, m->current.change);
            m->pending_slot = p->cursor->slot;
        }
        m->pending_ms = a->rows->system.time_ms;
    } else if (m->pending.number != 0 && m->pending_slot == p->cursor->slot) {
        apply_generation_drop(a, &m->pending); /* the store is back at the old one */
    }
    rows_mailbox_touch(a->rows, m);
    return true;
}

/* ---- remove, upsert ---- */

/* Collects the rows to remove between first and last. False when a limit is reached; the page then
 * ends earlier. */
static bool collect(struct apply *a, struct page *p, struct env_cursor *rows, uint32_t first,
                    uint32_t last, size_t *next_message)
{
    struct key from = key_u32_u32(p->g->number, first);
    struct bytes key;
    struct bytes value;
    struct message_row row;
    enum status s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (; s == OK && key.size == 8 && get_be32(key.data) == p->g->number;
         s = env_cursor_next(rows, &key, &value)) {
        uint32_t uid = get_be32(key.data + 4);
        if (uid > last) {
            return true;
        }
        rows_fail(a->rows, message_row_decode(value, &row));
        if (a->rows->failed != OK) {
            return false;
        }
        if (++p->scanned > REPORT_SCAN_MAX || p->removal_count == REPORT_REMOVALS_MAX) {
            p->last = uid - 1;
            p->whole = false;
            return false;
        }
        while (p->full && *next_message < p->c->n_messages &&
               p->c->messages[*next_message]->uid < uid) {
            ++*next_message;
        }
        bool listed = p->full && *next_message < p->c->n_messages &&
                      p->c->messages[*next_message]->uid == uid;
        if (!listed && message_uid_used(&row, p->cursor->slot)) {
            p->removals[p->removal_count++] = uid;
        }
        if (!listed && !row.expunged && (row.slots & (1u << p->cursor->slot)) != 0) {
            apply_deleted_loss(a, &p->lost, row.date);
        }
    }
    rows_fail(a->rows, s == STATUS_NOT_FOUND ? OK : s);
    return a->rows->failed == OK;
}

static void collect_all(struct apply *a, struct page *p)
{
    struct env_cursor *rows;
    size_t next_message = 0;
    if (!p->full && p->c->n_vanished == 0) {
        return;
    }
    enum status s = env_cursor_open(a->rows->txn, TABLE_MESSAGE, &rows);
    if (s != OK) {
        rows_fail(a->rows, s);
        return;
    }
    if (p->full) {
        collect(a, p, rows, p->first, p->last, &next_message);
    }
    for (size_t i = 0; !p->full && i < p->c->n_vanished; i++) {
        const Mq__UidRange *r = p->c->vanished[i];
        uint32_t first = r->first > p->first ? r->first : p->first;
        uint32_t last = r->last < p->last ? r->last : p->last;
        if (first <= last && !collect(a, p, rows, first, last, &next_message)) {
            break;
        }
    }
    env_cursor_close(rows);
}

static void change_rows(struct apply *a, struct page *p)
{
    bool current = p->g == &p->m->current;
    bool counts = current && p->leads && !p->new_home && (p->home == 0 || p->home == p->store);
    bool hold = p->hold && current;
    struct deleted gained = {0};
    collect_all(a, p);
    if (counts) {
        hold = apply_deleted_count(a, p->c->user, p->store, p->lost, hold);
    }
    for (uint32_t i = 0; i < p->removal_count; i++) {
        /* Dovecot moves a damaged message without reading it. The sound one must outlive that. A
         * repair removes damaged messages, too. They are only absent then, and it compares them. */
        bool spared = counts && p->cursor->damaged > 0 &&
                      apply_message_sound_elsewhere(a, p->g, p->removals[i], p->cursor->slot);
        /* A restored mailbox lacks what only the other copy has. No user has deleted that. */
        if (counts && p->restores && p->full &&
            apply_message_splits_copies(a, p->m, p->removals[i], p->cursor->slot)) {
            spared = true;
            p->m->lead_uid = p->c->uidnext;
        }
        bool holds = hold || (spared && !p->repairs);
        if (holds) {
            apply_held_begin(a, p->m, p->store);
        }
        apply_message_unmark(a, p->m, p->g, p->removals[i], p->cursor->slot,
                             p->leads && !p->new_home && (holds || !spared), holds);
        if (p->repairs && !p->leads) { /* the home has this held message again, with a new UID */
            apply_message_release(a, p->m, p->removals[i]);
        }
    }
    bool unread = p->c->reads_back && p->g == &p->m->current;
    if (!unread && p->c->n_messages > 0) {
        p->cursor->scrubbed_ms = 0;
    }
    for (size_t i = 0; i < p->c->n_messages && p->c->messages[i]->uid <= p->last; i++) {
        const Mq__Message *c = p->c->messages[i];
        uint64_t had = p->cursor->messages;
        apply_message_upsert(a, p->m, p->g, p->cursor->slot, p->leads, unread, c);
        if (counts && p->cursor->messages > had) {
            apply_deleted_gain(a, &gained, p->store, p->home_ms, c->internal_date);
        }
        if (c->uid >= p->g->uidnext) {
            p->g->uidnext = c->uid < UINT32_MAX ? c->uid + 1 : UINT32_MAX;
        }
        if (p->leads && c->modseq > p->g->highestmodseq) {
            p->g->highestmodseq = c->modseq;
        }
    }
    (void)apply_deleted_count(a, p->c->user, p->store, gained, false);
    if (p->leads && p->c->uidnext > p->g->uidnext) {
        p->g->uidnext = p->c->uidnext;
    }
    if (p->leads && p->c->highestmodseq > p->g->highestmodseq) {
        p->g->highestmodseq = p->c->highestmodseq;
    }
}

/* ---- finish ---- */

/* Only the store that reported the new generation has its messages, and it has all of them. */
static void recount_cursors(struct mailbox_row *m)
{
    for (unsigned i = m->cursor_count; i > 0; i--) {
        struct cursor_row *c = &m->cursors[i - 1];
        bool brought = c->slot == m->pending_slot;
        c->messages = c->sole_messages = brought ? m->current.messages : 0;
        c->bytes = c->sole_bytes = brought ? m->current.bytes : 0;
        c->diverged = c->deleted = c->missing_ms = c->mark_messages = 0;
        c->mark_uid = c->unread = c->damaged = 0;
        apply_waiting_restart(&c->waiting, c->messages, c->bytes);
        if (!mailbox_cursor_live(m, c)) {
            mailbox_cursor_remove(m, c->slot);
        }
    }
    m->clearing = 0;
}

static void show_pending(struct apply *a, struct mailbox_row *m)
{
    uint64_t change =
        (m->current.change > m->pending.change ? m->current.change : m->pending.change) + 1;
    apply_generation_drop(a, &m->current);
    m->current = m->pending;
    m->current.change = change;
    m->current.horizon = change; /* readers of changes must list all again */
    memset(&m->pending, 0, sizeof(m->pending));
    m->held_messages = 0;
    m->lead_uid = m->current.uidnext;
    recount_cursors(m);
    for (unsigned i = 0; i < m->cursor_count; i++) {
        if (m->cursors[i].uidvalidity != m->current.uidvalidity) {
            cursor_restart(&m->cursors[i]);
        }
    }
}

static void finish(struct apply *a, struct page *p)
{
    struct mailbox_row *m = p->m;
    struct cursor_row *u = p->cursor;
    const Mq__Report *c = p->c;
    struct bytes name = apply_text(c->name);
    bool done = p->whole && c->last;
    if (u->uidvalidity != c->uidvalidity) {
        u->compared = false;
        u->modseq = 0;
    }
    u->uidvalidity = c->uidvalidity;
    u->uidnext = c->uidnext;
    u->reported_ms = a->rows->system.time_ms;
    u->in_progress = !done;
    u->new_home = !done && p->new_home;
    u->full = !done && p->full;
    u->from_modseq = done ? 0 : c->from_modseq;
    u->to_modseq = done ? 0 : c->to_modseq;
    u->next_uid = done ? 0 : p->last == UINT32_MAX ? UINT32_MAX : p->last + 1;
    if (done) {
        u->compared = true;
        u->modseq = c->to_modseq;
    }
    bool renamed = m->name_size != name.size || memcmp(m->name, name.data, name.size) != 0;
    if (p->leads && (renamed || m->subscribed != (bool)c->subscribed)) {
        memcpy(m->name, name.data, name.size);
        m->name_size = (uint16_t)name.size;
        m->subscribed = c->subscribed;
        m->current.change++;
    }
    if (done && p->g == &m->pending) {
        show_pending(a, m);
    }
    answer_report(a, p);
    a->report.homeless = p->home == 0;
}

/* ---- a mailbox that is gone from a store ---- */

static unsigned live_cursors(const struct mailbox_row *m)
{
    unsigned n = 0;
    for (unsigned i = 0; i < m->cursor_count; i++) {
        n += mailbox_cursor_live(m, &m->cursors[i]);
    }
    return n;
}

void apply_mailbox_drop(struct apply *a, struct mailbox_row *m, const char *user)
{
    if (m->current.change > a->rows->system.change_floor) {
        a->rows->system.change_floor = m->current.change;
    }
    apply_generation_drop(a, &m->pending);
    apply_generation_drop(a, &m->current);
    allowance_change(a, ALLOWANCE_MAILBOXES, m->owner, m->taker, -1);
    rows_mailbox_delete(a->rows, m);
    count_mailboxes(a, user, -1);
}

static struct job_row job_for(const struct mailbox_row *m, enum job_kind kind, uint8_t slot,
                              const char *user)
{
    struct job_row j = {
        .kind = kind, .slot = slot, .generation = m->current.number, .owner = m->owner};
    memcpy(j.guid, m->guid, sizeof(j.guid));
    memcpy(j.user, user, strlen(user) + 1);
    return j;
}

/* The mailbox stays without the marks of this store. If this store led it, another one that has it
 * leads now. When there is none, the next store that reports the mailbox leads it. */
static void leave_record(struct apply *a, struct mailbox_row *m, const struct cursor_row *own,
                         const char *user, bool last)
{
    struct owner_row owner;
    bool known = apply_owner_get(a, apply_text(user), &owner);
    /* A new home that has not compared the mailbox yet may have lost it as a copy. */
    bool deletes = !last && own->store == owner.home.store && m->lead_slot == own->slot &&
                   ((own->compared && !own->new_home) || m->current.messages == 0);
    enum job_kind kind = last ? JOB_HOLD_SLOT : deletes ? JOB_DELETE_SLOT : JOB_CLEAR_SLOT;
    struct job_row j = job_for(m, kind, own->slot, user);
    rows_job_new(a->rows, &j);
    m->deleted_ms = deletes ? a->rows->system.time_ms : m->deleted_ms;
    m->clearing = (uint16_t)(m->clearing | (1u << own->slot));
    m->current.change++;
    if (m->lead_slot == own->slot) {
        take_over(a, m);
        if (!last && known) {
            apply_lead_pass(m, owner.home.store);
        }
    }
    rows_mailbox_touch(a->rows, m);
}

/* The home has lost the mailbox, and an administrator has to accept that. Copies still have it. So
 * the home goes on leading it, or the next copying would delete it there. */
static void hold_lead(struct apply *a, struct mailbox_row *m, const char *user)
{
    struct job_row j = job_for(m, JOB_HOLD_LEAD, m->lead_slot, user);
    rows_job_new(a->rows, &j);
    cursor_restart(mailbox_lead(m)); /* until the home has the mailbox again */
    m->current.change++;
    rows_mailbox_touch(a->rows, m);
}

struct mailbox_row *apply_mailbox_lost(struct apply *a, struct mailbox_row *m,
                                       const struct cursor_row *own, const char *user, bool hold)
{
    bool last = live_cursors(m) == 1;
    bool hold_it = hold && !last && m->lead_slot == own->slot && m->current.messages > 0;
    if (m->pending.number != 0 && m->pending_slot == own->slot) {
        apply_generation_drop(a, &m->pending);
    }
    if (last && (!hold || m->current.messages == 0)) {
        apply_mailbox_drop(a, m, user);
        return NULL;
    }
    if (last || hold_it) {
        apply_held_begin(a, m, own->store);
    }
    if (hold_it) {
        hold_lead(a, m, user);
        return m;
    }
    leave_record(a, m, own, user, last); /* the cursor goes when its marks are cleared */
    return m;
}

/* A restore empties the mailbox that has taken mail meanwhile, and then replaces it. A report
 * between these two steps has held messages that were only moved. */
static bool gave_way(struct apply *a, const struct page *p)
{
    struct owner_row owner;
    return live_cursors(p->m) == 1 && apply_owner_get(a, apply_text(p->c->user), &owner) &&
           owner.home.repair == REPAIR_RESTORE && owner.home.store == p->store;
}

/* True for an empty mailbox with another UIDVALIDITY in a store that does not lead. A repair leaves
 * such a mailbox if its swap fails. A refusal would keep the old marks. */
static bool is_given_up(const struct page *p)
{
    return p->lead == LEAD_FOLLOWS && other_uidvalidity(p) && p->full && p->first <= 1 &&
           p->c->last && p->c->n_messages == 0;
}

static enum status delete_mailbox(struct apply *a, struct page *p)
{
    if (p->cursor != NULL) { /* else it is gone already, or never was there */
        bool hold = p->hold || (p->m->held_ms > 0 && !gave_way(a, p));
        if (p->m->lead_slot == p->cursor->slot && !p->new_home &&
            (p->home == 0 || p->home == p->store)) {
            struct deleted lost = apply_deleted_mailbox(a, p->m, p->cursor);
            hold = apply_deleted_count(a, p->c->user, p->store, lost, hold);
            hold |= p->cursor->damaged > 0 && live_cursors(p->m) > 1;
        }
        p->m = apply_mailbox_lost(a, p->m, p->cursor, p->c->user, hold);
        p->cursor = NULL;
    }
    answer_report(a, p);
    return OK;
}

enum status apply_report(struct apply *a, const Mq__Report *c)
{
    struct page page = {
        .c = c,
        .first = c->first_uid == 0 ? 1 : c->first_uid,
        /* The last page covers everything up to the highest UID. */
        .last = c->last ? UINT32_MAX : c->last_uid,
        .full = c->from_modseq == 0,
        .whole = true,
    };
    struct page *p = &page;
    enum status s = check_lease(a, p);
    if (s != OK) {
        return s;
    }
    p->m = rows_mailbox_find(a->rows, p->owner, c->mailbox.data);
    p->cursor = p->m == NULL ? NULL : mailbox_cursor_find(p->m, p->store);
    struct store_sums before;
    apply_sums_take(p->m, &before);
    p->hold = c->hold;
    find_home(a, p);
    p->lead = apply_lead(a, p->m, p->cursor, p->store, p->home);
    if (c->deleted || is_given_up(p)) {
        s = delete_mailbox(a, p);
        apply_sums_settle(a, &before, p->m);
        return s;
    }
    p->leads = p->lead == LEAD_OWN || (p->lead != LEAD_FOLLOWS && p->first <= 1);
    s = p->stranger ? apply_refuse(a, REFUSAL_STORE_STRANGER) : check_page(a, p);
    s = s == OK ? check_sequence(a, p) : s;
    s = s == OK ? check_sums(a, p) : s;
    s = s == OK ? check_room(a, p) : s;
    s = s == OK ? check_conflicts(a, p) : s;
    if (s != OK || a->rows->failed != OK || !make_target(a, p)) {
        return s;
    }
    change_rows(a, p);
    finish(a, p);
    apply_held_settle(p->m);
    apply_sums_settle(a, &before, p->m);
    apply_store_heard(a, p->store, (struct bytes){NULL, 0}, STORE_REPORTED);
    if (p->begins_home) {
        apply_home_begin(a, apply_text(c->user), p->store, 0);
    }
    return OK;
}

enum status apply_mailbox_attributes(struct apply *a, const Mq__MailboxAttributes *c)
{
    enum status s = OK;
    uint32_t owner = apply_owner(a, apply_text(c->user), &s);
    if (owner == 0) {
        return s;
    }
    if (c->mailbox.len != MAILBOX_GUID_BYTES) {
        return apply_refuse(a, REFUSAL_MAILBOX_GUID);
    }
    struct mailbox_row *m = rows_mailbox_find(a->rows, owner, c->mailbox.data);
    if (m == NULL) {
        return apply_refuse(a, REFUSAL_MAILBOX_UNKNOWN);
    }
    if (c->release) {
        apply_held_release(a, m, c->user);
        return OK;
    }
    if (m->subscribed != (bool)c->subscribed) {
        m->subscribed = c->subscribed;
        m->current.change++;
        rows_mailbox_touch(a->rows, m);
    }
    return OK;
}
