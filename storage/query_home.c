/* Which users of a shard have their home in which store (storage/apply_home.c). Each feed asks
 * every few seconds what has changed. So one row of the shard answers when nothing has.
 *
 * The plans of clusterctl also ask what each store has of these users. */
#include <string.h>

#include "proto/states.h"
#include "storage/query_state.h"

#define USER_STORES_MAX 64u /* the sums leave out further stores of one user */

struct listing {
    const Mq__QueryHomes *asked;
    uint32_t store, limit;
};

Mq__Home *query_make_home(struct query *q, const struct home *row)
{
    Mq__Home *h = row->store == 0 && row->next == 0 ? NULL : query_alloc(q, sizeof(*h));
    if (h != NULL) {
        mq__home__init(h);
        h->store = query_store_name(q, row->store);
        h->next = query_store_name(q, row->next);
        h->generation = row->generation;
        h->since_ms = row->since_ms;
        h->repair = row->repair;
        h->repair_ms = row->repair_ms;
        h->repair_store = query_store_name(q, row->repair != REPAIR_NONE ? row->repair_store : 0);
        h->arrived = row->arrived;
        h->stage = row->stage;
        h->vouched = row->vouched;
        h->changed_ms = row->changed_ms;
        h->account = row->account;
        h->ended_ms = row->ended_ms;
        h->unsure_ms = row->unsure_ms;
        h->absences = row->absences;
        h->unraised = row->unraised;
        h->uncopied = row->uncopied;
        h->doubted = row->doubted;
        if (row->renames.n > 0) {
            uint8_t bytes[RENAMES_BYTES_MAX];
            h->renames = query_data(q, (struct bytes){bytes, renames_encode(&row->renames, bytes)});
        }
        if (!uuid_zero(&row->inbox)) {
            h->inbox = query_data(q, (struct bytes){row->inbox.bytes, sizeof(row->inbox)});
        }
        if (!uuid_zero(&row->successor)) {
            h->successor =
                query_data(q, (struct bytes){row->successor.bytes, sizeof(row->successor)});
        }
        h->undelete = row->undelete.since_ms != 0 ? query_alloc(q, sizeof(*h->undelete)) : NULL;
    }
    if (h != NULL && h->undelete != NULL) {
        undelete_encode(&row->undelete, h->undelete);
    }
    return h;
}

/* 0: there is no such store. */
static uint32_t find_store(struct query *q, const char *text)
{
    struct store_row store;
    struct bytes value;
    struct key name = key_text('n', apply_text(text));
    uint32_t number =
        query_get(q, TABLE_STORE, &name, &value) && value.size == 4 ? get_le32(value.data) : 0;
    return number != 0 && query_store_state(q, number, &store) ? number : 0;
}

/* A former home must learn of the move, also if the new home does not copy to it. The row does not
 * name former homes, so each feed gets each user who may have moved. */
static bool is_wanted(struct query *q, const struct home *h, const struct listing *l)
{
    const Mq__QueryHomes *c = l->asked;
    return h->changed_ms >= c->changed_ms &&
           (c->store[0] == '\0' || h->store == l->store || h->next == l->store ||
            (c->copies && (h->generation > 1 || query_copies_to(q, h->store, c->store))));
}

static bool add_home(struct query *q, struct bytes user, const struct owner_row *owner, void *arg)
{
    const struct listing *l = arg;
    Mq__Home *h = is_wanted(q, &owner->home, l) ? query_make_home(q, &owner->home) : NULL;
    if (h != NULL) {
        h->user = query_string(q, user);
        q->result.homes[q->result.n_homes++] = h;
    }
    return query_room(q, q->result.n_homes, l->limit);
}

/* The feed derives the safe times from these (mailhost/copy/homes.h). */
static void add_sums_of_pair(struct query *q, uint32_t own, const Mq__QueryHomes *c)
{
    struct store_row row;
    uint32_t partner = find_store(q, c->partner);
    uint32_t pair[] = {own, partner != 0 && query_copies_to(q, partner, c->store) ? partner : 0};
    q->result.stores = query_alloc(q, 2 * sizeof(*q->result.stores));
    for (unsigned i = 0; i < 2 && q->failed == OK; i++) {
        Mq__StoreSums *sums =
            pair[i] != 0 && query_store_state(q, pair[i], &row) ? query_make_sums(q, &row) : NULL;
        if (sums != NULL) {
            q->result.stores[q->result.n_stores++] = sums;
        }
    }
}

