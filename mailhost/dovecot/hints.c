#include "mailhost/dovecot/hints.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/must.h"
#include "mailhost/base/local_address.h"

#define READ_MAX  (16u * 1024u)
#define INPUT_MAX (HINT_HEADER_MAX + HINT_BODY_MAX + READ_MAX)

static const char answer[] = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";

struct hint_connection {
    struct list link;
    struct hints *hints;
    union {
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    };
    uv_timer_t idle;
    unsigned handles;
    bool closing;
    bool used; /* it has brought a hint */
    struct buffer input;
    char read_buffer[READ_MAX];
};

/* ---- the end of a connection ---- */

static void on_handle_closed(uv_handle_t *h)
{
    struct hint_connection *c = h->data;
    if (--c->handles == 0) {
        buffer_deinit(&c->input);
        free(c);
    }
}

static void connection_close(struct hint_connection *c)
{
    if (c->closing) {
        return;
    }
    c->closing = true;
    list_remove(&c->link);
    c->hints->connections_n--;
    uv_close((uv_handle_t *)&c->stream, on_handle_closed);
    uv_close((uv_handle_t *)&c->idle, on_handle_closed);
}

static void on_idle(uv_timer_t *t)
{
    connection_close(t->data);
}

/* ---- requests ---- */

/* The kernel takes so few bytes at once, unless the exporter does not read its answers. Then the
 * connection is closed. */
static void answer_one(struct hint_connection *c)
{
    uv_buf_t out = uv_buf_init((char *)answer, sizeof(answer) - 1);
    if (uv_try_write(&c->stream, &out, 1) != (int)out.len) {
        connection_close(c);
    }
}

static void take_requests(struct hint_connection *c)
{
    struct hints *h = c->hints;
    struct hint hint;
    size_t used;
    enum status s = OK;
    while (!c->closing && s == OK) {
        bool line = hint_request_is_line(c->input.data, c->input.size);
        s = hint_request_take(c->input.data, c->input.size, &used, &hint);
        if (s != OK) {
            break;
        }
        buffer_consume(&c->input, used);
        h->requests++;
        c->used = true;
        list_remove(&c->link);
        list_push_back(&h->connections, &c->link);
        if (hint.user[0] != '\0') {
            h->user(h, &hint);
        }
        if (!line) {
            answer_one(c);
        }
    }
    if (!c->closing && s != STATUS_BUSY) {
        connection_close(c);
    }
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct hint_connection *c = handle->data;
    (void)suggested;
    *out = uv_buf_init(c->read_buffer, sizeof(c->read_buffer));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer)
{
    struct hint_connection *c = stream->data;
    if (n < 0 || (n > 0 && buffer_append(&c->input, buffer->base, (size_t)n) != OK)) {
        connection_close(c);
        return;
    }
    uv_timer_again(&c->idle);
    take_requests(c);
}

/* ---- connections ---- */

/* The list begins with the connection that has been silent for the longest time. */
static struct hint_connection *least_useful(const struct hints *h)
{
    list_each(n, &h->connections)
    {
        if (!container_of(n, struct hint_connection, link)->used) {
            return container_of(n, struct hint_connection, link);
        }
    }
    return container_of(h->connections.next, struct hint_connection, link);
}

static bool take_connection(struct acceptor *a)
{
    struct hints *h = a->arg;
    struct hint_connection *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        return false;
    }
    if (h->connections_n == HINTS_CONNECTIONS_MAX) {
        connection_close(least_useful(h));
    }
    c->hints = h;
    buffer_init(&c->input, INPUT_MAX);
    must((h->local ? uv_pipe_init(a->stream.loop, &c->pipe, 0)
                   : uv_tcp_init(a->stream.loop, &c->tcp)) == 0);
    must(uv_timer_init(a->stream.loop, &c->idle) == 0);
    c->stream.data = c->idle.data = c;
    c->handles = 2;
    list_push_back(&h->connections, &c->link);
    h->connections_n++;
    if (uv_accept(&a->stream, &c->stream) != 0 ||
        uv_read_start(&c->stream, on_alloc, on_read) != 0) {
        connection_close(c);
    } else if (!h->local) {
        uv_timer_start(&c->idle, on_idle, HINTS_IDLE_MS, HINTS_IDLE_MS);
    }
    return true;
}

/* ---- open, close ---- */

/* The socket of a feed that was killed is still there. */
static int open_path(struct hints *h, uv_loop_t *loop, const char *path)
{
    struct stat found;
    if (lstat(path, &found) == 0 && S_ISSOCK(found.st_mode)) {
        (void)unlink(path);
    }
    int rv = acceptor_open_pipe(&h->acceptor, loop, path);
    return rv == 0 && chmod(path, 0660) != 0 ? -errno : rv;
}

enum status hints_open(struct hints *h, uv_loop_t *loop, const char *address, struct error *e)
{
    struct sockaddr_storage a;
    enum status s = local_address_parse(address, &a, e);
    if (s != OK) {
        return s;
    }
    list_init(&h->connections);
    h->local = a.ss_family == AF_UNIX;
    h->acceptor.take = take_connection;
    h->acceptor.arg = h;
    int rv = h->local ? open_path(h, loop, ((const struct sockaddr_un *)&a)->sun_path)
                      : acceptor_open_tcp(&h->acceptor, loop, (const struct sockaddr *)&a);
    if (rv != 0) {
        hints_close(h);
        return error_set(e, STATUS_IO, "cannot listen for hints on %s: %s", address,
                         uv_strerror(rv));
    }
    return OK;
}

void hints_close(struct hints *h)
{
    if (!h->acceptor.open) {
        return;
    }
    list_each_safe(n, &h->connections)
    {
        connection_close(container_of(n, struct hint_connection, link));
    }
    acceptor_close(&h->acceptor);
}
