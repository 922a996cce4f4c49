/* Decides what of a run may pass to the copy, so that the copy does not repeat an accident of the
 * home. The gate (gate.h) shows it both directions of the stream (dsync_stream.h). Pure.
 *
 *   deletion_filter_init -> deletion_filter_from_home, deletion_filter_from_copy ->
 *   deletion_filter_deinit, for each run
 *
 * The record is the judge of deletions: the home's feed has decided which ones it believes
 * (base/deletions.h). A run ends before it deletes what the record still has at home. Then the feed
 * looks at the user again, and the next run finds another record.
 *
 * - Each UID below UIDNEXT has its message or has lost it. So UIDNEXT minus the number of messages
 *   grows with each loss, and never falls. Before the changes of a mailbox pass, the deletion
 *   filter compares what Dovecot at home has with the record. A user may have lost
 *   DELETION_FILTER_SLACK messages more. In a run with a state this includes what earlier runs have
 *   passed on, so many runs cannot add up.
 * - The deletion filter does not count the deletions in the stream. Without a state, the copy also
 *   deletes what the home's list merely lacks. Dovecot takes the list and the totals from one view.
 * - A deleted folder must be gone in the record, too.
 * - The record must know each mailbox of which the copy has messages, and no higher UIDNEXT.
 * - The INBOX must be the one that the copy has.
 * - The command must be `doveadm sync -1`. Others delete more.
 *
 * This stops accidents. It does not stop a home that lies.
 *
 * The home decides the names and the subscriptions of folders. dsync believes the later time, and
 * the copy repeats a change later than the home makes it. So the copy gets all folders of the home
 * with a time in the far future, and the home gets none of the copy's. The copy does not report a
 * rename that fails, and its subscriptions follow one run later. So a rename needs another run.
 *
 * When the name of a deleted folder is used again, dsync merges the new folder with the old one of
 * the copy, for good. So the deletion filter lets the copy rename the old one first, to NAME-GUID.
 * The next run deletes it there.
 *
 * Follows: the copy was the home before, and its last changes of flags were never copied. dsync
 * would keep them there. So each message comes with all of its flags, as if they had just changed.
 *
 * A run may go the other way, and bring mail home (repair.h). The deletion filter checks that it
 * changes nothing here. A lost folder has another name at home while it is filled, so neither side
 * sees the names.
 *
 * Held: some deletions of the user wait for an administrator. New mail and flags pass, deletions do
 * not. After their release, a run with a state would hide them for good. So it ends, and the next
 * run, which has no state, repeats all of them. */
#ifndef MQ_MAILHOST_COPY_DELETION_FILTER_H
#define MQ_MAILHOST_COPY_DELETION_FILTER_H

#include "base/deletions.h"
#include "base/identity.h"
#include "mailhost/dovecot/dsync_stream.h"
#include "proto/states.h"

/* What a mail client deletes between a report and the run. The record will believe it: so few pass
 * in base/deletions.h even when a store has lost too many. */
#define DELETION_FILTER_SLACK       (DELETIONS_STORE_USER - 1)
#define DELETION_FILTER_FOLDERS_MAX 20000u
#define DELETION_FILTER_NAMES_MAX   (8u * 1024u * 1024u)
#define DELETION_FILTER_TAIL_MAX    (16u * 1024u * 1024u)
#define DELETION_FILTER_FILL_MAX    (64u * 1024u * 1024u) /* a million messages of a mailbox */
#define DELETION_FILTER_WAITING_MAX \
    (8u * 1024u * 1024u) /* from the home, while the copy is asked */
#define DELETION_FILTER_WHY_MAX 256

/* Both numbers belong to one complete report of the home's feed. While a report is under way, the
 * record has too few messages, and losses would pass. Then set home_messages to home_uidnext. */
struct deletion_filter_mailbox {
    struct uuid guid;
    uint64_t home_messages;
    uint32_t home_uidnext;
};

enum deletion_filter_end {
    DELETION_FILTER_RUNS,
    DELETION_FILTER_BROKEN,    /* the stream is not one that we understand, or too large */
    DELETION_FILTER_HOME_LOST, /* mail, and the record does not know it yet */
    DELETION_FILTER_STALE,     /* the state hides deletions: run without one */
    DELETION_FILTER_REPLACED   /* home and copy have different INBOXes: an administrator decides */
};

