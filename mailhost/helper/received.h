/* Finds messages by the queue ID that Postfix has written into their Received lines (RFC 5321,
 * 4.4). It runs in a worker of the helper, and blocks. `ids` has a blank before each ID. */
#ifndef MQ_MAILHOST_HELPER_RECEIVED_H
#define MQ_MAILHOST_HELPER_RECEIVED_H

#include "mailhost/base/uid_set.h"
#include "mailhost/helper/doveadm_server.h"

#define RECEIVED_IDS_MAX 8192u
#define REPLAY_HELO      "replay.invalid" /* each replay names itself so, or with a prefix */

/* The character before an ID in an answer. */
enum received { RECEIVED_NEVER, RECEIVED_ORIGINAL = ' ', RECEIVED_REPLAY = '+' };

/* `out` gets those IDs that the user has in any folder, or in the kept mail. It may be the memory
 * of `ids`. A folder that cannot be read hides its own messages only. */
bool received_find_ids(struct doveadm_server *s, const char *ids, char *out);
/* `out` gets those of the messages that came with one of the IDs. Only the last Postfix counts, and
 * the one before a replay: a redirected message has the lines of its original, too. */
bool received_find_uids(struct doveadm_server *s, const struct uuid *mailbox, const char *uids,
                        const char *ids, struct uid_set *out);

#endif
