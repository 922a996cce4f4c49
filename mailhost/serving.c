#include "mailhost/serving.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "base/text.h"

#define PATH " /serving"

struct asker {
    struct slot slot;
    struct serving *serving;
    uv_tcp_t tcp;
    uint64_t since_ms;
    size_t size;
    char request[SERVING_REQUEST_SIZE]; /* a NUL follows its `size` bytes */
};

static const char *const sentences[] = {
    [SERVING_SICK] = "Dovecot does not pass its probes.\n",
    [SERVING_FENCED] = "This host has no lease.\n",
    [SERVING_NO_MAP] = "This host does not send users to their home.\n",
    [SERVING_OLD_MAP] = "The map of this host may be out of date.\n",
    [SERVING_YES] = "This host serves users.\n"};

static void on_closed(uv_handle_t *h)
{
    free(h->data);
}

static void hang_up(struct asker *a)
{
    slots_remove(&a->serving->connections, &a->slot);
    uv_close((uv_handle_t *)&a->tcp, on_closed);
}

static void answer(struct asker *a)
{
    char text[300];
    enum serving_state state = a->serving->state;
    const char *path = a->request + strcspn(a->request, " ");
    bool known =
        strncmp(path, PATH " ", sizeof(PATH)) == 0 || strncmp(path, PATH "?", sizeof(PATH)) == 0;
    const char *body = known ? sentences[state] : "Ask for /serving.\n";
    text_format(text, sizeof(text),
                "HTTP/1.1 %s\r\nContent-Type: text/plain\r\nContent-Length: %zu\r\n"
                "Cache-Control: no-store\r\nConnection: close\r\n\r\n%s",
                !known                 ? "404 Not Found"
                : state == SERVING_YES ? "200 OK"
                                       : "503 Service Unavailable",
                strlen(body), strncmp(a->request, "HEAD ", 5) == 0 ? "" : body);
    uv_buf_t out = uv_buf_init(text, (unsigned)strlen(text));
    (void)uv_try_write((uv_stream_t *)&a->tcp, &out, 1);
    hang_up(a);
}

/* A full buffer makes libuv report an error. */
static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *out)
{
    struct asker *a = h->data;
    (void)suggested;
    *out = uv_buf_init(a->request + a->size, (unsigned)(sizeof(a->request) - 1 - a->size));
}

/* The whole request is read first. A close with unread bytes could destroy the answer. */
static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer)
{
    struct asker *a = stream->data;
    (void)buffer;
    if (n < 0) {
        hang_up(a);
        return;
    }
    a->size += (size_t)n;
    if (strstr(a->request, "\r\n\r\n") != NULL || strstr(a->request, "\n\n") != NULL) {
        answer(a);
    }
}

static uint64_t unused_ms(const struct slot *slot)
{
    const struct asker *a = (const struct asker *)slot;
    return 1 + uv_now(a->serving->loop) - a->since_ms;
}

static bool on_accept(struct acceptor *acceptor)
{
    struct serving *s = acceptor->arg;
    struct sockaddr_storage peer = {0};
    int size = sizeof(peer);
    struct asker *a = calloc(1, sizeof(*a));
    if (a == NULL) {
        return false;
    }
    must(uv_tcp_init(s->loop, &a->tcp) == 0);
    a->tcp.data = a;
    a->serving = s;
    a->since_ms = uv_now(s->loop);
    bool reads = uv_accept(&acceptor->stream, (uv_stream_t *)&a->tcp) == 0 &&
                 uv_tcp_getpeername(&a->tcp, (struct sockaddr *)&peer, &size) == 0 &&
                 uv_read_start((uv_stream_t *)&a->tcp, on_alloc, on_read) == 0;
    slots_add(&s->connections, &a->slot, slots_identity(&peer));
    struct slot *surplus = !reads
                               ? &a->slot
                               : slots_surplus(&s->connections, &a->slot, SERVING_CONNECTIONS_MAX,
                                               SERVING_CONNECTIONS_MAX, unused_ms);
    if (surplus != NULL) {
        hang_up(container_of(surplus, struct asker, slot));
    }
    return true;
}

static void open_port(struct serving *s, const struct route_host *own)
{
    char usual[ROUTE_ADDRESS_SIZE + sizeof(":65535")];
    struct error e = {0};
    text_format(usual, sizeof(usual), "%s:%u", own->address, SERVING_PORT);
    const char *address = s->config->serving[0] != '\0' ? s->config->serving : usual;
    slots_init(&s->connections);
    s->acceptor.take = on_accept;
    s->acceptor.arg = s;
    s->listen_ms = uv_now(s->loop) + SERVING_WAIT_MS;
    if (acceptor_open_text(&s->acceptor, s->loop, address, &e) == OK) {
        problem_clear(s->problems, PROBLEM_SERVING_PORT, "");
        return;
    }
    acceptor_close(&s->acceptor);
    if (problem_find(s->problems, PROBLEM_SERVING_PORT, "") == NULL) {
        log_error("event=serving.not_started message=MQ-ROUTE-SERVING why=\"%s\"", e.text);
    }
    problem_raise(s->problems, PROBLEM_SERVING_PORT, "", clock_wall_ms(&clock_system),
                  &(struct problem_facts){.names = {address}});
}

static void hang_up_older(struct serving *s, uint64_t age_ms)
{
    list_each_safe(at, &s->connections.list)
    {
        struct asker *a = container_of(at, struct asker, slot.link);
        if (unused_ms(&a->slot) > age_ms) {
            hang_up(a);
        }
    }
}

void serving_tick(struct serving *s, enum serving_state state)
{
    const struct route_host *own = feed_config_route(s->config, s->config->store);
    s->state = state;
    if (s->acceptor.open) {
        hang_up_older(s, SERVING_WAIT_MS);
    } else if (own != NULL && strcmp(s->config->serving, "off") != 0 &&
               uv_now(s->loop) >= s->listen_ms) {
        open_port(s, own);
    }
}

void serving_close(struct serving *s)
{
    if (s->acceptor.open) {
        hang_up_older(s, 0);
        acceptor_close(&s->acceptor);
    }
}
