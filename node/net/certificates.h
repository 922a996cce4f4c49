/* The node's certificates, and the list of those that are revoked.
 *
 * SIGHUP reads the certificates again. Connections stay with the certificates that they began with.
 * After CERTIFICATES_OLD_MAX reloads they are closed, and the other side connects again. A renewed
 * certificate closes them at once, so that the other nodes see it, and revoke the old one. If a
 * reload fails, the old certificates stay in use, and `status` shows a finding until a reload
 * succeeds. */
#ifndef MQ_NODE_CERTIFICATES_H
#define MQ_NODE_CERTIFICATES_H

#include "base/error.h"
#include "proto/revoked.h"
#include "proto/tls.h"

#define CERTIFICATES_OLD_MAX 16u

struct self;

struct certificates {
    struct self *self;
    struct revoked revoked;
    struct tls_context *old[CERTIFICATES_OLD_MAX]; /* a ring */
    unsigned reloads;
    bool refused; /* the last reload */
};

/* Sets self->tls. out_id: the message of a refusal. Errors: WRONG_NODE, and those of
 * tls_context_new() and tls_context_revoke(). */
enum status certificates_open(struct certificates *c, struct self *self, struct error *e,
                              const char **out_id);
/* After a new layout: closes the connections of the certificates that it revokes. */
void certificates_follow(struct certificates *c);
void certificates_reload(struct certificates *c);
/* self->tls stays. Zeroed memory is fine. */
void certificates_close(struct certificates *c);

#endif
