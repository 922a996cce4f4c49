/* A renamed account takes its copy and its kept mail to the new name. The functions block, and need
 * the lock on the notes. */
#ifndef MQ_MAILHOST_HELPER_ACCOUNT_RENAME_H
#define MQ_MAILHOST_HELPER_ACCOUNT_RENAME_H

#include "mailhost/helper/look.h"

/* Takes what the account with this INBOX has left under a former name. That must be one of
 * l->formers, or the user must have its very directory. Other mail under the new name must go
 * first. has_left: as in struct account_question. The former name may then be the user's own. */
bool account_rename_follow(struct look *l, const struct uuid *inbox, bool has_left);
/* The new name may come before the end of the former one, as in a swap. A run or a failover between
 * the two would begin a second INBOX. Returns true, and that name, while the user must wait. */
bool account_rename_awaits(struct look *l, const struct uuid *inbox, char out[USER_NAME_MAX + 1]);
enum want {
    WANT_FOR_RUN,  /* the home lives, so only a former home can have more mail */
    WANT_FOR_WAIT, /* the user is not opened yet, and will take a copy that the record names */
    WANT_FOR_OPENING
};
/* The user may lack mail that a copy with this INBOX has under another name. That copy gets the
 * mark KEPT_WANTED. */
bool account_rename_want(struct look *l, const struct uuid *inbox, enum want why);
bool account_rename_is_wanted(const struct look *l, const struct uuid *inbox);
/* At a former home: moves away a renamed directory that lies under the name of a later owner. */
bool account_rename_give_up(struct look *l, const struct account_question *q);
/* Returns the renames of the question, with all that this store knows of them. */
struct renames account_rename_list(const struct look *l, const struct account_question *q);

#endif
