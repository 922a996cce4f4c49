#include "mailhost/shadow/milter_port.h"

#include <stdlib.h>

#define PROGRESS_MS 5000u

struct session {
    uv_pipe_t pipe;
    struct milter_port *port;
    struct list link;
    struct milter milter;
    struct buffer in, out;
    uint64_t asked_ms, said_ms;
    char piece[4096];
};

static void on_closed(uv_handle_t *h)
{
    struct session *s = h->data;
    buffer_deinit(&s->in);
    buffer_deinit(&s->out);
    free(s);
}

static void hang_up(struct session *s)
{
    list_remove(&s->link);
    uv_close((uv_handle_t *)&s->pipe, on_closed);
}

/* Postfix waits for each answer, and they are small. So the kernel takes them at once. */
static void go_on(struct session *s)
{
    struct milter *m = &s->milter;
    uint64_t now_ms = uv_now(s->pipe.loop);
    enum status status = OK;
    const char *refusal = NULL;
    while (status == OK) {
        if (m->question == MILTER_NOTHING) {
            s->asked_ms = s->said_ms = now_ms;
        }
        status = milter_input(m, &s->in, &s->out);
        if (status != OK || m->question == MILTER_NOTHING ||
            !s->port->judge(s->port, m, now_ms - s->asked_ms, &refusal)) {
            break;
        }
        status = milter_answer(m, refusal, &s->out);
    }
    if (status == OK && m->question == MILTER_MESSAGE && now_ms >= s->said_ms + PROGRESS_MS) {
        s->said_ms = now_ms;
        status = milter_progress(&s->out);
    }
    uv_buf_t b = uv_buf_init((char *)s->out.data, (unsigned)s->out.size);
    if (status != OK || (b.len > 0 && uv_try_write((uv_stream_t *)&s->pipe, &b, 1) != (int)b.len)) {
        hang_up(s);
    }
    buffer_clear(&s->out);
}

static void on_alloc(uv_handle_t *h, size_t size, uv_buf_t *out)
{
    struct session *s = h->data;
    (void)size;
    *out = uv_buf_init(s->piece, sizeof(s->piece));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *b)
{
    struct session *s = stream->data;
    if (n < 0 || buffer_append(&s->in, b->base, (size_t)n) != OK) {
        hang_up(s);
    } else {
        go_on(s);
    }
}

static bool on_accept(struct acceptor *a)
{
    struct session *s = calloc(1, sizeof(*s));
    if (s == NULL || uv_pipe_init(a->handle.loop, &s->pipe, 0) != 0) {
        free(s);
        return false;
    }
    s->port = a->arg;
    s->pipe.data = s;
    buffer_init(&s->in, 2 * MILTER_PACKET_MAX);
    list_push_back(&s->port->sessions, &s->link);
    if (uv_accept(&a->stream, (uv_stream_t *)&s->pipe) != 0 ||
        uv_read_start((uv_stream_t *)&s->pipe, on_alloc, on_read) != 0) {
        hang_up(s);
    }
    return true;
}

void milter_port_init(struct milter_port *p)
{
    list_init(&p->sessions);
    p->acceptor.take = on_accept;
    p->acceptor.arg = p;
}

bool milter_port_open(struct milter_port *p, uv_loop_t *loop, int fd)
{
    if (acceptor_open_bound(&p->acceptor, loop, fd) != 0) {
        acceptor_close(&p->acceptor);
    }
    return p->acceptor.open;
}

void milter_port_turn(struct milter_port *p)
{
    list_each_safe(n, &p->sessions)
    {
        struct session *s = container_of(n, struct session, link);
        if (s->milter.question != MILTER_NOTHING) {
            go_on(s);
        }
    }
}

void milter_port_close(struct milter_port *p)
{
    acceptor_close(&p->acceptor);
    while (!list_empty(&p->sessions)) {
        hang_up(container_of(p->sessions.next, struct session, link));
    }
}
