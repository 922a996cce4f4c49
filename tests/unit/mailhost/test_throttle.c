/* Copying keeps its limits, and knows its rate. */
#include "mailhost/copy/throttle.h"

#include "tests/lib/check.h"

/* Sends whenever it may, for 100 s. Returns how often. */
static uint64_t sends(struct throttle *t, uint64_t bytes, uint64_t cpu_us)
{
    uint64_t n = 0;
    for (uint64_t ms = 1000000; ms < 1100000; ms += 10) {
        if (!throttle_pauses(t, ms)) {
            throttle_charge(t, ms, bytes, cpu_us);
            n++;
        }
    }
    return n;
}

static void the_stricter_limit_decides(void)
{
    struct throttle none = {0}, line = {.limits = {.bytes_per_s = 100000, .cpu_percent = 50}},
                    processor = line;
    CHECK_EQ(sends(&none, 10000, 1000), 10000);
    CHECK_EQ(sends(&line, 10000, 1000) / 10, 100);
    CHECK_EQ(sends(&processor, 10000, 100000) / 10, 50);
    CHECK_EQ(throttle_rate(&line, 1099999), 100000);
    CHECK_EQ(throttle_rate(&line, 1114999), 50000);
    CHECK_EQ(throttle_rate(&line, 1200000), 0);
}

static void no_pause_is_so_long_that_dsync_gives_up(void)
{
    struct throttle t = {.limits.bytes_per_s = 1};
    throttle_charge(&t, 1000, 1000000, 0);
    CHECK(throttle_pauses(&t, 2000) && !throttle_pauses(&t, 1000 + THROTTLE_PAUSE_MAX_MS));
}

static void busy_hours_may_cross_midnight(void)
{
    static struct feed_config c = {.copy_limits = {4, 0, 50}, .busy_limits = {2, 9, 0}};
    CHECK_EQ(throttle_limits(&c, 0).runs, 4);
    c.busy_from_minute = 480, c.busy_to_minute = 1080;
    CHECK_EQ(throttle_limits(&c, 479).runs, 4);
    CHECK_EQ(throttle_limits(&c, 480).runs, 2);
    CHECK_EQ(throttle_limits(&c, 480).bytes_per_s, 9);
    CHECK_EQ(throttle_limits(&c, 480).cpu_percent, 50);
    CHECK_EQ(throttle_limits(&c, 1080).runs, 4);
    c.busy_from_minute = 1080, c.busy_to_minute = 480;
    CHECK_EQ(throttle_limits(&c, 479).runs, 2);
    CHECK_EQ(throttle_limits(&c, 480).runs, 4);
    CHECK_EQ(throttle_limits(&c, 1080).runs, 2);
}

CHECK_MAIN
{
    RUN(the_stricter_limit_decides);
    RUN(no_pause_is_so_long_that_dsync_gives_up);
    RUN(busy_hours_may_cross_midnight);
}
