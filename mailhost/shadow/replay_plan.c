#include "mailhost/shadow/replay_plan.h"

#include "mailhost/base/queue_id.h"

bool replay_takes(const struct shadow *x, struct queue_order order, uint64_t protected_ms)
{
    if (x->side == SIDE_OWN) {
        return x->size > 0 && (x->flags & SHADOW_GIVEN) != 0 && (order.takes & TAKES_WAITING) != 0;
    }
    if (x->size == 0 || x->since_ms > order.number + REPLAY_ORDER_MS) {
        return false;
    }
    if (x->state == SHADOW_VANISHED) {
        return (order.takes & TAKES_VANISHED) != 0 || (x->flags & SHADOW_ALARMS) != 0;
    }
    return (order.takes & TAKES_WAITING) != 0 && x->state != SHADOW_DELETED &&
           (shadow_waits(x) || x->state_ms + REPLAY_CLOCKS_MS >= protected_ms);
}

struct span {
    uint64_t first_ms, last_ms;
};

/* A delivery lies between the arrival and its note, which a feed may write much later. The end of
 * an account is by the clock of its home, so the time in the queue ID counts, too. */
static struct span span_of(const struct shadow *x, uint64_t at_ms)
{
    uint64_t made_ms = queue_id_us(x->id) / 1000;
    uint64_t first_ms = made_ms != 0 && made_ms < x->since_ms ? made_ms : x->since_ms;
    return (struct span){at_ms < first_ms ? at_ms : first_ms, at_ms > made_ms ? at_ms : made_ms};
}

const struct rename *replay_find_rename(const struct shadow *x, uint64_t at_ms,
                                        const struct renames *renames, uint64_t unsure_ms,
                                        uint64_t vacant_ms)
{
    struct span t = span_of(x, at_ms);
    const struct rename *r = t.first_ms >= unsure_ms ? renames_find_at(renames, t.first_ms) : NULL;
    return r != NULL && (t.last_ms < r->ended_ms || vacant_ms <= r->ended_ms) ? r : NULL;
}

static bool may_be_former(const struct shadow *x, uint64_t at_ms, const struct replay_facts *f)
{
    return span_of(x, at_ms).first_ms < f->former_ms;
}

/* A delivery after the loss proves nothing, because a dying store may go on answering 250. So the
 * time of the delivery has an upper bound only if the address has no known user, whose mailbox
 * could be searched. A look cannot judge what a later home has got, because this store is then a
 * copy, and is behind. Mail that was taken over is older, however late its delivery is noted.
 * The safe time passes the uncopied mail of an account that ends before the loss. */
static bool may_be_lost(const struct shadow *x, uint64_t at_ms, const struct replay_facts *f)
{
    bool is_uncounted = may_be_former(x, at_ms, f) && !f->was_open;
    return f->lost_ms != 0 &&
           (is_uncounted ? !f->restored : at_ms + REPLAY_CLOCKS_MS >= f->safe_ms) &&
           (f->left_ms == 0 || (x->flags & SHADOW_TAKEN) != 0 ||
            at_ms + REPLAY_CLOCKS_MS < f->left_ms) &&
           x->since_ms <= f->lost_ms + (x->side == SIDE_OWN ? 0 : REPLAY_LATE_MS) &&
           (f->has_user || at_ms <= f->lost_ms + REPLAY_LATE_MS);
}

static bool is_missing(const struct shadow *x, const struct note *n, const struct replay_facts *f)
{
    bool taken = (x->flags & SHADOW_TAKEN) != 0;
    if (n->outcome == OUTCOME_STORED || n->outcome == OUTCOME_MARKED) {
        return may_be_lost(x, n->at_ms, f);
    }
    if (n->outcome == OUTCOME_BOUNCED) {
        return taken ? n->at_ms + REPLAY_CLOCKS_MS >= f->safe_ms
                     : f->has_user && may_be_lost(x, n->at_ms, f);
    }
    if (n->outcome > OUTCOME_DEFERRED || x->state == SHADOW_DELETED || f->successor) {
        return false;
    }
    /* Without a note it still waits in a Postfix that lives, or it was delivered. */
    return taken || (!shadow_waits(x) && may_be_lost(x, x->state_ms, f));
}

/* The host may have died between the user's own mailbox and the next address of an alias. No note
 * and no look shows that, so the delivery is repeated as a whole. Postfix does the same. */
static bool may_be_cut_off(const struct shadow *x, const struct note *n,
                           const struct replay_facts *f)
{
    return f->expands && !f->successor && (x->flags & SHADOW_TAKEN) != 0 && shadow_waits(x) &&
           (n->outcome <= OUTCOME_DEFERRED ||
            (n->outcome == OUTCOME_STORED && n->at_ms + REPLAY_LATE_MS >= f->heard_ms));
}

/* A replay that Postfix has queued may still bounce, or Sieve may discard it. The original at the
 * old home is given up only if a check has found the replay. */
enum replay_step replay_plan(const struct shadow *x, const struct note *n,
                             const struct replay_facts *f)
{
    if (n->checks_left > 0 && f->has_user) {
        uint64_t after_ms = (uint64_t)REPLAY_CHECK_MS << (REPLAY_CHECKS - n->checks_left);
        return f->knows_renames && f->now_ms - n->at_ms >= after_ms ? REPLAY_CHECK : REPLAY_WAIT;
    }
    bool is_cut_off = may_be_cut_off(x, n, f);
    if (!is_cut_off && !is_missing(x, n, f)) {
        return REPLAY_SKIP;
    }
    bool is_delivered = n->outcome > OUTCOME_DEFERRED;
    bool is_former = (is_delivered || !shadow_waits(x)) &&
                     may_be_former(x, is_delivered ? n->at_ms : x->state_ms, f);
    /* The present owner may have the message as another one of its recipients. */
    if (is_former && (f->vacant || x->notes_n > 1)) {
        return REPLAY_HOLD;
    }
    if (f->absent && n->outcome == OUTCOME_STORED) {
        return REPLAY_PARK;
    }
    return f->unsettled                                            ? REPLAY_WAIT
           : !is_cut_off && f->has_user && n->looks < REPLAY_LOOKS ? REPLAY_LOOK
           : is_former                                             ? REPLAY_HOLD
                                                                   : REPLAY_SEND;
}
