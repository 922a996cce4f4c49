/* The first frame of each side of a peer connection names the node, its cluster and its life (I2).
 * It is checked against the certificate. A valid certificate of another node or cluster is refused
 * with a log line, and this node goes on. */
#ifndef MQ_NODE_GREETING_H
#define MQ_NODE_GREETING_H

#include "proto/net/connection.h"
#include "raft/host.h"

struct self;

/* The last data nodes that have greeted from the other side of a `clusterctl recover`. */
struct other_clusters {
    struct met {
        char name[NAME_MAX_BYTES + 1];
        uint64_t at_ms; /* monotonic */
    } predecessor, successor;
};

struct greeting {
    node_id node;
    enum channel channel;
    bool blank, acquainted, reads_deltas;
    uint64_t incarnation, nonce;
};

/* Errors: NO_MEMORY, CLOSED or FULL. */
enum status greeting_send(const struct self *self, struct connection *c, node_id to,
                          enum channel channel);
bool greeting_may_bring_layout(const struct self *self, const struct tls_identity *i);
/* Takes a newer layout from the hello, then checks the hello. expected: 0 = any node of the layout.
 * Errors: MALFORMED, VERSION, WRONG_CLUSTER, WRONG_NODE or CLOSED. */
enum status greeting_receive(const struct self *self, struct connection *c, const struct frame *f,
                             node_id expected, struct greeting *out_g, struct error *e);

#endif
