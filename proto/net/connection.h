/* One connection that carries frames: TCP under TLS, or the unix socket without. A handle,
 * embedded in its owner.
 *
 * Happy path: connection_init_* -> connection_dial() or, when it was accepted, connection_start()
 * -> ready() once the TLS handshake has verified the other side -> frame() for each whole frame.
 * connection_send_* append to a bounded buffer, and everything queued in one turn of the loop
 * leaves in few TLS records and one write (connection_flush_all at the end of the turn).
 *
 * Failure: anything wrong on the wire, a deadline (handshake, a frame that does not end, a write
 * that does not move) or connection_close() leads to closed(), once, later, from the loop: only
 * then may the owner reuse or free the memory. */
#ifndef MQ_PROTO_NET_CONNECTION_H
#define MQ_PROTO_NET_CONNECTION_H

#include <uv.h>

#include "base/buffer.h"
#include "base/list.h"
#include "proto/frame.h"
#include "proto/tls.h"

struct loop;
struct connection;

#define CONNECTION_TEXT_MAX 160
#define HANDSHAKE_MS_MAX    5000u
#define FRAME_MS_MAX        15000u /* a frame that has begun must end */
#define WRITE_STALL_MS_MAX  15000u /* bytes wait and none is taken */
#define LOST_S_MAX          30     /* the other side's kernel does not answer */

struct connection_ops {
    void (*ready)(struct connection *c);
    /* OK: taken. BUSY: keep it, stop reading, give it again after connection_resume(). Anything
     * else: close. */
    enum status (*frame)(struct connection *c, const struct frame *f);
    /* All that was queued has been handed to the kernel. May be NULL. */
    void (*drained)(struct connection *c);
    /* This is the last callback. */
    void (*closed)(struct connection *c, enum status why, const char *text);
};

/* How far a connection has come. The stage only rises, and closed() can still read it. */
enum connection_stage {
    CONNECTION_NEW,        /* not connected yet */
    CONNECTION_HANDSHAKE,  /* after connection_start() */
    CONNECTION_READY,      /* frames flow; the other side has not greeted, and may be refused */
    CONNECTION_ESTABLISHED /* after connection_set_established() */
};

/* A connection can end in any stage. */
enum connection_end {
    CONNECTION_OPEN,
    CONNECTION_FINISHING, /* no frame is added; it closes when the queued ones have left */
    CONNECTION_CLOSING    /* closed() follows */
};

struct connection {
    union {
        uv_handle_t handle;
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    };
    union {
        uv_connect_t connect;
        uv_write_t write;
    };
    struct loop *loop;
    const struct connection_ops *ops;
    struct tls *tls; /* NULL on the unix socket */
    struct tls_context *context;
    const char *const *alpns;
    struct buffer in, out, cipher, flight;
    size_t in_at, out_at; /* consumed from the front */
    size_t flight_at;
    size_t out_bytes_max;
    /* A step of a handshake may cost a millisecond. This handshake waits for the next turn when the
     * loop has done so many steps in this one. 0: it never waits. */
    unsigned handshake_steps_max;
    bool takes_turns;       /* with other clients, when one turn cannot read them all */
    uint64_t round;         /* the last round in which it was read */
    struct list link;       /* loop->connections */
    struct list dirty_link; /* loop->dirty */
    uint64_t opened_ms, partial_since_ms, write_since_ms;
    uint32_t silence_ms, silence_ms_max; /* while this process ran; max 0: any */
    enum connection_stage stage;
    enum connection_end end;
    bool writing;   /* libuv has `flight` */
    bool paused;    /* nothing is read */
    bool in_frames; /* a call of frame() is on the stack */
    enum status why;
    char text[CONNECTION_TEXT_MAX];
    char address[64]; /* of the other side, for log lines */
};

/* Call one of these first. It only initialises the uv handle. Errors: NO_MEMORY. */
enum status connection_init_tcp(struct connection *c, struct loop *l,
                                const struct connection_ops *ops, size_t out_bytes_max);
enum status connection_init_pipe(struct connection *c, struct loop *l,
                                 const struct connection_ops *ops, size_t out_bytes_max);
/* Connects to the address and starts as a client. closed() gets UNREACHABLE when no process listens
 * there, and TIMEOUT when nothing answers. alpns: a constant. */
void connection_dial(struct connection *c, const struct sockaddr *address,
                     struct tls_context *context, const char *const *alpns);
/* Fills c->address of an accepted connection. false: the other side has gone already. */
bool connection_name_address(struct connection *c, struct sockaddr_storage *out_address);
/* The stream is connected: starts reading and the handshake. context NULL: no TLS. */
void connection_start(struct connection *c, struct tls_context *context, bool server,
                      const char *const *alpns);
/* FULL over out_bytes_max, CLOSED when closing. NO_MEMORY. A frame may be TOO_BIG or MALFORMED, as
 * frame_encode() says. */
enum status connection_send_frame(struct connection *c, enum frame_kind kind, struct bytes header,
                                  struct bytes payload);
enum status connection_send_block(struct connection *c, const struct block *frame);
size_t connection_queued(const struct connection *c);
/* The queued bytes, plus the received bytes that frame() has not taken yet. */
size_t connection_held(const struct connection *c);
void connection_pause(struct connection *c);
void connection_resume(struct connection *c);
/* Idempotent. why and text are what closed() gets. */
void connection_close(struct connection *c, enum status why, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Closes once everything queued has left; the first why and text are what closed() gets. */
void connection_finish(struct connection *c, enum status why, const char *text);
static inline bool connection_closing(const struct connection *c)
{
    return c->end == CONNECTION_CLOSING;
}
/* Call this after the hello; it ends the handshake deadline. From now on the other side may be
 * silent for silence_ms_max; 0: for as long as its kernel answers. */
void connection_set_established(struct connection *c, uint32_t silence_ms_max);
/* Turns TCP keepalive on. The kernel then ends the connection when the other side has not answered
 * for LOST_S_MAX. Otherwise a dead machine, or a firewall that has forgotten the connection, would
 * never be noticed. */
void connection_keep_alive(uv_tcp_t *tcp);

/* Closes the connections with a revoked certificate. Call it when that list has grown. */
void connection_close_revoked(struct loop *l);

/* struct loop_ops.flush */
void connection_flush_all(struct loop *l);
/* Each LOOP_TICK_MS: closes what has passed a deadline. wall_ms: Unix time, for certificates that
 * end while their connection is open. */
void connection_tick_all(struct loop *l, uint64_t now_ms, uint64_t wall_ms);

#endif
