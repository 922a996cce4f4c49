#include "node/failover/pair_plan.h"

#include <string.h>

static bool is_heard(const struct pair_host *h)
{
    return h->silent_ms < PAIR_SILENT_MS;
}

/* The word of the partner alone moves nobody. A sick host may be repaired in a minute, so it is not
 * fenced while its users could not move. */
static bool is_lost(const struct pair_facts *f, unsigned i)
{
    const struct pair_host *h = &f->hosts[i];
    return is_heard(h) ? h->sick_ms >= PAIR_SICK_MS && f->led
                       : f->hosts[1 - i].partner_silent_ms >= PAIR_SILENT_MS;
}

/* When a lost quorum comes back, both hosts look lost for a moment. */
static bool can_take(const struct pair_host *h)
{
    return is_heard(h) && h->serves && h->quorum_ms >= HOST_LEASE_MS;
}

/* A time in the future wraps round, so a clock that was wrong blocks nothing for years. */
static bool has_rested(const struct pair_facts *f)
{
    return f->wall_ms - f->pair.moved_ms >= f->interval_min_ms;
}

static void of_both(struct pair_plan *p, enum pair_condition c, bool first, bool second)
{
    p->holds[c] = first && second;
    p->host[c] = first;
}

static void judge(const struct pair_facts *f, struct pair_plan *p)
{
    const struct pair *pair = &f->pair;
    const struct pair_host *a = &f->hosts[0], *b = &f->hosts[1];
    unsigned lost = pair->stage < PAIR_REFUSED && is_lost(f, 1) != is_lost(f, 0) ? is_lost(f, 1)
                    : pair->stage < PAIR_REFUSED ? is_heard(a) && !is_heard(b)
                                                 : 0;
    p->holds[PAIR_IS_AUTO] = f->automatic;
    p->holds[PAIR_IS_RESUMED] = !f->paused;
    of_both(p, PAIR_IS_PAIRED, !a->unpaired, !b->unpaired);
    of_both(p, PAIR_IS_SINGLE, !a->crowded, !b->crowded);
    of_both(p, PAIR_IS_RUNNING, !a->stops, !b->stops);
    of_both(p, PAIR_IS_GUARDED, !a->unguarded, !b->unguarded);
    /* A site whose nodes are down is the likely one to lose its mail host next. So an armed pair
     * stays armed while either site could be lost. */
    p->holds[PAIR_IS_STURDY] =
        pair->stage < PAIR_ARMED ? !a->vital && !b->vital : f->frail_ms < PAIR_FRAIL_MS;
    p->host[PAIR_IS_STURDY] = !a->vital;
    of_both(p, PAIR_IS_READY, is_heard(a) && a->ready, is_heard(b) && b->ready);
    p->holds[PAIR_HAS_LOSS] = is_lost(f, lost);
    p->holds[PAIR_IS_RESTED] = has_rested(f) || f->hosts[lost].silent_ms >= PAIR_DEAD_MS;
    p->holds[PAIR_HAS_SURVIVOR] = can_take(&f->hosts[1 - lost]);
    p->holds[PAIR_HAS_LEADERS] = f->led;
    p->holds[PAIR_HAS_WAITED] = pair->stage == PAIR_REFUSED && b->done == pair->number;
    p->host[PAIR_HAS_LOSS] = lost;
    p->host[PAIR_HAS_SURVIVOR] = p->host[PAIR_HAS_WAITED] = 1 - lost;
}

static enum pair_condition first_lacking(const struct pair_plan *p, enum pair_stage stage)
{
    enum pair_condition c = PAIR_IS_AUTO;
    while (c < PAIR_CONDITIONS && (p->holds[c] || (c == PAIR_IS_READY && stage >= PAIR_ARMED))) {
        c++;
    }
    return c;
}

