/* Decides what of a run may pass to the copy, so that the copy does not repeat an accident of the
 * home. The gate (gate.h) shows it both directions of the stream (dsync_stream.h). Pure.
 *
 *   brake_init -> brake_from_home, brake_from_copy -> brake_deinit, for each run
 *
 * The record is the judge of deletions: the home's feed has decided which ones it believes
 * (base/deletions.h). A run ends before it deletes what the record still has at home. Then the feed
 * looks at the user again, and the next run finds another record.
 *
 * - Each UID below UIDNEXT has its message or has lost it. So UIDNEXT minus the number of messages
 *   grows with each loss, and never falls. Before the changes of a mailbox pass, the brake compares
 *   what Dovecot at home has with the record. A user may have lost BRAKE_SLACK messages more. In a
 *   run with a state this includes what earlier runs have passed on, so many runs cannot add up.
 * - The brake does not count the deletions in the stream. Without a state, the copy also deletes
 *   what the home's list merely lacks. Dovecot takes the list and the totals from one view.
 * - A deleted folder must be gone in the record, too.
 * - The record must know each mailbox of which the copy has messages, and no higher UIDNEXT.
 * - The INBOX must be the one that the copy has.
 * - The command must be `doveadm sync -1`. Others delete more.
 *
 * This stops accidents. It does not stop a home that lies.
 *
 * The home decides the names and the subscriptions of folders. dsync believes the later time, and
 * the copy repeats a change later than the home makes it. So the copy gets all folders of the home
 * with a time in the far future, and the home gets none of the copy's.
 *
 * When the name of a deleted folder is used again, dsync merges the new folder with the old one of
 * the copy, for good. So the brake lets the copy rename the old one first, to NAME-GUID. The next
 * run deletes it there.
 *
 * Follows: the copy was the home before, and its last changes of flags were never copied. dsync
 * would keep them there. So each message comes with all of its flags, as if they had just changed.
 *
 * A run may go the other way, and bring mail home (mend.h). The brake looks that it changes nothing
 * here. A lost folder has another name at home while it is filled, so neither side sees the names.
 *
 * Held: some deletions of the user wait for an administrator. New mail and flags pass, deletions do
 * not. After their release, a run with a state would hide them for good. So it ends, and the next
 * run, which has no state, repeats all of them. */
#ifndef MQ_NODE_BODIES_BRAKE_H
#define MQ_NODE_BODIES_BRAKE_H

#include "base/deletions.h"
#include "base/identity.h"
#include "node/bodies/dsync_stream.h"
#include "proto/states.h"

/* What a mail client deletes between a report and the run. The record will believe it: so few pass
 * in base/deletions.h even when a store has lost too many. */
#define BRAKE_SLACK       (DELETIONS_STORE_USER - 1)
#define BRAKE_FOLDERS_MAX 20000u
#define BRAKE_NAMES_MAX   (8u * 1024u * 1024u)
#define BRAKE_FILL_MAX    (64u * 1024u * 1024u) /* about a million messages of one mailbox */
#define BRAKE_WAITING_MAX (8u * 1024u * 1024u)  /* from the home, while the copy is asked */
#define BRAKE_WHY_MAX     256

/* Both numbers belong to one complete report of the home's feed. While a report is under way, the
 * record has too few messages, and losses would pass. Then set home_messages to home_uidnext. */
struct brake_mailbox {
    struct uuid guid;
    uint64_t home_messages;
    uint32_t home_uidnext;
};

enum brake_end {
    BRAKE_RUNS,
    BRAKE_BROKEN,    /* the stream is not one that we understand, or too large */
    BRAKE_HOME_LOST, /* mail, and the record does not know it yet */
    BRAKE_STALE,     /* the state hides deletions: run without one */
    BRAKE_REPLACED   /* home and copy have different INBOXes: an administrator decides */
};

enum brake_phase {
    BRAKE_HELLO,
    BRAKE_STATES,
    BRAKE_TREE,
    BRAKE_DELETES,
    BRAKE_MAILBOXES, /* the next one, or the end */
    BRAKE_ATTRIBUTES,
    BRAKE_CHANGES,
    BRAKE_MAILS,
    BRAKE_COMMON,
    BRAKE_DONE
};

enum brake_mode {
    BRAKE_JUDGE, /* not decided yet */
    BRAKE_PASS,
    BRAKE_DROP, /* held: deletions are left out */
    BRAKE_FILL  /* held, without a state: the messages that the home lacks are put in, too */
};

/* One mailbox, as an item of the stream has it. */
struct brake_folder {
    struct uuid guid;
    uint64_t uidnext, messages;
    uint32_t name_at, name_n; /* in names */
};

struct brake {
    /* To read. */
    enum brake_end end;
    char why[BRAKE_WHY_MAX]; /* a sentence without its full stop */
    struct uuid wanted;      /* BUSY: the mailbox of the copy whose messages brake_fill() needs */
    bool renamed;            /* a deleted folder; the copy has it as NAME-GUID until the next run */

    const struct brake_mailbox *known;
    size_t known_n;
    bool held;
    enum mail_way way; /* the owner sets these two after brake_init() */
    bool follows;
    bool home_inbox, copy_inbox; /* MAIL_LOST: the folder is the INBOX there */
    bool drops;                  /* MAIL_LOST: the last item of the copy is left out */
    struct dsync_stream home, copy;
    enum brake_phase phase;
    struct buffer states, home_tree, copy_tree; /* of struct brake_folder, sorted when complete */
    struct buffer names;
    bool copy_tree_whole;
    struct buffer deleted; /* GUIDs of folders, as the home lists them */
    struct buffer tail;    /* end of the home's tree, until that of the copy is known */
    struct brake_folder home_box, copy_box;
    char home_modseq[24]; /* HIGHESTMODSEQ of home_box */
    uint64_t lost;        /* by all mailboxes since the record */
    enum brake_mode mode;
    bool asking;
    struct buffer waiting;
    struct buffer fill; /* the copy's messages */
    size_t fill_at;
    uint32_t fill_uid; /* of the last one */
};

/* known: the mailboxes that the home has by the record, sorted by GUID; borrowed until deinit. */
void brake_init(struct brake *b, const struct brake_mailbox *known, size_t n, bool held);
/* Also for a zeroed struct. */
void brake_deinit(struct brake *b);

/* These append to `out` what may pass on. OK; BUSY: see brake_fill. Any other status: the run must
 * end after `out` was sent, and b->end and b->why say why. */
enum status brake_from_home(struct brake *b, const uint8_t *data, size_t size, struct buffer *out);
enum status brake_from_copy(struct brake *b, const uint8_t *data, size_t size, struct buffer *out);

/* BUSY comes from the home's direction, for held users only. Call this for each message that the
 * copy has in b->wanted, in the order of their UIDs, and then brake_filled(), which goes on as
 * brake_from_home() does. What the home sends meanwhile waits here, but better pause it. */
enum status brake_fill(struct brake *b, uint32_t uid, struct bytes guid);
enum status brake_filled(struct brake *b, struct buffer *out);

/* When a run ends early, send this to the copy or to the home before the connection closes. Then
 * Dovecot logs no error there. Empty when it would not be understood. */
const char *brake_goodbye(const struct brake *b, bool to_copy);

#endif
