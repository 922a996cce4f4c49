/* What each store of a shard has, and which mail would be lost with a site.
 *
 * A message is lost with a site when a store there has it and no store elsewhere does. The same
 * holds for a mailbox. A store without a known site counts as a site of its own.
 *
 * The same walk finds the mailboxes with held deletions (apply_held.c), and the users with a large
 * deletion (apply_deleted.c).
 *
 * The counters of the cursors show which mailboxes have such messages, so only these are searched.
 * A page looks at LOSS_ROWS_MAX rows at most, but finishes a user's list of mailboxes. It says
 * where the next page begins: 1 byte (which part of the user is done), the mailbox's GUID, the UID,
 * the user's name. */
#include <string.h>

#include "base/allowance.h"
#include "proto/states.h"
#include "storage/query_state.h"
#include "storage/record_queue.h"

#define LOSS_ROWS_MAX   16384u
#define LOSS_AFTER_HEAD (1u + MAILBOX_GUID_BYTES + 4u)

enum loss_after {
    AFTER_USER = 1,    /* the user is done */
    AFTER_MAILBOX = 2, /* this mailbox of the user is done */
    AFTER_UID = 3      /* the mailbox is done up to this UID */
};

/* ---- stores ---- */

static struct waiting_since oldest_waiting(struct query *q, uint32_t store)
{
    struct env_cursor *rows;
    struct bytes key;
    struct bytes value;
    struct waiting_since since = {0};
    struct key from = key_waiting_first(store);
    enum status s = env_cursor_open(q->txn, TABLE_STORE, &rows);
    if (s == OK) {
        s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
        since = s == OK ? key_waiting_since(key, store) : since;
        env_cursor_close(rows);
    }
    query_fail(q, s == STATUS_NOT_FOUND ? OK : s);
    return since;
}

Mq__StoreSums *query_make_sums(struct query *q, const struct store_row *row)
{
    Mq__StoreSums *s = query_alloc(q, sizeof(*s));
    if (s == NULL) {
        return NULL;
    }
    mq__store_sums__init(s);
    s->store = row->number == 0 ? query_string(q, (struct bytes){NULL, 0})
                                : query_store_name(q, row->number);
    s->site = query_string(q, (struct bytes){(const uint8_t *)row->site, row->site_size});
    s->number = row->number;
    s->complete_ms = row->complete_ms;
    s->heard_ms = row->heard_ms;
    s->mailboxes = row->mailboxes;
    s->messages = row->messages;
    s->bytes = row->bytes;
    s->sole_messages = row->sole_messages;
    s->sole_bytes = row->sole_bytes;
    s->waiting_messages = row->waiting_messages;
    s->waiting_bytes = row->waiting_bytes;
    if (row->waiting_messages > 0) {
        struct waiting_since oldest = oldest_waiting(q, row->number);
        s->waiting_ms = oldest.recorded_ms;
        s->waiting_after_ms = oldest.complete_ms;
    }
    s->missing_messages = row->missing_messages;
    s->missing_bytes = row->missing_bytes;
    s->diverged = row->diverged;
    s->homes = row->homes;
    s->moves = row->moves;
    s->going = row->stage == STORE_GOING;
    s->held_mailboxes = row->held_mailboxes;
    s->held_messages = row->held_messages;
    s->notes_changed = row->notes_changed;
    return s;
}

bool query_store_state(struct query *q, uint32_t number, struct store_row *out_row)
{
    struct key k = key_store_state(number);
    struct bytes value;
    if (!query_get(q, TABLE_STORE, &k, &value)) {
        return false;
    }
    query_fail(q, store_row_decode(number, value, out_row));
    return q->failed == OK;
}

/* The certificate that uses the most of a table. */
static struct allowance_row greatest(struct query *q, enum allowance_table t)
{
    struct env_cursor *rows;
    struct bytes key;
    struct bytes value;
    struct allowance_row most = {0};
    struct key from = key_allowance((uint8_t)t, 0, 0);
    enum status s = env_cursor_open(q->txn, TABLE_ALLOWANCE, &rows);
    if (s != OK) {
        query_fail(q, s);
        return most;
    }
    s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (; s == OK && q->failed == OK && key.size == from.size && key.data[0] == from.data[0];
         s = env_cursor_next(rows, &key, &value)) {
        struct allowance_row row = {0};
        query_fail(q, allowance_row_decode(value, &row));
        most = row.used > most.used ? row : most;
    }
    env_cursor_close(rows);
    query_fail(q, s == STATUS_NOT_FOUND ? OK : s);
    return most;
}

