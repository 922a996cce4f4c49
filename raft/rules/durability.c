#include "raft/rules/durability.h"

void durability_look(struct durability *d, uint64_t late_ms, bool connected, uint64_t now_ms)
{
    if (late_ms < (connected ? DURABILITY_WAIT_MS : DURABILITY_UNCONNECTED_MS)) {
        d->fallen = d->fallen && now_ms < d->problem_ms + d->quiet_ms;
        return;
    }
    if (!d->fallen) {
        bool again = d->quiet_ms != 0 && now_ms < d->problem_ms + DURABILITY_FORGET_MS;
        uint64_t quiet_ms = again ? 2 * d->quiet_ms : DURABILITY_QUIET_MS;
        d->quiet_ms = quiet_ms < DURABILITY_QUIET_MS_MAX ? quiet_ms : DURABILITY_QUIET_MS_MAX;
    }
    d->fallen = true;
    d->problem_ms = now_ms;
}
