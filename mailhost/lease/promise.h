/* Asks the partner's feed for its promise (lease_plan.h), on a connection of its own to the gate
 * there. A handle.
 *
 *   promise_ask -> it dials, if it must -> FRAME_MAIL_PROMISE -> the answer -> answered()
 *
 * One question is under way at a time. A failure or PROMISE_ANSWER_MS of silence closes the
 * connection, and the next question dials again. */
#ifndef MQ_MAILHOST_LEASE_PROMISE_H
#define MQ_MAILHOST_LEASE_PROMISE_H

#include "mailhost/copy/dialer.h"
#include "mailhost/copy/relay.h"

#define PROMISE_ANSWER_MS 3000u

struct promise {
    /* The owner sets `loop`, `config` and `tls` of the dialer before, and answered(). */
    struct dialer dialer;
    void (*answered)(struct promise *p, const char *store, struct relay_promise answer,
                     uint64_t asked_ms);
    uint64_t moves;    /* of the next questions; the owner may change it */
    uint64_t asked_ms; /* by clock_boot_ms(); 0: no question is under way */
};

void promise_start(struct promise *p);
/* To be called once in each HOST_RENEW_MS. dialer_close() ends that until the next call. */
void promise_ask(struct promise *p);

#endif
