#ifndef MQ_PROTO_NET_REFUSED_LINES_H
#define MQ_PROTO_NET_REFUSED_LINES_H

#include <stdbool.h>
#include <stdint.h>

/* Log lines of refusals: each identity (proto/net/slots.h) has one a second. So a stranger who
 * comes again and again hides nobody else. */
#define REFUSED_LINES_MAX 16u /* a second, of all identities */
struct refused_lines {
    uint64_t since_ms;
    unsigned n;
    uint64_t identities[REFUSED_LINES_MAX]; /* those that had their line */
};
/* False: no line for this one. */
bool refused_lines_take(struct refused_lines *r, uint64_t identity, uint64_t now_ms);

#endif
