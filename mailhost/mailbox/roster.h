/* The users that this feed follows, and what it believes that the cluster knows of each: one cursor
 * a mailbox. Memory only.
 *
 *   roster_get() when a user is first seen -> its cursors are loaded from the cluster (`loaded`)
 *   -> listings are compared with them (roster_differs) -> an applied page moves them
 *
 * A refusal that speaks of another cursor unloads them. There are at most users_max users (FULL
 * above that: the owner names them), with PULL_MAILBOXES_MAX mailboxes each. A wrong belief does no
 * harm: the cluster compares each page with the truth. */
#ifndef MQ_MAILHOST_MAILBOX_ROSTER_H
#define MQ_MAILHOST_MAILBOX_ROSTER_H

#include "base/identity.h"
#include "base/list.h"
#include "mailhost/copy/copier.h"
#include "mailhost/dovecot/hint_request.h"
#include "mailhost/dovecot/imap_pull.h"
#include "mailhost/dovecot/listing.h"
#include "mailhost/cluster/ask.h"

#define ROSTER_BUCKETS 16384u

/* For readback.h. */
enum read_pass { PASS_UNREAD, PASS_DAMAGED, PASS_SCRUB, PASSES };
struct readback_box {
    uint32_t from_uid[PASSES]; /* where each pass goes on; 0: it has no work */
    uint32_t damaged;          /* messages, as the record last said */
    bool left_over;            /* it said that messages are still unread */
    uint64_t scrubbed_ms;      /* as the record has it */
    uint64_t scrub_ms;         /* replicated time at which the scrub under way began */
};
struct readback_user {
    struct list due, resting, in_turn;
    bool busy;                /* a lane has the user */
    bool hurries;             /* its scrub is not paced */
    unsigned rests, failures; /* in a row */
    uint64_t rest_until_ms;
};

struct feed_mailbox {
    struct uuid guid;
    struct pull_cursor cursor;
    uint64_t name_hash; /* of the name as reports have it */
    uint64_t twin_hash; /* of another mailbox with this GUID, which is not reported; 0: none */
    uint32_t seen;      /* the last sweep that saw it */
    uint32_t subscribed_seen;
    uint32_t messages; /* that the record has of this store */
    uint64_t diverged; /* UIDs under which this store has another message than the record */
    bool present, subscribed;
    bool missed; /* the last visit of its user did not find it */
    /* How many more messages the record has than the store, after the last full comparison. If this
     * is not 0, no comparison can settle the difference. */
    int64_t excess;
    struct readback_box readback;
};

struct user_stuck; /* mailhost/mailbox/stuck.h */

enum user_state { USER_IDLE, USER_WAITING, USER_RUNNING };

