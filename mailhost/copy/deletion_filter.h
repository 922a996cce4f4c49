/* Takes all deletions out of a run, so that no run takes mail from the copy, whatever the home
 * says. The copy deletes later, by itself (prune.h). The gate (gate.h) shows the filter both
 * directions of the stream (dsync_stream.h). Pure.
 *
 *   deletion_filter_init -> deletion_filter_from_home, deletion_filter_from_copy ->
 *   deletion_filter_deinit, for each run
 *
 * - Expunges and deleted folders are left out.
 * - Without a state the home lists all of its messages, and the copy would delete or renumber those
 *   that the list lacks. So the filter puts the copy's own messages into the gaps.
 * - The INBOX must be the one that the copy has.
 * - The filter writes the home's hello anew. It asks for `doveadm sync -1`, which deletes least,
 *   and for no other namespaces than those of this host's configuration.
 * - The copy sends no message, change or attribute.
 *
 * The home decides the names and the subscriptions of folders. dsync believes the later time, and
 * the copy repeats a change later than the home makes it. So the copy gets all folders of the home
 * with a time in the far future, and the home gets none of the copy's. The copy does not report a
 * rename that fails, and its subscriptions follow one run later. So a rename needs another run.
 *
 * When the name of a deleted folder is used again, dsync merges the new folder with the old one of
 * the copy, for good. So the filter lets the copy rename the old one first, to NAME-GUID.
 *
 * The home decides the flags, too. dsync believes the higher MODSEQ, and that of the copy may be
 * ahead. So a change of flags gets a MODSEQ above that of the copy. An attribute, such as a Sieve
 * script, gets such a MODSEQ too. It decides between two changes in one second.
 *
 * dsync ends at a message that Dovecot cannot read. So the filter leaves out those that are known.
 *
 * If the home expunges a message that it has offered, it sends that message without a text. An
 * sdbox then loses the files of the other messages in that transaction. So the filter leaves the
 * item out there. The run fails, and the next one goes on.
 *
 * A refill copies one mailbox into a work folder (repair.h). The filter swaps their GUIDs, and
 * hides the names. Attributes would be wrong under that name, so they wait for the next run.
 *
 * A run may go the other way, and bring mail home (repair.h). The deletion filter checks that it
 * changes nothing here. A lost folder has another name at home while it is filled, so neither side
 * sees the names. */
#ifndef MQ_MAILHOST_COPY_DELETION_FILTER_H
#define MQ_MAILHOST_COPY_DELETION_FILTER_H

#include "base/settings.h"
#include "mailhost/dovecot/dsync_stream.h"
#include "proto/states.h"

#define DELETION_FILTER_FOLDERS_MAX 20000u
#define DELETION_FILTER_NAMES_MAX   (8u * 1024u * 1024u)
#define DELETION_FILTER_TAIL_MAX    (16u * 1024u * 1024u)
#define DELETION_FILTER_FILL_MAX    (64u * 1024u * 1024u) /* a million messages of a mailbox */
#define DELETION_FILTER_WAITING_MAX \
    (8u * 1024u * 1024u) /* from the home, while the copy is asked */
#define DELETION_FILTER_WHY_MAX 256

struct deletion {              /* a message that the home says it has expunged, or a folder */
    struct uuid mailbox, guid; /* guid: see dsync_guid128() */
    uint32_t uid;              /* 0: the whole mailbox; `guid` is zero */
};

struct deletion_filter_rules { /* pointers are borrowed until deinit */
    enum mail_way way;
    /* For repairs. The copy may have been the home, and its last changes of flags were never
     * copied. So each message comes with all of its flags, as if they had just changed. */
    bool follows;
    bool has_sdbox;             /* the copy has that format */
    struct uuid source, staged; /* MAIL_REFILL: the mailbox at home, and the work folder here */
    struct bytes unreadable;    /* struct deletion of each message that its sender cannot read */
    const char *prefix;         /* of the namespace with the INBOX at the copy */
    const struct setting_list *namespaces;                      /* the others that may be copied */
    void (*left_out)(void *arg, const struct deletion *d);      /* may be NULL */
    void (*offered)(void *arg, const struct deletion *message); /* by the home; may be NULL */
    void *arg;
};

enum deletion_filter_end {
    DELETION_FILTER_RUNS,
    DELETION_FILTER_BROKEN,  /* the stream is not one that we understand or allow, or too large */
    DELETION_FILTER_REPLACED /* home and copy have different INBOXes: an administrator decides */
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

/* One mailbox, as an item of the stream describes it. */
struct deletion_filter_folder {
    struct uuid guid;
    uint64_t uidnext, messages, modseq;
    uint32_t name_at, name_n; /* in names */
};

struct deletion_filter {
    /* The owner may read these. */
    enum deletion_filter_end end;
    char why[DELETION_FILTER_WHY_MAX]; /* a sentence without its full stop */
    struct uuid
        wanted;    /* BUSY: the mailbox of the copy whose messages deletion_filter_fill() needs */
    bool renamed;  /* the copy renames a folder in this run, so another run must follow */
    bool finished; /* the copy has done its part, or the home has ended the run */

    struct deletion_filter_rules rules;
    bool home_inbox, copy_inbox; /* MAIL_LOST: the folder is the INBOX there */
    bool drops;                  /* the last item of the sender is left out */
    struct buffer swapped;       /* MAIL_REFILL: the item at hand, with the other GUID */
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
    uint64_t last_uid; /* of the last change of home_box */
    enum { FILL_UNKNOWN, FILL_ASKED, FILL_KNOWN } filling;
    struct buffer waiting;
    struct buffer fill; /* the copy's messages */
    size_t fill_at;
    uint32_t fill_uid; /* of the last one */
};

void deletion_filter_init(struct deletion_filter *b, const struct deletion_filter_rules *rules);
/* Also for a zeroed struct. */
void deletion_filter_deinit(struct deletion_filter *b);

/* These append to `out` what may pass on. OK; BUSY: see deletion_filter_fill. Any other status: the
 * run must end after `out` was sent, and b->end and b->why say why. These are CONFLICT, MALFORMED,
 * VERSION, TOO_BIG and NO_MEMORY. */
enum status deletion_filter_from_home(struct deletion_filter *b, const uint8_t *data, size_t size,
                                      struct buffer *out);
enum status deletion_filter_from_copy(struct deletion_filter *b, const uint8_t *data, size_t size,
                                      struct buffer *out);

/* BUSY comes from the home's direction, in runs without a state. Call this for each message that
 * the copy has in b->wanted, in the order of their UIDs, and then deletion_filter_filled(), which
 * goes on as deletion_filter_from_home() does. The filter buffers what the home sends meanwhile,
 * but the caller should pause the home. deletion_filter_fill(): INVALID for a UID out of order,
 * TOO_BIG, NO_MEMORY. */
enum status deletion_filter_fill(struct deletion_filter *b, uint32_t uid, struct bytes guid);
enum status deletion_filter_filled(struct deletion_filter *b, struct buffer *out);

/* When a run ends early, send this to the copy or to the home before the connection closes. Then
 * Dovecot logs no error there. Empty when it would not be understood. */
const char *deletion_filter_goodbye(const struct deletion_filter *b, bool to_copy);

#endif
