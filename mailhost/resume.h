/* The file `resume` in the state directory spares a user its run after a restart of the feed.
 *
 * The record says which messages the copy has. It does not know the copy's flags and the names of
 * its folders. So the file has a digest of the mailboxes of each user whose changes were all copied
 * (roster_digest). The first visit compares it with the record. Most old digests only cost a run,
 * so the file is written now and then, and is not synced. But a name or a subscription can change
 * back, and the digest with it. So the user leaves the file before a run copies such a change.
 *
 * After an orderly stop the file also has the partner's states of dsync, so that the next change
 * needs only a short run. A state is wrong once another run has begun. So the feed removes the file
 * from the disk before it uses them.
 *
 * A file that is missing, damaged, or of another partner costs each user a run. The log says so. */
#ifndef MQ_MAILHOST_RESUME_H
#define MQ_MAILHOST_RESUME_H

#include "mailhost/mailbox/roster.h"

#define RESUME_WRITE_MS 10000u

struct resume {        /* zeroed at first */
    bool read;         /* the feed writes nothing before it has read the file */
    uint64_t written;  /* the checksum of the file */
    uint64_t write_ms; /* for the owner: when the next write is due */
    bool failed;       /* the last write has failed */
};

/* Sets feed_user.resumes and the states of dsync. Call it once, when the roster has its users, and
 * before any run. */
void resume_read(struct resume *r, const struct feed_config *c, struct roster *roster);
/* Blocks. last: no run begins any more. */
void resume_write(struct resume *r, const struct feed_config *c, struct roster *roster, bool last);
/* Takes a user out of the file, because the user's folders may have changed. It blocks. */
void resume_withdraw(struct resume *r, const struct feed_config *c, struct roster *roster,
                     const struct feed_user *u);

#endif
