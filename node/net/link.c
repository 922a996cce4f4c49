#include "node/net/link.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/log_line.h"
#include "node/config.h"
#include "proto/net/loop.h"
#include "node/net/greeting.h"
#include "node/self.h"
#include "proto/peer.pb-c.h"
#include "raft/message.h"

#define BACKOFF_MS_MIN 50u
#define BACKOFF_MS_MAX 1000u
#define BULK_PING_MS   200u
#define PROBES_MAX     4u /* immediate dials: a process that ends may still accept */
#define PAUSE_MS \
    (4 * LOOP_TICK_MS) /* after a longer gap between two ticks, this node stood still */
#define NOTSENT_LOWAT_BYTES (128 * 1024)
#define BREAKS_SPAN_MS      300000u
#define TWICE_MS            60000u              /* between two MQ-PEER-TWICE lines */
#define WALL_US_MAX         (UINT64_C(1) << 60) /* a larger time is nonsense */

static const char *const alpns[] = {ALPN_PEER, NULL};
static const char *const channel_names[] = {"control", "bulk"};

static struct link_channel *channel_of(struct connection *c)
{
    return container_of(c, struct link_channel, connection);
}

static void update_up(struct link *l)
{
    bool up = l->channels[0].state == LINK_UP && l->channels[1].state == LINK_UP;
    if (up == l->up) {
        return;
    }
    l->up = up;
    if (l->self->host == NULL) {
        return;
    }
    if (up) {
        host_peer_up(l->self->host, l->to.node);
        l->links->ops->up(l->links->arg, l->to.node);
    } else {
        host_peer_down(l->self->host, l->to.node);
    }
}

/* ---- is its process still there ---- */

static uint64_t slowest_us(const struct links *all, const struct link *but)
{
    uint64_t us = 0;
    for (uint32_t i = 1; i <= NODES_MAX; i++) {
        const struct link *l = all->by_node[i];
        if (l != NULL && l != but && l->up && l->rtt_us > us) {
            us = l->rtt_us;
        }
    }
    return us;
}

static uint64_t silence_ms(const struct link *l)
{
    return loss_silence_ms(l->self->config->election_timeout_ms, l->rtt_us);
}

static void judge(struct link *l, bool other_life)
{
    struct links *all = l->links;
    struct loss_view v = {.connected = l->channels[CHANNEL_CONTROL].state == LINK_UP,
                          .ended = l->ended,
                          .refused = l->refused,
                          .other_life = other_life,
                          .heard_ms = l->heard_ms,
                          .asked_ms = l->asked_ms,
                          .silence_ms = silence_ms(l)};
    struct loss_decision d = loss_decide(&v, l->self->loop->now_ms);
    if (d.verdict <= l->told || l->self->host == NULL || all->stopped) {
        return;
    }
    l->told = d.verdict;
    log_info("event=peer.lost peer=%s text=\"%s\"", l->to.name, d.reason);
    if (d.verdict == LOSS_GONE) {
        all->ops->gone(all->arg, l->to.node, other_life ? l->incarnation : 0);
    }
    host_peer_lost(l->self->host, l->to.node, slowest_us(all, l));
}

void link_heard(struct link *l)
{
    if (l != NULL) {
        l->heard_ms = l->self->loop->now_ms;
        l->told = l->told == LOSS_SILENT ? LOSS_NONE : l->told;
    }
}

