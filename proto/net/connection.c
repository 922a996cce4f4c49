/* Connections over libuv: bytes in -> TLS -> frames to the owner; frames of one turn -> TLS
 * records -> one write.
 *
 * Three buffers lead out: `out` holds plain frames, `cipher` their TLS records, `flight` the bytes
 * that a uv_write works on. A flush encrypts at most CHUNK_BYTES, and only when the socket has
 * taken those before, so that a slow peer costs its window of plain bytes and no more. The rest
 * goes in later turns. A turn spends TURN_BYTES on connections that have much to send: a heartbeat
 * never waits behind a hundred long answers. A failure closes the connection, and closed() gets the
 * reason. */
#include "proto/net/connection.h"

#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/log_line.h"
#include "base/text.h"
#include "proto/net/loop.h"

#define CHUNK_BYTES        (256u * 1024u)
#define KEPT_BYTES         (256u * 1024u) /* an empty buffer larger than this is given back */
#define TURN_BYTES         (4u * 1024u * 1024u)
#define LITTLE             (16u * 1024u)  /* so few bytes never wait for another turn */
#define GREETING_BYTES_MAX (128u * 1024u) /* the largest frame before the other side has greeted */
#define CLIENTS_NS         (20u * 1000u * 1000u) /* for reading clients, in one turn */

static void init_common(struct connection *c, struct loop *l, const struct connection_ops *ops,
                        size_t out_bytes_max)
{
    c->loop = l;
    c->ops = ops;
    c->out_bytes_max = out_bytes_max;
    c->opened_ms = l->now_ms;
    c->stream.data = c;
    list_push_back(&l->connections, &c->link);
    l->connections_n++;
}

enum status connection_init_tcp(struct connection *c, struct loop *l,
                                const struct connection_ops *ops, size_t out_bytes_max)
{
    memset(c, 0, sizeof(*c));
    if (uv_tcp_init(&l->uv, &c->tcp) != 0) {
        return STATUS_NO_MEMORY;
    }
    init_common(c, l, ops, out_bytes_max);
    return OK;
}

enum status connection_init_pipe(struct connection *c, struct loop *l,
                                 const struct connection_ops *ops, size_t out_bytes_max)
{
    memset(c, 0, sizeof(*c));
    if (uv_pipe_init(&l->uv, &c->pipe, 0) != 0) {
        return STATUS_NO_MEMORY;
    }
    init_common(c, l, ops, out_bytes_max);
    return OK;
}

/* ---- closing ---- */

static void on_close(uv_handle_t *handle)
{
    struct connection *c = handle->data;
    struct loop *l = c->loop;
    list_remove(&c->link);
    list_remove(&c->dirty_link);
    l->connections_n--;
    tls_free(c->tls);
    c->tls = NULL;
    buffer_deinit(&c->in);
    buffer_deinit(&c->out);
    buffer_deinit(&c->cipher);
    buffer_deinit(&c->flight);
    c->ops->closed(c, c->why, c->text);
}

void connection_close(struct connection *c, enum status why, const char *format, ...)
{
    if (connection_closing(c)) {
        return;
    }
    va_list args;
    va_start(args, format);
    text_format_list(c->text, sizeof(c->text), format, args);
    va_end(args);
    c->why = why;
    c->end = CONNECTION_CLOSING;
    /* Send the TLS alert, as far as the socket takes it. */
    if (c->cipher.size > 0 && !c->writing && c->stage != CONNECTION_NEW) {
        uv_buf_t b = uv_buf_init((char *)c->cipher.data, (unsigned)c->cipher.size);
        (void)uv_try_write(&c->stream, &b, 1);
    }
    uv_close(&c->handle, on_close);
}

void connection_set_established(struct connection *c, uint32_t silence_ms_max)
{
    c->stage = CONNECTION_ESTABLISHED;
    c->silence_ms_max = silence_ms_max;
}

void connection_keep_alive(uv_tcp_t *tcp)
{
    uv_os_fd_t fd;
    int on = 1, idle_s = LOST_S_MAX / 3, every_s = LOST_S_MAX / 6, lost_ms = LOST_S_MAX * 1000;
    if (uv_fileno((uv_handle_t *)tcp, &fd) == 0) {
        (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &every_s, sizeof(every_s));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &lost_ms, sizeof(lost_ms));
    }
}

