/* The frames of another node: first its hello, then Raft frames for the host, views, forwards,
 * hints, statuses and leases of feeds, and pings. */
#include "node/node.h"

#include "base/clock.h"
#include "base/log_line.h"
#include "node/net/greeting.h"
#include "node/request/feed_relay.h"
#include "node/request/hint.h"
#include "node/request/request.h"
#include "proto/peer.pb-c.h"

#define SILENCE_MS_MAX 10000u /* a link pings at least four times in PONG_MS_MAX */

static enum status on_hello(struct session *s, const struct frame *f)
{
    struct node *n = s->arg;
    struct greeting g;
    struct error e = {0};
    enum status st = greeting_receive(s->self, &s->connection, f, 0, &g, &e);
    if (st != OK) {
        log_warn("event=peer.refused message=MQ-PEER-REFUSED certificate=%s address=%s text=\"%s\"",
                 s->identity.name, s->connection.address, e.text);
        if ((st != STATUS_WRONG_NODE && st != STATUS_WRONG_CLUSTER) ||
            s->identity.kind != TLS_NODE) {
            connection_close(&s->connection, st, "%s", e.text);
            return st;
        }
        /* Our hello tells a node that it was removed, or that its cluster was replaced. */
        (void)greeting_send(s->self, &s->connection, 0, CHANNEL_CONTROL);
        s->denied = true;
        connection_finish(&s->connection, st, "it is no member");
        return OK;
    }
    s->peer = g.node;
    s->incarnation = g.incarnation;
    s->channel = g.channel;
    listener_replace_peer(s->listener, s);
    s->greeted = true;
    connection_set_established(&s->connection, SILENCE_MS_MAX);
    st = greeting_send(s->self, &s->connection, g.node, g.channel);
    link_greeted(links_find(&n->links, g.node), &g);
    return st;
}

/* The ping goes back, with the time of our clock. */
static enum status on_ping(struct session *s, const struct frame *f)
{
    uint8_t packed[64];
    Mq__Ping *p = mq__ping__unpack(NULL, f->header.size, f->header.data);
    if (p == NULL) {
        return STATUS_MALFORMED;
    }
    p->wall_us = clock_wall_ms(&clock_system) * 1000;
    struct bytes header = {packed, 0};
    if (mq__ping__get_packed_size(p) <= sizeof(packed)) { /* unknown fields may be any size */
        header.size = mq__ping__pack(p, packed);
        (void)connection_send_frame(&s->connection, FRAME_PONG, header, (struct bytes){NULL, 0});
    }
    mq__ping__free_unpacked(p, NULL);
    return OK;
}

static enum status on_view(struct node *n, node_id from, struct bytes payload)
{
    enum status st = view_receive(&n->views, from, payload);
    if (st == OK && view_last(&n->views, from)->n_shards > 0) {
        bootstrap_saw_bootstrapped(&n->bootstrap, from);
    }
    if (st == OK && view_last(&n->views, from)->layout < n->layout.message->version) {
        link_send_layout(links_find(&n->links, from));
    }
    return st;
}

/* A witness votes and reports its state. Anything else it could say in the name of another, so this
 * node refuses it as it refuses a stranger. */
static bool is_witness(const struct session *s)
{
    const struct layout_node *peer = layout_find_node(s->self->layout, s->peer);
    return peer == NULL || peer->role == ROLE_WITNESS;
}

enum status peer_session_frame(struct session *s, const struct frame *f)
{
    struct node *n = s->arg;
    if (!s->greeted) {
        return s->denied ? OK : on_hello(s, f);
    }
    struct frame whole;
    if (f->kind == FRAME_DELTA) {
        enum status st = delta_decode(&s->deltas, f, &whole);
        if (st != OK) {
            return st;
        }
        f = &whole;
    }
    link_heard(links_find(&n->links, s->peer));
    if (is_witness(s) && f->kind == FRAME_FORWARD) {
        return service_deny(s, f);
    }
    if (f->kind == FRAME_LAYOUT
            ? !greeting_may_bring_layout(s->self, &s->identity)
            : is_witness(s) && (f->kind == FRAME_FEED || f->kind == FRAME_HINT)) {
        return OK;
    }
    switch ((int)f->kind) {
        case FRAME_RAFT:
        case FRAME_MARKS:
        case FRAME_READ_ROUND:
        case FRAME_READ_ACK:
        case FRAME_READ_INDEX:
        case FRAME_READ_INDEX_ACK:
            /* A frame for a shard that does not run here yet is no reason to hang up. */
            (void)host_receive(n->self.host, s->peer, f);
            return OK;
        case FRAME_PING:
            return on_ping(s, f);
        case FRAME_PEER_VIEW:
            return on_view(n, s->peer, f->payload);
        case FRAME_LAYOUT:
            return layout_watch_receive(&n->layout_watch, f->payload);
        case FRAME_FORWARD:
            return service_receive(&n->service, s, f);
        case FRAME_FEED:
            return feed_relay_forwarded(&n->service, f->payload);
        case FRAME_GRANT:
            return grants_receive(&n->admin.arbiter.grants, s->peer, f);
        case FRAME_HINT:
            return hint_receive(&n->service, f);
        default:
            return STATUS_MALFORMED;
    }
}

void peer_session_closed(struct session *s, const char *text)
{
    if (s->greeted) {
        log_debug("event=peer.session_closed peer=%u text=\"%s\"", s->peer, text);
    }
    deltas_deinit(&s->deltas);
    requests_orphan(s);
}
