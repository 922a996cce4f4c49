#include "ctl/serve/clients.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/listener.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/must.h"
#include "proto/tls_foreign.h"

#define HEADER_BYTES_MAX 8192
#define INPUT_BYTES_MAX  (2 * HEADER_BYTES_MAX)
#define READS_MAX        200u /* two for each line; libevent keeps 100 bytes more for each header */
#define ACCEPTS_MAX      16u  /* in a row; then the new connections get their turn to speak */
#define BACKLOG          1024
#define GROUPS           1021u

/* evhttp takes the callbacks away when it is done with a connection. */
static bool has_ended(const struct client_slot *s)
{
    bufferevent_event_cb on_event;
    bufferevent_getcb(s->connection, NULL, NULL, &on_event, NULL);
    return on_event == NULL;
}

static void on_input(struct evbuffer *input, const struct evbuffer_cb_info *change, void *arg)
{
    struct client_slot *s = arg;
    (void)input;
    if (change->n_deleted > 0 && ++s->reads == READS_MAX) {
        event_active(s->all->sweep, 0, 0);
    }
}

/* evhttp ends a connection after a timeout, in each state. */
static void end(struct client_slot *s)
{
    (void)evbuffer_remove_cb(bufferevent_get_input(s->connection), on_input, s);
    bufferevent_trigger_event(s->connection, BEV_EVENT_READING | BEV_EVENT_TIMEOUT, 0);
    (void)bufferevent_decref(s->connection);
    s->connection = NULL;
}

void clients_sweep(struct clients *c)
{
    uint64_t now_ms = clock_monotonic_ms(&clock_system);
    for (struct client_slot *s = c->slots; s < c->slots + CLIENTS_MAX; s++) {
        if (s->connection != NULL &&
            (has_ended(s) || s->reads >= READS_MAX || now_ms - s->active_ms > CLIENTS_IDLE_MS)) {
            end(s);
        }
    }
}

/* One party has a whole /64 of IPv6. */
static unsigned group_of(struct client_slot *s)
{
    struct sockaddr_in6 peer = {0};
    socklen_t size = sizeof(peer);
    if (s->group == 0) {
        (void)getpeername(bufferevent_getfd(s->connection), (struct sockaddr *)&peer, &size);
        uint64_t hash = peer.sin6_family == AF_INET6
                            ? hash_bytes(HASH_START, &peer.sin6_addr,
                                         IN6_IS_ADDR_V4MAPPED(&peer.sin6_addr) ? 16 : 8)
                            : hash_bytes(HASH_START, &((struct sockaddr_in *)&peer)->sin_addr, 4);
        s->group = 1 + (unsigned)(hash % GROUPS);
    }
    return s->group;
}

static bool goes_before(const struct client_slot *a, const struct client_slot *b,
                        const unsigned *counts)
{
    if (counts[a->group] != counts[b->group]) {
        return counts[a->group] > counts[b->group];
    }
    return a->answered != b->answered ? b->answered : a->active_ms < b->active_ms;
}

static struct client_slot *take_slot(struct clients *c)
{
    unsigned counts[GROUPS + 1] = {0}, new_n = 0;
    struct client_slot *unused = NULL, *worst = NULL;
    clients_sweep(c);
    for (struct client_slot *s = c->slots; s < c->slots + CLIENTS_MAX; s++) {
        if (s->connection == NULL) {
            unused = s;
        } else {
            counts[group_of(s)]++;
            new_n += !s->answered;
        }
    }
    if (unused != NULL && new_n < CLIENTS_NEW_MAX) {
        return unused;
    }
    for (struct client_slot *s = c->slots; s < c->slots + CLIENTS_MAX; s++) {
        bool may_go = s->connection != NULL && (!s->answered || new_n < CLIENTS_NEW_MAX);
        if (may_go && (worst == NULL || goes_before(s, worst, counts))) {
            worst = s;
        }
    }
    must(worst != NULL);
    end(worst);
    return worst;
}