/* ---- out ---- */

static void mark_dirty(struct connection *c)
{
    if (!list_linked(&c->dirty_link) && !connection_closing(c)) {
        list_push_back(&c->loop->dirty, &c->dirty_link);
    }
}

size_t connection_queued(const struct connection *c)
{
    return c->out.size - c->out_at + c->cipher.size + (c->flight.size - c->flight_at);
}

size_t connection_held(const struct connection *c)
{
    return connection_queued(c) + c->in.size - c->in_at;
}

static enum status room(struct connection *c, size_t size)
{
    if (c->end != CONNECTION_OPEN) {
        return STATUS_CLOSED;
    }
    return connection_queued(c) + size > c->out_bytes_max ? STATUS_FULL : OK;
}

enum status connection_send_frame(struct connection *c, enum frame_kind kind, struct bytes header,
                                  struct bytes payload)
{
    enum status s = room(c, FRAME_HEAD_SIZE + header.size + payload.size);
    if (s == OK) {
        s = frame_encode(&c->out, kind, header, payload);
    }
    if (s == OK) {
        mark_dirty(c);
    }
    return s;
}

enum status connection_send_block(struct connection *c, const struct block *frame)
{
    enum status s = room(c, frame->size);
    if (s == OK) {
        s = buffer_append(&c->out, frame->data, frame->size);
    }
    if (s == OK) {
        mark_dirty(c);
    }
    return s;
}

void connection_finish(struct connection *c, enum status why, const char *text)
{
    if (c->end != CONNECTION_OPEN) {
        return;
    }
    c->why = why;
    snprintf(c->text, sizeof(c->text), "%s", text);
    c->end = CONNECTION_FINISHING;
    mark_dirty(c);
}

static void give_back(struct buffer *b)
{
    if (b->size == 0 && b->capacity > KEPT_BYTES) {
        buffer_deinit(b);
    }
}

static enum status encrypt(struct connection *c)
{
    size_t n = c->out.size - c->out_at;
    enum status s = OK;
    if (n == 0 || c->stage < CONNECTION_READY) {
        return OK;
    }
    n = n < CHUNK_BYTES ? n : CHUNK_BYTES;
    s = c->tls != NULL ? tls_send(c->tls, c->out.data + c->out_at, n, &c->cipher)
                       : buffer_append(&c->cipher, c->out.data + c->out_at, n);
    c->out_at += n;
    if (c->out_at == c->out.size) {
        buffer_clear(&c->out);
        c->out_at = 0;
        give_back(&c->out);
    } else if (c->out_at > c->out.size / 2) {
        buffer_consume(&c->out, c->out_at);
        c->out_at = 0;
    }
    return s;
}

static void on_written(uv_write_t *request, int rv)
{
    struct connection *c = request->data;
    c->writing = false;
    buffer_clear(&c->flight);
    c->flight_at = 0;
    give_back(&c->flight);
    if (connection_closing(c)) {
        return;
    }
    if (rv != 0) {
        connection_close(c, STATUS_CLOSED, "write: %s", uv_strerror(rv));
        return;
    }
    mark_dirty(c);
}

/* libuv writes the bytes that the socket does not take at once. */
static void write_cipher(struct connection *c)
{
    uv_buf_t b = uv_buf_init((char *)c->cipher.data, (unsigned)c->cipher.size);
    int n = uv_try_write(&c->stream, &b, 1);
    if (n < 0 && n != UV_EAGAIN && n != UV_ENOSYS) {
        connection_close(c, STATUS_CLOSED, "write: %s", uv_strerror(n));
        return;
    }
    size_t done = n > 0 ? (size_t)n : 0;
    if (done == c->cipher.size) {
        buffer_clear(&c->cipher);
        give_back(&c->cipher);
        return;
    }
    struct buffer swap = c->flight;
    c->flight = c->cipher;
    c->cipher = swap;
    c->flight_at = done;
    b = uv_buf_init((char *)c->flight.data + done, (unsigned)(c->flight.size - done));
    c->write.data = c;
    c->writing = true;
    c->write_since_ms = c->loop->now_ms;
    int rv = uv_write(&c->write, &c->stream, &b, 1, on_written);
    if (rv != 0) {
        c->writing = false;
        connection_close(c, STATUS_CLOSED, "write: %s", uv_strerror(rv));
    }
}

