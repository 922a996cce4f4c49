#include "mailhost/lease/lease_plan.h"

#include <string.h>

/* The lease counts from the question, because the answer may have been long on its way. */
static void extend(struct lease_state *s, uint64_t asked_ms)
{
    s->until_ms = asked_ms + HOST_LEASE_MS > s->until_ms ? asked_ms + HOST_LEASE_MS : s->until_ms;
}

bool lease_plan_answered(struct lease_state *s, const struct pair_place *place, uint64_t asked_ms,
                         uint64_t now_ms)
{
    bool same = s->place.number == place->number && s->place.stage == place->stage &&
                s->place.lost == place->lost && strcmp(s->place.partner, place->partner) == 0;
    bool changes = !same || s->place.lag_before_ms != place->lag_before_ms;
    s->seen_ms = same && s->seen_ms != 0 ? s->seen_ms : now_ms;
    s->place = *place;
    if (!place->lost) {
        s->quorum_from_ms = now_ms < s->quorum_until_ms ? s->quorum_from_ms : now_ms;
        s->quorum_until_ms = asked_ms + HOST_LEASE_MS;
        extend(s, asked_ms);
    }
    return changes;
}

bool lease_plan_promises(const struct lease_state *s, const char *to)
{
    return strcmp(s->place.partner, to) == 0 && (s->place.stage < PAIR_REFUSED || s->place.lost);
}

/* Only the partner of the record could take the users, whatever the configuration says by now. */
void lease_plan_promised(struct lease_state *s, const char *by, uint64_t asked_ms)
{
    if (strcmp(s->place.partner, by) == 0 && !s->place.lost) {
        extend(s, asked_ms);
    }
}

/* The disk may have an older place than the guard has obeyed. So only an answer disarms. */
struct guard_order lease_plan_order(const struct lease_state *s)
{
    const struct pair_place *p = &s->place;
    return (struct guard_order){.word = s->seen_ms == 0 ? GUARD_KEEP
                                        : p->lost       ? GUARD_REFUSE
                                        : p->stage == PAIR_UNARMED || p->stage >= PAIR_TAKEN
                                            ? GUARD_DISARM
                                            : GUARD_ARM,
                                .until_ms = s->until_ms,
                                .number = s->seen_ms == 0 ? 0 : p->number};
}

uint64_t lease_plan_done(const struct lease_state *s, const struct lease_facts *f, uint64_t now_ms)
{
    const struct pair_place *p = &s->place;
    bool armed = (f->report.traits & GUARD_ARMED) != 0;
    bool done = p->stage <= PAIR_ARMING
                    ? f->report.number == p->number && armed == (p->stage == PAIR_ARMING)
                : p->stage == PAIR_REFUSED ? !p->lost && now_ms >= s->seen_ms + PAIR_WAIT_MS
                                           : p->stage == PAIR_MOVED && p->lost && f->mapped;
    return done && f->synced && s->seen_ms != 0 ? p->number : 0;
}

uint64_t lease_plan_quorum_ms(const struct lease_state *s, uint64_t now_ms)
{
    return now_ms < s->quorum_until_ms ? now_ms - s->quorum_from_ms : 0;
}
