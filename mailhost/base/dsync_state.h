/* The state that `doveadm sync -s` prints after a run. It says for each mailbox up to which UID and
 * MODSEQ the copy has all changes. Pure.
 *
 * A digest tells whether a run has seen the same numbers as a listing of the mailboxes. Then the
 * run has copied all that the listing shows, and the user needs no further one. A digest is a sum
 * over all mailboxes of a user, so their order does not matter. */
#ifndef MQ_MAILHOST_BASE_DSYNC_STATE_H
#define MQ_MAILHOST_BASE_DSYNC_STATE_H

#include "base/buffer.h"
#include "base/identity.h"

#define DSYNC_STATE_ROW_SIZE 44u /* bytes for each mailbox, before base64 */

struct dsync_listed { /* a mailbox, as Dovecot has listed it before a run */
    struct uuid guid;
    uint64_t highestmodseq;
};

/* What one mailbox adds to a digest. */
uint64_t dsync_state_part(const struct uuid *guid, uint32_t uidnext, uint64_t highestmodseq);
/* A state that is not understood equals no listing. */
uint64_t dsync_state_digest(struct bytes state);

/* A state may claim too much. If a flag or an attribute changes while dsync opens the mailbox, then
 * dsync can take the new HIGHESTMODSEQ without sending that change. No later run would send it.
 *
 * So this lowers each MODSEQ in `state` to the one in `listed`. The next run then repeats what has
 * changed since the listing. A mailbox that `listed` lacks keeps its MODSEQ. It is either new, and
 * so the run has sent all of it, or Dovecot cannot list it.
 * state: a string, changed in place. listed: sorted by the call. */
void dsync_state_limit(char *state, struct dsync_listed *listed, size_t listed_n);

#endif
