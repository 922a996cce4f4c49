#include "proto/net/refused_lines.h"

bool refused_lines_take(struct refused_lines *r, uint64_t identity, uint64_t now_ms)
{
    if (now_ms - r->since_ms >= 1000) {
        r->since_ms = now_ms;
        r->n = 0;
    }
    for (unsigned i = 0; i < r->n; i++) {
        if (r->identities[i] == identity) {
            return false;
        }
    }
    if (r->n == REFUSED_LINES_MAX) {
        return false;
    }
    r->identities[r->n++] = identity;
    return true;
}
