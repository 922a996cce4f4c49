/* A renamed account takes its copy and its kept mail to the new name. The functions block, and need
 * the lock on the notes. */
#ifndef MQ_MAILHOST_HELPER_ACCOUNT_RENAME_H
#define MQ_MAILHOST_HELPER_ACCOUNT_RENAME_H

#include "mailhost/helper/look.h"

/* Takes what the account with this INBOX has left under a former name. Other mail under the new
 * name must go first. has_left and recorded: as has_left and former in struct account_question. The
 * former name may then be the user's own. A twin takes only what the record names. */
bool account_rename_follow(struct look *l, const struct uuid *inbox, bool has_left,
                           const char *recorded);
/* The user is opened without some mail of the home. If a former name still has a copy of the
 * account, that copy gets the mark KEPT_WANTED. The arguments are as above. It needs no lock. */
bool account_rename_want(struct look *l, const struct uuid *inbox, const char *recorded);
/* At a former home: moves away a renamed directory that lies under the name of a later owner. */
bool account_rename_give_up(struct look *l, const struct account_question *q);
/* Returns the renames of the question, with all that this store knows of them. */
struct renames account_rename_list(const struct look *l, const struct account_question *q);

#endif
