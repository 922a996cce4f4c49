/* `mailfeed erase USER` removes a user's copy and kept mail from this host at once. Root runs it,
 * and it blocks. It needs no node, and it may run beside the feed.
 *
 *   1. It asks Dovecot for the user. If the user exists, the feed's file must name another home.
 *   2. It shows what it will remove, and asks.
 *   3. Dovecot deletes the user's folders, and keeps nothing of them.
 *   4. It removes the user's directory of kept mail.
 *
 * Only Dovecot knows where the folders of a user are. So step 3 is left out for a user who no
 * longer exists. After a failure the command can be repeated. */
#ifndef MQ_MAILHOST_ERASE_H
#define MQ_MAILHOST_ERASE_H

#include "mailhost/base/feed_config.h"

/* config: knows its store. asks: false with --yes. Tells its steps on stdout. CANCELED: nobody has
 * agreed. INVALID: the name. CONFLICT: this store may be the home. IO: Dovecot or a disk. */
enum status erase_run(struct feed_config *config, const char *user, bool asks, struct error *e);

#endif
