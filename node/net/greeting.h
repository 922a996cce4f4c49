/* The first frame of each side of a peer connection: who, of which cluster, in which life (I2).
 * Checked against the certificate: a valid certificate of another node or cluster is refused here,
 * with a log line, and stops nothing. */
#ifndef MQ_NODE_GREETING_H
#define MQ_NODE_GREETING_H

#include "proto/net/connection.h"
#include "raft/host.h"

struct self;

struct greeting {
    node_id node;
    enum channel channel;
    bool blank, acquainted, reads_deltas;
    uint64_t incarnation, nonce, previous_nonce;
};

/* Errors: NO_MEMORY, CLOSED or FULL. */
enum status greeting_send(const struct self *self, struct connection *c, node_id to,
                          enum channel channel);
/* expected: 0 = any node of the layout. e says why it is refused. Errors: MALFORMED, VERSION,
 * WRONG_CLUSTER or WRONG_NODE. */
enum status greeting_receive(const struct self *self, struct connection *c, const struct frame *f,
                             node_id expected, struct greeting *out_g, struct error *e);

#endif
