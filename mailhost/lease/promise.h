/* Asks the partner's feed for its promise (lease_plan.h), on a connection of its own to the gate
 * there. A handle.
 *
 *   promise_ask -> it dials, if it must -> FRAME_MAIL_PROMISE -> the answer -> answered()
 *
 * One question is under way at a time. A failure or PROMISE_ANSWER_MS of silence closes the
 * connection, and the next question dials again. */
#ifndef MQ_MAILHOST_LEASE_PROMISE_H
#define MQ_MAILHOST_LEASE_PROMISE_H

#include "mailhost/base/feed_config.h"
#include "proto/net/connection.h"
#include "proto/net/lookup.h"

#define PROMISE_ANSWER_MS 3000u

struct promise {
    /* Set by the owner before; borrowed. */
    struct loop *loop;
    const struct feed_config *config;
    struct tls_context *const *tls;
    void (*answered)(struct promise *p, const char *store, bool granted, uint64_t asked_ms);

    enum { PROMISE_CLOSED, PROMISE_DIALS, PROMISE_READY, PROMISE_ASKED } state;
    uint64_t since_ms; /* by clock_boot_ms() */
    struct copy_target target;
    struct lookup lookup;
    unsigned tried; /* addresses */
    struct connection connection;
};

/* To be called once in each HOST_RENEW_MS. */
void promise_ask(struct promise *p);
/* It may be asked again later. The memory stays until the loop has run out. */
void promise_close(struct promise *p);

#endif
