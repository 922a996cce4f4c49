/* Who may do what, and to which object. Pure.
 *
 * A certificate speaks for its holder alone: a mail host's for its host, its site and its store; an
 * operator's for the commands of its role. docs/security.md has these rules as a table, and
 * tests/unit/node/test_rights.c compares each of its cells with this file.
 *
 * A message without a rule does not compile: the switches over messages have no default. */
#ifndef MQ_NODE_RIGHTS_H
#define MQ_NODE_RIGHTS_H

#include "base/error.h"
#include "proto/api.pb-c.h"
#include "proto/tls.h"

/* The name of a mail host's queue among the users (proto/command.proto). */
#define QUEUE_USER_PREFIX "queue/"

struct asker {
    struct tls_identity identity; /* who is the author, in the log and in the replicated entry */
    bool internal; /* a node itself, not somebody who shows a node's certificate as a client */
};

/* Each returns OK, or DENIED with a sentence that names the asker, the object, and what to do. */
enum status rights_command(const struct asker *a, const Mq__Command *c, struct error *e);
/* out_reader: a host reads a user's records only if its store has the user. Then this is the store,
 * borrowed from the asker, for storage/query.h to check; else NULL. */
enum status rights_query(const struct asker *a, const Mq__Query *q, const char **out_reader,
                         struct error *e);
enum status rights_admin(const struct asker *a, const Mq__Admin *m, struct error *e);
enum status rights_touch(const struct asker *a, struct error *e);
enum status rights_subscribe(const struct asker *a, const Mq__Subscribe *m, struct error *e);
enum status rights_feed_status(const struct asker *a, const Mq__FeedStatus *m, struct error *e);
bool rights_is_admin(const struct tls_identity *i);
/* A snapshot of a shard's whole state. OK or DENIED. */
enum status rights_snapshot(const struct asker *a, struct error *e);

#endif
