/* Tries whether this host can route. `mailfeed configure` does it once, and the feed each minute
 * (routes.h). It needs no rights, sends no message and no password, and blocks.
 *
 *   1. Postfix delivers by LMTP (delivery_path.h).
 *   2. LMTP serves a recipient whom the map has here, and defers one whom the map denies.
 *   3. It reaches each other host over verified TLS, and defers mail for a forged name.
 *   4. Each other host offers STARTTLS at port 143, where proxied logins arrive.
 *
 * The recipients exist only in the map (mailhost/helper/map.h). So a host that was reached answers
 * 550, or 250 if its userdb takes any name. Dovecot logs one error for the deferred recipient. */
#ifndef MQ_MAILHOST_TRIAL_H
#define MQ_MAILHOST_TRIAL_H

#include <stdatomic.h>

#include "mailhost/base/feed_config.h"
#include "mailhost/base/problem.h"

struct trial_outcome {
    enum problem_kind fault; /* 0: none. PROBLEM_ROUTING: of this host. Else PROBLEM_PROXY */
    enum problem_cause cause;
    char names[PROBLEM_NAMES_MAX][PROBLEM_NAME_SIZE];
};

struct trial {
    /* Set by the owner. The trial reads only parts of the configuration that never change. */
    const struct feed_config *config; /* borrowed; [routing] hosts names its store */
    uint32_t version;                 /* of Dovecot */
    atomic_bool canceled;             /* another thread may set it; the trial then fails soon */
    struct trial_outcome outcome;
};

/* These return false after a fault. */
bool trial_postfix(struct trial *t);
bool trial_dovecot(struct trial *t); /* step 2 */
bool trial_all(struct trial *t);
/* Does LMTP refuse this user for good? Postfix gives each recipient a domain, and so does this. */
bool trial_refuses_user(struct trial *t, const char *user);
/* The result borrows from o. */
struct problem_facts trial_facts(const struct trial_outcome *o);

#endif