static void find_full_table(struct query *q)
{
    static const uint64_t max[ALLOWANCE_TABLES] = {[ALLOWANCE_STORES] = STORES_MAX,
                                                   [ALLOWANCE_SESSIONS] = SESSIONS_MAX,
                                                   [ALLOWANCE_DICT] = DICT_BYTES_MAX,
                                                   [ALLOWANCE_ITEMS] = ITEMS_MAX};
    const uint64_t used[ALLOWANCE_TABLES] = {[ALLOWANCE_STORES] = q->system.stores,
                                             [ALLOWANCE_SESSIONS] = q->system.sessions,
                                             [ALLOWANCE_DICT] = q->system.dict_bytes,
                                             [ALLOWANCE_ITEMS] = q->system.items};
    for (unsigned t = ALLOWANCE_STORES; t < ALLOWANCE_TABLES; t++) {
        Mq__FullTable *full = q->result.full_table;
        if (used[t] < max[t] / 2 ||
            (full != NULL && used[t] / (max[t] / 1000) <= full->used / (full->max / 1000))) {
            continue; /* no allowance can be used up yet, or another one is fuller */
        }
        struct allowance_row most = greatest(q, (enum allowance_table)t);
        if (allowance_allows(most.used, used[t], max[t], max[t] / 100)) {
            continue;
        }
        full = query_alloc(q, sizeof(*full));
        if (full != NULL) {
            mq__full_table__init(full);
            full->table = t;
            full->used = used[t];
            full->max = max[t];
            full->held = most.used;
            full->holder =
                query_string(q, (struct bytes){(const uint8_t *)most.name, most.name_size});
            q->result.full_table = full;
        }
    }
}

enum status query_stores(struct query *q, const Mq__QueryStores *c)
{
    struct env_cursor *rows;
    struct bytes key;
    struct bytes value;
    struct store_row row;
    uint32_t limit = query_limit(c->limit);
    if (query_store_state(q, 0, &row)) {
        q->result.shard_sums = query_make_sums(q, &row);
    }
    if (c->after == 0) {
        find_full_table(q);
    }
    q->result.stores = query_alloc(q, limit * sizeof(*q->result.stores));
    if (c->after == UINT32_MAX || q->failed != OK) {
        return OK;
    }
    enum status s = env_cursor_open(q->txn, TABLE_STORE, &rows);
    if (s != OK) {
        query_fail(q, s);
        return OK;
    }
    struct key from = key_store_state(c->after + 1);
    s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (; s == OK && q->failed == OK && key.size == from.size && key.data[0] == from.data[0] &&
           query_room(q, q->result.n_stores, limit);
         s = env_cursor_next(rows, &key, &value)) {
        query_fail(q, store_row_decode(get_be32(key.data + 1), value, &row));
        bool wanted = row.stage != STORE_NAMED || c->names;
        Mq__StoreSums *sums = q->failed == OK && wanted ? query_make_sums(q, &row) : NULL;
        if (sums != NULL) {
            q->result.stores[q->result.n_stores++] = sums;
        }
    }
    env_cursor_close(rows);
    query_fail(q, s == STATUS_NOT_FOUND ? OK : s);
    return OK;
}

/* ---- one user ---- */

struct loss {
    struct query *q;
    uint32_t place, other_place; /* of the sites; 0: no store stands there */
    uint32_t limit;
    uint32_t scanned;
    size_t messages;                 /* on this page */
    bool full;                       /* the page is full; `after` says where the next begins */
    bool held;                       /* the question is for held deletions */
    bool large;                      /* the question is for large deletions */
    uint32_t places[STORES_MAX + 1]; /* of stores, once asked for */
    Mq__LossMessage **rows;          /* of all mailboxes of the page, one after the other */
    struct bytes user;
    enum loss_after after; /* with guid and uid: the place up to which this page goes */
    uint8_t guid[MAILBOX_GUID_BYTES];
    uint32_t uid;
};

static uint32_t place_of(struct loss *l, uint32_t store)
{
    struct store_row row;
    if (store > STORES_MAX) {
        query_fail(l->q, STATUS_CORRUPT);
        return 0;
    }
    if (l->places[store] == 0 && query_store_state(l->q, store, &row)) {
        l->places[store] = row.place;
    }
    return l->places[store];
}

struct slots {
    uint16_t here, elsewhere;
    uint64_t sole;
    bool incomplete; /* a store elsewhere lacks messages */
};

