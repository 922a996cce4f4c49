/* What all commands share that change the nodes or shards of the cluster. A command edits a draft
 * of the next layout. The directory takes it only if nobody has changed the layout meanwhile. The
 * nodes then do the rest by themselves (docs/design/members.md), so clusterctl may end at any time.
 *
 *   read layout and status -> edit() -> checks -> plan, or: submit -> watch */
#ifndef MQ_CTL_LAYOUT_CHANGE_H
#define MQ_CTL_LAYOUT_CHANGE_H

#include "ctl/cluster_view.h"
#include "ctl/ctl.h"
#include "proto/layout_draft.h"

struct layout_change {
    struct ctl *c;
    const Mq__Founding *before;
    struct cluster_view *view;
    struct layout_draft *next;
    struct random random;
    /* Set by edit(). */
    char effect[400], undo[240];
    const char *advice;        /* said when it is done; may be NULL */
    bool urgent;               /* it may begin while another change is under way */
    Mq__FoundingNode *invited; /* gets a join file; may be NULL */
    /* Of the checks. */
    struct screen screen;
    bool refused;
};

/* edit() returns EXIT_HEALTHY, or has said what is wrong. */
enum exit_code layout_change_run(struct ctl *c, enum exit_code (*edit)(struct layout_change *l));
/* The node that the first argument names, in the draft. NULL: there is none, and that is said. */
Mq__FoundingNode *layout_change_node(struct layout_change *l, enum exit_code *out_code);

#endif
