/* One visit to one user: from "something may have changed" to "the cluster has it". A request:
 * started once, done() once.
 *
 *   CURSORS   The visit asks the cluster where this store's mailboxes stand. It skips this step
 *             when the roster knows.
 *   QUICK     Only where mail is copied: a cheaper way to report changes of messages
 *             (visit_quick.c).
 *   LISTING   doveadm mailbox status -u USER prints names, GUIDs and where Dovecot stands. A
 *             second listing looks for mailboxes that the cluster has and the first one lacks,
 *             because they may have been renamed under it. Only what both lack counts as
 *             deleted. A mailbox that is not to be reported (visit_maybe_own) counts as not
 *             listed, so that it leaves the records.
 *   DELETED   The visit reports what is gone, under the lease. If no client can have done that
 *             (accident.h), this report and those of the session say `hold`: the record keeps what
 *             is missing. A user that Dovecot no longer knows has lost everything.
 *   SESSION   doveadm exec imap -u USER: for each mailbox that differs, pages are read and reported
 *             one at a time. Mailboxes are read in the order of GUIDs, from the one behind
 *             `died_at` on. There the last session died, so that mailbox comes last and holds up no
 *             other.
 *
 * In every step one question to the cluster (`ask`) or one child is under way. A question is tried
 * again until the report deadline.
 *
 * How a visit ends:
 *   OK            all is reported
 *   RESUME        the cluster stands elsewhere than the roster believed, or a loss waits for its
 *                 hint: visit again soon
 *   LEASE_HELD    another feed has this user
 *   UNASSIGNED    no shard has the user
 *   UNKNOWN_USER  Dovecot has no such user
 *   SLOW          the listing or the session was silent over the deadline
 *   UNANSWERED    the cluster gave no answer that counts, which is not this user's fault
 *   FAILED        anything else
 *
 * None of these loses anything: the next visit starts from the cluster's cursors. A listing that is
 * not complete (a mailbox cannot be read) deletes nothing: what it names is reported, and then the
 * visit has FAILED. The same happens when the INBOX is gone, or another one than before, and the
 * setting inbox_replaced is `hold`. */
#ifndef MQ_MAILHOST_MAILBOX_VISIT_H
#define MQ_MAILHOST_MAILBOX_VISIT_H

#include "mailhost/dovecot/namespace_settings.h"
#include "mailhost/mailbox/accident.h"
#include "mailhost/mailbox/report.h"
#include "mailhost/mailbox/roster.h"
#include "mailhost/process/child.h"
#include "mailhost/base/feed_config.h"
#include "mailhost/base/problem.h"
#include "mailhost/cluster/uplink.h"

#define VISIT_QUERY_LIMIT 500u
#define VISIT_FILES_MAX   256u

struct feed_counters {
    uint64_t sweeps, visits, pages, messages, vanished, applied, refused, unknown, retried, resumed,
        full_compares, deleted, failed, slow, lease_waits, unassigned, unknown_users, hints, looks,
        keywords_dropped, users_refused;
    uint64_t cpu_us; /* of all children that looked at mailboxes */
};

struct visit_world { /* what all visits share; borrowed */
    uv_loop_t *loop;
    const struct feed_config *config;
    struct uplink *uplink;
    struct feed_counters *counters;
    struct problems *problems;
    const char *holder; /* of leases: host and nonce */
    /* A child of u's visit, a process group of its own, has been silent for so long. */
    void (*silent)(void *arg, struct feed_user *u, int64_t group, uint64_t silent_ms);
    void *arg;
    struct buffer session_settings;       /* of the last sweep; owned by the sweep */
    struct namespace_settings configured; /* by the last sweep */
    uint32_t looks;                       /* sweeps and looks begun: the number of the newest */
    uint64_t hinted_ms;                   /* of the first hint from Dovecot; 0: none came */
    bool quick;         /* Dovecot has the settings for kept connections, since mail is copied */
    bool nobody_listed; /* the last list of users was empty */
    char separator;     /* of this server; learnt from the first session */
    /* The namespaces of the last session. They count for a user whose own last session had the
     * same. */
    struct namespaces namespaces;
};

enum visit_end {
    VISIT_OK,
    VISIT_RESUME,
    VISIT_LEASE_HELD,
    VISIT_UNASSIGNED,
    VISIT_UNKNOWN_USER,
    VISIT_SLOW,
    VISIT_UNANSWERED,
    VISIT_FAILED
};
enum visit_step {
    VISIT_CURSORS,
    VISIT_QUICK,
    VISIT_LISTING,
    VISIT_DELETED,
    VISIT_SESSION,    /* between two mailboxes */
    VISIT_READING,    /* the mailbox box_at */
    VISIT_DISCARDING, /* the cluster refused it: its pages are read and dropped */
    VISIT_OVER
};
enum visit_ask { ASK_CURSORS = ASK_OWN, ASK_MAILBOXES, ASK_DELETED, ASK_SLICE };

struct visit_box { /* one row of the listing */
    struct uuid guid;
    uint32_t uidvalidity, uidnext;
    uint64_t highestmodseq;
    uint32_t messages;
    uint32_t had, had_uidnext; /* as the last report has it */
    char *name;                /* the server's separator */
    bool visited;
    /* For a quick visit: */
    bool anchors;    /* it reports the anchor even if nothing has changed */
    bool new_name;   /* the record lacks the mailbox, or has it under another name */
    bool subscribed; /* as Dovecot has it, or else as the record has it */
};

