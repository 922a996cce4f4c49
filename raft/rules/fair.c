/* Implements fair.h. Only the first item of each client is in the list of turns. */
#include "raft/rules/fair.h"

#include <string.h>

void fair_init(struct fair_queue *q)
{
    memset(q, 0, sizeof(*q));
    list_init(&q->firsts);
    for (unsigned i = 0; i < FAIR_BUCKETS; i++) {
        list_init(&q->buckets[i]);
    }
}

static struct fair_item *first_of(const struct fair_queue *q, uint64_t client)
{
    const struct list *bucket = &q->buckets[client % FAIR_BUCKETS];
    list_each(n, bucket)
    {
        struct fair_item *i = container_of(n, struct fair_item, bucket);
        if (i->client == client) {
            return i;
        }
    }
    return NULL;
}

const struct fair_item *fair_first(const struct fair_queue *q, uint64_t client)
{
    return first_of(q, client);
}

struct fair_item *fair_next(const struct fair_queue *q)
{
    return list_empty(&q->firsts) ? NULL : container_of(q->firsts.next, struct fair_item, link);
}

/* Of two clients with the same start, the one with the cheaper item comes first. */
static bool before(const struct fair_item *a, const struct fair_item *b)
{
    return a->start < b->start || (a->start == b->start && a->cost < b->cost);
}

static void become_first(struct fair_queue *q, struct fair_item *i, uint64_t start)
{
    struct list *at = q->firsts.prev;
    i->start = start;
    while (at != &q->firsts && before(i, container_of(at, struct fair_item, link))) {
        at = at->prev;
    }
    list_push_front(at, &i->link);
    list_push_back(&q->buckets[i->client % FAIR_BUCKETS], &i->bucket);
}

/* The slot of a client in the tables. Client numbers begin at 1 on each node, with the node in the
 * highest bits. Mixing the bits spreads them evenly. */
static unsigned place_of(uint64_t client)
{
    return (unsigned)((client * 0x9e3779b97f4a7c15ull >> 32) % FAIR_SERVED);
}

/* Where a client starts. A client that waits for each answer has been served, too, although nothing
 * of it is waiting. */
static uint64_t start_of(const struct fair_queue *q, uint64_t client)
{
    uint64_t until = q->served[place_of(client)];
    return until > q->clock ? until : q->clock;
}

void fair_add(struct fair_queue *q, struct fair_item *i)
{
    struct fair_item *first = first_of(q, i->client);
    i->bucket = (struct list){NULL, NULL};
    list_init(&i->behind);
    if (first == NULL) {
        i->client_bytes = 0;
        become_first(q, i, start_of(q, i->client));
        first = i;
    } else {
        list_push_back(&first->behind, &i->link);
    }
    first->client_bytes += i->bytes;
}

static void remove_first(struct fair_queue *q, struct fair_item *i)
{
    uint64_t until = i->start;
    if (i == fair_next(q)) {
        q->clock = i->start;
        until += i->cost;
    }
    list_remove(&i->link);
    list_remove(&i->bucket);
    struct list *n = list_pop(&i->behind);
    if (n == NULL) {
        uint64_t *served = &q->served[place_of(i->client)];
        *served = until > *served ? until : *served;
        return;
    }
    struct fair_item *heir = container_of(n, struct fair_item, link);
    list_splice(&heir->behind, &i->behind);
    heir->client_bytes = i->client_bytes;
    become_first(q, heir, until);
}

void fair_remove(struct fair_queue *q, struct fair_item *i)
{
    struct fair_item *first = first_of(q, i->client);
    first->client_bytes -= i->bytes;
    if (i == first) {
        remove_first(q, i);
    } else {
        list_remove(&i->link);
    }
}