static struct slots slots_of(struct loss *l, const struct mailbox_row *m)
{
    struct slots s = {0};
    for (unsigned i = 0; i < m->cursor_count; i++) {
        const struct cursor_row *c = &m->cursors[i];
        if (!mailbox_cursor_live(m, c)) {
            continue;
        }
        uint32_t place = place_of(l, c->store);
        if (place == l->place || (place != 0 && place == l->other_place)) {
            s.here = (uint16_t)(s.here | (1u << c->slot));
            s.sole += c->sole_messages;
        } else {
            s.elsewhere = (uint16_t)(s.elsewhere | (1u << c->slot));
            s.incomplete |= c->messages - c->damaged < m->current.messages;
        }
    }
    return s;
}

static bool page_full(const struct loss *l)
{
    return l->messages >= l->limit || l->scanned >= LOSS_ROWS_MAX ||
           l->q->bytes >= QUERY_BYTES_MAX || l->q->result.n_loss_mailboxes >= l->limit;
}

static Mq__LossMailbox *make_box(struct loss *l, const struct mailbox_row *m, bool whole)
{
    struct query *q = l->q;
    Mq__LossMailbox *b = query_alloc(q, sizeof(*b));
    if (b == NULL) {
        return NULL;
    }
    mq__loss_mailbox__init(b);
    b->user = query_string(q, l->user);
    b->guid = query_data(q, (struct bytes){m->guid, MAILBOX_GUID_BYTES});
    b->name = query_string(q, (struct bytes){(const uint8_t *)m->name, m->name_size});
    b->uidvalidity = m->current.uidvalidity;
    b->whole = whole;
    b->messages = &l->rows[l->messages];
    return q->failed == OK ? b : NULL;
}

static void add_message(struct loss *l, Mq__LossMailbox *b, uint32_t uid,
                        const struct message_row *row)
{
    Mq__LossMessage *x = query_alloc(l->q, sizeof(*x));
    if (x == NULL) {
        return;
    }
    mq__loss_message__init(x);
    x->uid = uid;
    x->guid = query_data(l->q, row->guid);
    x->internal_date = row->date;
    x->size = row->size;
    l->rows[l->messages++] = x;
    b->n_messages++;
}

/* Looks through the rows of the mailbox behind l->uid, and moves l->uid on. Sets `full` when the
 * page ends earlier. */
static void scan_messages(struct loss *l, const struct mailbox_row *m, const struct slots *slots,
                          Mq__LossMailbox *b)
{
    struct query *q = l->q;
    struct env_cursor *rows;
    struct bytes key;
    struct bytes value;
    struct message_row row;
    struct key from = key_u32_u32(m->current.number, l->uid);
    enum status s = env_cursor_open(q->txn, TABLE_MESSAGE, &rows);
    if (s != OK) {
        query_fail(q, s);
        return;
    }
    s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (; s == OK && q->failed == OK && key.size == 8 && get_be32(key.data) == m->current.number;
         s = env_cursor_next(rows, &key, &value)) {
        uint32_t uid = get_be32(key.data + 4);
        if (uid == l->uid) {
            continue; /* on the page before; there is no UID 0 */
        }
        if (page_full(l)) {
            l->full = true;
            break;
        }
        l->scanned++;
        l->uid = uid;
        query_fail(q, message_row_decode(value, &row));
        if (q->failed == OK && !row.expunged && (message_sound_slots(&row) & slots->here) != 0 &&
            (message_sound_slots(&row) & slots->elsewhere) == 0) {
            add_message(l, b, uid, &row);
        }
    }
    env_cursor_close(rows);
    query_fail(q, s == STATUS_NOT_FOUND ? OK : s);
}

/* Lists the mailbox, from l->uid on if the last page had its first part. Then moves the page's
 * position behind it. */
static void list_box(struct loss *l, const struct mailbox_row *m, void *arg)
{
    struct query *q = l->q;
    (void)arg;
    bool resumed = l->after == AFTER_UID && memcmp(l->guid, m->guid, sizeof(l->guid)) == 0;
    struct slots slots = slots_of(l, m);
    bool whole = slots.here != 0 && slots.elsewhere == 0;
    bool wanted = whole || (slots.here != 0 && (slots.sole > 0 || m->clearing != 0 ||
                                                (l->other_place != 0 && slots.incomplete)));
    if (page_full(l)) {
        l->full = true;
        return;
    }
    Mq__LossMailbox *b = wanted ? make_box(l, m, whole) : NULL;
    memcpy(l->guid, m->guid, sizeof(l->guid));
    l->uid = resumed ? l->uid : 0;
    if (b != NULL) {
        scan_messages(l, m, &slots, b);
    }
    if (b != NULL && (b->n_messages > 0 || (whole && !resumed))) {
        q->result.loss_mailboxes[q->result.n_loss_mailboxes++] = b;
    }
    l->after = l->full ? AFTER_UID : AFTER_MAILBOX;
}

