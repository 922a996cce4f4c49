/* The last 24 hours of the twelve figures (ctl/model/metrics.h), in memory. Each point has the
 * worst value of its step. The step begins short and doubles, so a new console has a curve soon.
 * Pure. */
#ifndef MQ_CTL_SERVE_HISTORY_H
#define MQ_CTL_SERVE_HISTORY_H

#include "ctl/model/metrics.h"

#define HISTORY_POINTS      270u
#define HISTORY_STEP_MS_MIN 5000u
#define HISTORY_STEP_MS_MAX 320000u /* all points then cover 24 hours */

struct history {                /* zeroed at first */
    uint64_t began_ms, step_ms; /* of the first point; monotonic */
    unsigned n;
    bool lower_is_worse[METRICS_FIGURES];
    float points[HISTORY_POINTS][METRICS_FIGURES]; /* NAN: not known */
};

/* figures: as metrics_show() has them. */
void history_add(struct history *h, uint64_t now_ms, const json_t *figures);
/* {step_seconds, figures: [[number or null, ...], ...]}; the last point is the present. */
json_t *history_json(const struct history *h);

#endif
