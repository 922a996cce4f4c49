/* Turns a status view into metrics, by the conventions of Prometheus: base units, and `_total` for
 * counters. A value that is not known is null in JSON, and is left out of the text. No label has
 * the name of a user. Pure. */
#ifndef MQ_CTL_MODEL_METRICS_H
#define MQ_CTL_MODEL_METRICS_H

#include "ctl/model/cluster_view.h"
#include "ctl/output/screen.h"

#define METRICS_FIGURES 12u

/* The whole answer to a scrape while no node answers. */
#define METRICS_UP_HEAD                                            \
    "# HELP mailquorum_up Whether a node has answered just now.\n" \
    "# TYPE mailquorum_up gauge\n"
#define METRICS_DOWN METRICS_UP_HEAD "mailquorum_up 0\n"

/* The lines of the screen get the text format 0.0.4. Its data get:
 *
 *   metrics   {NAME: [{LABEL: text, ..., value: number or null}]}, without "mailquorum_"
 *   figures   the twelve of the console: [{id, title, unit, value, partial, worse, severity}].
 *             partial: the value leaves out what is not known. worse: "higher" or "lower"
 *   text      the lines */
void metrics_show(const struct cluster_view *v, struct screen *s);

#endif