static enum pair_stage next_stage(const struct pair_facts *f, enum pair_condition lacks)
{
    const struct pair *p = &f->pair;
    switch (p->stage) {
        case PAIR_UNARMED:
            return lacks > PAIR_IS_READY ? PAIR_ARMING : PAIR_UNARMED;
        case PAIR_ARMING:
            return lacks <= PAIR_IS_READY                                           ? PAIR_UNARMED
                   : f->hosts[0].done == p->number && f->hosts[1].done == p->number ? PAIR_ARMED
                                                                                    : PAIR_ARMING;
        case PAIR_ARMED:
            return lacks < PAIR_IS_READY      ? PAIR_UNARMED
                   : lacks == PAIR_HAS_WAITED ? PAIR_REFUSED
                                              : PAIR_ARMED;
        case PAIR_REFUSED: /* an election delays the takeover, and does not begin it anew */
            return lacks < PAIR_IS_READY      ? PAIR_UNARMED
                   : lacks < PAIR_HAS_LEADERS ? PAIR_ARMED
                   : lacks == PAIR_CONDITIONS ? PAIR_TAKEN
                                              : PAIR_REFUSED;
        case PAIR_TAKEN:
            return f->ordered ? PAIR_MOVED : PAIR_TAKEN;
        case PAIR_MOVED:
            return f->hosts[0].done == p->number ? PAIR_UNARMED : PAIR_MOVED;
        case PAIR_STAGES:
            break;
    }
    return p->stage;
}

static bool is_well(const struct pair_host *h)
{
    return is_heard(h) && h->ready && h->sick_ms == 0 && !h->stops && !h->unpaired;
}

/* A switchover needs both hosts. The wait also runs while the pair rests. */
bool pair_plan_is_well(const struct pair_facts *f)
{
    return f->automatic && !f->paused && f->pair.stage < PAIR_REFUSED && f->caught_up &&
           is_well(&f->hosts[0]) && is_well(&f->hosts[1]);
}

/* Only a pair that is armed and has rested sends users home, because their host may fail again. A
 * change of the stage goes first, so that each record has one reason. */
static void plan_return(const struct pair_facts *f, struct pair_plan *p)
{
    p->returner = !f->pair.away[0];
    p->returns = f->pair.away[p->returner] && f->pair.stage == PAIR_ARMED &&
                 p->next.stage == PAIR_ARMED && f->led && pair_plan_is_well(f) && has_rested(f) &&
                 f->return_after_ms != 0 && f->well_ms >= f->return_after_ms;
    if (p->returns && f->ordered) {
        p->next.away[p->returner] = false;
    }
}

void pair_plan(const struct pair_facts *f, struct pair_plan *out)
{
    *out = (struct pair_plan){.next = f->pair};
    judge(f, out);
    out->lacks = first_lacking(out, f->pair.stage);
    out->next.stage = next_stage(f, out->lacks);
    if (f->pair.stage == PAIR_ARMED && out->next.stage == PAIR_REFUSED) {
        unsigned lost = out->host[PAIR_HAS_LOSS];
        memcpy(out->next.stores[0], f->pair.stores[lost], sizeof(out->next.stores[0]));
        memcpy(out->next.stores[1], f->pair.stores[1 - lost], sizeof(out->next.stores[1]));
        out->next.away[0] = f->pair.away[lost];
        out->next.away[1] = f->pair.away[1 - lost];
        out->next.failed_ms = f->wall_ms - f->hosts[lost].silent_ms - f->hosts[lost].sick_ms;
    }
    if (f->pair.stage == PAIR_REFUSED && out->next.stage == PAIR_TAKEN && !f->empty) {
        out->next.moved_ms = f->wall_ms;
        out->next.away[0] = true;
    }
    plan_return(f, out);
}

struct pair_place pair_place_of(const struct pair *p, unsigned host, uint64_t lag_max_ms)
{
    struct pair_place place = {
        .stage = p->stage,
        .lost = p->stage >= PAIR_REFUSED && host == 0,
        .number = p->number,
        .lag_before_ms = p->failed_ms > lag_max_ms ? p->failed_ms - lag_max_ms : 0};
    memcpy(place.partner, p->stores[1 - host], sizeof(place.partner));
    return place;
}