struct visit {
    struct visit_world *world;
    struct feed_user *user;         /* borrowed; RUNNING meanwhile */
    enum visit_step step, ended_at; /* ended_at: the step before OVER */
    void (*done)(struct visit *v);
    void *arg;
    enum visit_end end;
    char why[600];
    enum status refused; /* by the cluster; OK: it was not */
    struct ask ask;      /* the question under way */
    uint64_t started_ms;
    uint64_t cpu_us;     /* of its children */
    bool first;          /* the cluster's cursors were not known before */
    bool reported;       /* it has reported something that the cluster did not have */
    bool delivered;      /* a hint has announced mail */
    bool only_anchors;   /* its report tells no change (visit_quick.c) */
    bool resumes;        /* the record has the user as feed_user.resumes says, and at both sites */
    bool anchored;       /* it resumes, and the record has taken the anchors of all mailboxes */
    bool one_sided;      /* the two stores differ in a mailbox of the user */
    bool homeless;       /* the record has mail of the user, and no home */
    bool gained, shrunk; /* messages or mailboxes have come, or gone, since the last report */
    struct uuid query_after;
    struct dsync *dovecot; /* for QUICK; borrowed. NULL: the step is left out */
    uint32_t survivors;    /* QUICK: the old messages that the mailbox box_at still has */
    uint64_t digest;       /* if QUICK was enough: of what it saw (mailhost/base/dsync_state.h) */
    /* the child */
    struct child child;
    struct listing listing;
    enum status listing_status;
    unsigned listings;
    bool inbox_held;   /* see visit_inbox_replaced */
    bool restores;     /* missing mailboxes are on their way back (mailhost/copy/repair.h) */
    bool unknown_user; /* Dovecot has no such user; it has lost all that is recorded */
    bool judged_whole; /* the listing lacks no mailbox by mistake, and has the old INBOX */
    struct accident_sums gone_sums; /* of the mailboxes that the listing lacks */
    uint32_t rows_short;            /* rows that lack a column */
    char incomplete[400]; /* what was not listed, and what Dovecot said; empty: it was whole */
    struct visit_box *boxes;
    uint32_t boxes_n, boxes_capacity;
    /* Names (feed_name_hash) that Dovecot lists, and that are files and no mailboxes. */
    uint64_t files[VISIT_FILES_MAX];
    uint32_t files_n;
    bool assigned; /* a shard has taken something of this user */
    bool inbox_listed, others_listed;
    struct uuid *gone; /* in the roster, not in the listing */
    uint32_t gone_n, gone_at;
    /* the session */
    struct imap_pull pull;
    bool subscriptions_wanted;
    struct buffer input;
    uint32_t box_first, boxes_tried; /* where it began, and the turns of both rounds */
    uint32_t box_at, boxes_failed;
    char failed_name[PROBLEM_NAME_SIZE]; /* of the last mailbox that failed */
    enum problem_cause failed_cause;     /* CAUSE_UNREAD if nothing better is known */
    bool left_over; /* a mailbox moved meanwhile: OK, but not all is reported; `again` is set */
    struct report_box box;
    char box_name[MAILBOX_NAME_MAX + 1];
    struct report_slice slice;
};

/* v is zeroed by the caller, with done and arg set. */
void visit_start(struct visit *v, struct visit_world *world, struct feed_user *user);
/* Is the INBOX gone that the cluster has of this user, or is the listed one another mailbox? boxes:
 * the listing, sorted by GUID. IMAP cannot delete an INBOX. But if the mail store is not mounted,
 * Dovecot lists none, and makes a new one with the first message. Later the cluster has that one,
 * too. Then the UIDVALIDITY, which is a time in Dovecot, tells which INBOX is missing. If it is not
 * above that of the listed one, the old INBOX is missing: true. Else the old one is back, and the
 * new one may go. Pure. */
bool visit_inbox_replaced(struct feed_user *u, const struct visit_box *boxes, uint32_t n);
/* The mailbox that a session reads first: the one behind the mailbox at which the last session died
 * (zero: none). boxes: sorted by GUID. Pure. */
uint32_t visit_first_box(const struct visit_box *boxes, uint32_t n, const struct uuid *died_at);
/* Must the common listing leave out this user after the visit has ended? before: it did so until
 * now. A user whose own listing is slow, or not whole, would spoil the common one for all
 * others. */
bool visit_keeps_apart(const struct visit *v, bool before);
/* Has the visit, which is over, looked and found nothing to report? A first visit is never in vain,
 * nor is one that the cluster or another feed kept from looking. */
bool visit_in_vain(const struct visit *v);
/* The parameters of PROBLEM_USER for a visit that failed; borrows from v. */
struct problem_facts visit_problem(const struct visit *v);
/* Ends it early: done() comes with VISIT_FAILED once child and question are back. */
void visit_stop(struct visit *v);

/* Is this mailbox to be reported? It must not be excluded, and must be the user's own as far as
 * listings tell; only a session knows for sure. name: as doveadm prints it. */
bool visit_maybe_own(const struct visit_world *world, const struct feed_user *u, const char *name);

#endif
