/* Programs tell each other numbers and names; here they become sentences, for every screen.
 *
 *   a feed sends mq.FeedProblem {kind, cause, names, numbers} -> words_of_problem() -> a sentence
 *   a node sends mq.ReplicaView {state, details, ...} -> words_of_replica() -> "refused: ..."
 *
 * Each sentence and each hint stands in words.c and in no message, so that a program with a stolen
 * certificate cannot write what an administrator reads and does. A name inside a sentence is
 * cleaned and quoted; a command in a hint names it only if a shell takes it for one plain word. A
 * number that this version does not know is shown as a number, without a hint. */
#ifndef MQ_PROTO_WORDS_H
#define MQ_PROTO_WORDS_H

#include <stdbool.h>

#include "base/sentence.h"
#include "base/severity.h"
#include "proto/api.pb-c.h"
#include "proto/states.h"

#define PROBLEM_NAMES_MAX   2u
#define PROBLEM_NUMBERS_MAX 3u

/* These numbers travel: only append. */
enum problem_kind {
    PROBLEM_USER = 1,
    PROBLEM_USER_STUCK,
    PROBLEM_INBOX_REPLACED,
    PROBLEM_UNASSIGNED,
    PROBLEM_SWEEP,
    PROBLEM_POSITION,
    PROBLEM_USERS_MAX,
    PROBLEM_QUEUE_UNASSIGNED,
    PROBLEM_QUEUE_POSTFIX,
    PROBLEM_QUEUE_SWEEP,
    PROBLEM_QUEUE_LOG,
    PROBLEM_QUEUE_GAP,
    PROBLEM_QUEUE_WORDLESS,
    PROBLEM_QUEUE_LEASE,
    PROBLEM_QUEUE_REFUSED,
    PROBLEM_QUEUE_FULL,
    PROBLEM_USER_NAME,
    PROBLEM_MESSAGE,
    PROBLEM_SAME_GUID,
    PROBLEM_DOVECOT,
    PROBLEM_QUEUE_DOWN,
    PROBLEM_DIVERGED,
    PROBLEM_USER_UNKNOWN,
    PROBLEM_NAMESPACE,
    PROBLEM_COPY,      /* of one user */
    PROBLEM_COPY_FEED, /* of all */
    PROBLEM_DAMAGED,
    PROBLEM_COPY_PORT,
    PROBLEM_STATE,
    PROBLEM_CLUSTER,
    PROBLEM_HOME,
    PROBLEM_TAKEOVER,
    PROBLEM_DISK_LOW,
    PROBLEM_DISK_FULL,
    PROBLEM_ROUTING, /* this host does not follow the map */
    PROBLEM_PROXY,   /* it cannot pass users on to another one */
    PROBLEM_UNROUTED,
    PROBLEM_SPLIT,
    PROBLEM_HANDOVER,
    PROBLEM_GUARD, /* it cannot fence this host */
    PROBLEM_FENCED,
    PROBLEM_FORCED,
    PROBLEM_PROBE, /* of this host's Dovecot */
    PROBLEM_PROBE_SMTP,
    PROBLEM_PROBE_PARTNER,
    PROBLEM_PROBE_USER,
    PROBLEM_SERVING_PORT,
    PROBLEM_CLOSED,
    PROBLEM_SHADOW_SETUP,
    PROBLEM_SHADOW_FILE, /* a queue file cannot become a shadow */
    PROBLEM_SHADOW_SPOOL,
    PROBLEM_ALONE,
    PROBLEM_DEFERS, /* all new mail */
    PROBLEM_UNPROTECTED,
    PROBLEM_VANISHED,
    PROBLEM_REPLAY,
    PROBLEM_EMERGENCY,
    PROBLEM_PARTNER_QUEUE,   /* mail waits at a silent partner */
    PROBLEM_QUEUE_FORGEABLE, /* any local account can write into the log of Postfix */
    PROBLEM_ABSENT,          /* the mail of an absent account is at one site only */
    PROBLEM_ORPHANS,         /* mail directories belong to no account */
    PROBLEM_KINDS
};