/* Returns the number of bytes that it has handed to the socket or to libuv. */
static size_t flush(struct connection *c)
{
    size_t size = 0;
    if (connection_closing(c) || c->writing) {
        return 0;
    }
    if (c->cipher.size < CHUNK_BYTES && encrypt(c) != OK) {
        connection_close(c, STATUS_TLS, "cannot encrypt: %s",
                         c->tls != NULL ? tls_error_text(c->tls) : "out of memory");
        return 0;
    }
    if (c->cipher.size > 0) {
        size = c->cipher.size;
        write_cipher(c);
    }
    if (connection_closing(c) || c->writing || c->stage < CONNECTION_READY) {
        return size;
    }
    if (c->out.size > c->out_at) {
        mark_dirty(c);
    } else if (c->end == CONNECTION_FINISHING) {
        char text[CONNECTION_TEXT_MAX];
        memcpy(text, c->text, sizeof(text));
        connection_close(c, c->why, "%s", text);
    } else if (c->ops->drained != NULL) {
        c->ops->drained(c);
    }
    return size;
}

/* A round ends after a turn in which no client had to wait. */
static void next_round(struct loop *l)
{
    l->clients.since_ns = 0;
    if (!l->clients.left_out) {
        l->clients.round++;
        l->clients.crowded = false;
    }
    l->clients.left_out = false;
}

void connection_flush_all(struct loop *l)
{
    size_t left = TURN_BYTES;
    struct list ready; /* bytes that drained() queues wait for the next turn */
    list_init(&ready);
    list_splice(&ready, &l->dirty);
    for (struct list *n = list_pop(&ready); n != NULL; n = list_pop(&ready)) {
        struct connection *c = container_of(n, struct connection, dirty_link);
        if (left == 0 && connection_queued(c) > LITTLE) {
            mark_dirty(c);
        } else {
            size_t size = flush(c);
            left -= size < left ? size : left;
        }
    }
    l->handshake_steps = 0;
    next_round(l);
    if (!list_empty(&l->dirty)) {
        loop_again(l);
    }
}

/* ---- in ---- */

static void compact(struct connection *c)
{
    if (c->in_at == c->in.size) {
        buffer_clear(&c->in);
        c->in_at = 0;
        give_back(&c->in);
    } else if (c->in_at > 0) {
        buffer_consume(&c->in, c->in_at);
        c->in_at = 0;
    }
}

static bool waits_for_next_turn(struct connection *c)
{
    if (c->stage >= CONNECTION_READY || c->handshake_steps_max == 0) {
        return false;
    }
    bool waits = c->loop->handshake_steps >= c->handshake_steps_max;
    c->loop->handshake_steps += waits ? 0 : 1;
    return waits;
}

/* Many busy clients must not delay heartbeats. When the time for clients is over, the others are
 * read in the next turns, before the first ones are read again. */
static bool waits_for_other_clients(struct connection *c)
{
    struct loop *l = c->loop;
    if (!c->takes_turns) {
        return false;
    }
    if (l->clients.crowded && c->round == l->clients.round) {
        return true;
    }
    uint64_t now_ns = uv_hrtime();
    l->clients.since_ns = l->clients.since_ns == 0 ? now_ns : l->clients.since_ns;
    if (now_ns - l->clients.since_ns > CLIENTS_NS) {
        l->clients.crowded = l->clients.left_out = true;
        return true;
    }
    c->round = l->clients.round;
    return false;
}

/* Without a buffer libuv reads nothing, and asks again in the next turn. */
static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *out_buf)
{
    struct connection *c = handle->data;
    (void)suggested;
    if (waits_for_next_turn(c) || waits_for_other_clients(c)) {
        *out_buf = uv_buf_init(NULL, 0);
        return;
    }
    *out_buf = uv_buf_init((char *)c->loop->read_buffer, sizeof(c->loop->read_buffer));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf);

