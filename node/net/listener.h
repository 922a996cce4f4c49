/* Accepts connections on the TCP port and the unix socket. Each kind of connection has its own
 * slots (proto/net/slots.h): handshakes are counted by address, clients and peers by certificate.
 * Where slots run out, whoever holds the most gives one back. So a flood of strangers keeps out
 * neither peers nor clients, and clients keep out neither peers nor administrators. */
#ifndef MQ_NODE_LISTENER_H
#define MQ_NODE_LISTENER_H

#include "base/error.h"
#include "base/identity.h"
#include "proto/net/acceptor.h"
#include "node/net/descriptors.h"
#include "proto/net/refused_lines.h"
#include "node/net/session.h"
#include "raft/rules/observation.h"

#define KNOWN_MAX  1024u
#define CROWDED_MS 60000u /* status tells of a crowd for so long after its last connection */

/* Connections that were ended for want of room. */
struct turned_away {
    uint64_t n, first_ms, last_ms;
    char last[64]; /* an address, or the name in a certificate */
};

struct self;

struct listener {
    struct self *self;
    struct descriptors_allowance descriptors;
    struct session_ops kinds[SESSION_KINDS]; /* that of SESSION_PENDING is not used */
    struct acceptor tcp, pipe;
    bool stopped;
    struct list sessions; /* struct session, in order of arrival */
    struct turned_away turned_away[CROWDS];
    uint64_t known[KNOWN_MAX]; /* addresses that have shown a good certificate, by their hash */
    struct slots slots[SESSION_KINDS];
    uint64_t sessions_total, refused_total;
    struct refused_lines refused_lines;
};

/* kinds: copied. Errors: those of the sockets, such as INVALID, PERMISSION or IO. */
enum status listener_open(struct listener *l, struct self *self,
                          const struct descriptors_allowance *descriptors,
                          const struct session_ops kinds[SESSION_KINDS], struct error *e);
/* Closes the connections of this peer, so that nothing more of them is read. Those of the life with
 * this incarnation stay; 0: none stays. */
void listener_drop_peer(struct listener *l, node_id peer, uint64_t but_incarnation);
/* A node has one link a channel. When it connects anew, its older connection is closed. */
void listener_replace_peer(struct listener *l, const struct session *fresh);
/* Ends a connection for want of room, which `status` then tells. */
void listener_turn_away(struct listener *l, struct session *gone, enum crowd crowd);
/* What the clients of one certificate have under way together. */
struct under_way {
    uint64_t requests, bytes; /* bytes: of requests, and of answers that are not taken */
};
struct under_way listener_under_way(const struct listener *l, const struct session *s);
/* Limits the memory of unread answers and unfinished requests. Above bytes_max, the identity that
 * has the most loses connections. Returns the bytes that are left. */
uint64_t listener_limit_held(struct listener *l, uint64_t bytes_max);
/* Stops accepting and closes every session. */
void listener_stop(struct listener *l);

#endif
