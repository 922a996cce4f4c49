/* Whether the answer to a write waits for a second site (docs/design/members.md).
 *
 * A majority may be one site and the witness. In the mode cross-site an answer also waits until
 * data voters of two sites have the entry. If the second site is gone or slow, the leader stops
 * waiting. It begins again when that site has kept up for a quiet time, which doubles with each
 * fall. Only committed entries are answered, so a minority cannot give the mode up. */
#ifndef MQ_RAFT_RULES_DURABILITY_H
#define MQ_RAFT_RULES_DURABILITY_H

#include <stdbool.h>
#include <stdint.h>

#define DURABILITY_WAIT_MS        3000u
#define DURABILITY_UNCONNECTED_MS 500u
#define DURABILITY_QUIET_MS       10000u
#define DURABILITY_QUIET_MS_MAX   600000u
#define DURABILITY_FORGET_MS      3600000u /* after so long the quiet time begins anew */

struct durability { /* zeroed: answers wait */
    bool fallen;
    uint64_t problem_ms, quiet_ms;
};

/* late_ms: for how long the best other site has been silent or has lacked an entry. */
void durability_look(struct durability *d, uint64_t late_ms, bool connected, uint64_t now_ms);

#endif
