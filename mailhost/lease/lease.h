/* Gets this host its lease, and brings it to the guard (mailhost/guard/guard.h). A handle; one in
 * each feed. It does nothing on a host without [routing] hosts. lease_plan.h has the rules.
 *
 *   each second   it asks the quorum, and says how this host is. It asks the partner, too
 *   an answer     goes to the guard at once, and a new place goes to the file of the homes
 *
 * No question is repeated: the next one follows. A feed that stops first asks the quorum to disarm
 * its pair, for at most LEASE_STOP_MS. */
#ifndef MQ_MAILHOST_LEASE_LEASE_H
#define MQ_MAILHOST_LEASE_LEASE_H

#include "mailhost/copy/homes.h"
#include "mailhost/lease/lease_plan.h"
#include "mailhost/lease/promise.h"

#define LEASE_ANSWER_MS      1500u
#define LEASE_HURRY_MS       200u   /* between two questions, while the stage is about to change */
#define LEASE_REST_MS        10000u /* instead, in the mode `manual` */
#define LEASE_UNANSWERED_MAX 4u     /* seconds; a guard that is silent longer is not trusted */
#define LEASE_OUTSIDE_MS     3000u  /* a Dovecot that has ended may seem to answer for so long */
#define LEASE_RECOVERY_MS    15000u /* after a sickness of this length, it takes no users as long */
#define LEASE_SILENT_MS      3000u  /* without a question of the partner: a failover may follow */
#define LEASE_STOP_MS        5000u

/* The health of the rest of the feed. */
struct lease_host {
    bool routes;         /* it has passed its trial, and each user has a route */
    bool denies;         /* its map can keep a user out */
    bool probed;         /* Dovecot has passed a probe since the feed began */
    bool mapped;         /* the map has all moves that were ordered before lease.seen_loop_ms */
    bool confirmed;      /* the map has all moves that were ordered before the feed began */
    bool sick;           /* Dovecot does not answer, or fails its probes */
    bool takes_users;    /* its disks have room, and it has proved that it could serve them */
    uint64_t answers_ms; /* Dovecot has answered after this time of the loop */
};

struct lease {
    /* Set by the owner before; borrowed. */
    const struct feed_config *config;
    struct homes *homes;
    struct problems *problems;
    struct promise promise;
    struct lease_host host; /* the owner keeps it up to date */

    struct lease_state state;
    uint64_t seen_loop_ms; /* as state.seen_ms, by the clock of the loop */
    struct call call;
    uint64_t told_done; /* HostLeaseAsk.done of the last question */
    /* These times are those of clock_boot_ms(). */
    uint64_t asked_ms, promise_ms, ordered_ms, ticked_ms;
    uint64_t heard_ms, partner_ms; /* the last grant of anybody; the partner's last question */
    uint64_t stop_ms;              /* 0: the feed runs */
    uint64_t sick_ms; /* how long the host has been sick, without the time when it was fenced */
    uint64_t recovered_ms; /* see LEASE_RECOVERY_MS */
    uint64_t unseen_ms;    /* loop time since which the guard sees no Dovecot; 0: it sees one */
    bool outside;          /* a Dovecot has answered meanwhile, which would outlive the fence */
    bool partner_agrees; /* it knows the same moves as this host, whose guard has waited for that */
    int guard;           /* -1: not connected */
    unsigned unanswered;
    struct guard_report report;
};

void lease_start(struct lease *l);
/* To be called often. */
void lease_tick(struct lease *l);
/* The feed of this store asks for a promise. Returns the answer. */
bool lease_promises(struct lease *l, const char *to);
/* Has the guard stopped Dovecot, or do the users of this host move away by themselves? */
bool lease_is_withheld(const struct lease *l);
/* May the mode `auto` begin? */
bool lease_can_fence(const struct lease *l);
/* Begins the end. Returns true when the feed may close; until then it must be called again. */
bool lease_stop(struct lease *l);
/* The memory stays until the loop has run out. */
void lease_close(struct lease *l);

#endif
