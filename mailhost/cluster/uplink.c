/* Connect, run the client engine over the socket, and when it ends connect to the next node.
 *
 *   WAITING --timer--> CONNECTING --connected--> OPEN --any failure--> CLOSING --closed--> WAITING
 *
 * If the node did not answer and its name has another address, CLOSING leads to CONNECTING.
 *
 * Output is gathered until the loop goes to sleep (a prepare handle), so many requests become one
 * write. */
#include "mailhost/cluster/uplink.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/log_line.h"
#include "base/must.h"
#include "proto/net/connection.h"

static void connect_next(struct uplink *u);
static void dial_next(struct uplink *u);
static void set_timer(struct uplink *u);
static void flush_later(struct uplink *u);

static uint64_t now_ms(const struct uplink *u)
{
    return uv_now(u->loop);
}

const char *uplink_node(const struct uplink *u)
{
    return u->nodes->items[u->node];
}

/* ---- the end of a connection ---- */

static void on_stopped(uv_handle_t *h)
{
    struct uplink *u = h->data;
    if (--u->open_handles == 0) {
        u->state = UPLINK_STOPPED;
        free(u->write_data);
        u->write_data = NULL;
        u->stopped(u);
    }
}

static void finish_stop(struct uplink *u)
{
    u->open_handles = 2;
    uv_close((uv_handle_t *)&u->timer, on_stopped);
    uv_close((uv_handle_t *)&u->flush, on_stopped);
}

static void on_backoff(uv_timer_t *t)
{
    connect_next(t->data);
}

static void wait_for_next(struct uplink *u)
{
    u->state = UPLINK_WAITING;
    if (u->stopping) {
        finish_stop(u);
        return;
    }
    /* The list begins with the nodes of this site. After a cut of the link, each further node of
     * the other site would cost UPLINK_CONNECT_MS, and the lease of this host would end. */
    u->node = u->has_answered && u->node > 0 ? 0 : (u->node + 1) % u->nodes->n;
    u->has_answered = false;
    uv_timer_start(&u->timer, on_backoff, u->backoff_ms, 0);
    if (u->node == 0 || u->nodes->n == 1) { /* a whole round without success */
        u->backoff_ms = backoff_ms(u->backoff_ms, 1, UPLINK_BACKOFF_MAX_MS);
    }
}

/* Is there a further address to try, after one that did not lead to the node? */
static bool has_another_address(const struct uplink *u)
{
    return !u->stopping && u->tried > 0 && u->tried < u->lookups[u->node].lookup.addresses.n;
}

static void on_socket_closed(uv_handle_t *h)
{
    struct uplink *u = h->data;
    u->socket_open = false;
    u->writing = false;
    if (u->client_live) {
        client_deinit(&u->client);
        u->client_live = false;
    }
    if (has_another_address(u)) {
        dial_next(u);
    } else {
        wait_for_next(u);
    }
}

static void end_connection(struct uplink *u, const char *why)
{
    if (u->state == UPLINK_CLOSING || u->state == UPLINK_WAITING) {
        return;
    }
    bool was_ready = u->ready;
    snprintf(u->why, sizeof(u->why), "%s", why);
    u->ready = false;
    u->state = UPLINK_CLOSING;
    uv_timer_stop(&u->timer);
    if (u->client_live) {
        client_disconnected(&u->client, u->why);
    }
    if (was_ready) {
        u->down(u, u->why);
    } else if (!u->stopping && !has_another_address(u)) {
        log_warn("event=feed.connect_failed node=%s why=\"%s\" next_ms=%llu", uplink_node(u),
                 u->why, (unsigned long long)u->backoff_ms);
    }
    if (u->socket_open) {
        uv_close(&u->socket.handle, on_socket_closed);
    } else {
        wait_for_next(u);
    }
}

/* ---- bytes ---- */

static void on_timer(uv_timer_t *t)
{
    struct uplink *u = t->data;
    if (u->state == UPLINK_CONNECTING) {
        end_connection(u, "no connection within the deadline");
        return;
    }
    client_tick(&u->client, now_ms(u));
    if (!u->ready && now_ms(u) >= u->opened_ms + UPLINK_CONNECT_MS) {
        end_connection(u, "no hello within the deadline");
    } else if (u->silent >= UPLINK_SILENT_MAX) {
        end_connection(u, "the node answers nothing");
    } else if (u->state == UPLINK_OPEN) {
        set_timer(u);
    }
}

