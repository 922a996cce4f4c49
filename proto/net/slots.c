#include "proto/net/slots.h"

#include <netinet/in.h>
#include <string.h>

void slots_init(struct slots *p)
{
    list_init(&p->list);
    p->n = 0;
}

static struct slot *at(const struct list *link)
{
    return container_of(link, struct slot, link);
}

/* The first link behind those of the same identity. */
static struct list *run_end(const struct slots *p, struct list *first, unsigned *out_n)
{
    struct list *end = first;
    for (*out_n = 0; end != &p->list && at(end)->identity == at(first)->identity; ++*out_n) {
        end = end->next;
    }
    return end;
}

unsigned slots_add(struct slots *p, struct slot *fresh, uint64_t identity)
{
    struct list *before = p->list.next;
    unsigned n = 0;
    while (before != &p->list && n == 0) {
        bool same = at(before)->identity == identity;
        before = run_end(p, before, &n);
        n = same ? n : 0;
    }
    fresh->identity = identity;
    list_push_back(before, &fresh->link); /* in front of it */
    p->n++;
    return n + 1;
}

uint64_t slots_identity(const struct sockaddr_storage *a)
{
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)a)->sin6_addr;
    uint32_t v4 = ((const struct sockaddr_in *)a)->sin_addr.s_addr;
    uint64_t network;
    if (a->ss_family == AF_INET6 && !IN6_IS_ADDR_V4MAPPED(v6)) {
        memcpy(&network, v6, sizeof(network));
        return network;
    }
    if (a->ss_family == AF_INET6) {
        memcpy(&v4, (const uint8_t *)v6 + 12, sizeof(v4));
    }
    return v4;
}

void slots_remove(struct slots *p, struct slot *gone)
{
    if (list_linked(&gone->link)) {
        list_remove(&gone->link);
        p->n--;
    }
}

static unsigned most_of_one(const struct slots *p, uint64_t identity, unsigned *out_own)
{
    unsigned most = 0, n;
    *out_own = 0;
    for (struct list *run = p->list.next, *end; run != &p->list; run = end) {
        end = run_end(p, run, &n);
        most = n > most ? n : most;
        *out_own = at(run)->identity == identity ? n : *out_own;
    }
    return most;
}

struct slot *slots_surplus(const struct slots *p, struct slot *fresh, unsigned all_max,
                           unsigned each_max, uint64_t (*unused_ms)(const struct slot *p))
{
    unsigned own, n;
    unsigned most = most_of_one(p, fresh->identity, &own);
    if (p->n <= all_max && own <= each_max) {
        return NULL;
    }
    struct slot *newest = own == most ? fresh : NULL, *unused = NULL;
    uint64_t longest_ms = 0;
    for (struct list *run = p->list.next, *end; run != &p->list; run = end) {
        end = run_end(p, run, &n);
        for (struct list *i = run; n == most && i != end; i = i->next) {
            uint64_t ms = unused_ms(at(i));
            unused = ms > longest_ms ? at(i) : unused;
            longest_ms = ms > longest_ms ? ms : longest_ms;
        }
        newest = n == most && newest == NULL ? at(end->prev) : newest;
    }
    return unused != NULL ? unused : newest;
}