static void list_held(struct loss *l, const struct mailbox_row *m, void *arg)
{
    struct query *q = l->q;
    struct store_row store;
    (void)arg;
    if (page_full(l)) {
        l->full = true;
        return;
    }
    Mq__LossMailbox *b = m->held_ms != 0 ? make_box(l, m, slots_of(l, m).elsewhere == 0) : NULL;
    memcpy(l->guid, m->guid, sizeof(l->guid));
    l->after = AFTER_MAILBOX;
    if (b != NULL) {
        b->held_messages = m->held_messages;
        b->held_ms = m->held_ms;
        b->held_store = query_store_state(q, m->held_store, &store)
                            ? query_store_name(q, m->held_store)
                            : query_string(q, (struct bytes){NULL, 0});
        q->result.loss_mailboxes[q->result.n_loss_mailboxes++] = b;
    }
}

typedef void loss_each(struct loss *l, const struct mailbox_row *m, void *arg);

/* Calls each() for the mailboxes of an owner, from l->guid on (`behind`: without that one). Setting
 * `full` ends the loop. */
static void each_box(struct loss *l, uint32_t owner, bool behind, loss_each *each, void *arg)
{
    struct query *q = l->q;
    struct env_cursor *rows;
    struct bytes key;
    struct bytes value;
    struct mailbox_row m;
    struct key from = key_mailbox(owner, l->guid);
    enum status s = env_cursor_open(q->txn, TABLE_MAILBOX, &rows);
    if (s != OK) {
        query_fail(q, s);
        return;
    }
    s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (; s == OK && q->failed == OK && !l->full && key.size == from.size &&
           get_be32(key.data) == owner;
         s = env_cursor_next(rows, &key, &value)) {
        if (behind && memcmp(key.data, from.data, key.size) == 0) {
            continue;
        }
        l->scanned++;
        query_fail(q, mailbox_row_decode(key, value, &m));
        if (q->failed == OK) {
            each(l, &m, arg);
        }
    }
    env_cursor_close(rows);
    query_fail(q, s == STATUS_NOT_FOUND ? OK : s);
}

static void count_box(struct loss *l, const struct mailbox_row *m, void *arg)
{
    Mq__LossUser *u = arg;
    struct slots slots = slots_of(l, m);
    u->mailboxes += slots.here != 0 || slots.elsewhere != 0;
    u->mailboxes_lost += slots.here != 0 && slots.elsewhere == 0;
}

static void list_large(struct loss *l, const struct user_day *day)
{
    struct query *q = l->q;
    bool noted = day->noted_ms != 0 && user_day_lasts(day, q->system.time_ms);
    Mq__LossUser *u = noted ? query_alloc(q, sizeof(*u)) : NULL;
    if (u != NULL) {
        mq__loss_user__init(u);
        u->user = query_string(q, l->user);
        u->deleted_messages = (uint64_t)day->lost.messages;
        u->deleted_since_ms = day->since_ms;
        q->result.loss_users[q->result.n_loss_users++] = u;
    }
}

static void loss_of_user(struct loss *l, const struct owner_row *owner, bool resumed)
{
    struct query *q = l->q;
    if (l->large) {
        list_large(l, &owner->day);
        return;
    }
    if (l->held) {
        if (!resumed) {
            memset(l->guid, 0, sizeof(l->guid));
        }
        each_box(l, owner->number, resumed, list_held, NULL);
        return;
    }
    if (!resumed) {
        Mq__LossUser *u = query_alloc(q, sizeof(*u));
        if (u == NULL) {
            return;
        }
        mq__loss_user__init(u);
        memset(l->guid, 0, sizeof(l->guid));
        l->after = AFTER_MAILBOX; /* of a GUID before all others */
        each_box(l, owner->number, false, count_box, u);
        q->result.loss_unreported +=
            owner->mailboxes == 0 &&
            (owner->home.account == ACCOUNT_OPEN || owner->home.uncopied != UNCOPIED_NONE);
        if (u->mailboxes_lost > 0) {
            u->user = query_string(q, l->user);
            q->result.loss_users[q->result.n_loss_users++] = u;
        }
    }
    if (l->place != 0 || l->other_place != 0) {
        each_box(l, owner->number, resumed && l->after == AFTER_MAILBOX, list_box, NULL);
    }
}

/* ---- the page ---- */

/* The owner of a host's mail queues has no mailboxes. */
static bool queue_host(struct bytes user)
{
    size_t size = strlen(QUEUE_USER_PREFIX);
    return user.size > size && memcmp(user.data, QUEUE_USER_PREFIX, size) == 0;
}

