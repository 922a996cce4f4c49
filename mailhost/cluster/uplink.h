/* The feed's connection to the cluster: one node at a time out of a list, over TLS. A handle around
 * proto/client's pure engine.
 *
 * The normal path is uplink_start -> connects -> hellos -> up() -> uplink_submit(); hints arrive
 * through event().
 *
 * When a connection ends or fails, the uplink dials the next node of the list. The pause before
 * that doubles from 100 ms to 5 s while nothing works. If a node's name has several addresses, each
 * is tried first. Requests under way complete as the client engine says (unknown or refused). A
 * node that answers nothing to UPLINK_SILENT_MAX requests in a row is left for the next one.
 * uplink_submit without a connection is CLOSED: wait for up(). After the loss of a node that has
 * answered requests, the list begins again. */
#ifndef MQ_MAILHOST_CLUSTER_UPLINK_H
#define MQ_MAILHOST_CLUSTER_UPLINK_H

#include <stdbool.h>
#include <uv.h>

#include "base/settings.h"
#include "proto/net/lookup.h"
#include "proto/client.h"

#define UPLINK_BACKOFF_MIN_MS 100u
#define UPLINK_BACKOFF_MAX_MS 5000u
#define UPLINK_CONNECT_MS     5000u
#define UPLINK_WRITE_MAX      (256u * 1024u)
#define UPLINK_SILENT_MAX     3u

enum uplink_state {
    UPLINK_WAITING,
    UPLINK_CONNECTING,
    UPLINK_OPEN,
    UPLINK_CLOSING,
    UPLINK_STOPPED
};

struct uplink_node {
    struct lookup lookup;
    struct uplink *uplink;
};

struct uplink {
    uv_loop_t *loop;
    const struct setting_list *nodes; /* borrowed */
    struct tls_context *tls;          /* borrowed */
    const struct uuid *cluster;       /* borrowed; zero: any */
    enum uplink_state state;
    union {
        uv_handle_t handle;
        uv_stream_t stream;
        uv_tcp_t tcp;
    } socket;
    uv_timer_t timer; /* backoff, connect, the client's deadlines */
    uv_connect_t connect;
    uv_write_t write;
    bool socket_open, writing, ready, stopping, client_live;
    uv_prepare_t flush;
    struct client client;
    unsigned node;                                /* index in `nodes` */
    unsigned tried;                               /* addresses of the node; 0: it answers */
    struct uplink_node lookups[SETTING_LIST_MAX]; /* one for each of `nodes` */
    uint64_t backoff_ms, opened_ms;
    unsigned silent;
    bool has_answered; /* the present node has answered a request */
    unsigned open_handles;
    char why[256];
    char read_buffer[64 * 1024];
    uint8_t *write_data;
    void (*up)(struct uplink *u);
    void (*down)(struct uplink *u, const char *why);
    void (*foreign)(struct uplink *u); /* the node belongs to another cluster; may be NULL */
    void (*event)(struct uplink *u, const Mq__Event *event);
    void (*stopped)(struct uplink *u);
    void *arg;
};

/* Callbacks and arg are set by the caller before. NO_MEMORY. */
enum status uplink_start(struct uplink *u, uv_loop_t *loop, const struct setting_list *nodes,
                         struct tls_context *tls, const struct uuid *cluster);
/* Certificates were read again: the next connection uses `tls`, and one to a node whose certificate
 * is revoked ends. It also ends after a renewal of ours, so that a node revokes the old one. */
void uplink_reload(struct uplink *u, struct tls_context *tls);
/* Requests under way complete first; then stopped(). */
void uplink_stop(struct uplink *u);
/* Only for call.c. FULL or TOO_BIG as client_submit; CLOSED when no connection is ready. */
enum status uplink_submit(struct uplink *u, struct client_request *r);
/* The owner calls this for each request that has completed. A request without an answer counts for
 * UPLINK_SILENT_MAX, and an answer resets the count. */
void uplink_heard(struct uplink *u, bool answered);
static inline bool uplink_ready(const struct uplink *u)
{
    return u->ready;
}
const char *uplink_node(const struct uplink *u); /* NAME@host:port */

#endif
