/* The source's side of a snapshot: one request, then frames of the host one at a time, each after
 * the one before has left. */
#ifndef MQ_NODE_NET_SNAPSHOT_SESSION_H
#define MQ_NODE_NET_SNAPSHOT_SESSION_H

#include "node/net/listener.h"

/* struct session_ops of SESSION_SNAPSHOT. A frame fails with MALFORMED or WRONG_NODE. */
const char *snapshot_session_ready(struct session *s);
enum status snapshot_session_frame(struct session *s, const struct frame *f);
void snapshot_session_drained(struct session *s);
void snapshot_session_closed(struct session *s, const char *text);

/* The session of a source that the host has, for host_options.snapshot_send and snapshot_end. NULL:
 * it is closed. */
struct session *snapshot_session_find(const struct listener *l, struct snapshot_source *c);
/* True: with this frame the state begins to leave this node. */
bool snapshot_session_send(struct session *s, struct block *frame);

#endif
