/* Which users of a shard have their home in which store (storage/apply_home.c). Each feed asks
 * every few seconds what has changed. So one row of the shard answers when nothing has. */
#include <string.h>

#include "storage/query_state.h"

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
        h->arrived = row->arrived;
        h->changed_ms = row->changed_ms;
        h->undelete = row->undelete.since_ms != 0 ? query_alloc(q, sizeof(*h->undelete)) : NULL;
    }
    if (h != NULL && h->undelete != NULL) {
        undelete_encode(&row->undelete, h->undelete);
    }
    return h;
}

/* 0: the store has no such users. */
static uint32_t find_store(struct query *q, const Mq__QueryHomes *c)
{
    struct store_row store;
    struct bytes value;
    struct key name = key_text('n', apply_text(c->store));
    uint32_t number =
        query_get(q, TABLE_STORE, &name, &value) && value.size == 4 ? get_le32(value.data) : 0;
    bool some = number != 0 && query_store_state(q, number, &store) &&
                (store.moves > 0 || store.homes > 0 || c->copies);
    return some ? number : 0;
}

static bool is_wanted(struct query *q, const struct home *h, const struct listing *l)
{
    const Mq__QueryHomes *c = l->asked;
    return h->changed_ms >= c->changed_ms &&
           (c->store[0] == '\0' || h->store == l->store || h->next == l->store ||
            (c->copies && query_copies_to(q, h->store, c->store)));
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

enum status query_homes(struct query *q, const Mq__QueryHomes *c)
{
    struct listing l = {.asked = c, .limit = query_limit(c->limit)};
    struct store_row shard;
    if (strlen(c->store) > STORE_BYTES_MAX || c->after.len > USER_BYTES_MAX) {
        return STATUS_INVALID;
    }
    l.store = c->store[0] != '\0' ? find_store(q, c) : 0;
    q->result.homes = query_alloc(q, l.limit * sizeof(*q->result.homes));
    bool changed = query_store_state(q, 0, &shard) && shard.homes_ms >= c->changed_ms;
    if (changed && (l.store != 0 || c->store[0] == '\0')) {
        query_each_owner(q, apply_data(c->after), add_home, &l);
    }
    return OK;
}