static void set_timer(struct uplink *u)
{
    uint64_t due = client_deadline_ms(&u->client), now = now_ms(u);
    if (!u->ready && due > u->opened_ms + UPLINK_CONNECT_MS) {
        due = u->opened_ms + UPLINK_CONNECT_MS;
    }
    if (due == UINT64_MAX) {
        uv_timer_stop(&u->timer);
    } else {
        uv_timer_start(&u->timer, on_timer, due > now ? due - now : 0, 0);
    }
}

static void on_written(uv_write_t *w, int status)
{
    struct uplink *u = w->data;
    u->writing = false;
    if (status != 0 && status != UV_ECANCELED) {
        end_connection(u, uv_strerror(status));
    } else if (u->state == UPLINK_OPEN) {
        flush_later(u);
    }
}

static void write_out(struct uplink *u)
{
    if (u->state != UPLINK_OPEN || u->writing) {
        return;
    }
    struct bytes out = client_output(&u->client);
    if (out.size == 0) {
        return;
    }
    size_t n = out.size < UPLINK_WRITE_MAX ? out.size : UPLINK_WRITE_MAX;
    memcpy(u->write_data, out.data, n);
    client_written(&u->client, n);
    uv_buf_t b = uv_buf_init((char *)u->write_data, (unsigned)n);
    u->write.data = u;
    int r = uv_write(&u->write, &u->socket.stream, &b, 1, on_written);
    u->writing = r == 0;
    if (r != 0) {
        end_connection(u, uv_strerror(r));
    }
}

static void on_prepare(uv_prepare_t *p)
{
    struct uplink *u = p->data;
    uv_prepare_stop(p);
    write_out(u);
    if (u->state == UPLINK_OPEN) {
        set_timer(u);
    }
}

static void flush_later(struct uplink *u)
{
    uv_prepare_start(&u->flush, on_prepare);
}

static void on_buffer(uv_handle_t *h, size_t suggested, uv_buf_t *b)
{
    struct uplink *u = h->data;
    (void)suggested;
    *b = uv_buf_init(u->read_buffer, sizeof(u->read_buffer));
}

/* The node's certificate has the name of its hello. A retired node's certificate is still good. */
static bool is_expected(const struct uplink *u)
{
    const char *node = uplink_node(u), *name = u->client.server_node;
    size_t n = strlen(name);
    return strncmp(node, name, n) == 0 && node[n] == '@';
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
    struct uplink *u = s->data;
    if (n < 0) {
        end_connection(u, n == UV_EOF ? "closed by the node" : uv_strerror((int)n));
        return;
    }
    enum status status = client_receive(&u->client, now_ms(u), (const uint8_t *)b->base, (size_t)n);
    if (u->state != UPLINK_OPEN) {
        return;
    }
    if (status != OK) {
        char why[256];
        snprintf(why, sizeof(why), "%s",
                 u->client.error_text[0] != '\0' ? u->client.error_text : status_text(status));
        if (status == STATUS_WRONG_CLUSTER && u->foreign != NULL) {
            u->foreign(u);
        }
        write_out(u); /* the alert says why to the other side */
        end_connection(u, why);
        return;
    }
    if (!u->ready && client_ready(&u->client)) {
        if (!is_expected(u)) {
            end_connection(u, "another node than the configuration names");
            return;
        }
        u->ready = true;
        u->tried = 0;
        lookup_answered(&u->lookups[u->node].lookup, &u->socket.tcp);
        u->silent = 0;
        u->backoff_ms = UPLINK_BACKOFF_MIN_MS;
        u->up(u);
    }
    flush_later(u);
}

/* ---- connecting ---- */

static void on_client_event(void *arg, const Mq__Event *event)
{
    struct uplink *u = arg;
    u->event(u, event);
}

static void on_connected(uv_connect_t *r, int status)
{
    struct uplink *u = r->data;
    if (u->state != UPLINK_CONNECTING) {
        return;
    }
    if (status != 0) {
        end_connection(u, uv_strerror(status));
        return;
    }
    enum status s = client_init(&u->client, u->tls, uuid_zero(u->cluster) ? NULL : u->cluster);
    u->client_live = true;
    if (s != OK) {
        end_connection(u, status_text(s));
        return;
    }
    u->client.on_event = on_client_event;
    u->client.event_arg = u;
    u->state = UPLINK_OPEN;
    u->opened_ms = now_ms(u);
    uv_tcp_nodelay(&u->socket.tcp, 1);
    connection_keep_alive(&u->socket.tcp);
    client_connected(&u->client, now_ms(u));
    int e = uv_read_start(&u->socket.stream, on_buffer, on_read);
    if (e != 0) {
        end_connection(u, uv_strerror(e));
        return;
    }
    flush_later(u);
}

