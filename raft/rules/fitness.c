/* Implements fitness.h. The caller keeps the state. */
#include "raft/rules/fitness.h"

const char *handover_text(enum handover why)
{
    static const char *const texts[HANDOVER_COUNT] = {"nothing hinders it",
                                                      "its database can't be used",
                                                      "its disk is full",
                                                      "its disk does not answer",
                                                      "its apply thread does not move",
                                                      "its clock is wrong",
                                                      "it was stopping",
                                                      "it is a witness",
                                                      "the preferred site takes it back",
                                                      "a switchover was asked for",
                                                      "it is drained, suspended or leaving"};
    return why < HANDOVER_COUNT ? texts[why] : "it is hindered";
}

static enum handover find(const struct fitness_view *v)
{
    if (v->lost) {
        return HANDOVER_DB;
    }
    if (v->full_ms >= v->election_timeout_ms) {
        return HANDOVER_SPACE;
    }
    if (v->log_ms >= v->election_timeout_ms) {
        return HANDOVER_LOG;
    }
    if (v->apply_ms >= FITNESS_APPLY_TIMEOUTS * (uint64_t)v->election_timeout_ms) {
        return HANDOVER_APPLY;
    }
    return v->clock_off ? HANDOVER_CLOCK : HANDOVER_NONE;
}

static void begin_hindrance(struct fitness *f, uint64_t now_ms)
{
    bool again = f->ended_ms != 0 && now_ms - f->ended_ms < FITNESS_FORGET_MS;
    uint64_t doubled = f->quiet_ms * 2;
    f->quiet_ms = again ? doubled : FITNESS_QUIET_MS;
    f->quiet_ms = f->quiet_ms < FITNESS_QUIET_MS_MAX ? f->quiet_ms : FITNESS_QUIET_MS_MAX;
    f->since_ms = now_ms;
}

/* A process that stood still sees old writes before it hears that they are done. So the first look
 * after a pause does not count. */
void fitness_look(struct fitness *f, const struct fitness_view *v, uint64_t now_ms)
{
    bool slept = now_ms - f->looked_ms > v->election_timeout_ms / 2;
    f->looked_ms = now_ms;
    if (slept) {
        return;
    }
    enum handover h = find(v);
    if (h != HANDOVER_NONE && f->now == HANDOVER_NONE) {
        begin_hindrance(f, now_ms);
    } else if (h == HANDOVER_NONE && f->now != HANDOVER_NONE) {
        f->ended_ms = now_ms;
    }
    f->now = h;
    f->log_hangs = v->log_ms >= v->election_timeout_ms;
}

enum fitness_grade fitness_grade(const struct fitness *f, uint64_t now_ms)
{
    if (f->now != HANDOVER_NONE && f->now != HANDOVER_CLOCK) {
        return FITNESS_HINDERED;
    }
    bool quiet =
        f->now == HANDOVER_CLOCK || (f->ended_ms != 0 && now_ms - f->ended_ms < f->quiet_ms);
    return quiet ? FITNESS_QUIET : FITNESS_GOOD;
}

enum fitness_grade fitness_successor(const struct fitness *f, uint64_t now_ms,
                                     uint32_t election_timeout_ms)
{
    bool waited = now_ms - f->since_ms >= election_timeout_ms;
    return waited && f->now != HANDOVER_CLOCK ? FITNESS_QUIET : FITNESS_GOOD;
}
