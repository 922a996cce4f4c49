#include "ctl/serve/history.h"

#include <math.h>
#include <string.h>

static float worst(const struct history *h, unsigned figure, float a, float b)
{
    return isnan(a) || (!isnan(b) && (b < a) == h->lower_is_worse[figure]) ? b : a;
}

static void make_room(struct history *h)
{
    if (h->step_ms >= HISTORY_STEP_MS_MAX) {
        memmove(h->points[0], h->points[1], --h->n * sizeof(h->points[0]));
        h->began_ms += h->step_ms;
        return;
    }
    h->n /= 2;
    h->step_ms *= 2;
    for (size_t i = 0; i < h->n; i++) {
        for (unsigned f = 0; f < METRICS_FIGURES; f++) {
            h->points[i][f] = worst(h, f, h->points[2 * i][f], h->points[2 * i + 1][f]);
        }
    }
}

void history_add(struct history *h, uint64_t now_ms, const json_t *figures)
{
    if (h->n == 0) {
        h->began_ms = now_ms;
        h->step_ms = HISTORY_STEP_MS_MIN;
    }
    while (h->began_ms + h->n * h->step_ms <= now_ms) {
        if (h->n == HISTORY_POINTS) {
            make_room(h);
        }
        for (unsigned f = 0; f < METRICS_FIGURES; f++) {
            h->points[h->n][f] = NAN;
        }
        h->n++;
    }
    for (unsigned f = 0; f < METRICS_FIGURES; f++) {
        const json_t *figure = json_array_get(figures, f),
                     *value = json_object_get(figure, "value");
        const char *worse = json_string_value(json_object_get(figure, "worse"));
        float *point = &h->points[h->n - 1][f];
        if (json_is_number(value) && worse != NULL) {
            h->lower_is_worse[f] = strcmp(worse, "lower") == 0;
            *point = worst(h, f, *point, (float)json_number_value(value));
        }
    }
}

json_t *history_json(const struct history *h)
{
    json_t *figures = json_array();
    for (unsigned f = 0; f < METRICS_FIGURES; f++) {
        json_t *points = json_array();
        for (unsigned i = 0; i < h->n; i++) {
            float x = h->points[i][f];
            json_array_append_new(points, isfinite(x) ? json_real(x) : json_null());
        }
        json_array_append_new(figures, points);
    }
    return json_pack("{s:o, s:o}", "step_seconds", json_seconds(true, h->step_ms), "figures",
                     figures);
}
