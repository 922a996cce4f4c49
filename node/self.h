/* What any file may know of this node: its place in the cluster, its settings, and the few things
 * that a process has once (the loop, the data directory, certificates). node.c fills it in while it
 * opens the node, in the order of the fields.
 *
 * All fields are borrowed; struct node owns what they point to. A noun keeps a pointer to this
 * struct, and one to each other noun that it needs. Nothing but node.c knows all of them. */
#ifndef MQ_NODE_SELF_H
#define MQ_NODE_SELF_H

#include <stdbool.h>

#include "base/status.h"

struct config;
struct data_directory;
struct events;
struct layout;
struct layout_node;
struct layout_watch;
struct host;
struct loop;
struct other_clusters;
struct random;
struct revoked;
struct seal;
struct tls_context;

struct self {
    struct config *config; /* in force: the file, and the settings of the cluster */
    struct random *random;
    struct layout *layout;
    const struct layout_node *me;
    struct tls_context *tls; /* for new connections; a reload replaces it */
    struct revoked *revoked; /* of the layout, and those that it will get */
    struct seal *seal;       /* of mail shards; NULL: a witness, or a cluster without a key */
    struct data_directory *data;
    struct loop *loop;
    struct events *events;
    struct layout_watch *layout_watch;
    struct other_clusters *others;
    struct host *host; /* NULL until the log is open */
    bool bootstrapped; /* durably: the shards run */
    bool stopping;     /* leaderships are being handed over, requests are served on */
    bool draining;     /* handed over: no new requests, those that wait are answered */
    bool failed;       /* the process ends after this turn */
    bool anew;         /* but the node opens again, with an empty data directory */
};

/* Ends the process after this turn, with a message id of docs/messages.md. */
void self_fail(struct self *self, enum status s, const char *message_id, const char *text);
/* The data of this node are of no more use. It puts them aside after this turn, and begins
 * again. */
void self_begin_anew(struct self *self);

#endif
