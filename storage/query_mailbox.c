/* Queries about mailboxes: lists, messages, changes since a number, and the cursors of a store.
 *
 * "Changes since n" scans all rows of the mailbox, live and expunged. Each row has the number of
 * its last change, so no second table is needed. A heap keeps the lowest numbers above n that fit
 * the page. The answer is complete down to the horizon. */
#include "storage/query_state.h"

#include <stdlib.h>
#include <string.h>

char *query_store_name(struct query *q, uint32_t number)
{
    struct key k = key_store_number(number);
    struct bytes value;
    return query_get(q, TABLE_STORE, &k, &value) ? query_string(q, value)
                                                 : query_string(q, (struct bytes){NULL, 0});
}

static Mq__StoreCursor *make_cursor(struct query *q, const struct mailbox_row *m,
                                    const struct cursor_row *row)
{
    Mq__StoreCursor *c = query_alloc(q, sizeof(*c));
    if (c == NULL) {
        return NULL;
    }
    mq__store_cursor__init(c);
    c->store = query_store_name(q, row->store);
    c->uidvalidity = row->uidvalidity;
    c->modseq = row->compared ? row->modseq : 0;
    c->uidnext = row->uidnext;
    c->in_progress = row->in_progress;
    c->from_modseq = row->from_modseq;
    c->to_modseq = row->to_modseq;
    c->next_uid = row->next_uid;
    c->present = true;
    c->reported_ms = row->reported_ms;
    c->messages = row->messages;
    c->bytes = row->bytes;
    c->lead = row->slot == m->lead_slot;
    c->sole_messages = row->sole_messages;
    c->diverged = row->diverged;
    c->deleted = row->deleted;
    c->missing_ms = row->missing_ms;
    c->waiting_ms = row->waiting.oldest.recorded_ms;
    c->unread_uid = row->unread > 0 ? row->unread_uid : 0;
    c->damaged = row->damaged;
    c->scrubbed_ms = row->scrubbed_ms;
    return c;
}

static Mq__Mailbox *make_mailbox(struct query *q, const struct mailbox_row *m, const char *user)
{
    Mq__Mailbox *b = query_alloc(q, sizeof(*b));
    if (b == NULL) {
        return NULL;
    }
    mq__mailbox__init(b);
    b->guid = query_data(q, (struct bytes){m->guid, MAILBOX_GUID_BYTES});
    b->user = query_string(q, apply_text(user));
    b->name = query_string(q, (struct bytes){(const uint8_t *)m->name, m->name_size});
    b->uidvalidity = m->current.uidvalidity;
    b->uidnext = m->current.uidnext;
    b->highestmodseq = m->current.highestmodseq;
    b->messages = m->current.messages;
    b->unseen = m->current.unseen;
    b->bytes = m->current.bytes;
    b->subscribed = m->subscribed;
    b->change = m->current.change;
    b->horizon = m->current.horizon;
    b->held_messages = m->held_messages;
    b->deleted_ms = m->deleted_ms;
    b->stores = query_alloc(q, SLOTS_MAX * sizeof(*b->stores));
    for (unsigned i = 0; b->stores != NULL && i < m->cursor_count; i++) {
        Mq__StoreCursor *c =
            mailbox_cursor_live(m, &m->cursors[i]) ? make_cursor(q, m, &m->cursors[i]) : NULL;
        if (c != NULL) {
            b->stores[b->n_stores++] = c;
        }
    }
    return b;
}

void query_find_reader(struct query *q)
{
    struct bytes value;
    if (q->reader != NULL) {
        struct key name = key_text('n', apply_text(q->reader));
        q->reader_store =
            query_get(q, TABLE_STORE, &name, &value) && value.size == 4 ? get_le32(value.data) : 0;
    }
}

/* The user's home says to which stores it copies its users (StorePosition). Only the certificate of
 * that home can say so, and it gives its mail away anyway. */
