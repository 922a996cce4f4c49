#include "mailhost/mailbox/turn.h"

#include "base/backoff.h"

static uint64_t sick_allowance(uint64_t slots)
{
    return slots / TURN_SICK_PART > 1 ? slots / TURN_SICK_PART : 1;
}

enum turn_lane turn_next(const struct turn *t)
{
    uint64_t busy = t->running[TURN_HEALTHY] + t->running[TURN_SICK];
    bool sick = t->waits[TURN_SICK] && !(t->slots == 1 && t->rests);
    if (busy >= t->slots) {
        return TURN_NOBODY;
    }
    if (sick && t->running[TURN_SICK] < sick_allowance(t->slots)) {
        return TURN_SICK;
    }
    if (t->waits[TURN_HEALTHY]) {
        return TURN_HEALTHY;
    }
    return sick && busy + 1 < t->slots ? TURN_SICK : TURN_NOBODY;
}

uint64_t turn_rest_ms(uint64_t slots, uint64_t took_ms)
{
    return slots == 1 ? took_ms * (TURN_SICK_PART - 1) : 0;
}

uint64_t turn_patience_ms(unsigned failures)
{
    return failures == 0 ? 0 : backoff_ms(TURN_PATIENCE_MIN_MS, failures - 1, TURN_PATIENCE_MAX_MS);
}

uint64_t turn_unread_ms(unsigned times)
{
    return backoff_ms(TURN_UNREAD_MIN_MS, times, TURN_UNREAD_MAX_MS);
}
