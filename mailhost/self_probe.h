/* Proves that this host could serve the users of a failover, if it has no [probe] user. A handle;
 * one in each feed. The helper tries the passdb, the userdb and the mail disk
 * (mailhost/helper/self_probe_steps.h). The trial of the routes tries LMTP.
 *
 * A probe follows each minute, and more often while the partner is silent. A host takes no users
 * until a probe has passed, and from a silent partner only if the last one has. It is no real
 * login, so a failure moves none of the host's own users. A probe that has never passed may not
 * suit this Dovecot, and its failure proves nothing. */
#ifndef MQ_MAILHOST_SELF_PROBE_H
#define MQ_MAILHOST_SELF_PROBE_H

#include "mailhost/base/feed_config.h"
#include "mailhost/base/problem.h"
#include "mailhost/process/child.h"

#define SELF_PROBE_PAUSE_MS 60000u
#define SELF_PROBE_NEED_MS  5000u  /* instead, just after the partner has fallen silent */
#define SELF_PROBE_AGAIN_MS 2000u  /* instead, after a failure */
#define SELF_PROBE_HANGS_MS 12000u /* a probe that takes so long is no proof any more */
#define SELF_PROBE_FAILURES 2u     /* so many in a row count; one may be a reload */

struct self_probe {
    /* Set by the owner before; borrowed. All else is zero at first. */
    uv_loop_t *loop;
    const struct feed_config *config;

    struct child child;
    uint64_t began_ms, ended_ms; /* of the last probe */
    uint64_t silent_ms;          /* since when the partner is silent; 0: it is not */
    unsigned failures;
    bool has_passed;
    enum problem_cause cause; /* of the last failure; CAUSE_NONE: the probe got no answer */
    char why[PROBLEM_NAME_SIZE];
};

enum self_probe_verdict {
    SELF_PROBE_WELL,
    SELF_PROBE_UNTRIED,
    SELF_PROBE_UNPROVEN, /* it fails or hangs, and Dovecot may still be well */
    SELF_PROBE_FAILS
};

/* To be called often while Dovecot should serve. users: any that Dovecot knows, or NULL. They take
 * turns after a failure, so that the fault of one account is none of the host. */
void self_probe_tick(struct self_probe *p, const char *const users[2], bool partner_is_silent);
/* Dovecot does not run, and another problem says so. The next tick begins a probe. */
void self_probe_rest(struct self_probe *p);
enum self_probe_verdict self_probe_verdict(const struct self_probe *p);
/* The memory stays until the loop has run out. */
void self_probe_stop(struct self_probe *p);

#endif