bool query_copies_to(struct query *q, uint32_t home, const char *store)
{
    struct key k = key_store_copy(home);
    struct bytes copies;
    return query_get(q, TABLE_STORE, &k, &copies) && store_copies_have(copies, apply_text(store));
}

/* The next home must see what it lacks. Otherwise it would open the user without any mail. */
void query_know_user(struct query *q, const struct owner_row *owner)
{
    const struct home *h = &owner->home;
    q->reader_copies =
        (q->reader_store != 0 && (q->reader_store == h->store || q->reader_store == h->next)) ||
        (q->reader != NULL && query_copies_to(q, h->store, q->reader));
}

static bool has_mailbox(const struct mailbox_row *m, uint32_t store)
{
    for (unsigned i = 0; i < m->cursor_count; i++) {
        if (m->cursors[i].store == store && mailbox_cursor_live(m, &m->cursors[i])) {
            return true;
        }
    }
    return false;
}

/* A reader sees the mailboxes that its own store has reported, and all of a user who is at home or
 * copied there. A lease opens nothing, because any host may take one for any user. A host without a
 * copy of a mailbox does not know its GUID, and so can't report it. */
static bool is_visible(const struct query *q, const struct mailbox_row *m)
{
    return q->reader == NULL || q->reader_copies || has_mailbox(m, q->reader_store);
}

void query_each_mailbox(struct query *q, uint32_t owner, ProtobufCBinaryData after,
                        bool (*each)(struct query *q, const struct mailbox_row *m, void *arg),
                        void *arg)
{
    struct env_cursor *rows;
    struct bytes key;
    struct bytes value;
    struct mailbox_row m;
    struct key from = key_u32(owner);
    bool resumed = after.len == MAILBOX_GUID_BYTES;
    if (resumed) {
        from = key_mailbox(owner, after.data);
    }
    enum status s = env_cursor_open(q->txn, TABLE_MAILBOX, &rows);
    if (s != OK) {
        query_fail(q, s);
        return;
    }
    s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (; s == OK && q->failed == OK && key.size >= 4 && get_be32(key.data) == owner;
         s = env_cursor_next(rows, &key, &value)) {
        if (resumed && key.size == from.size && memcmp(key.data, from.data, key.size) == 0) {
            continue;
        }
        q->scanned++;
        query_fail(q, mailbox_row_decode(key, value, &m));
        if (q->failed != OK || (is_visible(q, &m) && !each(q, &m, arg))) {
            break;
        }
    }
    env_cursor_close(rows);
    query_fail(q, s == STATUS_NOT_FOUND ? OK : s);
}

struct listing {
    const char *user;
    uint32_t store; /* only cursors of this one */
    uint32_t limit;
};

static bool list_one(struct query *q, const struct mailbox_row *m, void *arg)
{
    struct listing *l = arg;
    if (!query_room(q, q->result.n_mailboxes, l->limit)) {
        return false;
    }
    Mq__Mailbox *b = make_mailbox(q, m, l->user);
    if (b != NULL) {
        q->result.mailboxes[q->result.n_mailboxes++] = b;
    }
    return true;
}

enum status query_mailboxes(struct query *q, const Mq__QueryMailboxes *c)
{
    struct owner_row owner;
    struct listing l = {.user = c->user, .limit = query_limit(c->limit)};
    enum status s = query_owner_row(q, c->user, &owner);
    if (s != OK) {
        return s;
    }
    q->result.home = query_make_home(q, &owner.home);
    q->result.mailboxes = query_alloc(q, l.limit * sizeof(*q->result.mailboxes));
    if (q->failed == OK) {
        query_each_mailbox(q, owner.number, c->after, list_one, &l);
    }
    return OK;
}

/* The row of a mailbox by GUID. */
static enum status find_mailbox(struct query *q, const char *user, ProtobufCBinaryData guid,
                                struct mailbox_row *out_m)
{
    uint32_t owner = 0;
    struct bytes value;
    enum status s = query_owner(q, user, &owner);
    if (s != OK) {
        return s;
    }
    if (guid.len != MAILBOX_GUID_BYTES) {
        return STATUS_INVALID;
    }
    struct key k = key_mailbox(owner, guid.data);
    if (!query_get(q, TABLE_MAILBOX, &k, &value)) {
        return STATUS_NOT_FOUND;
    }
    query_fail(q, mailbox_row_decode(key_bytes(&k), value, out_m));
    return q->failed == OK && !is_visible(q, out_m) ? STATUS_NOT_FOUND : q->failed;
}

