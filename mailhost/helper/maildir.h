/* Lets a Maildir folder take the place of an INBOX. Dovecot can neither delete nor rename an INBOX
 * that is the top of a Maildir. So this is the one place where Mailquorum touches the files of
 * messages. It only renames them, and holds Dovecot's lock of the UID list meanwhile.
 *
 * maildir_restart_uids() -> Dovecot finds another UIDVALIDITY, and so empties its index ->
 * maildir_replace(). The index must be empty, because a process may have the INBOX open. When that
 * process finds the new UID list, it removes each UID that is below the next UID of the index.
 *
 * It runs as root in directories that belong to a user. So it opens each directory once, follows no
 * link below it, and refuses directories of different owners. */
#ifndef MQ_MAILHOST_HELPER_MAILDIR_H
#define MQ_MAILHOST_HELPER_MAILDIR_H

#include <stdbool.h>
#include <stdint.h>

#define MAILDIR_LOCK_MS 10000u

struct maildir {
    const char *path;    /* has cur/ and new/ */
    const char *control; /* has dovecot-uidlist; usually the same */
};

bool maildir_exists(const char *path);
/* Gives `inbox` an empty UID list. It must have the owner of `staged`. guid: 32 hex digits. false,
 * with errno: ENOTEMPTY if its cur/ has files, EEXIST if it stays locked for MAILDIR_LOCK_MS. */
bool maildir_restart_uids(const struct maildir *inbox, const struct maildir *staged,
                          uint32_t uidvalidity, const char *guid);
/* `inbox` gets the messages, UIDs and GUID of `staged`, which is empty afterwards. Messages without
 * a UID in new/ of `inbox` stay, and get the next UIDs. false, with errno: ENOTEMPTY if `inbox` has
 * given out a UID, or its cur/ has files. EEXIST if it stays locked for MAILDIR_LOCK_MS. */
bool maildir_replace(const struct maildir *inbox, const struct maildir *staged);

#endif
