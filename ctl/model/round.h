/* A round asks each of several nodes once, within one deadline. A few silent nodes must leave time
 * for the node that answers. Pure. */
#ifndef MQ_CTL_MODEL_ROUND_H
#define MQ_CTL_MODEL_ROUND_H

#include <stdbool.h>
#include <stdint.h>

/* The deadline for the next of `nodes_left` nodes. A node gets half of the remaining time, and the
 * last node gets all of it. */
uint64_t round_until_ms(uint64_t now_ms, uint64_t end_ms, unsigned nodes_left);
/* True when it is too late to start a new attempt: at most 300 ms and at most a quarter of the
 * whole time remain. Such an attempt could only end with an unknown outcome. */
bool round_late(uint64_t began_ms, uint64_t now_ms, uint64_t end_ms);

#endif