void link_greeted(struct link *l, const struct greeting *g)
{
    l->links->ops->greeted(l->links->arg, g);
    uint64_t now_ms = l->self->loop->now_ms;
    enum life life = lives_greeted(&l->lives, g->nonce, now_ms);
    if (life == LIFE_TWICE && (l->twice_ms == 0 || now_ms >= l->twice_ms + TWICE_MS)) {
        l->twice_ms = now_ms;
        log_error("event=peer.twice message=MQ-PEER-TWICE peer=%s incarnation=%llu other=%llu",
                  l->to.name, (unsigned long long)g->incarnation,
                  (unsigned long long)l->incarnation);
    }
    if (life == LIFE_LATE) {
        return;
    }
    l->incarnation = g->incarnation;
    if (life == LIFE_NEW) {
        judge(l, true);
    }
    if (life != LIFE_SAME) { /* it takes no part until it has heard us (shard_awaits_marks) */
        l->channels[CHANNEL_CONTROL].retry_ms = l->channels[CHANNEL_BULK].retry_ms = 0;
    }
    l->ended = l->refused = false;
    l->told = LOSS_NONE;
    l->asked_ms = 0;
    link_heard(l);
}

/* ---- callbacks of a connection, in the order in which they come ---- */

static void dial(struct link_channel *ch);
static bool dial_next(struct link_channel *ch);

static void on_ready(struct connection *c)
{
    struct link_channel *ch = channel_of(c);
    if (strcmp(tls_peer(c->tls)->name, ch->link->to.name) != 0) {
        connection_close(c, STATUS_WRONG_NODE, "its certificate says %s", tls_peer(c->tls)->name);
        return;
    }
    ch->state = LINK_GREETING;
    if (greeting_send(ch->link->self, c, ch->link->to.node, ch->channel) != OK) {
        connection_close(c, STATUS_NO_MEMORY, "out of memory");
    }
}

static enum status on_hello(struct link_channel *ch, const struct frame *f)
{
    struct link *l = ch->link;
    struct greeting g;
    struct error e = {0};
    enum status s = greeting_receive(l->self, &ch->connection, f, l->to.node, &g, &e);
    if (s != OK) {
        connection_close(&ch->connection, s, "%s", e.text);
        return s;
    }
    connection_set_established(&ch->connection, 0);
    ch->state = LINK_UP;
    l->issued_ms = tls_peer(ch->connection.tls)->issued_ms;
    ch->reads_deltas = g.reads_deltas;
    ch->backoff_ms = BACKOFF_MS_MIN;
    ch->pong_ms = ch->up_ms = clock_monotonic_ms(&clock_system);
    ch->ping_sent_ms = ch->waited_ms = 0;
    lookup_answered(&l->lookup, &ch->connection.tcp);
    if (ch->channel == CHANNEL_CONTROL) { /* the other channel may have been greeted first */
        if (l->held_incarnation == g.incarnation) {
            l->breaks_ms[l->breaks_next++ % BREAKS_KEPT] = ch->pong_ms;
        }
        l->held_incarnation = g.incarnation;
    }
    link_greeted(l, &g);
    l->answer = ANSWER_GOOD;
    l->text[0] = '\0';
    l->reported = false;
    log_info("event=peer.connected peer=%s channel=%s incarnation=%llu blank=%d took_ms=%llu",
             l->to.name, channel_names[ch->channel], (unsigned long long)g.incarnation, g.blank,
             (unsigned long long)(ch->pong_ms - ch->dialled_ms));
    update_up(l);
    return OK;
}

/* The other node read its clock between our ping and now. Its clock has milliseconds. */
static void measure_clock(struct link *l, uint64_t wall_us, uint64_t took_us)
{
    uint64_t ours_us = clock_wall_ms(&clock_system) * 1000;
    if (wall_us != 0 && wall_us < WALL_US_MAX && took_us < WALL_US_MAX) {
        l->clock_offset_us = (int64_t)(wall_us + took_us / 2) - (int64_t)ours_us;
        l->clock_error_us = took_us / 2 + 1000;
        if (l->self->host != NULL) {
            host_peer_clock(l->self->host, l->to.node, (wall_us + took_us / 2) / 1000,
                            l->clock_error_us / 1000);
        }
    }
}