static void dial_next(struct uplink *u)
{
    uint64_t wait_ms = 0;
    const struct sockaddr *address = addresses_next(&u->lookups[u->node].lookup.addresses, u->tried,
                                                    UPLINK_CONNECT_MS, &wait_ms);
    u->state = UPLINK_CONNECTING;
    u->tried++;
    uv_timer_start(&u->timer, on_timer, wait_ms, 0);
    must(uv_tcp_init(u->loop, &u->socket.tcp) == 0);
    u->socket.handle.data = u;
    u->socket_open = true;
    u->connect.data = u;
    int e = uv_tcp_connect(&u->connect, &u->socket.tcp, address, on_connected);
    if (e != 0) {
        end_connection(u, uv_strerror(e));
    }
}

/* The answer may come when another node has its turn already. The lookup remembers it. */
static void on_found(struct lookup *l, const char *problem)
{
    struct uplink *u = container_of(l, struct uplink_node, lookup)->uplink;
    if (u->state != UPLINK_CONNECTING || u->socket_open || l != &u->lookups[u->node].lookup) {
        return;
    }
    if (l->addresses.n > 0) { /* if the resolver fails, these are the last known ones */
        dial_next(u);
    } else {
        end_connection(u, problem != NULL ? problem : "the name has no address");
    }
}

static void connect_next(struct uplink *u)
{
    struct uplink_node *n = &u->lookups[u->node];
    u->state = UPLINK_CONNECTING;
    u->tried = 0;
    uv_timer_start(&u->timer, on_timer, UPLINK_CONNECT_MS, 0);
    if (n->uplink == NULL) {
        n->uplink = u;
        /* feed_config_load() has checked the address. */
        (void)lookup_init(&n->lookup, strchr(uplink_node(u), '@') + 1, on_found);
    }
    enum status s = lookup_start(&n->lookup, u->loop);
    if (s == OK) {
        dial_next(u);
    } else if (s != STATUS_BUSY) {
        end_connection(u, status_text(s));
    }
}

/* ---- the owner's side ---- */

enum status uplink_start(struct uplink *u, uv_loop_t *loop, const struct setting_list *nodes,
                         struct tls_context *tls, const struct uuid *cluster)
{
    u->loop = loop;
    u->nodes = nodes;
    u->tls = tls;
    u->cluster = cluster;
    u->backoff_ms = UPLINK_BACKOFF_MIN_MS;
    u->write_data = malloc(UPLINK_WRITE_MAX);
    if (u->write_data == NULL) {
        return STATUS_NO_MEMORY;
    }
    must(uv_timer_init(loop, &u->timer) == 0);
    must(uv_prepare_init(loop, &u->flush) == 0);
    u->timer.data = u->flush.data = u;
    u->state = UPLINK_WAITING;
    uv_timer_start(&u->timer, on_backoff, 0, 0);
    return OK;
}

void uplink_reload(struct uplink *u, struct tls_context *tls)
{
    char text[TLS_REVOKED_TEXT_SIZE];
    u->tls = tls;
    if (!u->client_live || u->client.tls == NULL) {
        return;
    }
    if (tls_revoked(u->client.tls, text)) {
        end_connection(u, text);
    } else if (tls_outdated(u->client.tls, tls)) {
        end_connection(u, "our certificate was renewed");
    }
}

void uplink_stop(struct uplink *u)
{
    if (u->stopping) {
        return;
    }
    u->stopping = true;
    if (u->state == UPLINK_WAITING) {
        uv_timer_stop(&u->timer);
        finish_stop(u);
    } else {
        end_connection(u, "stopping");
    }
}

enum status uplink_submit(struct uplink *u, struct client_request *r)
{
    if (!u->ready) {
        return STATUS_CLOSED;
    }
    enum status s = client_submit(&u->client, now_ms(u), r);
    flush_later(u);
    return s;
}

void uplink_heard(struct uplink *u, bool answered)
{
    u->silent = answered ? 0 : u->silent + 1;
    u->has_answered |= answered && u->ready;
}
