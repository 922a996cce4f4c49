/* The steps of a takeover, and the numbers that a new home gives out. */
#include "mailhost/takeover_plan.h"

#include "tests/lib/check.h"

struct row {
    struct takeover_facts facts;
    enum takeover_step next;
};

#define CHECK_ROWS(rows)                                        \
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) { \
        CHECK_EQ(takeover_plan(&rows[i].facts), rows[i].next);  \
    }

static void the_gate_closes_first_and_all_numbers_are_raised_before_the_confirmation(void)
{
    static const struct row rows[] = {
        {{.step = TAKEOVER_IDLE}, TAKEOVER_CLOSES},
        {{.step = TAKEOVER_CLOSES}, TAKEOVER_LISTS},
        {{.step = TAKEOVER_LISTS, .listed = 2}, TAKEOVER_ASKS},
        {{.step = TAKEOVER_ASKS, .listed = 2}, TAKEOVER_RAISES},
        {{.step = TAKEOVER_RAISES, .listed = 2, .raised = 1}, TAKEOVER_RAISES},
        {{.step = TAKEOVER_RAISES, .listed = 2, .raised = 2}, TAKEOVER_SETTLES},
        {{.step = TAKEOVER_SETTLES, .listed = 2, .raised = 2}, TAKEOVER_CONFIRMS},
        {{.step = TAKEOVER_CONFIRMS, .listed = 2, .raised = 2}, TAKEOVER_TAKEN},
    };
    CHECK_ROWS(rows);
}

static void a_failure_or_another_order_ends_each_step_before_the_confirmation(void)
{
    for (enum takeover_step step = TAKEOVER_CLOSES; step <= TAKEOVER_CONFIRMS; step++) {
        const struct row rows[] = {
            {{.step = step, .failed = true}, TAKEOVER_FAILED},
            {{.step = step, .failed = true, .withdrawn = true}, TAKEOVER_WITHDRAWN},
            {{.step = step, .withdrawn = true},
             step == TAKEOVER_CONFIRMS ? TAKEOVER_TAKEN : TAKEOVER_WITHDRAWN},
        };
        CHECK_ROWS(rows);
    }
}

static void a_user_without_a_copy_waits_for_a_first_mailbox(void)
{
    static const struct row rows[] = {
        /* Nothing was copied yet, or the store is not mounted. */
        {{.step = TAKEOVER_ASKS, .recorded = 3}, TAKEOVER_NO_COPY},
        {{.step = TAKEOVER_ASKS, .recorded = 3, .reported = 3}, TAKEOVER_NO_COPY},
        /* Dovecot has made an INBOX in the place of the copy. */
        {{.step = TAKEOVER_ASKS, .listed = 1, .recorded = 3, .reported = 3}, TAKEOVER_NO_COPY},
        /* A message was delivered to a user who had no copy. */
        {{.step = TAKEOVER_ASKS, .listed = 1, .recorded = 3}, TAKEOVER_RAISES},
        {{.step = TAKEOVER_ASKS, .listed = 1, .recorded = 4, .reported = 1, .found = 1},
         TAKEOVER_RAISES},
        /* The user has no mail anywhere. */
        {{.step = TAKEOVER_ASKS}, TAKEOVER_CONFIRMS},
    };
    CHECK_ROWS(rows);
}

static void the_new_numbers_leave_room_for_mail_that_was_never_reported(void)
{
    static const struct {
        uint64_t own, others, next;
    } rows[] = {
        {6, 6, 100006},
        {6, 50, 100050},
        {5000, 50, 105000},       /* it was copied while there was no quorum */
        {10000050, 50, 10000050}, /* a hundred tries have failed */
        {6, UINT32_MAX - 5, UINT32_MAX},
        {6, UINT64_MAX, UINT32_MAX},
        {UINT32_MAX, 6, UINT32_MAX},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        CHECK_EQ(takeover_plan_number(rows[i].own, rows[i].others, TAKEOVER_ROOM, UINT32_MAX),
                 rows[i].next);
    }
}

static void a_failover_passes_the_room_that_the_lost_home_has_taken(void)
{
    for (uint64_t generation = 2; generation < 100; generation++) {
        uint64_t next = takeover_plan_room(false, true, generation + 1);
        CHECK_EQ(takeover_plan_room(false, false, generation), TAKEOVER_ROOM);
        CHECK(next > 4 * TAKEOVER_ROOM);
        CHECK(next != takeover_plan_room(false, true, generation));
    }
}

static void deleted_mail_in_an_old_image_makes_up_for_no_new_mail(void)
{
    CHECK(!takeover_plan_lacks(4, 0, 4, 0));
    CHECK(!takeover_plan_lacks(4, 1, 3, 0));
    CHECK(!takeover_plan_lacks(4, 0, 7, 3));
    CHECK(takeover_plan_lacks(4, 0, 4, 3));
}

static void a_user_whom_only_this_host_lacks_is_not_absent(void)
{
    CHECK(takeover_plan_absent(true, true, 0, 100));
    CHECK(takeover_plan_absent(false, false, 100, 100));
    CHECK(!takeover_plan_absent(false, false, 99, 100));
    CHECK(!takeover_plan_absent(false, false, 0, 0));
    CHECK(!takeover_plan_absent(false, true, 100, 100));
    CHECK_EQ(takeover_plan(&(struct takeover_facts){.step = TAKEOVER_LISTS, .absent = true}),
             TAKEOVER_CONFIRMS);
}

static void a_copy_that_may_be_of_a_former_owner_waits(void)
{
    static const struct row rows[] = {
        {{.step = TAKEOVER_ASKS, .listed = 1, .former_inbox = true}, TAKEOVER_FORMER},
        {{.step = TAKEOVER_LISTS, .absent = true, .former_inbox = true}, TAKEOVER_FORMER},
        {{.step = TAKEOVER_ASKS, .listed = 1, .foreign_inbox = true, .foreign_mail = true},
         TAKEOVER_FORMER},
        {{.step = TAKEOVER_ASKS, .listed = 1, .foreign_inbox = true}, TAKEOVER_RAISES},
        {{.step = TAKEOVER_ASKS, .listed = 1, .foreign_mail = true}, TAKEOVER_RAISES},
        {{.step = TAKEOVER_ASKS, .listed = 1, .unchecked = true}, TAKEOVER_UNCHECKED},
    };
    CHECK_ROWS(rows);
}

CHECK_MAIN
{
    RUN(a_user_whom_only_this_host_lacks_is_not_absent);
    RUN(a_copy_that_may_be_of_a_former_owner_waits);
    RUN(deleted_mail_in_an_old_image_makes_up_for_no_new_mail);
    RUN(the_gate_closes_first_and_all_numbers_are_raised_before_the_confirmation);
    RUN(a_failure_or_another_order_ends_each_step_before_the_confirmation);
    RUN(a_user_without_a_copy_waits_for_a_first_mailbox);
    RUN(the_new_numbers_leave_room_for_mail_that_was_never_reported);
    RUN(a_failover_passes_the_room_that_the_lost_home_has_taken);
}
