/* The addresses of one name, and which of them is dialled next. Pure.
 *
 * A name may have IPv6 and IPv4 addresses, and some of them may lead nowhere: the network does not
 * carry the family, or the node does not listen there. So a round dials one address after the
 * other until one answers. It begins with the address that answered last; the others follow in the
 * order of the resolver (RFC 6724). RFC 8305 dials several addresses at once. That is faster for
 * programs that connect all the time, but ours keep their connections. */
#ifndef MQ_BASE_ADDRESSES_H
#define MQ_BASE_ADDRESSES_H

#include <netdb.h>
#include <netinet/in.h>
#include <stdint.h>

#define ADDRESSES_MAX 8u /* of one name; the resolver's others are ignored */

union network_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct addresses {
    union network_address items[ADDRESSES_MAX];
    unsigned n;
};

/* Replaces the addresses. If the first one is among the new ones, it stays the first. */
void addresses_set(struct addresses *a, const struct addrinfo *found);
/* The next round begins with this address. */
void addresses_answered(struct addresses *a, const struct sockaddr *which);
/* The address to dial after `tried` others of this round, and how long to wait for its answer: an
 * equal share of left_ms. NULL: each has been tried. */
const struct sockaddr *addresses_next(const struct addresses *a, unsigned tried, uint64_t left_ms,
                                      uint64_t *out_wait_ms);

#endif
