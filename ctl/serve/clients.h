/* The connections of the HTTP server. A handle.
 *
 * libevent 2.1 limits neither their number nor their age. So each one has a slot here. It ends when
 * it has made no request for CLIENTS_IDLE_MS, however slowly it sends or reads. When all slots are
 * taken, the address with the most connections gives one up, and first one that has never got an
 * answer. A flood therefore pushes out its own connections. */
#ifndef MQ_CTL_SERVE_CLIENTS_H
#define MQ_CTL_SERVE_CLIENTS_H

#include <event2/http.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

#define CLIENTS_MAX     256u
#define CLIENTS_NEW_MAX 128u /* without an answer so far; OpenSSL takes up to 190 KiB for each */
#define CLIENTS_IDLE_MS 20000u

struct bufferevent;
struct evconnlistener;
struct sockaddr;
struct ssl_ctx_st;

struct client_slot {
    struct clients *all;
    struct bufferevent *connection; /* we hold a reference; NULL: the slot is free */
    uint64_t active_ms;
    unsigned reads; /* of its input since the last request */
    unsigned group; /* a hash of its address, from 1; 0: not known yet */
    bool answered;
};

struct clients {
    /* The owner sets these; borrowed. All else is zero at first. */
    struct event_base *base; /* it has two priorities or more */
    struct evhttp *http;
    struct ssl_ctx_st *tls; /* NULL: plain HTTP */

    struct evconnlistener *listener; /* http owns it */
    struct event *sweep, *resume;
    unsigned accepted; /* in a row */
    struct client_slot slots[CLIENTS_MAX];
};

/* Fails with NO_MEMORY, or with the status of the errno of bind(2). */
enum status clients_open(struct clients *c, const struct sockaddr *address, int size);
/* Ends the idle connections, and frees the slots of those that have ended. Call it often. */
void clients_sweep(struct clients *c);
/* A request has come, and will be answered. false: it has no slot, and perhaps no TLS. */
bool clients_note(struct clients *c, const struct bufferevent *connection, bool admitted);
/* Before evhttp_free(). */
void clients_close(struct clients *c);

#endif
