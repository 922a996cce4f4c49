/* Lets the copy of one user follow the deletions of its home. A request of the gate (gate.h).
 *
 *   RECORD    reads the user's mailboxes, and decides whether anything may go (prune_judge)
 *   MESSAGES  reads which messages of one mailbox the home has deleted, and this store still has
 *   MOVES     Dovecot moves them to the kept mail (mailhost/helper/kept.h). Then the next mailbox
 *
 * The record is the only judge, so nothing goes without a quorum. Nothing goes either while
 * deletions of the user are held.
 *
 * Gains go before losses. To move a message is to gain it in one folder and to lose it in another.
 * So the copy first must have reported all that the home had gained by the time of the deletion. A
 * fire then leaves a moved message in both folders, and never in none.
 *
 * A message may be copied, and then be deleted before the home has reported it. The record takes it
 * for mail that only the copy has. It goes if a run has named it as expunged, by UID and GUID. The
 * same holds for a folder that is younger than the home. A deleted folder has no expunges. So its
 * message goes if one run has offered the message, and another has named the folder as deleted.
 *
 * A message may also come and go before the home's first report of its mailbox (MessageRow.early).
 * An expunge proves nothing then, because the home may have lost the message while it was a copy.
 * So a run must have offered it, too. For this rule an offer counts only until the user's home
 * changes in the record, by a move or a repair.
 *
 * The file `seen` in the state directory keeps what runs have named across a restart. It is not
 * synced, since forgetting is safe: such a message then stays, and counts as stranded. */
#ifndef MQ_MAILHOST_COPY_PRUNE_H
#define MQ_MAILHOST_COPY_PRUNE_H

#include "mailhost/cluster/user_record.h"
#include "mailhost/copy/deletion_filter.h"
#include "mailhost/dovecot/dsync.h"
#include "mailhost/base/uid_set.h"

#define PRUNE_MAILBOXES_MAX 1000u  /* at a time; the next request finds the others */
#define PRUNE_SEEN_MAX      65536u /* in each half of prune_seen; new ones replace old ones */

struct prune_bounds {    /* replicated times; zero: nothing is to be pruned */
    uint64_t deleted_ms; /* only deletions that the record had by then are followed */
    uint64_t gained_ms;  /* by then the record had all that the home had gained before them */
};

/* What prune_judge() has found so far. */
struct prune_plan {
    const char *home, *copy; /* stores; borrowed. All else but the bounds is zero at first */
    struct prune_bounds bounds;
    uint64_t home_ms;    /* when the home replaced another one; 0: it is the first */
    uint64_t changed_ms; /* Home.changed_ms */
    bool waits;          /* nothing may go now */
};

enum prune_work {
    PRUNE_NOTHING,
    PRUNE_MESSAGES,
    PRUNE_FOLDER,    /* the folder goes, with its messages */
    PRUNE_UNREPORTED /* a folder that the home never reported, with all that the record has of it */
};
enum prune_step { PRUNE_IDLE, PRUNE_READS, PRUNE_LISTS, PRUNE_MOVES };

/* Hashes of what runs have named as deleted, and then of the messages that they have offered. The
 * file is an image of them. A damaged hash matches nothing, so it needs no checksum. */
struct prune_seen { /* zeroed at first */
    struct uuid *slots;
    bool has_file;
    int file;
};

struct prune {
    /* Set by the owner before; borrowed. */
    struct uplink *uplink;
    struct dsync *dsync; /* the owner passes its ended() on to prune_moved() */
    const struct prune_seen *seen;
    uint64_t *kept_total; /* counts the messages that Dovecot has moved */
    void (*done)(struct prune *p);
    bool canceled; /* the owner may set it: done() comes after the step that is under way */
    /* For done(). */
    enum mail_end end; /* DONE, AGAIN, WAITS or NOT_KEPT */
    char why[DSYNC_WHY_MAX];

    enum prune_step step;
    struct prune_plan plan;
    struct user_record record;
    struct buffer mailboxes; /* of struct prune_mailbox: those that have work */
    size_t at;
    struct uid_set uids;
};

/* Takes in one mailbox of the user. Pure. */
enum prune_work prune_judge(struct prune_plan *p, const struct prune_seen *seen,
                            const Mq__Mailbox *m);
/* May this message of QueryMessages.surplus go? Pure. */
bool prune_takes(const struct prune_plan *p, const struct prune_seen *seen,
                 const struct uuid *mailbox, enum prune_work work, const Mq__MessageRow *m);

/* user: borrowed until done(), which may come before this returns. */
void prune_start(struct prune *p, const char *user, const struct prune_plan *plan);
void prune_moved(struct prune *p);

/* Reads the file, or makes it. directory: borrowed. NO_MEMORY, or the status of an errno; `s` then
 * works in memory alone. */
enum status prune_seen_open(struct prune_seen *s, int directory);
/* If there is no memory, the entry is dropped. */
void prune_seen_add(struct prune_seen *s, const struct deletion *d);
/* changed_ms: Home.changed_ms, as this feed knew it when the run began. */
void prune_seen_add_offered(struct prune_seen *s, const struct deletion *message,
                            uint64_t changed_ms);
void prune_seen_deinit(struct prune_seen *s);

#endif
