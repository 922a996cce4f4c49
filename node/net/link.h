/* Our connections to the other nodes: two to each (control, bulk), dialled by us, for what we send;
 * answers to forwards and pongs come back on them. The other node sends its own frames over its own
 * links (node/peer_session.c).
 *
 * A channel goes idle -> resolving -> connecting -> greeting -> up -> idle. The pause between two
 * dials grows from 50 ms to 1 s. A connection that held for a second is dialled again at once, and
 * one without a pong for PONG_MS_MAX is closed. Each address of the name is tried before the next
 * pause. If the resolver is silent for DIAL_MS_MAX, its last addresses are used. The link calls
 * host_peer_up() when both channels are up, and host_peer_down() when one ends.
 *
 * It calls host_peer_lost() when the other process has ended or is silent (raft/rules/loss.h). If
 * it has ended, gone() closes its own connections to us, too: a late frame would bring a dead
 * leader back. */
#ifndef MQ_NODE_LINK_H
#define MQ_NODE_LINK_H

#include "proto/delta.h"
#include "proto/net/connection.h"
#include "node/data/layout.h"
#include "proto/net/lookup.h"
#include "raft/host.h"
#include "raft/rules/loss.h"
#include "raft/rules/observation.h"

struct greeting;
struct links;
struct self;

#define CONTROL_WINDOW_BYTES (1024u * 1024u)
#define BULK_WINDOW_BYTES    (16u * 1024u * 1024u)
#define PONG_MS_MAX          3000u
#define DIAL_MS_MAX          3000u

enum link_state {
    LINK_IDLE = 0,
    LINK_RESOLVING, /* no connection yet, as in LINK_IDLE */
    LINK_CONNECTING,
    LINK_GREETING,
    LINK_UP
};

struct link_channel {
    struct connection connection;
    struct link *link;
    enum channel channel;
    enum link_state state;
    unsigned probes; /* left, since it went down */
    unsigned tried;  /* addresses, since dialled_ms */
    uint64_t dialled_ms, retry_ms, backoff_ms, up_ms, pong_ms, ping_sent_ms;
    uint64_t waited_ms; /* since pong_ms, without the time in which this node stood still */
    uint64_t until_ms;  /* this address may take */
    enum status why;    /* the most telling failure of the addresses that were tried */
    char text[CONNECTION_TEXT_MAX];
    bool reads_deltas;    /* the other node said so in its hello */
    struct deltas deltas; /* of this connection */
};

/* What happens on links, for the nouns that send over them. node.c fills it in. */
struct link_ops {
    void (*up)(void *arg, node_id to); /* both channels are */
    /* The other node will answer no request that went over this channel. */
    void (*down)(void *arg, node_id to, enum channel channel);
    /* On a connection of either side. */
    void (*greeted)(void *arg, const struct greeting *g);
    /* FRAME_FORWARD_RESPONSE. Not OK: the channel is closed. */
    enum status (*answered)(void *arg, node_id from, const struct frame *f);
    /* The process of that node has ended. Close its connections, except those of the life with this
     * incarnation; 0: close all. */
    void (*gone)(void *arg, node_id to, uint64_t but_incarnation);
};

#define BREAKS_KEPT 8

struct link {
    struct self *self;
    struct links *links;
    struct layout_node to;
    bool removed;         /* from the cluster; the link waits for the next node with its number */
    struct lookup lookup; /* of its name, for both channels */
    struct link_channel channels[CHANNEL_COUNT];
    bool up;       /* both are */
    bool reported; /* down or refused has been logged */
    uint64_t rtt_us, incarnation;
    struct lives lives;
    uint64_t twice_ms;   /* when people were told that it runs twice */
    bool ended, refused; /* struct loss_view, as are heard_ms and asked_ms */
    uint64_t heard_ms, asked_ms;
    enum loss_verdict told; /* to the host, of its present life */
    enum link_answer answer;
    int64_t clock_offset_us;         /* the other's wall clock minus ours */
    uint64_t clock_error_us;         /* half a round trip; 0: not known */
    uint64_t issued_ms;              /* of the last certificate that it has shown; 0: none yet */
    uint64_t held_incarnation;       /* of the other when the control channel was last made */
    uint64_t breaks_ms[BREAKS_KEPT]; /* when it came back to the same life of the other, a ring */
    uint32_t breaks_next;
    char text[160]; /* why it is down */
};

struct links {
    struct self *self;
    const struct link_ops *ops;
    void *arg;
    struct link *by_node[NODES_MAX + 1];
    uint64_t ticked_ms;
    bool stopped;
};

/* Both make the links agree with self->layout, and fail with NO_MEMORY. */
enum status links_init(struct links *l, struct self *self, const struct link_ops *ops, void *arg);
enum status links_follow(struct links *l);
void links_deinit(struct links *l);
void links_tick(struct links *l, uint64_t now_ms);
/* Closes all; nothing is dialled again. */
void links_stop(struct links *l);
struct link *links_find(struct links *l, node_id node);
/* A frame of the other node came on a connection of its own. NULL is ignored. */
void link_heard(struct link *l);
/* The other node greeted, on its own connection or on ours. */
void link_greeted(struct link *l, const struct greeting *g);
/* When its last pong came; 0 = never. */
uint64_t link_pong_ms(const struct link *l);
/* How often the link was lost lately and came back while the other process went on. */
unsigned link_breaks(const struct link *l, uint64_t now_ms);
/* CLOSED, FULL. link_send_block() sends views and Raft messages without entries as deltas
 * (proto/delta.h), and takes its own reference to such a frame. */
enum status link_send_block(struct link *l, enum channel channel, struct block *frame);
enum status link_send_frame(struct link *l, enum channel channel, enum frame_kind kind,
                            struct bytes header, struct bytes payload);
/* Sends our layout, unless it is only that of a bootstrap or join file. NULL is ignored. */
void link_send_layout(struct link *l);

#endif
