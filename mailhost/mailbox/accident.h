/* Could a mail client have caused what a visit has found? If not, the deletions are held. Pure.
 *
 *   accident_count()   for each mailbox: what it had at the last report, and what it has now
 *   accident_judge()   ACCIDENT_NONE, or what has happened
 *
 * The number of deleted messages does not matter here. The copy keeps deleted mail for its
 * retention, and the record watches the sum of a whole store (storage/apply_deleted.c).
 *
 * A listing does not show who has emptied a mailbox or removed a folder. But Dovecot sends a hint
 * after each such command of a client. So the feed passes in what its hints tell. */
#ifndef MQ_MAILHOST_MAILBOX_ACCIDENT_H
#define MQ_MAILHOST_MAILBOX_ACCIDENT_H

#include <stdbool.h>
#include <stdint.h>

#define ACCIDENT_FOLDERS_MIN  2u
#define ACCIDENT_MESSAGES_MIN 10u   /* Dovecot may drop a hint, and most POP3 sessions are small */
#define ACCIDENT_HINT_MS      3000u /* a hint may come so much later than its change */

enum accident {
    ACCIDENT_NONE,
    ACCIDENT_WENT_BACK, /* a UIDNEXT has fallen: the store is back at an old snapshot */
    ACCIDENT_LAYOUT,    /* most folders with mail are gone at once */
    ACCIDENT_EMPTIED    /* the INBOX is still there, and all old messages of the user are gone */
};

enum accident_client {                 /* since the user's mail was last seen whole */
                       CLIENT_UNKNOWN, /* hints are off, or the feed did not run all the time */
                       CLIENT_ABSENT,
                       CLIENT_AT_WORK
};

struct accident_box {
    uint32_t had, has;             /* messages */
    uint32_t had_uidnext, uidnext; /* 0: the mailbox is gone */
    bool inbox, gone;
};

struct accident_sums { /* zeroed at first */
    uint64_t had, has;
    uint64_t survivors;                 /* so many old messages are left, or more */
    uint32_t folders_had, folders_lost; /* with mail, without the INBOX */
    bool inbox_had, went_back;
};

void accident_count(struct accident_sums *s, const struct accident_box *b);
enum accident accident_judge(const struct accident_sums *s, enum accident_client client);
const char *accident_name(enum accident a);

#endif
