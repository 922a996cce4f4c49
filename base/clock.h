/* Time as a table of functions, so that tests can move the clock. Code that decides something gets
 * the time as an argument; only the outermost callers ask the clock.
 *
 * Monotonic time is CLOCK_MONOTONIC in milliseconds. Wall time is Unix time in milliseconds, for
 * people. */
#ifndef MQ_BASE_CLOCK_H
#define MQ_BASE_CLOCK_H

#include <stdint.h>

struct clock {
    uint64_t (*monotonic_ms)(struct clock *c);
    uint64_t (*wall_ms)(struct clock *c);
};

extern struct clock clock_system;

static inline uint64_t clock_monotonic_ms(struct clock *c)
{
    return c->monotonic_ms(c);
}
static inline uint64_t clock_wall_ms(struct clock *c)
{
    return c->wall_ms(c);
}
/* CLOCK_BOOTTIME, for leases: it goes on while the machine is suspended. */
uint64_t clock_boot_ms(void);
/* For measuring durations in statistics only. */
uint64_t clock_monotonic_us(void);

#endif
