#ifndef MQ_PROTO_NET_REFUSED_LINES_H
#define MQ_PROTO_NET_REFUSED_LINES_H

#include <stdbool.h>
#include <stdint.h>

/* Limits the log lines about refused connections. Each identity (proto/net/slots.h) gets one line a
 * second, so one stranger cannot hide the others. */
#define REFUSED_LINES_MAX 16u /* a second, of all identities */
struct refused_lines {
    uint64_t since_ms;
    unsigned n;
    uint64_t identities[REFUSED_LINES_MAX]; /* these had a line in this second */
};
/* False: write no line for this refusal. */
bool refused_lines_take(struct refused_lines *r, uint64_t identity, uint64_t now_ms);

#endif