static enum status on_pong(struct link_channel *ch, const struct frame *f)
{
    Mq__Ping *p = mq__ping__unpack(NULL, f->header.size, f->header.data);
    if (p == NULL) {
        return STATUS_MALFORMED;
    }
    uint64_t now_us = clock_monotonic_us();
    if (ch->channel == CHANNEL_CONTROL && p->sent_us <= now_us) {
        uint64_t us = now_us - p->sent_us;
        ch->link->rtt_us = ch->link->rtt_us == 0 ? us : (ch->link->rtt_us * 7 + us) / 8;
        ch->link->asked_ms = 0;
        measure_clock(ch->link, p->wall_us, us);
    }
    link_heard(ch->link);
    ch->pong_ms = clock_monotonic_ms(&clock_system);
    ch->waited_ms = 0;
    mq__ping__free_unpacked(p, NULL);
    return OK;
}

static enum status on_frame(struct connection *c, const struct frame *f)
{
    struct link_channel *ch = channel_of(c);
    if (ch->state == LINK_GREETING) {
        return on_hello(ch, f);
    }
    switch ((int)f->kind) {
        case FRAME_PONG:
            return on_pong(ch, f);
        case FRAME_FORWARD_RESPONSE:
            return ch->link->links->ops->answered(ch->link->links->arg, ch->link->to.node, f);
        default:
            return STATUS_MALFORMED;
    }
}

/* What the end of a connection says of the other side. */
static enum link_answer answer_of_end(const struct link_channel *ch, enum status why)
{
    if (ch->state == LINK_RESOLVING) {
        return ANSWER_TIMEOUT;
    }
    if (why != STATUS_TIMEOUT) {
        return ANSWER_REFUSED;
    }
    return ch->connection.stage != CONNECTION_NEW ? ANSWER_NONE : ANSWER_TIMEOUT;
}

/* The channel has no connection any more, or got none. */
static void ended(struct link_channel *ch, enum status why, const char *text)
{
    struct link *l = ch->link;
    bool was_up = ch->state == LINK_UP;
    l->answer = answer_of_end(ch, why);
    ch->state = LINK_IDLE;
    ch->retry_ms = l->self->loop->now_ms + ch->backoff_ms;
    ch->backoff_ms = backoff_ms(ch->backoff_ms, 1, BACKOFF_MS_MAX);
    snprintf(l->text, sizeof(l->text), "%s", text);
    if (was_up) {
        log_info("event=peer.disconnected peer=%s channel=%s text=\"%s\"", l->to.name,
                 channel_names[ch->channel], text);
        l->links->ops->down(l->links->arg, l->to.node, ch->channel);
    } else if (!l->reported) {
        l->reported = true;
        bool refused = why == STATUS_WRONG_CLUSTER || why == STATUS_WRONG_NODE ||
                       why == STATUS_VERSION || why == STATUS_TLS;
        log_line(refused ? LOG_LEVEL_WARN : LOG_LEVEL_INFO,
                 "event=peer.unreachable peer=%s address=%s message=%s text=\"%s\"", l->to.name,
                 l->to.address, refused ? "MQ-PEER-REFUSED" : "none", text);
    }
    update_up(l);
    if (was_up && !l->links->stopped) {
        l->ended = true;
        l->refused = false;
        ch->probes = l->self->loop->now_ms - ch->up_ms >= BACKOFF_MS_MAX ? PROBES_MAX : 0;
    }
}

/* What an address says about the node: nothing, that no process listens, or that something else
 * does. */
static int weight(enum status why)
{
    return why == STATUS_TIMEOUT ? 0 : why == STATUS_UNREACHABLE || why == STATUS_CLOSED ? 1 : 2;
}

static void remember(struct link_channel *ch, enum status why, const char *text)
{
    if (ch->tried == 1 || weight(why) > weight(ch->why)) {
        ch->why = why;
        snprintf(ch->text, sizeof(ch->text), "%s", text);
    }
}

