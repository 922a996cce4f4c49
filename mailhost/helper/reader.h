/* Reads messages through Dovecot, and hashes them. It runs in a worker of the helper, and blocks.
 *
 * The hash leaves out each CR. Stores write line ends in different ways, and dsync turns CR CR LF
 * into CR LF. One command reads all messages. If that fails, each gets a command of its own. */
#ifndef MQ_MAILHOST_HELPER_READER_H
#define MQ_MAILHOST_HELPER_READER_H

#include "mailhost/helper/doveadm_server.h"

#define READER_MESSAGES_MAX 100u
#define READER_WHY_SIZE     130u /* a screen shows so much of a name */

struct read_message {
    uint32_t uid;
    bool readable;
    uint8_t hash[16]; /* XXH128, big-endian */
    uint64_t flags;   /* the sum of reader_flag() over its flags and keywords */
};

struct reading {
    uint32_t n; /* a message that the mailbox no longer has is left out */
    struct read_message messages[READER_MESSAGES_MAX];
    char mailbox[DSYNC_MAILBOX_MAX + 1]; /* its name, if n > 0 */
    char why[READER_WHY_SIZE];           /* Dovecot's error for the first unreadable one */
};

/* uids: as IMAP writes them, at most READER_MESSAGES_MAX. false: Dovecot has failed for another
 * reason than a message. */
bool reader_read(struct doveadm_server *s, const struct uuid *mailbox, const char *uids,
                 struct reading *out);
/* Reads the messages, expunges those that cannot be read, and adds their number to *dropped. These
 * messages are not kept. */
bool reader_drop_unreadable(struct doveadm_server *s, const struct uuid *mailbox, const char *uids,
                            uint64_t *dropped);
/* Pure. */
uint64_t reader_flag(const char *flag, size_t size);

#endif
