/* The nodes and shards of the cluster: at first those of the founding file, later those of the
 * newest layout (layout.h). This file also decides whether a blank node may begin (I1).
 *
 * A node founds only after every founder of the file has greeted it, as blank or of the same
 * founding. If one of them has seen this node founded before, the node waits. So two nodes with
 * replaced disks never found an empty cluster. A node that came later begins when the layout names
 * its data directory. So no second directory ever votes under the same replica ids. */
#ifndef MQ_NODE_FOUNDING_H
#define MQ_NODE_FOUNDING_H

#include <stdbool.h>

#include "base/error.h"
#include "base/identity.h"
#include "proto/layout.h"
#include "raft/shard.h"

#define FOUNDING_REMOVED_TEXT                                                                 \
    "this node was removed or replaced, and its data are no longer used. What to do: switch " \
    "it off. To use the machine again, empty its data directory and run clusterctl join"

struct founding_node {
    node_id node;
    char name[NAME_MAX_BYTES + 1];
    char site[NAME_MAX_BYTES + 1];
    enum node_role role;
    char address[160];
    uint64_t joined, disk, issued_ms; /* as in mq.FoundingNode */
    bool joining;
};

struct founding {
    struct uuid cluster, id;
    char cluster_name[NAME_MAX_BYTES + 1];
    struct founding_node nodes[NODES_MAX];
    uint32_t nodes_n;
    Mq__Founding *message; /* owned; checked */
    struct block *encoded; /* the same; owned */
};

enum status founding_load(const char *file, struct founding *out_f, struct error *e);
/* The same checks for a record that came out of the directory. */
enum status founding_check(const Mq__Founding *m, struct error *e);
/* Also checks that m may come after `before`. */
enum status founding_check_next(const Mq__Founding *before, const Mq__Founding *m, struct error *e);
/* Checks m. With OK it is taken. */
enum status founding_init(struct founding *out_f, Mq__Founding *m, struct error *e);
void founding_deinit(struct founding *f);
const struct founding_node *founding_find_node(const struct founding *f, node_id node);
const struct founding_node *founding_find_name(const struct founding *f, const char *name);
/* Options of the shard's replica on `node`. NOT_FOUND: the node is no member. The caller fills in
 * machine, tick_command and found. */
enum status founding_shard_options(const Mq__Founding *m, const Mq__FoundingShard *shard,
                                   node_id node, struct shard_options *out_o);

/* I1 as a pure rule. greetings[i] belongs to nodes[i]; the rule ignores that of `self`. */
struct founding_greeting {
    bool heard;
    bool blank;
    bool knows_us; /* has seen this node founded before */
};
enum founding_verdict { FOUNDING_WAIT, FOUNDING_FOUND, FOUNDING_REPLACED };
/* disk: of the data directory. text: what the node waits for, or why it does not found. */
enum founding_verdict founding_decide(const struct founding *f, node_id self, uint64_t disk,
                                      const struct founding_greeting *greetings, char *text,
                                      size_t text_size);

#endif
