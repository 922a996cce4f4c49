#include "mailhost/takeover_plan.h"

/* doveadm lists a store that is not mounted without an error. */
static bool lacks_copy(const struct takeover_facts *f)
{
    return f->listed == 0 ? f->recorded > 0 : f->reported > 0 && f->found == 0;
}

static bool may_be_of_former_owner(const struct takeover_facts *f)
{
    return f->former_inbox || (f->foreign_inbox && f->foreign_mail);
}

enum takeover_step takeover_plan(const struct takeover_facts *f)
{
    if (f->step == TAKEOVER_CONFIRMS && !f->failed) {
        return TAKEOVER_TAKEN; /* the watch may have seen that already, and ended the order */
    }
    if (f->withdrawn || f->failed) {
        return f->withdrawn ? TAKEOVER_WITHDRAWN : TAKEOVER_FAILED;
    }
    switch (f->step) {
        case TAKEOVER_IDLE:
            return TAKEOVER_CLOSES;
        case TAKEOVER_CLOSES:
            return TAKEOVER_LISTS;
        case TAKEOVER_LISTS:
            return !f->absent        ? TAKEOVER_ASKS
                   : f->former_inbox ? TAKEOVER_FORMER
                                     : TAKEOVER_CONFIRMS;
        case TAKEOVER_ASKS:
        case TAKEOVER_RAISES:
            return f->unsought                 ? TAKEOVER_UNCHECKED
                   : lacks_copy(f)             ? TAKEOVER_NO_COPY
                   : may_be_of_former_owner(f) ? TAKEOVER_FORMER
                   : f->unchecked              ? TAKEOVER_UNCHECKED
                   : f->behind                 ? TAKEOVER_BEHIND
                   : f->raised < f->listed     ? TAKEOVER_RAISES
                   : f->listed > 0             ? TAKEOVER_SETTLES
                                               : TAKEOVER_CONFIRMS;
        case TAKEOVER_SETTLES:
            return TAKEOVER_CONFIRMS;
        default:
            return f->step;
    }
}

bool takeover_plan_absent(bool recorded, bool nobody_listed, uint64_t absent_ms, uint64_t since_ms)
{
    return recorded || (!nobody_listed && absent_ms != 0 && absent_ms >= since_ms);
}

/* Four rooms cover a few repeated tries of the old home. That home may have taken this larger room,
 * too, so the generation keeps the two apart. */
uint64_t takeover_plan_room(bool recovered, bool fails_over, uint64_t generation)
{
    return (recovered ? TAKEOVER_ROOM_RECOVERED : TAKEOVER_ROOM) +
           (fails_over ? (4 + generation % 16) * TAKEOVER_ROOM : 0);
}

uint64_t takeover_plan_number(uint64_t own, uint64_t others, uint64_t room, uint64_t max)
{
    if (own >= max || (own > others && own - others >= TAKEOVER_ROOM_MAX)) {
        return own;
    }
    uint64_t highest = own > others ? own : others;
    return highest < max - room ? highest + room : max;
}

bool takeover_plan_lacks(uint64_t at_home, uint64_t damaged, uint64_t here, uint64_t only_here)
{
    return at_home + only_here > damaged + here;
}
