/* Snapshots we fetch: a connection of their own to the node that has the state, one request, then
 * frames to the host in bounded memory (a frame the host cannot take now stays here, and nothing
 * more is read). host_options.snapshot_dial, snapshot_hang_up and snapshot_resume. */
#ifndef MQ_NODE_NET_SNAPSHOT_LINK_H
#define MQ_NODE_NET_SNAPSHOT_LINK_H

#include "raft/host.h"

struct links;

/* Errors: UNREACHABLE, NO_MEMORY, or a failure of the socket. */
enum status snapshot_link_dial(struct links *links, struct snapshot_fetch *f);
void snapshot_link_hang_up(struct snapshot_fetch *f);
void snapshot_link_resume(struct snapshot_fetch *f);

#endif
