/* A separate connection to the gate of the partner (gate.h), for messages that must not wait behind
 * mail that is copied. A handle, embedded in its owner.
 *
 *   dialer_turn -> it dials, if it must -> ready() -> frame() ... -> closed() */
#ifndef MQ_MAILHOST_COPY_DIALER_H
#define MQ_MAILHOST_COPY_DIALER_H

#include "mailhost/base/feed_config.h"
#include "proto/net/connection.h"
#include "proto/net/lookup.h"

#define DIALER_DIAL_MS 3000u

struct dialer {
    /* Set by the owner before; borrowed. */
    struct loop *loop;
    const struct feed_config *config;
    struct tls_context *const *tls;
    size_t out_bytes_max;
    void (*ready)(struct dialer *d);
    enum status (*frame)(struct dialer *d, const struct frame *f); /* as in connection_ops */
    void (*closed)(struct dialer *d);                              /* also if it was never ready */

    enum { DIALER_CLOSED, DIALER_DIALS, DIALER_READY } state;
    uint64_t since_ms; /* by clock_boot_ms() */
    struct copy_target target;
    struct lookup lookup;
    unsigned tried; /* addresses that were tried */
    struct connection connection;
};

/* Each call dials again, if there is no connection. It also follows a change of the partner. */
void dialer_turn(struct dialer *d);
/* A later dialer_turn() dials again. The memory stays until the loop has run out. */
void dialer_close(struct dialer *d);

#endif