enum deletion_filter_phase {
    DELETION_FILTER_HELLO,
    DELETION_FILTER_STATES,
    DELETION_FILTER_TREE,
    DELETION_FILTER_DELETES,
    DELETION_FILTER_MAILBOXES, /* the next one, or the end */
    DELETION_FILTER_ATTRIBUTES,
    DELETION_FILTER_CHANGES,
    DELETION_FILTER_MAILS,
    DELETION_FILTER_COMMON,
    DELETION_FILTER_DONE
};

enum deletion_filter_mode {
    DELETION_FILTER_JUDGE, /* not decided yet */
    DELETION_FILTER_PASS,
    DELETION_FILTER_DROP, /* held: deletions are left out */
    DELETION_FILTER_FILL  /* held, without a state: messages that the home lacks are put in, too */
};

/* One mailbox, as an item of the stream has it. */
struct deletion_filter_folder {
    struct uuid guid;
    uint64_t uidnext, messages;
    uint32_t name_at, name_n; /* in names */
};

struct deletion_filter {
    /* To read. */
    enum deletion_filter_end end;
    char why[DELETION_FILTER_WHY_MAX]; /* a sentence without its full stop */
    struct uuid
        wanted;   /* BUSY: the mailbox of the copy whose messages deletion_filter_fill() needs */
    bool renamed; /* the copy renames a folder in this run, so another run must follow */

    const struct deletion_filter_mailbox *known;
    size_t known_n;
    bool held;
    enum mail_way way; /* the owner sets these two after deletion_filter_init() */
    bool follows;
    bool home_inbox, copy_inbox; /* MAIL_LOST: the folder is the INBOX there */
    bool drops;                  /* MAIL_LOST: the last item of the copy is left out */
    struct dsync_stream home, copy;
    enum deletion_filter_phase phase;
    struct buffer states, home_tree,
        copy_tree; /* of struct deletion_filter_folder, sorted when complete */
    struct buffer names;
    bool copy_tree_whole;
    struct buffer deleted;      /* GUIDs of folders, as the home lists them */
    struct buffer unsubscribed; /* nodes that pass before those of the home */
    struct buffer tail;         /* the home's tree and deletions, until the copy's tree is known */
    struct deletion_filter_folder home_box, copy_box;
    char home_modseq[24]; /* HIGHESTMODSEQ of home_box */
    uint64_t lost;        /* by all mailboxes since the record */
    enum deletion_filter_mode mode;
    bool asking;
    struct buffer waiting;
    struct buffer fill; /* the copy's messages */
    size_t fill_at;
    uint32_t fill_uid; /* of the last one */
};

/* known: the mailboxes that the home has by the record, sorted by GUID; borrowed until deinit. */
void deletion_filter_init(struct deletion_filter *b, const struct deletion_filter_mailbox *known,
                          size_t n, bool held);
/* Also for a zeroed struct. */
void deletion_filter_deinit(struct deletion_filter *b);

/* These append to `out` what may pass on. OK; BUSY: see deletion_filter_fill. Any other status: the
 * run must end after `out` was sent, and b->end and b->why say why. These are CONFLICT, MALFORMED,
 * VERSION, TOO_BIG and NO_MEMORY. */
enum status deletion_filter_from_home(struct deletion_filter *b, const uint8_t *data, size_t size,
                                      struct buffer *out);
enum status deletion_filter_from_copy(struct deletion_filter *b, const uint8_t *data, size_t size,
                                      struct buffer *out);

/* BUSY comes from the home's direction, for held users only. Call this for each message that the
 * copy has in b->wanted, in the order of their UIDs, and then deletion_filter_filled(), which goes
 * on as deletion_filter_from_home() does. What the home sends meanwhile waits here, but better
 * pause it. deletion_filter_fill(): INVALID for a UID out of order, TOO_BIG, NO_MEMORY. */
enum status deletion_filter_fill(struct deletion_filter *b, uint32_t uid, struct bytes guid);
enum status deletion_filter_filled(struct deletion_filter *b, struct buffer *out);

/* When a run ends early, send this to the copy or to the home before the connection closes. Then
 * Dovecot logs no error there. Empty when it would not be understood. */
const char *deletion_filter_goodbye(const struct deletion_filter *b, bool to_copy);

#endif
