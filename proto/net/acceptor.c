#include "proto/net/acceptor.h"

#include <stdlib.h>

#include "base/address.h"

static void on_pause(uv_timer_t *timer);

/* libuv keeps the connection that is not taken, and listens again once it is. */
static void offer(struct acceptor *a)
{
    uint64_t now = uv_now(a->stream.loop);
    if (now - a->since_ms >= ACCEPT_PAUSE_MS) {
        a->since_ms = now;
        a->taken = 0;
    }
    if (a->taken < ACCEPTS_MAX && a->take(a)) {
        a->taken++;
    } else {
        (void)uv_timer_start(&a->pause, on_pause, ACCEPT_PAUSE_MS, 0);
    }
}

static void on_pause(uv_timer_t *timer)
{
    offer(timer->data);
}

static void on_connection(uv_stream_t *server, int rv)
{
    if (rv == 0) { /* else the peer has gone, or libuv had no descriptor for it */
        offer(server->data);
    }
}

static int listen_on(struct acceptor *a, uv_loop_t *loop, int bound)
{
    int rv = uv_timer_init(loop, &a->pause);
    a->open = true;
    a->stream.data = a->pause.data = a;
    rv = bound != 0 ? bound : rv;
    return rv != 0 ? rv : uv_listen(&a->stream, ACCEPT_BACKLOG, on_connection);
}

/* A socket on [::] takes IPv4 connections, too. A kernel without IPv6 has no such socket. */
static int bind_tcp(uv_tcp_t *tcp, const struct sockaddr *address)
{
    const struct sockaddr_in6 *v6 = (const void *)address;
    int rv = uv_tcp_bind(tcp, address, 0);
    if (rv == UV_EAFNOSUPPORT && IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr)) {
        struct sockaddr_in every = {.sin_family = AF_INET, .sin_port = v6->sin6_port};
        rv = uv_tcp_bind(tcp, (const struct sockaddr *)&every, 0);
    }
    return rv;
}

int acceptor_open_tcp(struct acceptor *a, uv_loop_t *loop, const struct sockaddr *address)
{
    int rv = uv_tcp_init(loop, &a->tcp);
    return rv != 0 ? rv : listen_on(a, loop, bind_tcp(&a->tcp, address));
}

enum status acceptor_open_text(struct acceptor *a, uv_loop_t *loop, const char *listen,
                               struct error *e)
{
    char host[128], port[8];
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } address;
    bool split = address_split(listen, host, sizeof(host), port, sizeof(port));
    int number = split ? (int)strtol(port, NULL, 10) : 0;
    if (!split || (uv_ip4_addr(host, number, &address.v4) != 0 &&
                   uv_ip6_addr(host, number, &address.v6) != 0)) {
        return error_set(e, STATUS_INVALID, "%s: give a numeric address of this machine", listen);
    }
    int rv = acceptor_open_tcp(a, loop, &address.any);
    return rv == 0 ? OK
                   : error_set(e, status_from_errno(-rv),
                               "cannot listen on %s: %s. What to do: is another process listening "
                               "there?",
                               listen, uv_strerror(rv));
}

int acceptor_open_pipe(struct acceptor *a, uv_loop_t *loop, const char *path)
{
    int rv = uv_pipe_init(loop, &a->pipe, 0);
    return rv != 0 ? rv : listen_on(a, loop, uv_pipe_bind(&a->pipe, path));
}

int acceptor_open_bound(struct acceptor *a, uv_loop_t *loop, int fd)
{
    int rv = uv_pipe_init(loop, &a->pipe, 0);
    return rv != 0 ? rv : listen_on(a, loop, uv_pipe_open(&a->pipe, fd));
}

void acceptor_close(struct acceptor *a)
{
    if (a->open) {
        a->open = false;
        uv_close(&a->handle, NULL); /* of a unix socket this removes the file */
        uv_close((uv_handle_t *)&a->pause, NULL);
    }
}
