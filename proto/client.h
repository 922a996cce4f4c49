/* The client side of the native API. Pure: it takes and returns bytes, and says when it wants to be
 * called again. Its owner has the socket and the loop (poll(2) in clusterctl, libuv in the feed,
 * epoll in the bench). One struct client is one connection.
 *
 * Normal path: client_init -> the owner connects -> client_connected -> again and again:
 * client_output, write, client_written; read, client_receive; client_tick at client_deadline_ms.
 * Requests may overlap. Each calls done() exactly once, from receive, tick or client_disconnected,
 * never from client_submit. done() may submit further requests; it must not deinit the client.
 *
 * No request leaves before the other side's hello has shown that it is the right cluster.
 *
 * When the connection ends, writes that were sent complete with OUTCOME_UNKNOWN. Everything else is
 * REFUSED with the status CLOSED. The owner deinits, inits and connects again, perhaps to another
 * node, and submits again with the same session and sequence. A request past its deadline ends in
 * the same way with TIMEOUT; its late answer is dropped. */
#ifndef MQ_PROTO_CLIENT_H
#define MQ_PROTO_CLIENT_H

#include "base/buffer.h"
#include "base/identity.h"
#include "base/list.h"
#include "proto/tls.h"
#include "proto/api.pb-c.h"

#define CLIENT_INFLIGHT_MAX     4096
#define CLIENT_OUTPUT_BYTES_MAX (64u * 1024u * 1024u)

struct client_request { /* request; owned by the caller until done */
    /* in */
    Mq__RequestHeader
        header;           /* id and deadline are filled in; strings borrowed until submit returns */
    struct bytes payload; /* borrowed until submit returns */
    uint32_t deadline_ms; /* relative; 0 = 5,000 */
    void (*done)(struct client_request *r);
    void *arg;
    /* out, valid inside done */
    Mq__Outcome outcome;
    enum status status;
    const Mq__ResponseHeader *response; /* NULL when none came */
    struct bytes result;                /* payload, borrowed until done returns */
    /* the client's */
    struct list link;
    uint64_t deadline_at_ms;
    bool sent;
};

struct client {
    struct tls *tls; /* NULL on the unix socket */
    struct buffer in, out;
    size_t in_at, out_at, plain_at; /* what is consumed from the front of each */
    struct list requests;           /* in the order of submission */
    struct client_request **slots;  /* by id modulo CLIENT_INFLIGHT_MAX */
    uint32_t requests_n;
    uint64_t deadline_min_ms; /* no request is due before; may lag behind completions */
    uint64_t next_id;
    uint64_t now_ms;
    bool connected, hello_sent, hello_received, failed;
    char server_node[NAME_MAX_BYTES + 1]; /* from its hello */
    struct uuid cluster;                  /* from its hello; compared when expected is not zero */
    struct uuid cluster_expected;
    char error_text[256];
    void (*on_event)(void *arg, const Mq__Event *event);
    void *event_arg;
    struct buffer plain; /* request frames not yet encrypted: one record holds many */
};

/* context NULL: the unix socket, without TLS. Deinit the client after any result. Errors: INVALID
 * or NO_MEMORY. */
enum status client_init(struct client *c, struct tls_context *context,
                        const struct uuid *cluster_expected);
void client_deinit(struct client *c); /* requests still open complete as if disconnected */
void client_connected(struct client *c, uint64_t now_ms);
/* May be called before the connection is ready; the request then waits. FULL above
 * CLIENT_INFLIGHT_MAX or CLIENT_OUTPUT_BYTES_MAX, TOO_BIG for a payload over its limit, CLOSED
 * after a failure. Also MALFORMED or NO_MEMORY. */
enum status client_submit(struct client *c, uint64_t now_ms, struct client_request *r);
/* After any status but OK close the connection and call client_disconnected(); error_text has the
 * reason. Errors: CLOSED, TLS, MALFORMED, TOO_BIG, VERSION, WRONG_CLUSTER, WRONG_NODE, NO_MEMORY,
 * or the status with which the node refused the connection. */
enum status client_receive(struct client *c, uint64_t now_ms, const uint8_t *data, size_t size);
/* The bytes to write now; empty when there are none. It encrypts all waiting requests together, so
 * call it once for each turn of the loop, not for each request. */
struct bytes client_output(struct client *c);
void client_written(struct client *c, size_t size);
/* UINT64_MAX = none. */
uint64_t client_deadline_ms(const struct client *c);
void client_tick(struct client *c, uint64_t now_ms);
void client_disconnected(struct client *c, const char *why);
bool client_ready(const struct client *c); /* hellos exchanged */
/* True if the answer has an outcome, and a status for each outcome but APPLIED. */
bool client_outcome_ok(const Mq__ResponseHeader *h);
/* True if the other side has the certificate of a witness. The client then reads no frame of it. */
bool client_met_witness(const struct client *c);

#endif