static void on_closed(struct connection *c, enum status why, const char *text)
{
    struct link_channel *ch = channel_of(c);
    struct link *l = ch->link;
    deltas_deinit(&ch->deltas);
    if (ch->state == LINK_UP || l->links->stopped) {
        ended(ch, why, text);
    } else {
        /* The first address is the one where its process listened. The others prove nothing. */
        if (c->stage == CONNECTION_NEW && ch->tried == 1) {
            l->refused = why == STATUS_UNREACHABLE;
            judge(l, false);
        }
        remember(ch, why, text);
        if (dial_next(ch)) {
            return;
        }
        ended(ch, ch->why, ch->text);
    }
    if (!l->links->stopped && !l->removed && l->ended && !l->refused &&
        ch->probes > 0) { /* does a process still listen? */
        ch->probes--;
        dial(ch);
    }
}

static const struct connection_ops channel_ops = {
    .ready = on_ready, .frame = on_frame, .closed = on_closed};

/* ---- dialling ---- */

static void dial_address(struct link_channel *ch, const struct sockaddr *address)
{
    struct loop *loop = ch->link->self->loop;
    int low = NOTSENT_LOWAT_BYTES;
    uv_os_fd_t fd;
    size_t window = ch->channel == CHANNEL_BULK ? BULK_WINDOW_BYTES : CONTROL_WINDOW_BYTES;
    if (connection_init_tcp(&ch->connection, loop, &channel_ops, window) != OK) {
        ended(ch, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    snprintf(ch->connection.address, sizeof(ch->connection.address), "%.63s", ch->link->to.address);
    ch->state = LINK_CONNECTING;
    connection_dial(&ch->connection, address, ch->link->self->tls, alpns);
    if (ch->channel == CHANNEL_BULK && uv_fileno(&ch->connection.handle, &fd) == 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &low, sizeof(low));
    }
}

/* false: each address has been tried. */
static bool dial_next(struct link_channel *ch)
{
    uint64_t wait_ms;
    const struct sockaddr *address =
        addresses_next(&ch->link->lookup.addresses, ch->tried, DIAL_MS_MAX, &wait_ms);
    if (address != NULL) {
        ch->tried++;
        ch->until_ms = ch->link->self->loop->now_ms + wait_ms;
        dial_address(ch, address);
    }
    return address != NULL;
}

/* With a problem there are no fresh addresses, and the last ones have to do. */
static void resolved(struct link_channel *ch, const char *problem)
{
    char text[sizeof(ch->link->text)];
    if (!dial_next(ch)) {
        snprintf(text, sizeof(text), "name not found: %s",
                 problem != NULL ? problem : "it has no address");
        ended(ch, STATUS_UNREACHABLE, text);
    }
}

static void on_found(struct lookup *lookup, const char *problem)
{
    struct link *l = container_of(lookup, struct link, lookup);
    for (int c = 0; c < CHANNEL_COUNT; c++) {
        if (l->channels[c].state == LINK_RESOLVING) {
            resolved(&l->channels[c], problem);
        }
    }
}

static void dial(struct link_channel *ch)
{
    struct link *l = ch->link;
    ch->state = LINK_RESOLVING;
    ch->dialled_ms = l->self->loop->now_ms;
    ch->tried = 0;
    enum status s = lookup_start(&l->lookup, &l->self->loop->uv);
    if (s != STATUS_BUSY) {
        resolved(ch, status_text(s));
    }
}

/* ---- life ---- */

static void hang_up(struct link *link, const char *why)
{
    for (int c = 0; c < CHANNEL_COUNT; c++) {
        struct link_channel *ch = &link->channels[c];
        if (ch->state == LINK_RESOLVING) {
            ch->state = LINK_IDLE;
        } else if (ch->state == LINK_UP && link->removed &&
                   !link->links->stopped) { /* the layout is on its way there */
            connection_finish(&ch->connection, STATUS_CLOSED, why);
        } else if (ch->state != LINK_IDLE) {
            connection_close(&ch->connection, STATUS_CLOSED, "%s", why);
        }
    }
    lookup_forget(&link->lookup);
}

static struct link *link_new(struct links *l)
{
    struct link *link = calloc(1, sizeof(*link));
    if (link == NULL) {
        return NULL;
    }
    link->self = l->self;
    link->links = l;
    link->removed = true;
    for (int c = 0; c < CHANNEL_COUNT; c++) {
        link->channels[c].link = link;
        link->channels[c].channel = (enum channel)c;
        link->channels[c].backoff_ms = BACKOFF_MS_MIN;
    }
    return link;
}

/* to NULL: the node is no member any more. */
static void redirect(struct link *link, const struct layout_node *to)
{
    bool moves = !link->removed && to != NULL && strcmp(link->to.address, to->address) != 0;
    bool same = !link->removed && to != NULL && link->to.issued_ms == to->issued_ms;
    if (same && !moves) {
        return;
    }
    link->removed = to == NULL;
    hang_up(link, "the node was removed, replaced or moved");
    if (to != NULL) {
        link->to = *to;
        link->held_incarnation = 0;
        (void)lookup_init(&link->lookup, link->to.address, on_found); /* layout.c checked it */
    }
}

enum status links_follow(struct links *l)
{
    for (node_id node = 1; node <= NODES_MAX; node++) {
        const struct layout_node *to = layout_find_node(l->self->layout, node);
        if (to != NULL && to != l->self->me && l->by_node[node] == NULL &&
            (l->by_node[node] = link_new(l)) == NULL) {
            return STATUS_NO_MEMORY;
        }
        if (l->by_node[node] != NULL) {
            redirect(l->by_node[node], to);
        }
    }
    return OK;
}

enum status links_init(struct links *l, struct self *self, const struct link_ops *ops, void *arg)
{
    *l = (struct links){.self = self, .ops = ops, .arg = arg};
    return links_follow(l);
}

void links_deinit(struct links *l)
{
    for (uint32_t i = 0; i <= NODES_MAX; i++) {
        free(l->by_node[i]);
        l->by_node[i] = NULL;
    }
}

static void ping(struct link_channel *ch, uint64_t now_ms)
{
    Mq__Ping p = MQ__PING__INIT;
    uint8_t packed[32];
    p.sent_us = clock_monotonic_us();
    size_t size = mq__ping__pack(&p, packed);
    ch->ping_sent_ms = now_ms;
    if (ch->channel == CHANNEL_CONTROL && ch->link->asked_ms == 0) {
        ch->link->asked_ms = now_ms;
    }
    (void)connection_send_frame(&ch->connection, FRAME_PING, (struct bytes){packed, size},
                                (struct bytes){NULL, 0});
}

static void channel_tick(struct links *all, struct link_channel *ch, uint64_t now_ms)
{
    switch (ch->state) {
        case LINK_IDLE:
            if (!all->stopped && !ch->link->removed && now_ms >= ch->retry_ms) {
                dial(ch);
            }
            break;
        case LINK_RESOLVING:
            if (now_ms - ch->dialled_ms > DIAL_MS_MAX) {
                resolved(ch, "the resolver does not answer");
            }
            break;
        case LINK_CONNECTING:
            if (now_ms > ch->until_ms) {
                connection_close(&ch->connection, STATUS_TIMEOUT, "no answer in time");
            }
            break;
        case LINK_UP: {
            /* Bulk may have a window of bytes before the ping: only its silence for much longer
             * counts. */
            bool bulk = ch->channel == CHANNEL_BULK;
            uint64_t most = bulk ? 5 * PONG_MS_MAX : PONG_MS_MAX;
            uint64_t every = bulk ? BULK_PING_MS : silence_ms(ch->link) / 3;
            every = every < PONG_MS_MAX / 4 ? every : PONG_MS_MAX / 4;
            if (ch->waited_ms > most) {
                connection_close(&ch->connection, STATUS_TIMEOUT, "no pong within %llu ms",
                                 (unsigned long long)most);
            } else if (now_ms - ch->ping_sent_ms >= every) {
                ping(ch, now_ms);
            }
            break;
        }
        default:
            break;
    }
}

void links_tick(struct links *l, uint64_t now_ms)
{
    /* While this node stood still it sent no pings, and pongs wait to be read. But a pause must not
     * begin the wait anew, or a busy node would never notice a dead connection. */
    bool paused = now_ms - l->ticked_ms > PAUSE_MS;
    uint64_t ran_ms = paused ? PAUSE_MS : now_ms - l->ticked_ms;
    l->ticked_ms = now_ms;
    for (uint32_t i = 1; i <= NODES_MAX; i++) {
        struct link *link = l->by_node[i];
        for (int c = 0; link != NULL && c < CHANNEL_COUNT; c++) {
            link->channels[c].waited_ms += ran_ms;
            channel_tick(l, &link->channels[c], now_ms);
        }
        if (link != NULL && paused) {
            link->heard_ms = now_ms;
        }
        if (link != NULL) {
            judge(link, false);
        }
    }
}

void links_stop(struct links *l)
{
    l->stopped = true;
    for (uint32_t i = 1; i <= NODES_MAX; i++) {
        if (l->by_node[i] != NULL) {
            hang_up(l->by_node[i], "this node stops");
        }
    }
}

struct link *links_find(struct links *l, node_id node)
{
    struct link *link = node <= NODES_MAX ? l->by_node[node] : NULL;
    return link != NULL && !link->removed ? link : NULL;
}

uint64_t link_pong_ms(const struct link *l)
{
    return l->channels[CHANNEL_CONTROL].pong_ms;
}

unsigned link_breaks(const struct link *l, uint64_t now_ms)
{
    unsigned n = 0;
    for (unsigned i = 0; i < BREAKS_KEPT; i++) {
        n += l->breaks_ms[i] != 0 && now_ms - l->breaks_ms[i] <= BREAKS_SPAN_MS ? 1 : 0;
    }
    return n;
}

/* The slot of the frame that this one resembles most. false: the frame travels whole. */
static bool find_delta_slot(const struct block *frame, unsigned *out_slot)
{
    struct frame f;
    struct message_envelope envelope;
    size_t size;
    *out_slot = 0;
    if (frame_decode((struct bytes){frame->data, frame->size}, &f, &size) != OK) {
        return false;
    }
    if (size == FRAME_HEAD_SIZE + MESSAGE_HEADER_SIZE && message_peek(&f, &envelope) == OK) {
        *out_slot = 1 + envelope.shard % (DELTA_SLOTS - 1);
        return true;
    }
    return f.kind == FRAME_PEER_VIEW;
}

enum status link_send_block(struct link *l, enum channel channel, struct block *frame)
{
    struct link_channel *ch = &l->channels[channel];
    struct frame delta;
    unsigned slot;
    if (ch->state != LINK_UP) {
        return STATUS_CLOSED;
    }
    if (!ch->reads_deltas || !find_delta_slot(frame, &slot) ||
        delta_encode(&ch->deltas, slot, frame, &delta) != OK) {
        return connection_send_block(&ch->connection, frame);
    }
    enum status s = connection_send_frame(&ch->connection, delta.kind, delta.header, delta.payload);
    if (s == OK) {
        delta_sent(&ch->deltas, slot, frame);
    }
    return s;
}

enum status link_send_frame(struct link *l, enum channel channel, enum frame_kind kind,
                            struct bytes header, struct bytes payload)
{
    struct link_channel *ch = &l->channels[channel];
    return ch->state == LINK_UP ? connection_send_frame(&ch->connection, kind, header, payload)
                                : STATUS_CLOSED;
}

void link_send_layout(struct link *l)
{
    if (l != NULL && l->self->bootstrapped && l->self->layout->message->version != 0) {
        const struct block *b = l->self->layout->encoded;
        (void)link_send_frame(l, CHANNEL_CONTROL, FRAME_LAYOUT, (struct bytes){NULL, 0},
                              (struct bytes){b->data, b->size});
    }
}
