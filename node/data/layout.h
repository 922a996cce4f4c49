/* The nodes and shards of the cluster: at first those of the bootstrap file, later those of the
 * newest layout (layout_watch.h). This file also decides whether a blank node may begin (I1).
 *
 * A node bootstraps only after every node of the bootstrap file has greeted it, as blank or of the
 * same bootstrap. If one of them has seen this node bootstrapped before, the node waits. So two
 * nodes with replaced disks never bootstrap an empty cluster. A node that came later begins when
 * the layout names its data directory. So no second directory ever votes under the same replica
 * ids. */
#ifndef MQ_NODE_DATA_LAYOUT_H
#define MQ_NODE_DATA_LAYOUT_H

#include <stdbool.h>

#include "base/error.h"
#include "base/identity.h"
#include "proto/layout.h"
#include "raft/shard.h"

#define LAYOUT_REMOVED_TEXT                                                                   \
    "this node was removed or replaced, and its data are no longer used. What to do: switch " \
    "it off. To use the machine again, empty its data directory and run clusterctl join"

struct layout_node {
    node_id node;
    char name[NAME_MAX_BYTES + 1];
    char site[NAME_MAX_BYTES + 1];
    enum node_role role;
    char address[160];
    uint64_t joined, disk, issued_ms; /* as in mq.LayoutNode */
    bool joining;
};

struct layout {
    struct uuid cluster, id;
    char cluster_name[NAME_MAX_BYTES + 1];
    struct layout_node nodes[NODES_MAX];
    uint32_t nodes_n;
    Mq__Layout *message;   /* owned; checked */
    struct block *encoded; /* the same; owned */
};

/* Errors: MALFORMED, NO_MEMORY, a failure of the disk, or INVALID when a check fails. */
enum status layout_load(const char *file, struct layout *out_f, struct error *e);
/* Makes the checks of layout_load() on a decoded layout. Errors: INVALID. */
enum status layout_check(const Mq__Layout *m, struct error *e);
/* Also checks that m may come after `before`. Errors: INVALID. */
enum status layout_check_next(const Mq__Layout *before, const Mq__Layout *m, struct error *e);
/* Checks m. With OK it is taken. Errors: INVALID or NO_MEMORY. */
enum status layout_init(struct layout *out_f, Mq__Layout *m, struct error *e);
void layout_deinit(struct layout *f);
const struct layout_node *layout_find_node(const struct layout *f, node_id node);
const struct layout_node *layout_find_name(const struct layout *f, const char *name);
/* Options of the shard's replica on `node`. NOT_FOUND: the node is no member. The caller fills in
 * machine, tick_command and may_bootstrap. */
enum status layout_shard_options(const Mq__Layout *m, const Mq__LayoutShard *shard, node_id node,
                                 struct shard_options *out_o);

/* I1 as a pure rule. greetings[i] belongs to nodes[i]; the rule ignores that of `self`. */
struct bootstrap_greeting {
    bool heard;
    bool blank;
    bool knows_us; /* has seen this node bootstrapped before */
};
enum bootstrap_verdict { BOOTSTRAP_WAIT, BOOTSTRAP_BEGIN, BOOTSTRAP_REPLACED };
/* disk: of the data directory. text: what the node waits for, or why it does not bootstrap. */
enum bootstrap_verdict bootstrap_decide(const struct layout *f, node_id self, uint64_t disk,
                                        const struct bootstrap_greeting *greetings, char *text,
                                        size_t text_size);
/* Returns BOOTSTRAP_REPLACED, and writes the advice. */
enum bootstrap_verdict bootstrap_refuse(const char *name, char *text, size_t text_size);

#endif
