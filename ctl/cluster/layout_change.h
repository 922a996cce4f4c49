/* What all commands share that change the nodes or shards of the cluster. A command edits a draft
 * of the next layout. The directory takes it only if nobody has changed the layout meanwhile. The
 * nodes then do the rest by themselves (docs/design/members.md), so clusterctl may end at any time.
 *
 *   read layout and status -> edit() -> checks -> plan, or: submit -> watch */
#ifndef MQ_CTL_CLUSTER_LAYOUT_CHANGE_H
#define MQ_CTL_CLUSTER_LAYOUT_CHANGE_H

#include "ctl/client/plan.h"
#include "proto/layout_draft.h"

struct layout_change {
    struct ctl *c;
    const Mq__Layout *before;
    const struct cluster_view *view;
    enum status (*edit)(struct layout_change *l);
    struct layout_draft *next;
    struct random random;
    bool leaderless[SHARDS_MAX]; /* when the command began; it does not wait for these */
    /* Set by edit(). */
    char effect[400], undo[240];
    const char *advice;      /* said when it is done; may be NULL */
    bool urgent;             /* it may begin while another change is under way */
    Mq__LayoutNode *invited; /* gets a join file; may be NULL */
};

/* Fails as edit(), plan_run and invitation_begin do, or with TIMEOUT while the change goes on. */
enum status layout_change_run(struct ctl *c, enum status (*edit)(struct layout_change *l));
/* The node that the first argument names, in the draft. NULL: see l->c->error. */
Mq__LayoutNode *layout_change_node(struct layout_change *l);

#endif
