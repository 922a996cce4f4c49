/* A connection that another program made to this node. ALPN says which kind it is; the unix socket
 * carries clients only. A handle, freed when closed.
 *   peer     another node's frames: Raft, views, forwards, hints     node/peer_session.c
 *   client   the native API                                          node/request/client_session.c
 *   snapshot asks for a snapshot of a shard's state                  node/net/snapshot_session.c
 * node.c gives the listener a row for each kind (struct session_ops). */
#ifndef MQ_NODE_SESSION_H
#define MQ_NODE_SESSION_H

#include "proto/delta.h"
#include "proto/net/connection.h"
#include "proto/net/slots.h"
#include "raft/host.h"

/* A client whose commands cost more is not read until some are answered; in rows,
 * storage/cost.h. */
#define CLIENT_COST_MAX (1u << 20)
/* A client that has so much unsent gets no further answer made, and is not read. */
#define CLIENT_UNSENT_BYTES_MAX (1u << 20)
/* More queries of a client wait until it has taken the answers to these. */
#define CLIENT_QUERIES_MAX 16u

struct listener;
struct self;
struct session;

enum session_kind {
    SESSION_PENDING = 0,
    SESSION_PEER,
    SESSION_CLIENT,
    SESSION_SNAPSHOT,
    SESSION_KINDS
};

/* A function may be NULL. */
struct session_ops {
    /* The other side has shown who it is. NULL: the session gets a slot of its kind. Otherwise
     * the reason why it may not, which the session has been told. */
    const char *(*ready)(struct session *s);
    enum status (*frame)(struct session *s, const struct frame *f);
    void (*drained)(struct session *s);
    void (*closed)(struct session *s, const char *text);
    void *arg; /* session->arg */
};

struct session {
    struct connection connection;
    struct self *self;
    struct listener *listener;
    void *arg; /* of its kind: the noun that takes its frames */
    enum session_kind kind;
    struct list link; /* listener->sessions */
    struct slot slot; /* listener->slots[kind] */
    uint64_t number;  /* in this life of the node */
    struct tls_identity identity;
    bool local; /* unix socket */
    bool greeted;
    /* peer */
    node_id peer;
    uint64_t incarnation; /* its */
    enum channel channel;
    struct deltas deltas;
    /* client, and forwards of a peer */
    struct list requests; /* struct request, origin_link */
    uint32_t requests_n;
    uint64_t request_bytes;
    uint64_t request_cost; /* of commands (storage/cost.h) */
    bool subscribed;
    uint32_t queries_n;            /* that read now, at most CLIENT_QUERIES_MAX */
    bool postponed;                /* some of its requests are REQUEST_POSTPONED */
    char feed[NAME_MAX_BYTES + 1]; /* of a subscriber: the host it says it is */
    struct list subscriber_link;
    /* snapshot */
    struct snapshot_source *source;
    bool sending;
    bool copied; /* some of the state has left */
    bool denied; /* has been told so; a client: what it must hear has been sent */
};

#endif
