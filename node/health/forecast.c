#include "node/health/forecast.h"

#include <string.h>

#include "base/text.h"

#define UNKNOWN   (-1.0f)
#define WINDOW_MS ((double)FORECAST_WINDOW * FORECAST_SAMPLE_MS)

/* Returns whether any sample is left. */
static bool shift(struct forecast_series *s, uint64_t steps)
{
    bool known = false;
    for (unsigned i = FORECAST_SAMPLES; i-- > 0;) {
        s->samples[i] = i >= steps ? s->samples[i - steps] : UNKNOWN;
        known = known || s->samples[i] >= 0;
    }
    return known;
}

bool forecaster_advance(struct forecaster *f, uint64_t now_ms)
{
    uint64_t steps = (now_ms - f->sampled_ms) / FORECAST_SAMPLE_MS;
    f->sampled_ms += steps * FORECAST_SAMPLE_MS;
    for (unsigned i = f->series_n; steps > 0 && i-- > 0;) {
        if (!shift(&f->series[i], steps)) {
            f->series[i] = f->series[--f->series_n];
        }
    }
    return steps > 0;
}

static void take(void *arg, enum usage_kind kind, const char *object, double usage)
{
    struct forecaster *f = arg;
    struct forecast_series *s = f->series, *end = f->series + f->series_n;
    while (s < end && (s->kind != kind || strcmp(s->object, object) != 0)) {
        s++;
    }
    if (s == f->series + FORECAST_SERIES_MAX || strlen(object) >= sizeof(s->object)) {
        return;
    }
    if (s == end) {
        f->series_n++;
        s->kind = kind;
        memcpy(s->object, object, strlen(object) + 1);
        (void)shift(s, FORECAST_SAMPLES);
    }
    s->samples[0] = (float)usage;
}

void forecaster_sample(struct forecaster *f, const Mq__StatusView *v)
{
    usage_each(v, take, f);
}

/* Less than 0: the window has no sample. */
static double mean_of(const float *window)
{
    double sum = 0;
    unsigned n = 0;
    for (unsigned i = 0; i < FORECAST_WINDOW; i++) {
        sum += window[i] >= 0 ? window[i] : 0;
        n += window[i] >= 0;
    }
    return n > 0 ? sum / n : UNKNOWN;
}

bool forecast_plan(const struct forecast_series *s, uint64_t *out_eta_ms)
{
    double newest = mean_of(s->samples), later = newest, rise = 1, most = 0;
    for (size_t i = 1; i < FORECAST_WINDOWS; i++) {
        double mean = mean_of(s->samples + i * FORECAST_WINDOW);
        if (mean < 0 || mean >= later) {
            return false;
        }
        rise = later - mean < rise ? later - mean : rise;
        most = later - mean > most ? later - mean : most;
        later = mean;
    }
    /* A mean is half a window old. */
    double eta_ms = ((1 - newest) / rise - 0.5) * WINDOW_MS;
    if (s->samples[0] >= 1 || rise * FORECAST_UNEVEN_MAX < most || eta_ms > FORECAST_HORIZON_MS) {
        return false;
    }
    *out_eta_ms = eta_ms > 0 ? (uint64_t)eta_ms : 0;
    return true;
}

void forecast_judge(const Mq__StatusView *v, struct findings *f)
{
    static const struct {
        const char *what, *limit, *next;
    } words[USAGE_KINDS] = {
        [USAGE_COPY_LAG] = {"the lag of the mail of store", "pass copy.delay_max",
                            "clusterctl copy status shows the rate. Look at the link, the disks "
                            "and the [copy] limits of store"},
        [USAGE_NODE_DISK] = {"the use of the disk of", "leave less than 10 % free",
                             "make space on"},
        [USAGE_MAIL_DISK] = {"the use of the mail disk of", "leave less than 10 % free",
                             "make space on"},
        [USAGE_KEPT_DISK] = {"the use of the disk for kept mail of", "leave less than 10 % free",
                             "make space on"}};
    for (size_t i = 0; i < v->n_forecasts; i++) {
        char name[TEXT_NAME_SIZE];
        const Mq__Forecast *m = v->forecasts[i];
        const char *object = text_name(m->object, name);
        struct finding *at = findings_add(f, FINDING_FORECAST, SEVERITY_YELLOW, m->object);
        at->cause = m->kind;
        text_format(at->text, sizeof(at->text), "%s %s grows steadily, and will %s in about %s",
                    words[m->kind].what, object, words[m->kind].limit,
                    COUNT(m->eta_ms / 60000 + 1, "minute", "minutes"));
        text_format(at->next, sizeof(at->next), "%s %s", words[m->kind].next, object);
    }
}
