/* Requests that another node must answer. A request is sent once over the link to that node. The
 * answer comes on the same connection; if the connection closes first, the request is given up. */
#ifndef MQ_NODE_FORWARD_H
#define MQ_NODE_FORWARD_H

#include "node/request/request.h"

/* The request waits on service->forwarded afterwards. CLOSED, FULL: nothing was sent. */
enum status forward_send(struct request *r, node_id to);
/* Sends the request to a node that can answer it (0: none is known). If that fails, the request
 * waits for a leader. A witness refuses it. */
void forward_or_wait(struct request *r, node_id to);
/* Refuses a request because this node is a witness: no other node lets a witness ask in the name of
 * a client. The client goes on to the next node. */
void forward_refuse(struct request *r);
/* FRAME_FORWARD_RESPONSE. MALFORMED: close the connection. */
enum status forward_answered(struct service *s, node_id from, const struct frame *f);
/* This channel is closed. A command that was sent over it has an unknown outcome; a query is tried
 * again. */
void forward_link_closed(struct service *s, node_id to, enum channel channel);
/* The request's deadline has passed. */
void forward_expired(struct request *r);

#endif
