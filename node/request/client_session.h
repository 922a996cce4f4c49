/* A connection of the native API: first hello, then requests. Answers go out as they come.
 *
 * The node stops reading a client that does not read its answers, and makes no more answers for it.
 * It also stops reading a client whose commands cost more than its allowance, until some are
 * answered. */
#ifndef MQ_NODE_CLIENT_SESSION_H
#define MQ_NODE_CLIENT_SESSION_H

#include "node/net/session.h"

/* struct session_ops of SESSION_CLIENT; arg is the struct service. BUSY: give the frame again when
 * the session has drained. Other errors: as service_receive(), such as MALFORMED. */
enum status client_session_frame(struct session *s, const struct frame *f);
void client_session_drained(struct session *s);
void client_session_closed(struct session *s, const char *text);

#endif