static void set_paused(struct connection *c, bool paused)
{
    if (c->paused == paused) {
        return;
    }
    c->paused = paused;
    if (paused) {
        uv_read_stop(&c->stream);
    } else if (!connection_closing(c)) {
        uv_read_start(&c->stream, on_alloc, on_read);
    }
}

static void frames(struct connection *c)
{
    bool took = false;
    c->in_frames = true;
    while (!connection_closing(c) && !c->paused && c->in.size > c->in_at) {
        struct frame f;
        size_t size = 0;
        enum status s =
            frame_decode((struct bytes){c->in.data + c->in_at, c->in.size - c->in_at}, &f, &size);
        if (s == STATUS_BUSY &&
            (c->stage == CONNECTION_ESTABLISHED || size <= GREETING_BYTES_MAX)) {
            break;
        }
        s = s == STATUS_BUSY ? STATUS_TOO_BIG : s;
        if (s == OK) {
            s = c->ops->frame(c, &f);
        } else {
            connection_close(c, s, "bytes that are no frame of ours (%s)", status_text(s));
        }
        if (s == STATUS_BUSY) {
            set_paused(c, true);
            break;
        }
        if (s != OK) {
            connection_close(c, s, "%s", status_text(s));
            break;
        }
        c->in_at += size;
        took = true;
    }
    c->in_frames = false;
    if (c->in.size == c->in_at || c->paused) {
        c->partial_since_ms = 0;
    } else if (took || c->partial_since_ms == 0) {
        c->partial_since_ms = c->loop->now_ms;
    }
    if (!connection_closing(c)) {
        compact(c);
    }
}

static void receive(struct connection *c, const uint8_t *data, size_t size)
{
    enum status s = c->tls != NULL ? tls_receive(c->tls, data, size, &c->in, &c->cipher)
                                   : buffer_append(&c->in, data, size);
    if (c->cipher.size > 0) {
        mark_dirty(c);
    }
    if (c->stage < CONNECTION_READY && s == OK && (c->tls == NULL || tls_ready(c->tls))) {
        c->stage = CONNECTION_READY;
        c->ops->ready(c);
    }
    if (c->stage >= CONNECTION_READY && !connection_closing(c)) {
        frames(c); /* frames before a TLS failure are valid */
    }
    if (s == STATUS_CLOSED) {
        connection_close(c, s, "closed by the other side");
    } else if (s != OK) {
        connection_close(c, s, "%s", c->tls != NULL ? tls_error_text(c->tls) : status_text(s));
    }
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct connection *c = stream->data;
    if (connection_closing(c) || n == 0 || n == UV_ENOBUFS) {
        return;
    }
    if (n < 0) {
        connection_close(c, STATUS_CLOSED, n == UV_EOF ? "closed by the other side" : "read: %s",
                         uv_strerror((int)n));
        return;
    }
    c->silence_ms = 0;
    receive(c, (const uint8_t *)buf->base, (size_t)n);
}

void connection_pause(struct connection *c)
{
    set_paused(c, true);
}

void connection_resume(struct connection *c)
{
    if (connection_closing(c) || !c->paused) {
        return;
    }
    set_paused(c, false);
    if (!c->in_frames) {
        frames(c);
    }
}

bool connection_name_address(struct connection *c, struct sockaddr_storage *out_address)
{
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)out_address)->sin6_addr;
    int size = sizeof(*out_address);
    if (uv_tcp_getpeername(&c->tcp, (struct sockaddr *)out_address, &size) != 0) {
        return false;
    }
    return (out_address->ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(v6)
                ? uv_inet_ntop(AF_INET, &v6->s6_addr[12], c->address, sizeof(c->address))
                : uv_ip_name((const struct sockaddr *)out_address, c->address,
                             sizeof(c->address))) == 0;
}

