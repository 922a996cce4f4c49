/* Lets the feeds of other stores copy mail into this one. A handle; one in each feed whose
 * store has a partner.
 *
 *   a connection    of another mail host, for one run after the other
 *   BEGIN           Only the user's home may write here, as the file of the homes has it (homes.h).
 *                   Only if the home says that the user is being repaired, the gate asks the
 *                   record (gate_judge), and takes the next step (repair.h).
 *   dsync           Dovecot of this host takes the stream. The deletion filter (deletion_filter.h)
 *                   takes all deletions out of it.
 *   prune           If the home asks for it, this store then follows the deletions that the record
 *                   knows (prune.h).
 *   END             This host's own feed looks at the user. Mail counts as copied only when it has
 *                   reported it.
 *
 * Connections have slots as at a node (node/net/listener.h): handshakes by address, and runs by
 * certificate. So neither strangers nor one stolen key keep out the other hosts of the partner. */
#ifndef MQ_MAILHOST_COPY_GATE_H
#define MQ_MAILHOST_COPY_GATE_H

#include "base/error.h"
#include "mailhost/copy/prune.h"
#include "mailhost/copy/repair.h"
#include "mailhost/dovecot/message_list.h"
#include "mailhost/copy/relay.h"
#include "mailhost/copy/stranded.h"
#include "mailhost/base/feed_config.h"
#include "proto/net/acceptor.h"
#include "proto/net/slots.h"
#include "proto/net/refused_lines.h"

#define GATE_SESSIONS_MAX 256u
#define GATE_SHARE_MAX    66u     /* for one certificate: [copy] runs_max, promises, shadows */
#define GATE_IDLE_MS_MAX  600000u /* without a run */
#define GATE_ADMIT_MS_MAX 10000u  /* a run waits so long for admit() */
#define GATE_GREETING_MAX 1024u   /* handshakes, if the process may open enough files */
#define GATE_GREETING_MS  2000u   /* a handshake gets at least so long, for far hosts */

enum gate_change {
    GATE_COPIED,
    GATE_REPAIRED, /* mailboxes may have another history */
    GATE_NOT_SENT  /* mail has not got home: Dovecot may be unable to read some */
};

struct gate {
    /* Set by the owner before; borrowed. */
    struct loop *loop;
    const struct feed_config *config;
    struct tls_context *const *tls;
    struct uplink *uplink;
    /* May the run of the store `from`, which waits since since_ms, begin? DONE: yes. AGAIN: ask
     * again soon. With DONE, *out_changed_ms is that of struct known_home. */
    enum mail_end (*admit)(struct gate *g, const char *from, const Mq__MailBegin *m,
                           uint64_t since_ms, uint64_t *out_changed_ms);
    /* Something may have changed here. */
    void (*copied)(struct gate *g, const char *user, enum gate_change change);
    /* The mailbox has new files under its old UIDs, which the record cannot see. */
    void (*refilled)(struct gate *g, const char *user, const struct uuid *mailbox);
    /* Does the record know what this store had when its feed started? */
    bool (*reported)(struct gate *g, const char *user);
    /* As homes_settled(). */
    bool (*settled)(struct gate *g, const char *user, uint64_t ended_ms);
    /* The GUID of the INBOX that a run brings. said: as the home has it in its BEGIN. */
    struct uuid (*inbox_at_home)(struct gate *g, const char *user, struct uuid said);
    /* As homes_formers(). */
    struct formers (*formers)(struct gate *g, const char *user, struct uuid inbox);
    /* The messages of this store that Dovecot cannot read, as deletion_filter_rules has them. */
    struct bytes (*unreadable)(struct gate *g, const char *user);
    void (*name_here)(struct gate *g, char *name); /* as struct copier has it */
    /* The answer to a store that asks for a promise (mailhost/lease/lease.h). */
    struct relay_promise (*promises)(struct gate *g, const char *to, struct relay_promise asked);
    /* Gets each FRAME_MAIL_SHADOWS of the partner, and f == NULL when any connection ends. May be
     * NULL. */
    enum status (*shadows)(struct gate *g, struct connection *c, const struct frame *f);
    void *arg;
    bool disk_full; /* the owner keeps it up to date: only users with a repair order have runs */
    struct acceptor acceptor;
    struct list sessions;
    struct slots greeting; /* sessions that have shown no certificate yet */
    struct slots admitted; /* the others */
    unsigned greeting_max;
    uint64_t known_address; /* the partner came from there last */
    struct refused_lines refused_lines;
    struct prune_seen seen;
    uint64_t kept_total; /* deleted messages that this store has kept */
};

/* Listens at [copy] listen, and opens the file of prune_seen. INVALID, or another error of
 * acceptor_open_text(); then it may be called again. */
enum status gate_start(struct gate *g, struct error *e);
/* To be called often: for runs that wait, and connections that are idle. */
void gate_tick(struct gate *g);
/* Ends all runs of this user. true: there is none left. */
bool gate_clear(struct gate *g, const char *user);
bool gate_has_run(const struct gate *g, const char *user);
/* Ends all connections. */
void gate_hang_up(struct gate *g);
/* The memory stays until the loop has run out. */
void gate_stop(struct gate *g);
void gate_deinit(struct gate *g);

/* Only hosts of the stores to which this one copies may copy mail here. Any host of a user's site
 * can become the home of a user who has none (storage/apply_home.c), so the record alone is not
 * enough. Pure. */
bool gate_admits(const struct feed_config *c, const struct tls_identity *who);
/* May the store `home` write the mail of the user whose mailboxes are `r` to the store `copy`?
 * MAIL_END_DONE: yes. Pure. */
enum mail_end gate_judge(const Mq__QueryResult *r, const char *home, const char *copy);

#endif
