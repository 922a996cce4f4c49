/* How long to wait before the next try: twice as long after each failure, up to a maximum. Pure. */
#ifndef MQ_BASE_BACKOFF_H
#define MQ_BASE_BACKOFF_H

#include <stdint.h>

/* `ms` doubled so many times, and at most max_ms. max_ms is below 2^63. */
static inline uint64_t backoff_ms(uint64_t ms, unsigned doublings, uint64_t max_ms)
{
    for (; doublings > 0 && ms < max_ms; doublings--) {
        ms *= 2;
    }
    return ms < max_ms ? ms : max_ms;
}

#endif
