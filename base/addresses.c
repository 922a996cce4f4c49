#include "base/addresses.h"

#include <stdbool.h>
#include <string.h>

/* The ports need no comparison, because all addresses come from one host:port. */
static bool same(const struct sockaddr *a, const struct sockaddr *b)
{
    const union network_address *x = (const void *)a, *y = (const void *)b;
    if (a->sa_family != b->sa_family) {
        return false;
    }
    return a->sa_family == AF_INET6
               ? memcmp(&x->v6.sin6_addr, &y->v6.sin6_addr, sizeof(x->v6.sin6_addr)) == 0
               : x->v4.sin_addr.s_addr == y->v4.sin_addr.s_addr;
}

void addresses_answered(struct addresses *a, const struct sockaddr *which)
{
    unsigned i = 0;
    while (i < a->n && !same(&a->items[i].any, which)) {
        i++;
    }
    if (i < a->n) {
        union network_address found = a->items[i];
        memmove(&a->items[1], &a->items[0], i * sizeof(a->items[0]));
        a->items[0] = found;
    }
}

void addresses_set(struct addresses *a, const struct addrinfo *found)
{
    struct addresses old = *a;
    memset(a, 0, sizeof(*a));
    for (; found != NULL && a->n < ADDRESSES_MAX; found = found->ai_next) {
        if (found->ai_family == AF_INET || found->ai_family == AF_INET6) {
            memcpy(&a->items[a->n++], found->ai_addr, found->ai_addrlen);
        }
    }
    if (old.n > 0) {
        addresses_answered(a, &old.items[0].any);
    }
}

const struct sockaddr *addresses_next(const struct addresses *a, unsigned tried, uint64_t left_ms,
                                      uint64_t *out_wait_ms)
{
    if (tried >= a->n) {
        return NULL;
    }
    *out_wait_ms = left_ms / (a->n - tried);
    return &a->items[tried].any;
}