struct named {
    const char *user;
    struct bytes name;
    uint32_t home; /* the store; 0: none */
};

/* Several mailboxes may have one name: a mailbox that was deleted and created again may live on in
 * a copy. This finds the one that exists at home. */
static bool find_named(struct query *q, const struct mailbox_row *m, void *arg)
{
    struct named *n = arg;
    if (m->name_size != n->name.size || memcmp(m->name, n->name.data, n->name.size) != 0) {
        return true;
    }
    Mq__Mailbox *b = make_mailbox(q, m, n->user);
    if (b != NULL) {
        q->result.mailboxes[0] = b;
        q->result.n_mailboxes = 1;
    }
    return n->home != 0 && !has_mailbox(m, n->home);
}

static enum status query_named(struct query *q, const Mq__QueryMailbox *c)
{
    struct owner_row owner;
    enum status s = query_owner_row(q, c->user, &owner);
    if (s == OK && q->failed == OK) {
        struct named n = {c->user, apply_text(c->name), owner.home.store};
        query_each_mailbox(q, owner.number, (ProtobufCBinaryData){0, NULL}, find_named, &n);
    }
    return s != OK ? s : q->result.n_mailboxes == 0 ? STATUS_NOT_FOUND : OK;
}

enum status query_mailbox(struct query *q, const Mq__QueryMailbox *c)
{
    struct mailbox_row m;
    q->result.mailboxes = query_alloc(q, sizeof(*q->result.mailboxes));
    if (c->mailbox.len == 0 && apply_text(c->name).size > 0) {
        return query_named(q, c);
    }
    enum status s = find_mailbox(q, c->user, c->mailbox, &m);
    if (s == OK && q->failed == OK) {
        Mq__Mailbox *b = make_mailbox(q, &m, c->user);
        if (b != NULL) {
            q->result.mailboxes[q->result.n_mailboxes++] = b;
        }
    }
    return s;
}

/* ---- messages ---- */

struct names {
    char *of_slot[SLOTS_MAX]; /* NULL: no store has the slot (its marks are being cleared) */
};

static void name_slots(struct query *q, const struct mailbox_row *m, struct names *n)
{
    memset(n, 0, sizeof(*n));
    for (unsigned i = 0; i < m->cursor_count; i++) {
        if (mailbox_cursor_live(m, &m->cursors[i])) {
            n->of_slot[m->cursors[i].slot] = query_store_name(q, m->cursors[i].store);
        }
    }
}

static void fill_keywords(struct query *q, const struct message_row *row, Mq__Message *m)
{
    const uint8_t *at = row->keywords.data;
    m->keywords = query_alloc(q, (row->keyword_count + 1u) * sizeof(*m->keywords));
    for (unsigned i = 0; m->keywords != NULL && i < row->keyword_count; i++) {
        char *s = query_string(q, (struct bytes){at + 1, at[0]});
        at += 1 + at[0];
        if (s != NULL) {
            m->keywords[m->n_keywords++] = s;
        }
    }
}

static char **list_stores(struct query *q, const struct names *n, unsigned slots, size_t *out_n)
{
    char **stores = slots == 0 ? NULL : query_alloc(q, SLOTS_MAX * sizeof(*stores));
    for (unsigned slot = 0; stores != NULL && slot < SLOTS_MAX; slot++) {
        if ((slots & (1u << slot)) != 0 && n->of_slot[slot] != NULL) {
            stores[(*out_n)++] = n->of_slot[slot];
        }
    }
    return stores;
}

