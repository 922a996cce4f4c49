/* Tries the mail servers as a client does. A handle; one in each feed. On a host with
 * [routing] hosts, a thread runs each probe:
 *
 *   IMAP greeting -> login -> delivery by LMTP -> find and delete the message -> SMTP greeting
 *
 * Without [probe] user only the first step is tried, and only on this host. self_probe.h then
 * stands in for the others, in the modes that route. With it, the partner is probed, too; the
 * password goes there only over verified TLS. The map leaves the probe user out, so each host
 * serves this user itself. A probe deletes only messages that have its own header.
 *
 * A host without Dovecot tries only the last step, and only with [probe] smtp_address.
 *
 * `clusterctl incident close` asks for a burst of logins. It follows the next probe of this host.
 *
 * A refused password or recipient is a mistake of the set-up, and no fault of the host. */
#ifndef MQ_MAILHOST_PROBE_H
#define MQ_MAILHOST_PROBE_H

#include <uv.h>

#include "mailhost/base/feed_config.h"
#include "mailhost/base/problem.h"
#include "mailhost/base/talk.h"
#include "mailhost/self_probe.h"

#define PROBE_PAUSE_MS 10000u
#define PROBE_AGAIN_MS 2000u  /* instead, after a failure */
#define PROBE_SLOW_MS  60000u /* instead, for the partner, and after a refusal */
#define PROBE_FAILURES 2u     /* so many in a row are a problem; one may be a reload */
/* Dovecot lets a user have 10 sessions from one address, and those of the last round may linger. */
#define PROBE_BURST_SESSIONS 5u
#define PROBE_BURST_ROUNDS   10u

struct probe_outcome {
    enum { PROBE_UNTRIED, PROBE_PASSED, PROBE_REFUSED, PROBE_FAILED } end; /* of Dovecot's steps */
    enum problem_cause step; /* the one that has failed; CAUSE_NONE: the greeting */
    char answer[PROBLEM_NAME_SIZE];
    char smtp_answer[PROBLEM_NAME_SIZE]; /* empty: no fault */
    bool smtp_tried;
    uint64_t took_us, smtp_us;
};

struct probe_burst {
    uint64_t number; /* Touch.burst; 0: none */
    unsigned passed; /* logins */
    uint64_t took_us;
};

struct probe { /* of one host */
    struct probes *owner;
    uv_work_t work;
    const struct route_host *host;      /* NULL: this one, which has no Dovecot */
    struct probe_outcome running, last; /* a thread has `running` while `runs` is true */
    struct probe_burst bursting, burst; /* the thread has `bursting` while `runs` is true */
    bool runs, has_passed;
    unsigned failures, smtp_failures;
    uint64_t next_ms;
};

struct probes {
    /* Set by the owner before; borrowed. All else is zero at first. */
    uv_loop_t *loop;
    const struct feed_config *config;
    struct problems *problems;

    struct probe own, partner;
    struct self_probe self;
    bool needs_self; /* its verdict counts */
    bool has_users;
    uint64_t burst; /* the number of the last burst that was asked for */
    atomic_bool canceled;
};

struct probes_moment {
    bool fenced; /* this host must not serve now, so a failure is no news */
    bool partner_is_silent;
    bool routes;          /* the mode is not `observe` */
    const char *users[2]; /* any that Dovecot knows; NULL: there are not so many */
};

/* To be called often. */
void probes_tick(struct probes *p, struct probes_moment now);
void probes_burst(struct probes *p, uint64_t number);
/* The last probe of this host. false: there is none. */
bool probes_encode(const struct probes *p, Mq__HostProbe *out_m);
/* The memory stays until the loop has run out. */
void probes_stop(struct probes *p);

/* These three are about this host's Dovecot. After a single failure, probes_pass() and
 * probes_fail() are both false. */
bool probes_have_passed(const struct probes *p); /* once, since the feed began */
bool probes_pass(const struct probes *p);
bool probes_fail(const struct probes *p);
/* May this host take the users of its partner? */
bool probes_prove(const struct probes *p);

#endif
