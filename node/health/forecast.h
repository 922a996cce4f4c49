/* Announces a lag or a disk that grows steadily, before it reaches its limit. Pure.
 *
 * Each node samples all usages (proto/usage.h). A forecast compares the means of the last four
 * windows. The smallest of the three rises between them is the trend. A burst, or one large file,
 * makes one of them much larger than another, and so gives no forecast. A trend that begins 30
 * minutes before the limit is announced at least 15 minutes before it.
 *
 * packaging/prometheus/mailquorum.rules.yml has this rule with the average rise as the trend. */
#ifndef MQ_NODE_HEALTH_FORECAST_H
#define MQ_NODE_HEALTH_FORECAST_H

#include "node/health/finding.h"
#include "proto/usage.h"

#define FORECAST_SAMPLE_MS  10000u
#define FORECAST_WINDOW     18u /* samples: three minutes */
#define FORECAST_WINDOWS    4u
#define FORECAST_SAMPLES    (FORECAST_WINDOW * FORECAST_WINDOWS)
#define FORECAST_HORIZON_MS 1200000u
#define FORECAST_UNEVEN_MAX 5   /* the largest rise, in smallest ones */
#define FORECAST_SERIES_MAX 96u /* further usages get no forecast */

struct forecast_series {
    enum usage_kind kind;
    char object[NAME_MAX_BYTES + 1];
    float samples[FORECAST_SAMPLES]; /* the newest one comes first; less than 0: not known */
};

struct forecaster { /* zeroed at first */
    uint64_t sampled_ms;
    unsigned series_n;
    struct forecast_series series[FORECAST_SERIES_MAX];
};

/* True: a new sample is due, and each series has made room for it. */
bool forecaster_advance(struct forecaster *f, uint64_t now_ms);
/* v has its verdict. */
void forecaster_sample(struct forecaster *f, const Mq__StatusView *v);
/* True: the series is below its limit, and will reach it within FORECAST_HORIZON_MS. */
bool forecast_plan(const struct forecast_series *s, uint64_t *out_eta_ms);
/* Makes a finding of each forecast in the view. */
void forecast_judge(const Mq__StatusView *v, struct findings *f);

#endif