static Mq__MessageRow *make_message(struct query *q, uint32_t uid, const struct message_row *row,
                                    const struct names *n)
{
    Mq__MessageRow *r = query_alloc(q, sizeof(*r));
    Mq__Message *m = query_alloc(q, sizeof(*m));
    if (r == NULL || m == NULL) {
        return NULL;
    }
    mq__message_row__init(r);
    mq__message__init(m);
    m->uid = uid;
    m->guid = query_data(q, row->guid);
    m->modseq = row->modseq;
    m->flags = row->flags;
    m->internal_date = row->date;
    m->size = row->size;
    r->disputed = message_disputed(row);
    r->held = row->held;
    m->body_hash =
        query_data(q, r->disputed ? (struct bytes){row->hash.data, HASH_BYTES} : row->hash);
    fill_keywords(q, row, m);
    r->message = m;
    r->change = row->change;
    r->expunged = row->expunged;
    r->stores = list_stores(q, n, row->expunged ? 1u << row->last_slot : row->slots, &r->n_stores);
    r->damaged = list_stores(q, n, row->proof.damaged, &r->n_damaged);
    return q->failed == OK ? r : NULL;
}

/* store: empty stands for all messages. */
static bool is_among(const struct names *n, unsigned slots, const char *store)
{
    bool has = store[0] == '\0';
    for (unsigned slot = 0; slot < SLOTS_MAX; slot++) {
        has = has || ((slots & (1u << slot)) != 0 && n->of_slot[slot] != NULL &&
                      strcmp(n->of_slot[slot], store) == 0);
    }
    return has;
}

/* See the fields of QueryMessages. */
static bool is_asked_for(const Mq__QueryMessages *c, const struct mailbox_row *m,
                         const struct names *n, uint32_t uid, const struct message_row *row)
{
    bool recent = uid >= m->lead_uid || (c->early_ms != 0 && row->added_s >= c->early_ms / 1000);
    bool unreported = !row->held && (m->deleted_ms != 0 || /* then a copy leads */
                                     (recent && (row->slots & (1u << m->lead_slot)) == 0));
    return (!row->expunged || c->expunged) &&
           (row->expunged ? (uint64_t)row->date / 1000 : row->added_s) >= c->changed_ms / 1000 &&
           is_among(n, row->expunged || unreported ? row->slots : 0, c->surplus) &&
           is_among(n, row->proof.unread, c->unread) && is_among(n, row->proof.damaged, c->damaged);
}

enum status query_messages(struct query *q, const Mq__QueryMessages *c)
{
    struct mailbox_row m;
    struct names names;
    struct env_cursor *rows;
    struct bytes key;
    struct bytes value;
    struct message_row row;
    uint32_t limit = query_limit(c->limit);
    enum status s = find_mailbox(q, c->user, c->mailbox, &m);
    if (s != OK) {
        return s;
    }
    name_slots(q, &m, &names);
    q->result.horizon = m.current.change; /* follow changes from here */
    q->result.messages = query_alloc(q, limit * sizeof(*q->result.messages));
    if (q->failed != OK || c->after_uid == UINT32_MAX) {
        return OK;
    }
    s = env_cursor_open(q->txn, TABLE_MESSAGE, &rows);
    if (s != OK) {
        query_fail(q, s);
        return OK;
    }
    struct key from = key_u32_u32(m.current.number, c->after_uid + 1);
    s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (; s == OK && q->failed == OK && key.size == 8 && get_be32(key.data) == m.current.number;
         s = env_cursor_next(rows, &key, &value)) {
        query_fail(q, message_row_decode(value, &row));
        uint32_t uid = get_be32(key.data + 4);
        if (q->failed != OK || !is_asked_for(c, &m, &names, uid, &row)) {
            continue;
        }
        if (!query_room(q, q->result.n_messages, limit)) {
            break;
        }
        Mq__MessageRow *r = make_message(q, uid, &row, &names);
        if (r != NULL) {
            r->early = m.deleted_ms == 0 && uid < m.lead_uid;
            q->result.messages[q->result.n_messages++] = r;
        }
    }
    env_cursor_close(rows);
    query_fail(q, s == STATUS_NOT_FOUND ? OK : s);
    return OK;
}

