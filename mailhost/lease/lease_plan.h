/* The rules of a mail host's lease (docs/design/failover.md). Pure; lease.h carries them out, and
 * the simulator runs them as they are. Times are those of clock_boot_ms(). */
#ifndef MQ_MAILHOST_LEASE_LEASE_PLAN_H
#define MQ_MAILHOST_LEASE_LEASE_PLAN_H

#include "mailhost/guard/guard_message.h"
#include "proto/pair.h"

/* All is zero at first, except `place`, which comes from the disk. */
struct lease_state {
    struct pair_place place; /* the last answer of the quorum */
    uint64_t seen_ms;        /* when this process first got an answer with its number; 0: never */
    uint64_t until_ms;       /* the end of the lease */
    uint64_t quorum_from_ms, quorum_until_ms; /* the quorum has granted it without a gap */
};

/* Takes the answer to the only question under way, which was asked at asked_ms. Returns true if the
 * place has changed, and must go to the disk. */
bool lease_plan_answered(struct lease_state *s, const struct pair_place *place, uint64_t asked_ms,
                         uint64_t now_ms);
/* May this host promise the store that it leaves its users alone for HOST_LEASE_MS? */
bool lease_plan_promises(const struct lease_state *s, const char *to);
/* The store `by` has given its promise, in answer to a question of asked_ms. */
void lease_plan_promised(struct lease_state *s, const char *by, uint64_t asked_ms);
struct guard_order lease_plan_order(const struct lease_state *s);

struct lease_facts {
    bool synced;                /* the place is on the disk */
    bool mapped;                /* the map has all moves that were ordered before seen_ms */
    struct guard_report report; /* the last one */
};

/* The number of the place if this host has done what the stage asks of it, or else 0. */
uint64_t lease_plan_done(const struct lease_state *s, const struct lease_facts *f, uint64_t now_ms);
uint64_t lease_plan_quorum_ms(const struct lease_state *s, uint64_t now_ms);

#endif
