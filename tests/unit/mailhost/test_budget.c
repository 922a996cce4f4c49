/* What looking in vain costs, and who waits for it. Percent and microseconds: 1 ms of processor at
 * 10 percent is repaid in 20 ms, because half of it is the sweeps'. */
#include "mailhost/mailbox/budget.h"

#include "tests/lib/check.h"

#define MS 1000u /* of processor, in microseconds */

static void a_look_that_finds_nothing_is_repaid_before_the_next(void)
{
    struct budget b = {.percent = 10};
    CHECK(budget_repaid(&b, 5000));
    budget_charge(&b, 5000, 10 * MS, 1, 0);
    CHECK(!budget_repaid(&b, 5199));
    CHECK(budget_repaid(&b, 5200));
    budget_charge(&b, 5100, 10 * MS, 1, 0); /* charges add up */
    CHECK(!budget_repaid(&b, 5399));
    CHECK(budget_repaid(&b, 5400));
    budget_charge(&b, 9000, 10 * MS, 1, 0); /* idle time is not saved */
    CHECK(!budget_repaid(&b, 9199));
}

static void changes_cost_nothing(void)
{
    struct budget b = {.percent = 10};
    for (unsigned i = 0; i < 1000; i++) {
        budget_charge(&b, 5000, 1000 * MS, 20, 20);
    }
    CHECK(budget_repaid(&b, 5000));
    CHECK_EQ(b.charged_us, 0u);
    budget_charge(&b, 5000, 20 * MS, 20, 15); /* of a mixture the vain part counts */
    CHECK_EQ(b.charged_us, 5u * MS);
    budget_charge(&b, 5000, 20 * MS, 1, 2);
    CHECK_EQ(b.charged_us, 5u * MS);
}

static void hints_never_wait_longer_than_the_maximum(void)
{
    struct budget b = {.percent = 1};
    for (unsigned i = 0; i < 100; i++) {
        budget_charge(&b, 5000, 100000 * MS, 1, 0);
    }
    CHECK(!budget_repaid(&b, 5000 + BUDGET_DEBT_MAX_MS - 1));
    CHECK(budget_repaid(&b, 5000 + BUDGET_DEBT_MAX_MS));
}

static void sweeps_keep_to_the_limit_together_with_the_looks(void)
{
    struct budget b = {.percent = 10};
    CHECK_EQ(budget_interval_ms(&b, 500 * MS, 10000), 10000u);
    CHECK_EQ(budget_interval_ms(&b, 5000 * MS, 10000), 50000u);
    b.charged_us = 1000 * MS;
    CHECK_EQ(budget_interval_ms(&b, 5000 * MS, 10000), 60000u);
    b.charged_us = 100000 * MS; /* hints cannot keep sweeps away */
    CHECK_EQ(budget_interval_ms(&b, 5000 * MS, 10000), 100000u);
}

/* Somebody hints all the time, and nothing changes: all that is spent in an hour is the limit. */
static void the_limit_holds_whoever_asks(void)
{
    for (unsigned sweep_ms = 10; sweep_ms <= 10000; sweep_ms *= 10) {
        struct budget b = {.percent = 10};
        uint64_t spent_us = 0, sweep_at = 0, hour_ms = 3600 * 1000;
        for (uint64_t now = 0; now < hour_ms; now++) {
            if (budget_repaid(&b, now)) {
                budget_charge(&b, now, 12 * MS, 1, 0);
                spent_us += 12 * MS;
            }
            if (now >= sweep_at) {
                sweep_at = now + budget_interval_ms(&b, sweep_ms * MS, 10000);
                b.charged_us = 0;
                spent_us += sweep_ms * MS;
            }
        }
        CHECK(spent_us / 1000 <= hour_ms / 10 + 2 * sweep_ms);
    }
}

CHECK_MAIN
{
    RUN(a_look_that_finds_nothing_is_repaid_before_the_next);
    RUN(changes_cost_nothing);
    RUN(hints_never_wait_longer_than_the_maximum);
    RUN(sweeps_keep_to_the_limit_together_with_the_looks);
    RUN(the_limit_holds_whoever_asks);
}
