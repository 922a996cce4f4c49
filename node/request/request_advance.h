/* The steps of a request to its answer. Each step either takes the request on, or lets it wait or
 * end (request.h). */
#ifndef MQ_NODE_REQUEST_ADVANCE_H
#define MQ_NODE_REQUEST_ADVANCE_H

#include "node/request/request.h"

/* Goes on towards the end, from any stage that waits for nothing. */
void request_advance(struct request *r);
/* Submits a command of this node itself. false: no memory, and done() does not come. */
bool request_submit(struct service *s, shard_id shard, const Mq__Command *c,
                    void (*done)(struct request *r, const struct response *response), void *arg);
/* The client has taken its answers. As many of its postponed queries go on as fit. */
void requests_resume(struct session *s);

/* ---- for the files of the steps ---- */

/* request_route.c: finds the shard of the request's user, then goes on. */
void request_route(struct request *r);
/* request_query.c: reads here, or forwards to a node that can. */
void request_query(struct request *r);
/* request_level.c: the command needs a later feature level than this node has read. */
void request_confirm_level(struct request *r);
/* request_newcomer.c: is a mail host about to report the user, who has no shard? Then the user gets
 * one, and the request goes on. */
bool request_is_newcomer(const struct request *r);
void request_newcomer(struct request *r);
/* Turns a failure of shard_read() into a reason to wait. A shard without state says NOT_FOUND,
 * which a client would take for an answer: that becomes BUSY. NOT_LEADER becomes NO_LEADER. */
enum status request_wait_status(enum status of_read);

#endif