/* ---- changes ---- */

struct changed {
    uint64_t change;
    uint32_t uid;
};

/* A max-heap of the lowest `max` changes. */
static void heap_add(struct changed *heap, uint32_t *n, uint32_t max, struct changed x, bool *full)
{
    uint32_t i;
    if (*n == max) {
        *full = true;
        if (x.change > heap[0].change) {
            return;
        }
        i = 0;
        for (;;) {
            uint32_t child = 2 * i + 1;
            child += child + 1 < *n && heap[child + 1].change > heap[child].change ? 1 : 0;
            if (child >= *n || heap[child].change <= x.change) {
                break;
            }
            heap[i] = heap[child];
            i = child;
        }
    } else {
        i = (*n)++;
        while (i > 0 && heap[(i - 1) / 2].change < x.change) {
            heap[i] = heap[(i - 1) / 2];
            i = (i - 1) / 2;
        }
    }
    heap[i] = x;
}

static int by_change(const void *a, const void *b)
{
    const struct changed *x = a;
    const struct changed *y = b;
    return x->change < y->change ? -1 : x->change > y->change ? 1 : 0;
}

static uint32_t lowest_changes(struct query *q, const struct mailbox_row *m, uint64_t since,
                               struct changed *heap, uint32_t max)
{
    struct env_cursor *rows;
    struct bytes key;
    struct bytes value;
    struct message_row row;
    uint32_t n = 0;
    bool full = false;
    struct key from = key_u32_u32(m->current.number, 0);
    enum status s = env_cursor_open(q->txn, TABLE_MESSAGE, &rows);
    if (s != OK) {
        query_fail(q, s);
        return 0;
    }
    s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (; s == OK && key.size == 8 && get_be32(key.data) == m->current.number;
         s = env_cursor_next(rows, &key, &value)) {
        enum status decoded = message_row_decode(value, &row);
        if (decoded != OK) {
            query_fail(q, decoded);
            break;
        }
        if (row.change > since) {
            heap_add(heap, &n, max, (struct changed){row.change, get_be32(key.data + 4)}, &full);
        }
    }
    env_cursor_close(rows);
    query_fail(q, s == STATUS_NOT_FOUND ? OK : s);
    qsort(heap, n, sizeof(*heap), by_change);
    q->result.more = full;
    return n;
}

static void add_change(struct query *q, const struct mailbox_row *m, const struct changed *x,
                       const struct names *names)
{
    struct bytes value;
    struct message_row row;
    struct key k = key_u32_u32(m->current.number, x->uid);
    Mq__Change *c = query_alloc(q, sizeof(*c));
    if (c == NULL || !query_get(q, TABLE_MESSAGE, &k, &value)) {
        return;
    }
    query_fail(q, message_row_decode(value, &row));
    mq__change__init(c);
    c->change = x->change;
    c->uid = x->uid;
    c->expunged = row.expunged;
    if (q->failed == OK && !row.expunged) {
        c->row = make_message(q, x->uid, &row, names);
    }
    if (q->failed == OK) {
        q->result.changes[q->result.n_changes++] = c;
    }
}

/* The answer has the mailbox, too. Without `more` it covers all changes up to the mailbox's change
 * number. */
enum status query_changes(struct query *q, const Mq__QueryChanges *c)
{
    struct mailbox_row m;
    struct names names;
    uint32_t limit = query_limit(c->limit);
    enum status s = find_mailbox(q, c->user, c->mailbox, &m);
    if (s != OK) {
        return s;
    }
    q->result.horizon = m.current.horizon;
    if (c->since < m.current.horizon || c->since > m.current.change) {
        return STATUS_RESYNC;
    }
    q->result.mailboxes = query_alloc(q, sizeof(*q->result.mailboxes));
    struct changed *heap = query_alloc(q, limit * sizeof(*heap));
    q->result.changes = query_alloc(q, limit * sizeof(*q->result.changes));
    Mq__Mailbox *b = q->failed == OK ? make_mailbox(q, &m, c->user) : NULL;
    if (b == NULL) {
        return OK;
    }
    q->result.mailboxes[q->result.n_mailboxes++] = b;
    if (c->since == m.current.change) {
        return OK;
    }
    name_slots(q, &m, &names);
    uint32_t n = lowest_changes(q, &m, c->since, heap, limit);
    for (uint32_t i = 0; i < n && q->failed == OK; i++) {
        if (!query_room(q, i, limit)) {
            break;
        }
        add_change(q, &m, &heap[i], &names);
    }
    return OK;
}