static struct bufferevent *connection_new(const struct clients *c)
{
    if (c->tls == NULL) {
        return bufferevent_socket_new(c->base, -1, BEV_OPT_CLOSE_ON_FREE);
    }
    struct ssl_st *tls = tls_foreign_accept(c->tls);
    return tls == NULL ? NULL
                       : bufferevent_openssl_socket_new(c->base, -1, tls, BUFFEREVENT_SSL_ACCEPTING,
                                                        BEV_OPT_CLOSE_ON_FREE);
}

/* After NULL, evhttp goes on with a plain connection of its own. */
static struct bufferevent *on_accepted(struct event_base *base, void *arg)
{
    struct clients *c = arg;
    struct client_slot *s = take_slot(c);
    (void)base;
    if (++c->accepted >= ACCEPTS_MAX && event_add(c->resume, &(struct timeval){0}) == 0) {
        (void)evconnlistener_disable(c->listener);
    }
    *s = (struct client_slot){
        .all = c, .connection = connection_new(c), .active_ms = clock_monotonic_ms(&clock_system)};
    if (s->connection != NULL) {
        bufferevent_incref(s->connection);
        bufferevent_setwatermark(s->connection, EV_READ, 0, INPUT_BYTES_MAX);
        (void)evbuffer_add_cb(bufferevent_get_input(s->connection), on_input, s);
    }
    return s->connection;
}

static void on_resume(evutil_socket_t fd, short what, void *arg)
{
    struct clients *c = arg;
    (void)fd;
    (void)what;
    c->accepted = 0;
    (void)evconnlistener_enable(c->listener);
}

static void on_sweep(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    clients_sweep(arg);
}

enum status clients_open(struct clients *c, const struct sockaddr *address, int size)
{
    c->sweep = event_new(c->base, -1, 0, on_sweep, c);
    c->resume = evtimer_new(c->base, on_resume, c);
    if (c->sweep == NULL || c->resume == NULL) {
        return STATUS_NO_MEMORY;
    }
    (void)event_priority_set(c->sweep, 0); /* before the next connection is read */
    c->listener = evconnlistener_new_bind(
        c->base, NULL, NULL, LEV_OPT_REUSEABLE | LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC,
        BACKLOG, address, size);
    if (c->listener == NULL) {
        return status_from_errno(errno);
    }
    /* The connections inherit it. Without it each answer waits for an acknowledgement. */
    (void)setsockopt(evconnlistener_get_fd(c->listener), IPPROTO_TCP, TCP_NODELAY, &(int){1},
                     sizeof(int));
    evhttp_set_bevcb(c->http, on_accepted, c);
    evhttp_set_max_headers_size(c->http, HEADER_BYTES_MAX);
    evhttp_set_max_body_size(c->http, 0);
    evhttp_set_allowed_methods(c->http, EVHTTP_REQ_GET | EVHTTP_REQ_HEAD);
    if (evhttp_bind_listener(c->http, c->listener) == NULL) {
        evconnlistener_free(c->listener);
        return STATUS_NO_MEMORY;
    }
    return OK;
}

bool clients_note(struct clients *c, const struct bufferevent *connection, bool admitted)
{
    for (struct client_slot *s = c->slots; s < c->slots + CLIENTS_MAX; s++) {
        if (s->connection == connection) {
            s->active_ms = admitted ? clock_monotonic_ms(&clock_system) : s->active_ms;
            s->answered |= admitted;
            s->reads = 0;
            return true;
        }
    }
    return false;
}

void clients_close(struct clients *c)
{
    for (struct client_slot *s = c->slots; s < c->slots + CLIENTS_MAX; s++) {
        if (s->connection != NULL) {
            end(s);
        }
    }
    if (c->sweep != NULL) {
        event_free(c->sweep);
    }
    if (c->resume != NULL) {
        event_free(c->resume);
    }
}
