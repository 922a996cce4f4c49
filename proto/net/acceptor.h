/* A socket that listens, for the loop of a daemon. A handle.
 *
 *   acceptor_open_* -> take() for each connection that waits, which accepts it with uv_accept()
 *
 * At most ACCEPTS_MAX connections are taken in ACCEPT_PAUSE_MS. The others wait in the kernel's
 * backlog, so that a flood of connections leaves the loop its time for everything else. libuv
 * before 1.45 would call back until the backlog is empty, and would free no closed connection
 * meanwhile. */
#ifndef MQ_PROTO_NET_ACCEPTOR_H
#define MQ_PROTO_NET_ACCEPTOR_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "base/error.h"

#define ACCEPTS_MAX     32u
#define ACCEPT_PAUSE_MS 2u
#define ACCEPT_BACKLOG  1024

struct acceptor {
    union {
        uv_handle_t handle;
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    };
    uv_timer_t pause;
    bool open;
    unsigned taken; /* since since_ms */
    uint64_t since_ms;
    /* false: there is no memory to take it now. It waits and is offered again. */
    bool (*take)(struct acceptor *a);
    void *arg;
};

/* Set take and arg first. Returns 0 or an error of libuv; close the acceptor in both cases. [::] is
 * every address of both families. */
int acceptor_open_tcp(struct acceptor *a, uv_loop_t *loop, const struct sockaddr *address);
/* The same for a numeric address:port of a configuration; the error names it. INVALID: it is not
 * numeric. Else the status of errno, such as PERMISSION or IO. */
enum status acceptor_open_text(struct acceptor *a, uv_loop_t *loop, const char *listen,
                               struct error *e);
int acceptor_open_pipe(struct acceptor *a, uv_loop_t *loop, const char *path);
/* Takes a unix socket that is bound already. Its file stays after the close. */
int acceptor_open_bound(struct acceptor *a, uv_loop_t *loop, int fd);
/* Does nothing when it is not open. The memory must stay until the loop has run on. */
void acceptor_close(struct acceptor *a);

#endif
