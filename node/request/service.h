/* The native API of this node: it admits requests and holds the lists on which they wait. Requests
 * and bytes are bounded, for a connection and for the node. Over a bound, the service answers
 * OVERLOAD before a request exists. */
#ifndef MQ_NODE_SERVICE_H
#define MQ_NODE_SERVICE_H

#include "node/request/request.h"
#include "node/request/request_advance.h"

enum status service_init(struct service *s); /* NO_MEMORY */
void service_deinit(struct service *s);
/* FRAME_CLIENT_REQUEST of a client or FRAME_FORWARD of a peer. MALFORMED: close the connection.
 * CLOSED or FULL: a refusal could not be sent. */
enum status service_receive(struct service *s, struct session *from, const struct frame *f);
/* Refuses a FRAME_FORWARD with DENIED, whatever it asks. Errors: as above. */
enum status service_deny(struct session *from, const struct frame *f);
/* Deadlines and retries. */
void service_tick(struct service *s, uint64_t now_ms);
/* A shard has a leader now. All that waits for one goes on at once. */
void service_leader_known(struct service *s, shard_id shard);

#endif
