/* Reads what changed in the mailboxes of one user through an IMAP session, page by page (RFC 7162).
 * Pure: bytes in, commands and pages out. The owner has the process, the clock and the reports.
 *
 *   greeting -> ENABLE QRESYNC -> NAMESPACE -> LIST (subscriptions, separator) -> READY
 *   for each mailbox that the owner names:
 *     EXAMINE -> UID FETCH position:* (CHANGEDSINCE from VANISHED) -> pages -> DONE
 *
 * SELECT would take \Recent away from the user's own client, so the session uses EXAMINE. One
 * command is under way at a time. A page has at most PULL_PAGE_MESSAGES_MAX messages in the order
 * of UIDs. The owner stops feeding bytes while it reports a page. A second command fetches the UIDs
 * from the cursor's UIDNEXT on, without CHANGEDSINCE: a server that lost its index log gives
 * MODSEQs out again, and new mail may then have old ones.
 *
 * A mailbox may go back to a snapshot, and take new mail between two looks. No number shows that.
 * So the second command also fetches the *anchor*: the last message below the cursor's UIDNEXT. If
 * the cluster has the same GUID under its UID, then all messages before it are the old ones, too.
 *
 * imap_pull_plan() decides between "since" and "everything". Everything is compared after a new
 * UIDVALIDITY, a HIGHESTMODSEQ or UIDNEXT below the cursor, a HIGHESTMODSEQ that stood still while
 * UIDNEXT grew, or the cluster's RESYNC. An unfinished range goes on where it stopped. `to` is the
 * HIGHESTMODSEQ of EXAMINE: what changes during the pull has a higher MODSEQ, and the next pull
 * finds it. Other clients may expunge messages during a full comparison. The hole in the sequence
 * numbers never enters a page: the mailbox is examined again, and the pull goes on from the last
 * page.
 *
 * Dovecot ends the session at a message whose size it cannot read: the file has another owner, or
 * the key of an encrypted message is missing. What came before is a page then, and `fetch_failed`
 * is set. The owner has the mailbox read again with `sizeless`: the next message comes without its
 * size. The mailbox ends with BUSY when there is more behind it.
 *
 * A mailbox that cannot be read ends in DONE with a status and a text, and the next one may follow.
 * A stream that cannot be trusted, or BYE, ends the session with FAILED. Neither loses anything:
 * the cluster's cursor says where to go on. */
#ifndef MQ_MAILHOST_DOVECOT_IMAP_PULL_H
#define MQ_MAILHOST_DOVECOT_IMAP_PULL_H

#include "mailhost/dovecot/imap_parser.h"
#include "mailhost/base/mailbox_name.h"
#include "mailhost/dovecot/namespaces.h"

#define PULL_PAGE_MESSAGES_MAX 1000u
#define PULL_PAGE_BYTES_MAX    (256u * 1024u) /* guids and keywords of a page */
#define PULL_RANGES_MAX        65536u /* vanished ranges of a mailbox; over it: a full comparison */
#define PULL_MAILBOXES_MAX     10000u /* of one user */
#define PULL_EXAMINES_MAX      4u     /* of one mailbox in one pull */
#define PULL_SIZE_MAX          (UINT64_C(1) << 40) /* the largest size that the cluster takes */

/* Where the cluster stands with one mailbox of one store. Zeroed: it knows nothing. */
struct pull_cursor {
    uint32_t uidvalidity, uidnext;
    uint64_t modseq;
    bool in_progress; /* from, to, next_uid: an unfinished range */
    uint64_t from_modseq, to_modseq;
    uint32_t next_uid;
    bool resync;  /* the cluster asked for a full comparison, or counts otherwise */
    bool anchors; /* a change is reported with the anchor */
    /* From the first message on, so many UIDs are read without their sizes; 0: none. */
    uint32_t sizeless;
    bool index_only; /* also without their dates and GUIDs, which dbox keeps in the file */
};

struct pull_plan {
    uint64_t from_modseq; /* 0 = full comparison */
    uint64_t to_modseq;
    uint32_t first_uid;
    uint32_t new_uid; /* all from here on is read, whatever its MODSEQ; 0: none is new */
    bool nothing;     /* the cursor is already there */
    const char *why;
};
/* Decides by the cursor and the answer to EXAMINE. Pure. */
struct pull_plan imap_pull_plan(const struct pull_cursor *c, uint32_t uidvalidity, uint32_t uidnext,
                                uint64_t highestmodseq);

