/* A stamp tells cheaply whether the mail of a user may have changed. It is a hash of the names in
 * the user's folders, and of what stat(2) says about the logs of Dovecot's indexes and about the
 * directories with messages. Dovecot appends each change to such a log, and a message that comes or
 * goes behind its back changes its directory.
 *
 * A worker of the helper (dsync_worker.h) makes the stamps. It asks Dovecot once where a user's
 * folders and indexes are, and walks there. It keeps the paths that it has found, and walks again
 * only when a directory has changed. It reads no directory with messages, and follows no symbolic
 * link below the top. The feed gets nothing but the hash.
 *
 * A user has no stamp:
 *   - if the walk finds fewer logs than the user has folders. Some of them are elsewhere then
 *   - if the INBOX lies outside the other folders, or a symbolic link leads to a directory
 *   - if something has changed within STAMP_YOUNG_MS. A further change could get the same time
 *   - if the order has used a third of its deadline. A worker that misses the deadline ends, and
 *     forgets all paths. So on a slow host each sweep learns the paths of some more users */
#ifndef MQ_MAILHOST_HELPER_STAMP_H
#define MQ_MAILHOST_HELPER_STAMP_H

#include "mailhost/helper/doveadm_server.h"

#define STAMP_USERS_MAX 400u                 /* in one order */
#define STAMP_YOUNG_MS  2000u                /* some file systems keep whole seconds */
#define STAMP_PATHS_MAX (2u * 1024u * 1024u) /* bytes, for one user */
#define STAMP_DEPTH_MAX 32u

struct stamps {
    uint64_t users[STAMP_USERS_MAX]; /* as they were asked; 0: there is none */
    uint64_t cpu_us;                 /* of the worker */
};

/* For the feed: adds a user to the text of an order. anew: the worker asks Dovecot again.
 * NO_MEMORY. */
enum status stamp_ask(struct buffer *text, const char *user, uint32_t folders, bool anew);
/* For the worker. prefix: of the namespace with the INBOX. It changes `text`. */
void stamp_users(struct doveadm_server *s, const char *prefix, char *text, struct stamps *out);

#endif