struct feed_user {
    struct list link;  /* bucket */
    struct list queue; /* WAITING */
    enum user_state state;
    struct list hinted; /* hinted->users, until a look takes it */
    enum user_hint hint;
    uint64_t hinted_ms; /* of the first hint that waits */
    struct feed_mailbox *mailboxes;
    uint32_t mailboxes_n, mailboxes_capacity;
    bool loaded;
    bool visits_first; /* its last visit began without cursors */
    bool forgotten;    /* by the record; the next visit unloads the cursors */
    bool in_backlog;   /* WAITING, behind the users with a known change (feed.h) */
    bool again;        /* became dirty while RUNNING */
    bool unassigned;   /* no shard has it; this is logged once */
    bool apart;        /* kept out of the common listing: its own was slow, or not whole */
    bool slow;         /* apart, and in no listing but its own */
    bool lease_said;
    bool in_resume_file;
    bool inbox_replaced; /* it has this problem, even if the list of problems has no room */
    struct uuid died_at; /* the mailbox its last session could not get over; zero: none */
    /* The mailbox with messages whose size Dovecot cannot read, and pull_cursor.sizeless for it. */
    struct uuid sizeless_at;
    uint32_t sizeless;
    bool index_only;
    bool sizeless_due; /* for its next session */
    /* The record has messages without their sizes: when all mail is read again. 0: it has none. */
    uint64_t unread_ms;
    unsigned unread_n;          /* how often that has not helped */
    uint64_t namespaces_hash;   /* of the namespaces in its last session; 0: no session yet */
    bool subscriptions_changed; /* a listing has seen a change, so the next visit reads them */
    uint64_t client_ms;         /* of the last hint about an IMAP or POP3 client; 0: none came */
    uint64_t suspect_ms;        /* since then its losses wait for such a hint; 0: they do not */
    bool holding;               /* its losses are held until a visit has reported all of them */
    uint64_t not_before_ms;
    uint64_t hints_from_ms;    /* hints wait until then */
    uint64_t pending_since_ms; /* of the oldest change not reported yet; 0: none */
    unsigned failures;         /* in a row */
    unsigned unknown;          /* visits in a row for which Dovecot had no such user */
    uint32_t seen_unknown;     /* `seen` after the first of these */
    uint64_t clean_unknown_ms; /* clean_ms at that time */
    /* After a failure. A person's touch and signs of recovery (sweep.h) end it earlier. */
    uint64_t patient_until_ms;
    unsigned left_over_n;      /* visits in a row that got no further with a mailbox */
    struct user_stuck *stuck;  /* while Dovecot gives no answer; else NULL. Owned */
    uint32_t seen;             /* the last sweep that named it */
    uint32_t recorded;         /* the last round of former.h that found it in the record */
    unsigned unnamed;          /* visits that asked Dovecot since sweeps stopped naming it */
    uint64_t unnamed_until_ms; /* the next such visit waits until then */
    uint32_t shard;            /* 0: not known yet */
    uint64_t clean_ms;         /* all that it held then is reported (position.h); 0: never */
    struct ask_lease lease;
    bool leads;          /* the record follows this store, so the user is at home here */
    bool home_elsewhere; /* as the file of the homes says (mailhost/copy/homes.h) */
    bool has_account;    /* mailhost/accounts.h takes over if Dovecot has no such user */
    /* A digest of its mailboxes in the last sweep, and the one for which it was copied without a
     * report. 0: it has no mailbox. */
    uint64_t listed, listed_copied;
    /* Stamps of its files (mailhost/helper/stamp.h): that of the last sweep, and that before the
     * last listing that found no change. 0: not known. */
    uint64_t stamp, clean_stamp;
    bool stamp_misled; /* a listing has found a change that the stamp did not show */
    bool quick;        /* its next visit is a quick one */
    bool delivered;    /* a hint has announced mail since its last visit began */
    unsigned misled;   /* visits in a row that did not find the announced mail */
    /* roster_digest() when the copy had all, before this feed started. 0: not known, or its first
     * visit is over. */
    uint64_t resumes;
    uint64_t search_ms;   /* when the record is asked for its home again */
    uint64_t unrouted_ms; /* since when it has no line in the map (mailhost/routes.h); 0: it has */
    bool resumes_third;   /* the third store had all, too */
    struct copy_user copy[COPIES];
    struct readback_user readback;
    char name[];
};

/* Returns the kind of the user's repair, whichever copy it is for. */
static inline enum repair feed_user_repair(const struct feed_user *u)
{
    enum repair first = u->copy[COPY_PARTNER].repair.kind;
    return first != REPAIR_NONE ? first : u->copy[COPY_THIRD].repair.kind;
}

struct roster {
    struct list buckets[ROSTER_BUCKETS];
    uint32_t users_n, users_max;
};

void roster_init(struct roster *r, uint32_t users_max);
void roster_deinit(struct roster *r);
struct feed_user *roster_find(struct roster *r, const char *name);
/* FULL, NO_MEMORY, or INVALID (doveadm cannot be asked for this name). */
enum status roster_get(struct roster *r, const char *name, struct feed_user **out_u);
/* Calls each for every user, in no order. */
void roster_each(struct roster *r, void (*each)(void *arg, struct feed_user *u), void *arg);

struct feed_mailbox *feed_user_find(struct feed_user *u, const struct uuid *guid);
/* Finds the mailbox, or adds it. FULL, NO_MEMORY. */
enum status feed_user_get(struct feed_user *u, const struct uuid *guid,
                          struct feed_mailbox **out_m);
/* Zero: the record has no INBOX of this store. */
struct uuid feed_user_inbox(const struct feed_user *u);
void feed_user_unload(struct feed_user *u);
/* A digest of the names, subscriptions and numbers of the user's mailboxes. 0: they are not
 * loaded. */
uint64_t roster_digest(const struct feed_user *u);
uint64_t feed_name_hash(const char *name);
/* Has the number of messages changed in a way that MODSEQs do not show? With more new messages than
 * new UIDs, old ones are back. With fewer under the same HIGHESTMODSEQ, the index was rebuilt. */
bool roster_miscounts(const struct feed_mailbox *m, const struct listing_row *row);
/* Would a pull of this mailbox find a change? name: as reports have it. */
bool roster_differs(const struct feed_mailbox *m, const struct listing_row *row,
                    uint64_t name_hash);

#endif