static bool read_after(struct loss *l, ProtobufCBinaryData after)
{
    if (after.len == 0) {
        return true;
    }
    if (after.len <= LOSS_AFTER_HEAD || after.len > LOSS_AFTER_HEAD + USER_BYTES_MAX ||
        after.data[0] < AFTER_USER || after.data[0] > AFTER_UID) {
        return false;
    }
    l->after = (enum loss_after)after.data[0];
    memcpy(l->guid, after.data + 1, MAILBOX_GUID_BYTES);
    l->uid = get_be32(after.data + 1 + MAILBOX_GUID_BYTES);
    l->user = (struct bytes){after.data + LOSS_AFTER_HEAD, after.len - LOSS_AFTER_HEAD};
    return true;
}

static void write_after(struct loss *l)
{
    uint8_t bytes[LOSS_AFTER_HEAD + USER_BYTES_MAX];
    bytes[0] = (uint8_t)l->after;
    memcpy(bytes + 1, l->guid, MAILBOX_GUID_BYTES);
    put_be32(bytes + 1 + MAILBOX_GUID_BYTES, l->uid);
    memcpy(bytes + LOSS_AFTER_HEAD, l->user.data, l->user.size);
    l->q->result.more = true;
    l->q->result.loss_after =
        query_data(l->q, (struct bytes){bytes, LOSS_AFTER_HEAD + l->user.size});
}

static void loss_page(struct loss *l, struct env_cursor *owners)
{
    struct query *q = l->q;
    struct bytes key;
    struct bytes value;
    struct owner_row owner;
    bool resumed = l->after == AFTER_MAILBOX || l->after == AFTER_UID;
    struct bytes from = l->user;
    enum status s = env_cursor_seek(owners, from, &key, &value);
    if (s == OK && from.size > 0 && key.size == from.size &&
        memcmp(key.data, from.data, key.size) == 0) {
        s = resumed ? OK : env_cursor_next(owners, &key, &value);
    } else {
        resumed = false;
    }
    for (; s == OK && q->failed == OK; s = env_cursor_next(owners, &key, &value)) {
        if (page_full(l) || q->result.n_loss_users == l->limit) {
            l->after = AFTER_USER; /* l->user is the one before */
            l->full = true;
        } else if (key.size > USER_BYTES_MAX) {
            query_fail(q, STATUS_CORRUPT);
        } else if (!queue_host(key)) {
            l->scanned++;
            l->user = key;
            query_fail(q, owner_row_decode(value, &owner));
            if (q->failed == OK) {
                loss_of_user(l, &owner, resumed);
            }
            resumed = false;
        }
        if (l->full) {
            write_after(l);
            return;
        }
    }
    query_fail(q, s == STATUS_NOT_FOUND ? OK : s);
}

static uint32_t place_of_site(struct query *q, struct bytes site)
{
    struct key k = key_text('s', site);
    struct bytes value;
    return site.size > 0 && query_get(q, TABLE_STORE, &k, &value) && value.size == 4
               ? get_le32(value.data)
               : 0;
}

enum status query_loss(struct query *q, const Mq__QueryLoss *c)
{
    struct env_cursor *owners;
    struct bytes site = apply_text(c->site), other = apply_text(c->other_site);
    struct loss *l = query_alloc(q, sizeof(*l));
    if ((site.size == 0) != (c->held || c->large) || site.size > SITE_BYTES_MAX ||
        other.size > SITE_BYTES_MAX) {
        return STATUS_INVALID;
    }
    if (l == NULL) {
        return OK;
    }
    memset(l, 0, sizeof(*l));
    l->q = q;
    l->limit = query_limit(c->limit);
    l->held = c->held;
    l->large = c->large;
    if (!read_after(l, c->after)) {
        return STATUS_INVALID;
    }
    l->place = place_of_site(q, site);
    l->other_place = place_of_site(q, other);
    q->result.loss_users = query_alloc(q, l->limit * sizeof(*q->result.loss_users));
    q->result.loss_mailboxes = query_alloc(q, (size_t)l->limit * sizeof(*q->result.loss_mailboxes));
    l->rows = query_alloc(q, l->limit * sizeof(*l->rows));
    enum status s = q->failed == OK ? env_cursor_open(q->txn, TABLE_OWNER, &owners) : q->failed;
    if (s != OK) {
        query_fail(q, s);
        return OK;
    }
    q->bytes = 0; /* the arrays above do not count for the page */
    loss_page(l, owners);
    env_cursor_close(owners);
    return OK;
}
