/* Rules that follow the status over time: forecasts, and the two ends of an incident. */
#include "node/health/forecast.h"
#include "node/health/incident.h"
#include "tests/lib/check.h"

#define MINUTE_MS 60000u

static struct verdict verdict;

/* A disk has 100 GB. From minute 15 on its use rises from `from` to `to`, for `minutes`. Returns
 * the first minute with a forecast, or 0. */
static unsigned announced_in(double from, double to, unsigned minutes, double afterwards)
{
    static struct forecaster f;
    char name[] = "bj1";
    Mq__NodeView node = MQ__NODE_VIEW__INIT, *nodes[] = {&node};
    Mq__StatusView v = MQ__STATUS_VIEW__INIT;
    uint64_t eta_ms;
    memset(&f, 0, sizeof(f));
    node.name = name;
    node.up = true;
    node.disk_total_bytes = UINT64_C(100000000000);
    v.nodes = nodes;
    v.n_nodes = 1;
    for (uint64_t ms = 0; ms < 90 * MINUTE_MS; ms += 1000) {
        double part = ((double)ms / MINUTE_MS - 15) / minutes;
        double used_gb = part < 0 ? from : part < 1 ? from + part * (to - from) : afterwards;
        node.disk_free_bytes = (uint64_t)((100 - used_gb) * 1e9);
        if (forecaster_advance(&f, ms)) {
            forecaster_sample(&f, &v);
        }
        if (f.series_n > 0 && forecast_plan(&f.series[0], &eta_ms)) {
            return (unsigned)(ms / MINUTE_MS) + 1;
        }
    }
    return 0;
}

static void a_steady_rise_is_announced_15_minutes_before_its_limit(void)
{
    for (unsigned minutes = 30; minutes <= 70; minutes += 5) {
        unsigned ahead = 15 + minutes - announced_in(40, 90, minutes, 90);
        CHECK(ahead >= 15 && ahead <= 20);
    }
}

static void a_burst_a_large_file_and_a_slow_rise_are_not_announced(void)
{
    CHECK_EQ(announced_in(10, 85, 3, 10), 0);
    CHECK_EQ(announced_in(10, 89, 3, 89), 0);
    CHECK_EQ(announced_in(70, 75, 75, 75), 0);
}

static void status_names_the_forecast(void)
{
    char name[] = "mx1";
    Mq__Forecast forecast = MQ__FORECAST__INIT, *forecasts[] = {&forecast};
    Mq__StatusView v = MQ__STATUS_VIEW__INIT;
    forecast.kind = USAGE_MAIL_DISK;
    forecast.object = name;
    forecast.eta_ms = 18 * MINUTE_MS + 1;
    v.forecasts = forecasts;
    v.n_forecasts = 1;
    forecast_judge(&v, &verdict.findings);
    CHECK_STR_EQ(verdict.findings.items[0].text,
                 "the use of the mail disk of mx1 grows steadily, and will leave less than 10 % "
                 "free in about 19 minutes");
}

static struct incident incident;
static struct incident_watch watch;
static uint64_t now_ms = 1000000;

/* Returns the time at which it began. */
static uint64_t lasts(enum severity severity, unsigned seconds)
{
    Mq__StatusView v = MQ__STATUS_VIEW__INIT;
    uint64_t began_ms = now_ms;
    verdict = (struct verdict){.summary_severity = severity, .whole = true};
    for (; now_ms < began_ms + seconds * 1000; now_ms += 1000) {
        v.as_of_ms = now_ms;
        incident_step(&incident, &watch, &v, &verdict);
    }
    return began_ms;
}

static void an_election_and_a_yellow_day_open_no_incident(void)
{
    lasts(SEVERITY_ORANGE, 4);
    lasts(SEVERITY_YELLOW, 86400);
    CHECK_EQ(incident.number, 0);
}

static void a_fault_that_comes_back_at_once_is_one_incident(void)
{
    uint64_t began_ms = lasts(SEVERITY_ORANGE, 6);
    lasts(SEVERITY_OK, 9);
    lasts(SEVERITY_RED, 20);
    lasts(SEVERITY_YELLOW, 3600);
    CHECK_EQ(incident.over_ms, 0);
    uint64_t well_ms = lasts(SEVERITY_BLUE, 11);
    CHECK_EQ(incident.number, 1);
    CHECK_EQ(incident.severity, SEVERITY_RED);
    CHECK_EQ(incident.began_ms, began_ms);
    CHECK_EQ(incident.over_ms, well_ms);
}

static void an_old_yellow_finding_does_not_join_two_faults(void)
{
    lasts(SEVERITY_ORANGE, 6);
    lasts(SEVERITY_YELLOW, 7201);
    lasts(SEVERITY_ORANGE, 6);
    CHECK_EQ(incident.number, 3);
}

/* For ten seconds the site of this store is down. Only it has these messages. */
static void loses(const char *store, uint64_t messages)
{
    Mq__SiteHolding holding = MQ__SITE_HOLDING__INIT, *holdings[] = {&holding};
    Mq__ShardView shard = MQ__SHARD_VIEW__INIT, *shards[] = {&shard};
    Mq__StatusView v = MQ__STATUS_VIEW__INIT;
    holding.site = holding.store = (char *)(uintptr_t)store;
    holding.stores = 1;
    holding.sole_messages = messages;
    holding.heard_ms = holding.complete_ms = now_ms;
    shard.sites = holdings;
    shard.n_sites = v.n_shards = 1;
    v.shards = shards;
    v.quorum = true;
    verdict = (struct verdict){.summary_severity = SEVERITY_ORANGE};
    findings_add(&verdict.findings, FINDING_SITE_DOWN, SEVERITY_ORANGE, store);
    for (unsigned i = 0; i < 10; i++, now_ms += 1000) {
        v.as_of_ms = now_ms;
        incident_step(&incident, &watch, &v, &verdict);
    }
}

static void a_second_lost_store_adds_to_the_cost_of_the_first(void)
{
    uint64_t first_ms = now_ms;
    loses("beijing", 5);
    loses("shanghai", 2);
    CHECK_STR_EQ(incident.away, "beijing and shanghai");
    CHECK_EQ(incident.stranded, 7);
    CHECK_EQ(incident.known_ms, first_ms);
}

CHECK_MAIN
{
    RUN(a_steady_rise_is_announced_15_minutes_before_its_limit);
    RUN(a_burst_a_large_file_and_a_slow_rise_are_not_announced);
    RUN(status_names_the_forecast);
    RUN(an_election_and_a_yellow_day_open_no_incident);
    RUN(a_fault_that_comes_back_at_once_is_one_incident);
    RUN(an_old_yellow_finding_does_not_join_two_faults);
    RUN(a_second_lost_store_adds_to_the_cost_of_the_first);
}