void connection_start(struct connection *c, struct tls_context *context, bool server,
                      const char *const *alpns)
{
    if (connection_closing(c)) {
        return;
    }
    c->stage = CONNECTION_HANDSHAKE;
    c->opened_ms = c->loop->now_ms;
    if (context != NULL) {
        (void)uv_tcp_nodelay(&c->tcp, 1);
        connection_keep_alive(&c->tcp);
        c->context = context;
        if (tls_new(context, server, alpns, &c->tls) != OK) {
            connection_close(c, STATUS_NO_MEMORY, "out of memory");
            return;
        }
    }
    int rv = uv_read_start(&c->stream, on_alloc, on_read);
    if (rv != 0) {
        connection_close(c, STATUS_CLOSED, "read: %s", uv_strerror(rv));
        return;
    }
    if (context == NULL || !server) {
        receive(c, NULL, 0);
    }
}

static void on_connect(uv_connect_t *request, int rv)
{
    struct connection *c = container_of(request, struct connection, connect);
    if (rv == 0) {
        connection_start(c, c->context, false, c->alpns);
        return;
    }
    connection_close(c,
                     rv == UV_ECONNREFUSED ? STATUS_UNREACHABLE
                     : rv == UV_ECONNRESET ? STATUS_CLOSED
                                           : STATUS_TIMEOUT,
                     "%s", uv_strerror(rv));
}

void connection_dial(struct connection *c, const struct sockaddr *address,
                     struct tls_context *context, const char *const *alpns)
{
    c->context = context;
    c->alpns = alpns;
    int rv = uv_tcp_connect(&c->connect, &c->tcp, address, on_connect);
    if (rv != 0) {
        connection_close(c, STATUS_CLOSED, "%s", uv_strerror(rv));
    }
}

/* ---- deadlines ---- */

static void tick(struct connection *c, uint64_t now_ms, uint64_t wall_ms)
{
    if (connection_closing(c)) {
        return;
    }
    c->silence_ms += c->paused ? 0 : LOOP_TICK_MS;
    if (c->tls != NULL && tls_expired(c->tls, wall_ms)) {
        const struct tls_identity *whose = tls_peer(c->tls);
        connection_close(c, STATUS_TLS, "the certificate of %s %s has expired",
                         tls_identity_kind_name(whose->kind), whose->name);
    } else if (c->stage != CONNECTION_ESTABLISHED && now_ms - c->opened_ms > HANDSHAKE_MS_MAX) {
        connection_close(c, STATUS_TIMEOUT, "no handshake within %u ms", HANDSHAKE_MS_MAX);
    } else if (c->partial_since_ms != 0 && now_ms - c->partial_since_ms > FRAME_MS_MAX) {
        connection_close(c, STATUS_TIMEOUT, "a frame did not end within %u ms", FRAME_MS_MAX);
    } else if (c->silence_ms_max != 0 && c->silence_ms > c->silence_ms_max) {
        connection_close(c, STATUS_TIMEOUT, "silent for %u ms", c->silence_ms);
    } else if (c->writing && now_ms - c->write_since_ms > WRITE_STALL_MS_MAX) {
        size_t left = uv_stream_get_write_queue_size(&c->stream);
        if (left >= c->flight.size - c->flight_at) {
            connection_close(c, STATUS_TIMEOUT, "takes no bytes for %u ms", WRITE_STALL_MS_MAX);
            return;
        }
        c->flight_at = c->flight.size - left;
        c->write_since_ms = now_ms;
    }
}

void connection_close_revoked(struct loop *l)
{
    char text[TLS_REVOKED_TEXT_SIZE];
    list_each(at, &l->connections)
    {
        struct connection *connection = container_of(at, struct connection, link);
        if (connection->tls != NULL && !connection_closing(connection) &&
            tls_revoked(connection->tls, text)) {
            log_warn(
                "event=connection.revoked message=MQ-CONNECTION-REFUSED address=%s text=\"%s\"",
                connection->address[0] != '\0' ? connection->address : "-", text);
            connection_close(connection, STATUS_TLS, "%s", text);
        }
    }
}

void connection_tick_all(struct loop *l, uint64_t now_ms, uint64_t wall_ms)
{
    list_each_safe(n, &l->connections)
    {
        tick(container_of(n, struct connection, link), now_ms, wall_ms);
    }
}
