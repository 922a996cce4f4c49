/* Fetches the status view, and shows the findings of the node. */
#ifndef MQ_CTL_CLUSTER_STATUS_H
#define MQ_CTL_CLUSTER_STATUS_H

#include "ctl/model/cluster_view.h"
#include "ctl/client/ctl.h"

#define STATUS_EXPLAIN_NOTHING (-1)

/* Asks the nodes in turn until one has a quorum view, and replaces c->view with it. If none has,
 * one answer counts and says that it has no quorum. `explain` names a shard whose explanation is
 * fetched too. */
enum status status_fetch(struct ctl *c, int explain);
/* The same for a change or a slow command, which must not end because its only node is slow once.
 * UNREACHABLE, TIMEOUT or CLOSED: no node has answered in five rounds, or before the deadline. */
enum status status_fetch_patiently(struct ctl *c);
/* These three add findings of the node to the screen as messages, and return their severity: those
 * about the cluster and all feeds, those about v->said->feeds[feed], and the one about mail. */
enum severity status_findings(const struct cluster_view *v, struct screen *s);
enum severity status_feed(const struct cluster_view *v, size_t feed, struct screen *s);
enum severity status_mail(const struct cluster_view *v, struct screen *s);
/* status_findings() for a command with another subject. One sentence says why the status is not
 * green, and the messages appear only in JSON. */
enum severity status_brief(const struct cluster_view *v, struct screen *s);
/* A severity of a message; an unknown one is red. */
enum severity status_severity(uint32_t number);
enum exit_code status_exit_code(const struct cluster_view *v, enum severity severity);
/* Begins the screen of a command that shows c->view: cluster, source, NO QUORUM VIEW. */
struct screen *status_screen(struct ctl *c, const char *kind);
/* Fills the screen of `status` with one look. *out_cluster is the code that the cluster alone would
 * have, without its mail. */
enum status status_once(struct ctl *c, enum exit_code *out_cluster);

#endif
