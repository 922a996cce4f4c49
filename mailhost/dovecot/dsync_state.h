/* Tells whether a run of dsync has seen the same numbers as a listing of the mailboxes. Then the
 * run has copied all that the listing shows, and the user needs no further one. Pure.
 *
 * A digest is a sum over all mailboxes of a user, so their order does not matter. */
#ifndef MQ_MAILHOST_DOVECOT_DSYNC_STATE_H
#define MQ_MAILHOST_DOVECOT_DSYNC_STATE_H

#include "base/buffer.h"
#include "base/identity.h"

/* What one mailbox adds to a digest. */
uint64_t dsync_state_part(const struct uuid *guid, uint32_t uidnext, uint64_t highestmodseq);
/* state: as `doveadm sync -s` prints it. One that is not understood equals no listing. */
uint64_t dsync_state_digest(struct bytes state);

#endif
