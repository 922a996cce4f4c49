/* Fetching the status view, and what is to be said about it. */
#ifndef MQ_CTL_STATUS_H
#define MQ_CTL_STATUS_H

#include "ctl/cluster_view.h"
#include "ctl/ctl.h"

#define STATUS_EXPLAIN_NOTHING (-1)

/* Asks the nodes in turn until one has a quorum view. If none has, the last answer counts and says
 * that it has no quorum. The caller frees *out_view with cluster_view_free. `explain` names a shard
 * whose explanation is fetched too. */
enum status status_fetch(struct ctl *c, int explain, struct cluster_view **out_view,
                         struct call_answer *out_answer, enum exit_code *out_code);
/* Adds a message to the screen for each finding of the node and each trouble of a feed. Returns the
 * highest severity among them. */
enum severity status_judge(const struct cluster_view *v, uint64_t now_ms, struct screen *s);
/* The same for a command with another subject. One sentence says why the status is not green, and
 * the messages appear only in JSON. */
enum severity status_brief(const struct cluster_view *v, uint64_t now_ms, struct screen *s);
/* A severity of a message; an unknown one is red. */
enum severity status_severity(uint32_t number);
enum exit_code status_exit_code(const struct cluster_view *v, enum severity severity);
/* Header of any command that shows a view: cluster, source, NO QUORUM VIEW. */
void status_source(const struct cluster_view *v, const struct call_answer *a, struct screen *s,
                   bool local);
/* One look, shown; or one after the other (ctl/status_watch.c). *out_cluster: the code that the
 * cluster alone would have, without what is said of mail. */
enum exit_code status_once(struct ctl *c, enum exit_code *out_cluster);
enum exit_code status_watch(struct ctl *c);

#endif
