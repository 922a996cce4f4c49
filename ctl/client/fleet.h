/* A fleet has a connection to every node. It asks for what only the node itself knows: its events,
 * operations and configuration. A node that does not answer delays the others once, for
 * FLEET_MS_MAX. The fleet then skips that node for a while. A witness is not asked. */
#ifndef MQ_CTL_CLIENT_FLEET_H
#define MQ_CTL_CLIENT_FLEET_H

#include "ctl/client/ctl.h"

#define FLEET_MS_MAX   1500u /* of one question to one node */
#define FLEET_RETRY_MS 5000u
#define FLEET_MAX      (OPTION_LIST_MAX + 1)

struct fleet_node {
    char name[SETTING_ITEM_MAX]; /* as it is called on the line or in the configuration */
    struct caller *caller;
    uint64_t retry_at_ms;      /* not asked before; 0 = any time; UINT64_MAX: a witness */
    struct call_answer answer; /* of the last question */
    struct error why;          /* text empty: it answered, or it is a witness */
};

struct fleet {
    bool socket_only; /* the configuration of a node leads to no other node */
    unsigned n;
    struct fleet_node nodes[FLEET_MAX];
};

/* Uses the nodes of --node, or else those of the configuration. Fails as caller_open does. */
enum status fleet_open(struct ctl *c, struct fleet **out_f);
void fleet_close(struct fleet *f);
/* Fails as a call does (ctl.h), or with TOO_BIG or MALFORMED; n->why has the reason. BUSY means
 * that the fleet skips this node for now. The caller frees the result. */
enum status fleet_ask(struct ctl *c, struct fleet_node *n, Mq__Admin *admin,
                      Mq__AdminResult **out_result);
/* Gives the screen the name of the cluster, and its id from a node that has answered. */
void fleet_source(const struct ctl *c, const struct fleet *f, struct screen *s);
/* Adds one yellow message for each node that did not answer, and returns the exit code. The code is
 * 30 when no node answered. It is 10 when some did not, or when the screen is already yellow or
 * worse. Otherwise it is 0. */
enum exit_code fleet_judge(const struct fleet *f, struct screen *s);

#endif