enum status query_homes(struct query *q, const Mq__QueryHomes *c)
{
    struct listing l = {.asked = c, .limit = query_limit(c->limit)};
    struct store_row shard;
    if (strlen(c->store) > STORE_BYTES_MAX || strlen(c->partner) > STORE_BYTES_MAX ||
        c->after.len > USER_BYTES_MAX) {
        return STATUS_INVALID;
    }
    l.store = c->store[0] != '\0' ? find_store(q, c->store) : 0;
    if (c->partner[0] != '\0') {
        add_sums_of_pair(q, l.store, c);
    }
    q->result.homes = query_alloc(q, l.limit * sizeof(*q->result.homes));
    bool changed = query_store_state(q, 0, &shard) && shard.homes_ms >= c->changed_ms;
    if (changed && (l.store != 0 || c->store[0] == '\0')) {
        query_each_owner(q, apply_data(c->after), add_home, &l);
    }
    return OK;
}

/* ---- holdings ---- */

struct sums {
    Mq__UserHoldings *user;
    uint32_t numbers[USER_STORES_MAX];
    Mq__StoreHolding *stores[USER_STORES_MAX];
};

static Mq__StoreHolding *holding_of(struct query *q, struct sums *s, uint32_t store)
{
    size_t i = 0;
    while (i < s->user->n_stores && s->numbers[i] != store) {
        i++;
    }
    if (i < s->user->n_stores) {
        return s->stores[i];
    }
    Mq__StoreHolding *x = i < USER_STORES_MAX ? query_alloc(q, sizeof(*x)) : NULL;
    if (x != NULL) {
        mq__store_holding__init(x);
        x->store = query_store_name(q, store);
        s->numbers[i] = store;
        s->stores[s->user->n_stores++] = x;
    }
    return x;
}

static bool add_mailbox(struct query *q, const struct mailbox_row *m, void *arg)
{
    struct sums *s = arg;
    s->user->mailboxes++;
    s->user->messages += m->current.messages;
    s->user->held_messages += m->held_messages;
    for (const struct cursor_row *c = m->cursors; c < m->cursors + m->cursor_count; c++) {
        Mq__StoreHolding *x = mailbox_cursor_live(m, c) ? holding_of(q, s, c->store) : NULL;
        if (x == NULL) {
            continue;
        }
        x->mailboxes++;
        x->messages += c->messages;
        x->damaged += c->damaged;
        x->diverged += c->diverged;
        x->sole_messages += c->sole_messages;
        if (c->missing_ms != 0 && (x->missing_ms == 0 || c->missing_ms < x->missing_ms)) {
            x->missing_ms = c->missing_ms;
        }
    }
    return true;
}

static void add_holdings(struct query *q, struct bytes user, const struct owner_row *owner)
{
    Mq__UserHoldings *u = query_alloc(q, sizeof(*u));
    struct sums s = {.user = u};
    if (u == NULL) {
        return;
    }
    mq__user_holdings__init(u);
    u->user = query_string(q, user);
    u->home = query_make_home(q, &owner->home);
    u->site = query_string(q, owner->site);
    query_each_mailbox(q, owner->number, (ProtobufCBinaryData){0, NULL}, add_mailbox, &s);
    u->stores = query_alloc(q, (u->n_stores + 1) * sizeof(*u->stores));
    if (u->stores != NULL) {
        memcpy(u->stores, s.stores, u->n_stores * sizeof(*u->stores));
        q->result.holdings[q->result.n_holdings++] = u;
    }
}

struct choice {
    uint32_t store; /* 0: any */
    bool repairs;
};

static bool add_chosen(struct query *q, struct bytes user, const struct owner_row *owner, void *arg)
{
    const struct choice *c = arg;
    const struct home *h = &owner->home;
    if (owner->stage == OWNER_LIVES && (h->store != 0 || h->next != 0) &&
        (c->store == 0 || h->store == c->store) && (!c->repairs || h->repair != REPAIR_NONE)) {
        add_holdings(q, user, owner);
    }
    return query_room(q, q->result.n_holdings, QUERY_ROWS_MAX);
}

enum status query_holdings(struct query *q, const Mq__QueryHoldings *c)
{
    struct owner_row owner;
    if (strlen(c->store) > STORE_BYTES_MAX || c->after.len > USER_BYTES_MAX) {
        return STATUS_INVALID;
    }
    q->result.holdings = query_alloc(q, QUERY_ROWS_MAX * sizeof(*q->result.holdings));
    if (c->user[0] != '\0') {
        enum status s = query_owner_row(q, c->user, &owner);
        if (s == OK && q->failed == OK) {
            add_holdings(q, apply_text(c->user), &owner);
        }
        if (q->result.n_holdings == 1) {
            struct user_ties ties;
            query_fail(q, user_find_ties(q->txn, &owner, q->system.time_ms, &ties));
            q->result.holdings[0]->was_renamed = ties.was_renamed;
            q->result.holdings[0]->unheard_store = query_store_name(q, ties.unheard_store);
            q->result.holdings[0]->has_waiting_mail = ties.has_waiting_mail;
        }
        return s;
    }
    struct choice choice = {c->store[0] != '\0' ? find_store(q, c->store) : 0, c->repairs};
    if (choice.store != 0 || c->store[0] == '\0') {
        query_each_owner(q, apply_data(c->after), add_chosen, &choice);
    }
    return OK;
}