/* Some kinds have several sentences, and the cause chooses one. These numbers travel, too. */
enum problem_cause {
    CAUSE_NONE,
    CAUSE_SILENT,      /* a program does not answer; numbers: the last one is how long, in ms */
    CAUSE_REFUSED,     /* by the cluster; numbers: the last one is an enum status */
    CAUSE_UNLISTED,    /* not all mailboxes are in the listing */
    CAUSE_UNREAD,      /* names: a mailbox; numbers: the last one is how many mailboxes */
    CAUSE_DIED,        /* names: the mailbox at which the session ended */
    CAUSE_LOCKED,      /* names: the command that holds it; numbers: ms, pid, age in ms */
    CAUSE_LOCKED_FILE, /* names: lock file, command; numbers: as above */
    CAUSE_LOCKED_FAR,  /* names: host, lock file; numbers: ms, pid */
    CAUSE_NAME_TAKEN,  /* names: the instance */
    CAUSE_NO_NAME,     /* names: the directory */
    CAUSE_TOO_MANY,    /* names: the directory; numbers: how many there may be */
    CAUSE_NOT_ADDED,   /* names: the directory; numbers: an enum status */
    CAUSE_INSTANCES,   /* postmulti does not name the instances */
    CAUSE_FULL,        /* the host has used up its allowance (docs/allowances.md) */
    CAUSE_STRANGE,     /* names: the log, one of its lines that is not understood */
    CAUSE_NO_INBOX,    /* Dovecot lists no INBOX, and often no mailbox at all */
    CAUSE_SEVERAL,     /* numbers: the first and the last of them */
    CAUSE_UNINDEXED,   /* names and numbers as with CAUSE_UNREAD */
    CAUSE_UIDS_REUSED, /* as with CAUSE_UNREAD */
    CAUSE_NO_LIST,     /* Dovecot cannot list its users */
    CAUSE_UNSET,       /* a setting is missing */
    CAUSE_PARTNER,     /* it is about the feed of the other store */
    CAUSE_NO_COPY,     /* this store has no mailbox of the user */
    /* Of routing: */
    CAUSE_NO_MAP,          /* names: its directory */
    CAUSE_POSTFIX,         /* names: a setting, and its right value */
    CAUSE_NO_LMTP,         /* names: the address, the answer */
    CAUSE_NO_PROXY,        /* names: the answer */
    CAUSE_NO_IMAP,         /* names: the store, the answer */
    CAUSE_ANY_CERTIFICATE, /* names: the store */
    CAUSE_BEHIND,          /* the copy of the user was too far behind */
    CAUSE_LOGIN,           /* of a probe, as the next two */
    CAUSE_DELIVERY,
    CAUSE_SMTP,
    CAUSE_FORMER,   /* some mail may be that of a former owner of the name */
    CAUSE_COPY = 64 /* and above: see CAUSE_OF_COPY() */
};
/* end: the enum mail_end with which the copying of a user has failed. */
#define CAUSE_OF_COPY(end) ((enum problem_cause)(CAUSE_COPY + (int)(end)))

struct words {
    const char *id; /* docs/messages.md */
    char text[700];
    char hint[300]; /* may be empty */
};

void words_of_problem(const Mq__FeedProblem *t, struct words *out);
/* Red: users have lost mail at their home, a failover has left them closed, a copy is full, a host
 * is fenced or runs without its lease, Dovecot fails a probe, or routing fails while the hosts
 * route. Orange: Postfix does not greet, or defers all mail. Any other kind is yellow, also an
 * unknown one. mode: enum failover_mode. */
enum severity problem_severity(uint32_t kind, uint32_t mode);

/* States are numbers of proto/states.h, known or not; details may be empty. */
/* "ok", "installing 41%", "refused: its log makes no sense". */
void words_of_replica(uint32_t state, uint32_t fetched_percent, const char *details,
                      struct sentence *out_s);
/* "ok", "stopping", or what a node without a cluster waits for. */
void words_of_node(uint32_t state, const char *details, struct sentence *out_s);
/* "never", "in 11m20s", "below in 12.00s", "not falling", "?". */
void words_of_lag(uint32_t course, uint64_t eta_ms, struct sentence *out_s);
/* For programs that read JSON: literals, "" = nothing to say. */
const char *words_lag_course(uint32_t course);
const char *words_operation(uint32_t kind);
const char *words_operation_unit(uint32_t kind);
const char *words_mail_end(uint32_t end);
const char *words_repair(uint32_t repair);
const char *words_account(uint32_t account);
const char *words_mode(uint32_t mode);
const char *words_service(uint32_t service);
const char *words_pair_stage(uint32_t stage);
const char *words_shadow_mode(uint32_t mode);
const char *words_trace_step(uint32_t step);
const char *words_durability(bool cross_site);

#endif
