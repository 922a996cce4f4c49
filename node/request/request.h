/* One request on its way through this node. It comes from a client, from a peer that forwards it,
 * or from this node itself. It completes exactly once (request_finish), whatever becomes of the
 * connection that asked.
 *
 *   new -> ROUTING     whose shard is it? The cache or the directory knows (route.h)
 *       -> SUBMITTED   to the shard, if this node leads it
 *        | FORWARDED   to the node that leads it
 *        | WAITING     for a leader, then again
 *       -> READING     gets a linearizable position, -> QUERYING on a read thread
 *       -> TASK        an admin request: it makes several requests of its own
 *
 * A query is POSTPONED while its client has many under way, or does not take its answers. A
 * finished answer is then dropped, and made again later.
 *
 * The outcome is applied, refused (certainly never applied) or unknown. A command that was
 * forwarded and not answered is unknown. */
#ifndef MQ_NODE_REQUEST_H
#define MQ_NODE_REQUEST_H

#include "node/data/look.h"
#include "node/net/session.h"
#include "node/request/audit.h"
#include "node/request/request_header.h"
#include "node/rights.h"
#include "proto/api.pb-c.h"
#include "raft/shard.h"

struct admin;
struct cluster_config;
struct feed_table;
struct bootstrap;
struct links;
struct listener;
struct request;
struct route;
struct self;
struct shards;

#define FREE_REQUESTS_MAX       2048u
#define REQUEST_INLINE_BYTES    1024u
#define REQUEST_DEADLINE_MS     5000u
#define REQUEST_DEADLINE_MS_MAX 120000u
#define RETRY_MS                20u

/* What all requests of this node share. service.c initialises and frees it. */
struct service {
    /* borrowed; node.c sets them before service_init() */
    struct self *self;
    struct links *links; /* to nodes that answer what this one can't */
    struct listener *listener;
    struct shards *shards;
    struct feed_table *feeds;
    struct cluster_config *cluster_config;
    const struct bootstrap *bootstrap;      /* says why a node has no shards yet */
    void (*admin_start)(struct request *r); /* OP_ADMIN */
    struct admin *admin;                    /* for admin_start */
    /* its own */
    struct audit audit;
    struct list waiting, forwarded, free;
    unsigned free_n;
    uint64_t requests_n, bytes;
    uint64_t held_bytes; /* of all clients' connections, at the last tick */
    uint64_t next_forward_id;
    struct list subscribers; /* struct session, subscriber_link */
    struct route *routes;    /* ROUTES_N */
};

enum request_stage {
    REQUEST_NEW,
    REQUEST_ROUTING,
    REQUEST_SUBMITTED,
    REQUEST_FORWARDED,
    REQUEST_WAITING,
    REQUEST_READING,
    REQUEST_QUERYING,
    REQUEST_POSTPONED,
    REQUEST_TASK
};

struct response {
    Mq__Outcome outcome;
    enum status status;
    const char *text;       /* NULL = the usual text of the status */
    const char *message_id; /* NULL = the usual id of the status */
    struct bytes payload;
    const char *leader; /* NULL = the leader that this node knows */
    uint64_t epoch, index, term, age_ms;
    bool cross_site; /* a write: two sites have it */
};

struct request {
    struct service *service;
    struct list link;       /* service->waiting, ->forwarded or ->free */
    struct session *origin; /* NULL: it is gone, or the request is our own */
    char address[64];       /* of the origin, once that is gone */
    struct list origin_link;
    /* set: the request is our own */
    void (*done)(struct request *r, const struct response *response);
    void *arg;
    struct request_header header; /* its user is borrowed from user[] */
    char user[USER_BYTES_MAX + 1];
    struct asker asker;
    const char *reader; /* of a query, as replica_query_since() */
    uint64_t client; /* the number of the connection that asks, at whichever node; 0 = this node */
    uint32_t cost;   /* of a command (storage/cost.h) */
    struct bytes payload;
    uint8_t *heap;             /* the payload, if it does not fit inside */
    struct block *replacement; /* the payload, if this node has rewritten it */
    uint64_t deadline_ms, retry_ms;
    enum request_stage stage;
    enum status last_status; /* why it waits */
    bool routed, confirming;
    bool counted;   /* in its session's queries_n */
    bool audited;   /* node/request/audit.h */
    bool reports;   /* a feed asks it before it reports a user */
    bool queries;   /* it changes nothing, of whatever kind it is */
    uint32_t level; /* the feature level that its command needs */
    shard_id shard;
    node_id target; /* 0 = the leader; otherwise this node and no other */
    struct shard_submit submit;
    uint64_t submitted_us;
    struct shard_read read;
    struct look look;
    size_t result_bytes; /* of the answer that was dropped */
    uint64_t forward_id;
    node_id forward_node;
    enum channel forward_channel;
    uint8_t route_query[USER_BYTES_MAX + 16];
    uint8_t inside[REQUEST_INLINE_BYTES];
};

/* Takes a request out of the pool and copies the payload. NULL: no memory. */
struct request *request_new(struct service *s, const struct request_header *h,
                            struct bytes payload);
/* A request of this node itself. If it is a part of what somebody asked for, the caller puts that
 * identity into asker. */
struct request *request_new_own(struct service *s, Mq__Op op, shard_id shard, struct bytes payload,
                                uint64_t deadline_ms,
                                void (*done)(struct request *r, const struct response *response),
                                void *arg);
/* Takes b. Once, for a request that has its origin. */
void request_replace_payload(struct request *r, struct block *b);
void request_wait(struct request *r, enum status why);
void request_finish(struct request *r, const struct response *response);
void request_refuse(struct request *r, enum status s, const char *text);
/* Call it when a query is about to read. False: the query is postponed, because its client has
 * enough of them. */
bool request_may_read(struct request *r);
/* The connection that asked is gone. Its requests go on, and their answers are dropped. */
void requests_orphan(struct session *s);

#endif
