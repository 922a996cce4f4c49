/* One message to the cluster, and its decoded answer. A request; mailfeed sends nothing in any
 * other way.
 *
 *   call_start() -> a node -> done() once, from the loop
 *
 * A call is never repeated here. Its owner decides that, or uses ask.h, which also takes the lease.
 * A command that fails with the outcome UNKNOWN may have been applied, or may still be. When the
 * uplink stops or loses its connection, all calls under way complete. */
#ifndef MQ_MAILHOST_CLUSTER_CALL_H
#define MQ_MAILHOST_CLUSTER_CALL_H

#include "mailhost/cluster/uplink.h"
#include "proto/command.pb-c.h"

struct call {
    /* The owner sets these, and zeroes the rest. */
    const char *user; /* its shard answers; borrowed for call_start(). NULL: `shard` does */
    shard_id shard;
    uint32_t deadline_ms;         /* 0: five seconds */
    void (*done)(struct call *c); /* it may start the call again, or free it */
    void *arg;
    bool waits; /* done() has not come yet; otherwise the memory is the owner's */
    /* The answer. done() borrows it, until it returns or starts the call again. */
    enum status status;             /* OK: applied. MALFORMED: the rows of a query are unreadable */
    const Mq__QueryResult *rows;    /* of a query; NULL unless the status is OK */
    const Mq__Result *result;       /* of a command, or of any refusal; may be NULL */
    const Mq__FeedAnswer *settings; /* the answer to a FeedStatus; may be NULL */
    const Mq__HostLease *lease;     /* the answer to an Admin; may be NULL */
    struct client_request request;  /* has the outcome, and the node's header */
};

/* m: a Command, Query, FeedStatus, Admin or Subscribe; borrowed for the call. After these errors
 * nothing was sent, and done() does not come: CLOSED, FULL, TOO_BIG, NO_MEMORY. */
enum status call_start(struct call *c, struct uplink *u, const ProtobufCMessage *m);
/* The same for a message that is encoded already, with the same errors. */
enum status call_start_encoded(struct call *c, struct uplink *u, Mq__Op op, struct bytes payload);

#endif
