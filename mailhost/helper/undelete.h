/* Brings kept mail (kept.h) back. It runs in a worker of the helper, and blocks.
 *
 *   undelete_lend   at a store with kept mail: copies the next of it into the folder WORK_REJOIN
 *   a run           takes this folder to the home, unless the home has kept the mail itself
 *   undelete_keep   at home: moves the messages that the user lacks to their folder
 *
 * A message may have been kept several times, for example from the INBOX and then from the Trash.
 * It comes back once, into the folder that lost it first. A text that a repair took from a copy
 * may be damaged, so it comes only if there is no other. One that it took from a home never comes.
 * The kept mail itself stays as it is. So each step may be interrupted anywhere, and be repeated.
 *
 * false: s->end and s->why say what failed. */
#ifndef MQ_MAILHOST_HELPER_UNDELETE_H
#define MQ_MAILHOST_HELPER_UNDELETE_H

#include "mailhost/helper/doveadm_server.h"

#define UNDELETE_BATCH_MAX    2000u                  /* messages in WORK_REJOIN */
#define UNDELETE_LIST_MAX     (256u * 1024u * 1024u) /* bytes; for 7 million messages of a user */
#define UNDELETE_UNKNOWN_NAME "Undeleted" /* takes what lazy_expunge has kept, without its folder */

/* at: `guid` and `uidnext` say where the last call has stopped; zero at first. It gets the same for
 * this call, the name of the folder as the record has it, and the number of messages. With 0
 * messages all is done. */
bool undelete_lend(struct doveadm_server *s, const struct dsync_order *o, struct dsync_mailbox *at);
/* The folder is found by its GUID or else by its name. It is made if it is gone. */
bool undelete_keep(struct doveadm_server *s, const struct dsync_order *o,
                   const struct dsync_mailbox *folder);
/* Does both steps, for all mail that the home has kept while it was a copy. */
bool undelete_here(struct doveadm_server *s, const struct dsync_order *o);

#endif
