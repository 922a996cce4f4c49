/* Fetches a snapshot over a connection of its own: one request, then frames for the host. If the
 * host cannot take a frame now, the frame stays here and nothing more is read. These functions are
 * host_options.snapshot_dial, snapshot_hang_up and snapshot_resume. */
#ifndef MQ_NODE_NET_SNAPSHOT_LINK_H
#define MQ_NODE_NET_SNAPSHOT_LINK_H

#include "raft/host.h"

struct links;

/* Errors: UNREACHABLE, NO_MEMORY, or a failure of the socket. */
enum status snapshot_link_dial(struct links *links, struct snapshot_fetch *f);
void snapshot_link_hang_up(struct snapshot_fetch *f);
void snapshot_link_resume(struct snapshot_fetch *f);

#endif
