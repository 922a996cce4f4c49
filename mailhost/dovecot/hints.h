/* A listener for Dovecot's event exporter, on a port of this host or a unix socket. A handle.
 *
 *   hints_open -> a connection -> hint_request_take() -> user() -> "200" -> the next request
 *
 * The next sweep finds what no hint told. At worst a lost hint holds the deletions of one user
 * (mailhost/mailbox/accident.h). So the listener closes a connection that sends anything else than
 * requests, and one that is silent for HINTS_IDLE_MS. On a unix socket silence is allowed, because
 * Dovecot loses an event when it finds the connection closed. At HINTS_CONNECTIONS_MAX an idle
 * connection gives way to a new one.
 *
 * Anyone on this host can send hints to the port; budget.h limits their cost. Only the owner and
 * the group of the unix socket may use it. A directory with the setgid bit gives it its group. */
#ifndef MQ_MAILHOST_DOVECOT_HINTS_H
#define MQ_MAILHOST_DOVECOT_HINTS_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/list.h"
#include "mailhost/dovecot/hint_request.h"
#include "proto/net/acceptor.h"

#define HINTS_CONNECTIONS_MAX 64u
#define HINTS_IDLE_MS         60000u

struct hints {
    struct acceptor acceptor;
    bool local; /* a unix socket */
    struct list connections;
    uint32_t connections_n;
    uint64_t requests;
    void (*user)(struct hints *h, const struct hint *hint);
    void *arg;
};

/* address: as local_address_parse(). user and arg are set by the caller before. INVALID, IO. */
enum status hints_open(struct hints *h, uv_loop_t *loop, const char *address, struct error *e);
/* The memory must stay until the loop has run on. Does nothing when it is not open. */
void hints_close(struct hints *h);

#endif
