/* Lets a Maildir folder take the place of an INBOX. Dovecot can neither delete nor rename an INBOX
 * that is the top of a Maildir. So this is the one place where Mailquorum touches the files of
 * messages. It only renames them, and holds Dovecot's lock of the UID list meanwhile.
 *
 * It runs as root in directories that belong to a user. So it opens each directory once, follows no
 * link below it, and refuses directories of different owners. */
#ifndef MQ_MAILHOST_HELPER_MAILDIR_H
#define MQ_MAILHOST_HELPER_MAILDIR_H

#include <stdbool.h>

#define MAILDIR_LOCK_MS 10000u

struct maildir {
    const char *path;    /* has cur/ and new/ */
    const char *control; /* has dovecot-uidlist; usually the same */
};

bool maildir_exists(const char *path);
/* `inbox` gets the messages, UIDs and GUID of `staged`, which is empty afterwards. Messages in new/
 * of `inbox` stay, and get the next UIDs. false, with errno: ENOTEMPTY if cur/ of `inbox` has
 * messages, EEXIST if it stays locked for MAILDIR_LOCK_MS. */
bool maildir_replace(const struct maildir *inbox, const struct maildir *staged);

#endif
