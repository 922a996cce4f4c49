/* One look at every mailbox of every user: it finds what no hint told. A handle; one sweep at a
 * time.
 *
 *   SETTINGS       doveadm config: the options for IMAP sessions (doveadm_command.h), namespaces
 *                  and user databases. No user is visited before they are known
 *   SECTIONS       the same for Dovecot 2.4, which prints it in another way
 *   USERS          the users file, or `doveadm user '*'`
 *   STAMPS         only in a large store whose mail is copied: the helper looks at the files of
 *                  each user (mailhost/helper/stamp.h). A user whose files are as before its last
 *                  listing needs none. The stamps may miss something, such as a new location in
 *                  the user database. So a sweep lists up to SWEEP_IN_TURN more users in turn
 *   STATUS         doveadm mailbox status -F, for SWEEP_USERS_MAX users at a time, compared with
 *                  the roster row by row
 *   SUBSCRIPTIONS  doveadm mailbox list -s -F, the same users
 *
 * A look for hints is STATUS and SUBSCRIPTIONS of the users that hints named. Looks and sweeps run
 * side by side, each in a handle of its own.
 *
 * A difference makes its user dirty, and the visit then looks closely. So a wrong alarm costs a
 * visit and nothing else. A user is also dirty when its cursors are not known yet, when its last
 * visit failed, or when the sweep does not see a mailbox that the roster has.
 *
 * A listing over its deadline is killed. Its users are visited one by one, as are those of a
 * listing that is not whole because a mailbox could not be read. The visit of the user to blame
 * fails too, and then the common listing leaves that user out (`apart`), until its own is whole
 * again. Such users come last, in listings of their own. A slow user is in no listing of the sweep.
 * Users over the roster's maximum are counted and named, and so are names that doveadm cannot be
 * asked for. Users that the configuration leaves out (user_filter.h) count nowhere.
 *
 * If Dovecot does not answer at all, the sweep ends with UNREACHABLE, and makes no user dirty.
 *
 * A user that failed waits up to 5 minutes. The sweep ends its waiting at a sign of recovery: a
 * mailbox that the last visit did not find is listed again (the mail store is mounted), or the
 * process that held its lock has ended. */
#ifndef MQ_MAILHOST_MAILBOX_SWEEP_H
#define MQ_MAILHOST_MAILBOX_SWEEP_H

#include "mailhost/dovecot/config_sections.h"
#include "mailhost/mailbox/user_filter.h"
#include "mailhost/mailbox/visit.h"

#define SWEEP_USERS_MAX 200u /* in one listing */
#define SWEEP_IN_TURN   50u
#define SWEEP_ROUND_MS  600000u /* from one turn of a user to its next, at least */
#define SWEEP_FILE_MAX  (32u * 1024u * 1024u)

enum sweep_step {
    SWEEP_IDLE,
    SWEEP_SETTINGS,
    SWEEP_SECTIONS,
    SWEEP_USERS,
    SWEEP_STAMPS,
    SWEEP_STATUS,
    SWEEP_SUBSCRIPTIONS
};

struct sweep {
    struct visit_world *world; /* borrowed, as the roster */
    struct roster *roster;
    enum sweep_step step;
    uint32_t number; /* of this sweep or look, never 0 */
    struct child child;
    struct dsync *stamper; /* set by the owner, and borrowed; NULL: all users are listed */
    size_t kept;           /* bytes at the front of `users` that need a listing */
    uint32_t stamped_n, kept_n, changed_n; /* users; changed_n: kept because of a new stamp */
    uint32_t turn_at;                      /* the first one that is listed in turn */
    uint64_t round_ms;                     /* when turn_at last went back to 0 */
    uint64_t before_listings_us;
    struct listing listing;
    struct buffer settings; /* being read; see visit_world */
    struct config_sections sections;
    struct namespace_settings namespaces; /* being read; see visit_world */
    struct user_filter filter;
    struct buffer users; /* names, each with a NUL */
    struct buffer apart; /* added behind the others when all are known */
    size_t users_at, chunk_from, apart_from;
    uint32_t chunk_n, idle_n;
    uint64_t started_ms;
    uint64_t cpu_us; /* of its listings */
    uint32_t users_seen;
    bool stopping;
    bool whole;     /* this handle makes sweeps, and no looks */
    bool lists_all; /* set by the owner: also users whose cursors are not known, for `listed` */
    bool answered;  /* Dovecot has answered this sweep or look */
    enum problem_cause cause; /* why it failed, when more than the status is known */
    uint64_t names_refused;   /* in this sweep */
    int memory_file;
    void (*dirty)(struct sweep *s, struct feed_user *u);
    void (*done)(struct sweep *s, enum status status);
    void *arg;
};

void sweep_init(struct sweep *s, struct visit_world *world, struct roster *roster);
void sweep_deinit(struct sweep *s);
/* IDLE only; done() comes once. */
void sweep_start(struct sweep *s);
/* IDLE only: names a user of the next look. TOO_BIG or NO_MEMORY: not in this one. */
enum status sweep_add(struct sweep *s, const struct feed_user *u);
/* Looks at the users that were added, and forgets them at its end. Otherwise as sweep_start(). */
void sweep_look(struct sweep *s);
/* For budget.h: cpu_us of the last sweep, without the listings that new stamps have caused. */
uint64_t sweep_vain_us(const struct sweep *s);
/* Ends it early; done() comes with CANCELED if it was under way. */
void sweep_stop(struct sweep *s);

#endif
