/* The steps by which a home gives a user up, and when the next home has all. */
#include "mailhost/handover_plan.h"

#include "proto/states.h"
#include "tests/lib/check.h"

#define NEXT(...) handover_plan(&(struct handover_facts){.step = __VA_ARGS__})

static void a_user_is_released_only_after_a_round_that_has_found_nothing(void)
{
    CHECK_EQ(NEXT(HANDOVER_IDLE), HANDOVER_PREPARES);
    CHECK_EQ(NEXT(HANDOVER_PREPARES, .done = true), HANDOVER_JUDGES);
    CHECK_EQ(NEXT(HANDOVER_JUDGES, .done = true), HANDOVER_DRAINS);
    CHECK_EQ(NEXT(HANDOVER_DRAINS), HANDOVER_DRAINS);
    CHECK_EQ(NEXT(HANDOVER_DRAINS, .done = true), HANDOVER_LOOKS);
    CHECK_EQ(NEXT(HANDOVER_LOOKS, .done = true, .changed = true), HANDOVER_COPIES);
    CHECK_EQ(NEXT(HANDOVER_COPIES, .done = true), HANDOVER_COMPARES);
    CHECK_EQ(NEXT(HANDOVER_COMPARES, .done = true), HANDOVER_DRAINS);
    CHECK_EQ(NEXT(HANDOVER_LOOKS, .done = true), HANDOVER_CLOSES);
    CHECK_EQ(NEXT(HANDOVER_CLOSES, .done = true, .closed = true), HANDOVER_RELEASES);
    CHECK_EQ(NEXT(HANDOVER_RELEASES, .done = true, .closed = true), HANDOVER_WAITS);
}

static void a_closed_user_is_served_again_only_by_the_record(void)
{
    for (enum handover_step step = HANDOVER_PREPARES; step < HANDOVER_OVER; step++) {
        bool closed = step >= HANDOVER_CLOSES;
        CHECK_EQ(NEXT(step, .late = true, .closed = closed),
                 closed ? HANDOVER_RECLAIMS : HANDOVER_FAILED);
        CHECK_EQ(NEXT(step, .over = true, .closed = closed), HANDOVER_OVER);
    }
    CHECK_EQ(NEXT(HANDOVER_IDLE, .closed = true), HANDOVER_RECLAIMS);
}

static void more_users_move_at_a_time_while_their_pauses_stay_short(void)
{
    struct handover_pace p = {0};
    for (unsigned i = 0; i < 100; i++) {
        handover_pace_note(&p, 6000 + i); /* a slow link, and idle hosts */
    }
    CHECK_EQ(HANDOVER_USERS_MIN + p.more, HANDOVER_USERS);
    for (unsigned i = 0; i < 100; i++) {
        handover_pace_note(&p, 8000);
    }
    CHECK_EQ(p.more, 0);
}

static enum handover_match match(Mq__StoreCursor home, Mq__StoreCursor next, Mq__Mailbox box)
{
    Mq__StoreCursor *stores[] = {&home, &next};
    Mq__Mailbox *boxes[] = {&box};
    home.store = (char *)(uintptr_t) "home";
    next.store = (char *)(uintptr_t) "next";
    box.stores = stores;
    box.n_stores = 2;
    Mq__QueryResult page = {
        .home = &(Mq__Home){.generation = 1}, .mailboxes = boxes, .n_mailboxes = 1};
    return handover_match(&page, "home", "next");
}

#define HAS(...) ((Mq__StoreCursor){.present = true, __VA_ARGS__})

static void the_next_home_needs_all_readable_mail_and_nothing_else(void)
{
    const Mq__StoreCursor all = HAS(.messages = 3), none = {.present = false};
    const Mq__Mailbox box = {.messages = 3};
    CHECK_EQ(match(all, all, box), MATCH_EQUAL);
    CHECK_EQ(match(all, none, box), MATCH_LAGS);
    CHECK_EQ(match(HAS(.sole_messages = 1), all, box), MATCH_LAGS);
    CHECK_EQ(match(HAS(.sole_messages = 1, .damaged = 1), all, box), MATCH_EQUAL);
    CHECK_EQ(match(all, HAS(.in_progress = true), box), MATCH_LAGS);
    CHECK_EQ(match(all, HAS(.deleted = 1), box), MATCH_LAGS);
    CHECK_EQ(match(none, all, (Mq__Mailbox){.deleted_ms = 1}), MATCH_LAGS);
    CHECK_EQ(match(all, HAS(.sole_messages = 1), box), MATCH_DIFFERS);
    CHECK_EQ(match(all, HAS(.diverged = 1), box), MATCH_DIFFERS);
    CHECK_EQ(match(all, HAS(.damaged = 1), box), MATCH_DIFFERS);
    CHECK_EQ(match(all, all, (Mq__Mailbox){.held_messages = 1}), MATCH_DIFFERS);
}

static void an_absent_user_is_released_only_if_a_visit_still_finds_it_absent(void)
{
    CHECK_EQ(NEXT(HANDOVER_PREPARES, .absent = true), HANDOVER_DRAINS);
    CHECK_EQ(NEXT(HANDOVER_LOOKS, .done = true, .absent = true, .changed = true), HANDOVER_COPIES);
    CHECK_EQ(NEXT(HANDOVER_LOOKS, .done = true, .absent = true, .changed = true, .unserved = true),
             HANDOVER_CLOSES);
}

CHECK_MAIN
{
    RUN(an_absent_user_is_released_only_if_a_visit_still_finds_it_absent);
    RUN(a_user_is_released_only_after_a_round_that_has_found_nothing);
    RUN(a_closed_user_is_served_again_only_by_the_record);
    RUN(more_users_move_at_a_time_while_their_pauses_stay_short);
    RUN(the_next_home_needs_all_readable_mail_and_nothing_else);
}