struct pull_message {
    uint32_t uid, flags;
    uint64_t modseq, size;
    int64_t internal_date;
    uint32_t guid_at, guid_n;         /* in the page's bytes */
    uint32_t keywords_at, keywords_n; /* sorted; each NUL-terminated, one after another */
};
struct pull_range {
    uint32_t first, last;
};
struct pull_page {
    uint32_t first_uid, last_uid; /* a last page ends at UINT32_MAX */
    bool last;
    struct pull_message *messages;
    uint32_t messages_n;
    const struct pull_range
        *vanished; /* ascending, apart; the last one may reach beyond the page */
    uint32_t vanished_n;
    struct buffer bytes;
};

struct pull_subscription { /* of LIST */
    uint64_t name_hash;
};

enum pull_event {
    PULL_MORE,  /* all bytes are used, and there is nothing to report */
    PULL_READY, /* the session is open: name the first mailbox */
    PULL_PAGE,  /* report pull->page, then go on */
    PULL_DONE,  /* the mailbox has ended: see `result`. Name the next, or kill the session */
    PULL_FAILED /* the session has failed: see `result` */
};

enum pull_state {
    PULL_GREETING,
    PULL_ENABLE,
    PULL_NAMESPACE,
    PULL_LIST,
    PULL_IDLE,
    PULL_EXAMINE,
    PULL_ANCHOR,
    PULL_FETCH,
    PULL_FETCH_NEW,
    PULL_FIND,           /* the first message that `sizeless` is about */
    PULL_FETCH_SIZELESS, /* up to sizeless_last */
    PULL_DRAIN,
    PULL_DEAD
};

struct imap_pull {
    struct imap_parser parser;
    enum pull_state state;
    struct buffer output;
    unsigned tag;
    char separator; /* of INBOX's hierarchy; 0 = none */
    struct namespaces namespaces;
    struct pull_subscription *subscriptions;
    uint32_t subscriptions_n;
    /* the mailbox */
    char name[MAILBOX_NAME_IMAP_MAX + 1];
    struct pull_cursor cursor;
    struct pull_plan plan;
    uint32_t uidvalidity_expected;
    uint32_t uidvalidity, uidnext, exists;
    uint64_t highestmodseq;
    unsigned examines;
    bool moved;        /* messages came or went since EXAMINE: `exists` is no longer what is read */
    bool hole;         /* a full comparison missed a sequence number */
    bool page_out;     /* a page was handed out and not yet followed by input */
    bool finished;     /* that page was the last */
    bool more;         /* the mailbox has more messages, for another session */
    bool full_instead; /* too many ranges: examine again for a full comparison */
    uint32_t anchor;   /* its UID; 0: there is none */
    uint32_t position; /* UIDs below it are in pages that were handed out */
    uint32_t sequence; /* of the last whole FETCH line */
    uint32_t sizeless_first, sizeless_last; /* UIDs that were read without their sizes; 0: none */
    bool fetch_failed;                      /* the session ended at a message */
    bool sizeless_failed;                   /* that happened although its size was not asked for */
    struct pull_range *ranges;
    uint32_t ranges_n, ranges_capacity;
    struct pull_page page;
    uint64_t keywords_dropped;
    uint64_t keywords_dropped_before; /* when this mailbox began */
    enum status result;
    char result_text[256];
};

/* NO_MEMORY. */
enum status imap_pull_init(struct imap_pull *p);
void imap_pull_deinit(struct imap_pull *p);
/* Begins to read a mailbox, after PULL_READY or PULL_DONE. name: as doveadm prints it. uidvalidity:
 * from the listing. If the mailbox has another one, it was replaced meanwhile, and ends in DONE
 * with CONFLICT. MALFORMED or TOO_BIG: IMAP cannot carry this name. */
enum status imap_pull_mailbox(struct imap_pull *p, const char *name, uint32_t uidvalidity,
                              const struct pull_cursor *c);
/* Reads bytes up to the next event. After PULL_PAGE the page is valid until the next call, which
 * may have the size 0. */
enum pull_event imap_pull_input(struct imap_pull *p, const uint8_t *data, size_t size,
                                size_t *out_used);
/* The stream ended: result and result_text say why. The owner never ends a session in this way; a
 * LOGOUT makes Dovecot expunge. */
void imap_pull_end(struct imap_pull *p);
struct bytes imap_pull_output(struct imap_pull *p);
void imap_pull_written(struct imap_pull *p, size_t size);
bool imap_pull_subscribed(const struct imap_pull *p, const char *name); /* as doveadm says it */
/* Appends a message to the page, which must have room for it. TOO_BIG, NO_MEMORY. */
enum status imap_pull_add(struct imap_pull *p, struct imap_fetch *f);

#endif
