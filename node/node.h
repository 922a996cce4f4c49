/* One running mailquorumd, with all its parts embedded. node.c opens the parts, gives each the
 * others that it needs, runs the loop, and closes them. */
#ifndef MQ_NODE_NODE_H
#define MQ_NODE_NODE_H

#include "base/version.h"
#include "node/admin/admin.h"
#include "node/admin/journal.h"
#include "node/admin/notifier.h"
#include "node/admin/steward.h"
#include "node/data/layout_watch.h"
#include "node/net/certificates.h"
#include "node/data/cluster_config.h"
#include "node/config.h"
#include "node/data/data_directory.h"
#include "node/data/feed_table.h"
#include "node/admin/event_watch.h"
#include "node/admin/operation_watch.h"
#include "node/events.h"
#include "node/data/bootstrap.h"
#include "node/data/layout.h"
#include "node/data/holdings.h"
#include "node/net/greeting.h"
#include "node/net/link.h"
#include "node/net/listener.h"
#include "proto/net/loop.h"
#include "node/request/service.h"
#include "node/self.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "node/admin/own_view.h"
#include "proto/seal.h"
#include "raft/host.h"

#define NODE_VERSION MAILQUORUM_VERSION

struct node {
    struct self self; /* what other files may know; it points to the members that follow */
    struct loop loop;
    struct config config;
    struct layout layout;
    struct random random;
    struct data_directory data;
    struct events events;
    struct event_watch event_watch;
    struct certificates certificates;
    struct bootstrap bootstrap;
    struct layout_watch layout_watch;
    struct other_clusters others;
    struct steward steward;
    struct notifier notifier;
    struct links links;
    struct listener listener;
    struct views views;
    struct own_view own_view;
    struct feed_table feeds;
    struct holdings holdings;
    struct shards shards;
    struct service service;
    struct admin admin;
    struct journal journal;
    struct cluster_config cluster_config;
    struct operation_watch operation_watch;
    uint64_t drain_until_ms;
    bool data_open, loop_open, listener_open;
    uint64_t notified_ms, watchdog_ms, watchdog_sent_ms;
    bool hangs; /* the log or apply thread hangs, and that has been logged */
};

/* The facts that are known before anything is open. */
static inline struct self node_facts(struct node *n)
{
    return (struct self){.config = &n->config,
                         .random = &n->random,
                         .layout = &n->layout,
                         .others = &n->others,
                         .revoked = &n->certificates.revoked,
                         .layout_watch = &n->layout_watch,
                         .data = &n->data,
                         .loop = &n->loop,
                         .events = &n->events};
}

/* Gives each noun what it needs of the others. The facts are known. Errors: NO_MEMORY. */
enum status node_wire(struct node *n);
/* Opens all parts and listens. A refusal has a message id and says what to do. Errors: INVALID,
 * NO_KEY, WRONG_NODE, and those of the parts that it opens. */
enum status node_open(struct node *n, const struct config *c, bool anew, struct error *e,
                      const char **out_message_id);
/* Runs until a signal or a failure, and returns the exit code. */
int node_run(struct node *n);
/* False: as loop_deinit(). Then end the process with _exit(), for exit() waits for that thread. */
bool node_close(struct node *n);

/* peer_session.c: struct session_ops of SESSION_PEER; arg is the struct node. Errors: MALFORMED,
 * CLOSED, FULL, NO_MEMORY, and those of greeting_receive(). */
enum status peer_session_frame(struct session *s, const struct frame *f);
void peer_session_closed(struct session *s, const char *text);

#endif
