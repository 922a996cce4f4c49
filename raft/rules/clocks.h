/* The time according to the clocks of a shard's voters. One wrong clock, or any minority of wrong
 * clocks, changes nothing.
 *
 * An unknown clock could show anything. So the median of all voters (the lower middle one of an
 * even number) is a range. It begins where the median would lie if all unknown clocks were behind,
 * and ends where it would lie if they were ahead. With less than a majority of known clocks, the
 * range has no beginning. Replicated time runs by itself, and is drawn slowly into that range. */
#ifndef MQ_RAFT_RULES_CLOCKS_H
#define MQ_RAFT_RULES_CLOCKS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/identity.h"

#define CLOCKS_AGE_MS_MAX   2000u /* an older reading of a peer's clock is ignored */
#define CLOCKS_ERROR_MS_MAX 1000u /* half the round trip; a slower reading is ignored */
#define CLOCKS_APART_MS_MAX \
    5000u /* from the median; replicated time that is further ahead goes at half speed */

struct clocks {
    unsigned voters;
    unsigned n; /* known */
    uint64_t ms[MEMBERS_MAX];
};

struct clocks_median {
    uint64_t low_ms, high_ms; /* 0, UINT64_MAX: no limit on that side */
};

/* Adds the present time of one voter's clock. */
void clocks_add(struct clocks *c, uint64_t wall_ms);
struct clocks_median clocks_median(const struct clocks *c);
/* True when a clock is certainly more than CLOCKS_APART_MS_MAX away from the median. A clock that
 * was off must come within half of that. */
bool clocks_off(uint64_t wall_ms, const struct clocks_median *m, bool was_off);
/* By how many percent replicated time should run faster (up to 1) or slower (up to 50). So it never
 * stands still, and nothing ends too early. */
int clocks_draw(uint64_t time_ms, const struct clocks_median *to);
/* The time elapsed_ms later. Callers ask at least once a second. After a longer pause of the node
 * the draw counts for one second only. */
uint64_t clocks_after(uint64_t time_ms, uint64_t elapsed_ms, int draw);

#endif