/* ---- cursors ---- */

static bool list_cursor(struct query *q, const struct mailbox_row *m, void *arg)
{
    struct listing *l = arg;
    for (unsigned i = 0; i < m->cursor_count; i++) {
        if (m->cursors[i].store != l->store || !mailbox_cursor_live(m, &m->cursors[i])) {
            continue;
        }
        if (!query_room(q, q->result.n_cursors, l->limit)) {
            return false;
        }
        Mq__Cursor *c = query_alloc(q, sizeof(*c));
        if (c == NULL) {
            return false;
        }
        mq__cursor__init(c);
        c->mailbox = query_data(q, (struct bytes){m->guid, MAILBOX_GUID_BYTES});
        c->name = query_string(q, (struct bytes){(const uint8_t *)m->name, m->name_size});
        c->cursor = make_cursor(q, m, &m->cursors[i]);
        q->result.cursors[q->result.n_cursors++] = c;
    }
    return true;
}

/* Ends the walk, and sets *arg to 0, when the store has the mailbox. */
static bool seek_store(struct query *q, const struct mailbox_row *m, void *arg)
{
    uint32_t *store = arg;
    (void)q;
    if (has_mailbox(m, *store)) {
        *store = 0;
        return false;
    }
    return true;
}

struct user_list {
    uint32_t store; /* the store whose users are listed */
    uint32_t limit;
};

static bool add_user(struct query *q, struct bytes user, const struct owner_row *owner, void *arg)
{
    const struct user_list *l = arg;
    uint32_t sought = l->store;
    query_each_mailbox(q, owner->number, (ProtobufCBinaryData){0, NULL}, seek_store, &sought);
    Mq__User *u = q->failed == OK && sought == 0 ? query_alloc(q, sizeof(*u)) : NULL;
    if (u != NULL) {
        mq__user__init(u);
        u->name = query_string(q, user);
        q->result.users[q->result.n_users++] = u;
    }
    return q->result.n_users < l->limit;
}

static void list_users(struct query *q, uint32_t store, const Mq__QueryCursors *c)
{
    struct user_list l = {store, query_limit(c->limit)};
    q->result.users = query_alloc(q, l.limit * sizeof(*q->result.users));
    query_each_owner(q, apply_data(c->after), add_user, &l);
}

enum status query_cursors(struct query *q, const Mq__QueryCursors *c)
{
    uint32_t owner = 0;
    struct bytes value;
    struct bytes store = apply_text(c->store);
    struct listing l = {.user = c->user, .limit = query_limit(c->limit)};
    bool users = c->user[0] == '\0';
    enum status s = users ? OK : query_owner(q, c->user, &owner);
    if (s != OK) {
        return s;
    }
    if (store.size == 0 || store.size > STORE_BYTES_MAX || c->after.len > USER_BYTES_MAX) {
        return STATUS_INVALID;
    }
    q->result.cursors = query_alloc(q, l.limit * sizeof(*q->result.cursors));
    struct key name = key_text('n', store);
    if (q->failed != OK || !query_get(q, TABLE_STORE, &name, &value) || value.size != 4) {
        return OK; /* a store that has reported nothing has no cursors */
    }
    l.store = get_le32(value.data);
    if (users) {
        list_users(q, l.store, c);
        return OK;
    }
    query_each_mailbox(q, owner, c->after, list_cursor, &l);
    return OK;
}
