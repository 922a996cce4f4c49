/* The curves of the console. */
#include "ctl/serve/history.h"
#include "tests/lib/check.h"

#define HOUR_MS UINT64_C(3600000)

static struct history h;

static void add(uint64_t now_ms, double value)
{
    json_t *figures = json_pack("[{s:f, s:s}, {s:f, s:s}]", "value", value, "worse", "higher",
                                "value", value, "worse", "lower");
    history_add(&h, now_ms, figures);
    json_decref(figures);
}

static unsigned points_with(unsigned figure, float value)
{
    unsigned n = 0;
    for (unsigned i = 0; i < h.n; i++) {
        n += h.points[i][figure] == value;
    }
    return n;
}

static void one_bad_second_stays_for_24_hours_and_a_gap_is_not_zero(void)
{
    add(0, 9);
    add(1000, 1);
    for (uint64_t ms = 2 * HOUR_MS; ms < 24 * HOUR_MS; ms += 10000) {
        add(ms, 5);
    }
    CHECK_EQ(points_with(0, 9), 1);
    CHECK_EQ(points_with(1, 1), 1);
    CHECK_EQ(points_with(0, 0) + points_with(2, 0), 0);
    CHECK_EQ(points_with(0, 5), HISTORY_POINTS - 2 * HOUR_MS / HISTORY_STEP_MS_MAX);
    add(24 * HOUR_MS, 5);
    CHECK_EQ(points_with(0, 9), 0);
}

CHECK_MAIN
{
    RUN(one_bad_second_stays_for_24_hours_and_a_gap_is_not_zero);
}
