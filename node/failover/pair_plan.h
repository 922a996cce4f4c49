/* Decides the next stage of a pair of mail stores (proto/pair.h). Pure. Each automatic move begins
 * here, and `clusterctl explain` prints the conditions that this function has looked at. */
#ifndef MQ_NODE_FAILOVER_PAIR_PLAN_H
#define MQ_NODE_FAILOVER_PAIR_PLAN_H

#include "proto/pair.h"

#define PAIR_FRAIL_MS 60000u /* see pair_facts.frail_ms */
#define PAIR_DEAD_MS  60000u /* a host that is silent so long is no link that flaps */

/* The record of the directory. */
struct pair {
    char stores[2][NAME_MAX_BYTES + 1]; /* from REFUSED on, the first one is the lost one */
    enum pair_stage stage;
    uint64_t number;
    /* Unix times; 0: never. failed_ms: when the lost host last served. moved_ms: the last TAKEN of
     * a store that had users. */
    uint64_t since_ms, failed_ms, moved_ms;
    bool away[2]; /* a takeover has moved the users of this store, and no return has followed */
};

/* The last word of a host (mq.HostLeaseAsk). A host that was never heard has only silent_ms. */
struct pair_host {
    uint64_t silent_ms; /* the age of that word */
    uint64_t done, sick_ms, partner_silent_ms, quorum_ms;
    bool unpaired; /* it names another partner */
    bool crowded;  /* its store has a second host */
    bool vital;    /* the loss of its site would end the quorum */
    bool unguarded, stops, ready, serves;
};

struct pair_facts {
    struct pair pair;
    struct pair_host hosts[2]; /* as pair.stores */
    bool automatic, paused;
    uint64_t wall_ms, interval_min_ms;
    uint64_t frail_ms; /* so long both hosts have been vital */
    bool led;          /* this node reaches a leader of each shard */
    bool ordered;      /* each shard has the order of this record: the takeover, or the return */
    uint64_t return_after_ms; /* 0: never */
    uint64_t well_ms;         /* so long pair_plan_is_well() has held without a break */
    bool empty;               /* in the stage REFUSED: no user lives at the lost host */
    bool caught_up; /* both stores have reported their mail, and none waits too long for its copy */
};

enum pair_condition {
    /* A pair stays armed while these hold. */
    PAIR_IS_AUTO,
    PAIR_IS_RESUMED,
    PAIR_IS_PAIRED,
    PAIR_IS_SINGLE,
    PAIR_IS_RUNNING,
    PAIR_IS_GUARDED,
    PAIR_IS_STURDY,
    /* To arm, it also needs this one. */
    PAIR_IS_READY,
    /* A takeover also needs these. */
    PAIR_HAS_LOSS,
    PAIR_IS_RESTED,
    PAIR_HAS_SURVIVOR,
    PAIR_HAS_LEADERS,
    PAIR_HAS_WAITED,
    PAIR_CONDITIONS
};

struct pair_plan {
    struct pair next; /* without a new number and since_ms. Its stage may be the same */
    bool holds[PAIR_CONDITIONS];
    unsigned host[PAIR_CONDITIONS]; /* the index of the host that a condition is about, if any */
    enum pair_condition lacks;      /* the first that does not hold for the next step */
    bool returns;                   /* the users of the host `returner` go home now */
    unsigned returner;
};

void pair_plan(const struct pair_facts *f, struct pair_plan *out);
/* Does this moment count for failover.return_after? */
bool pair_plan_is_well(const struct pair_facts *f);
/* What the host with this index must know. */
struct pair_place pair_place_of(const struct pair *p, unsigned host, uint64_t lag_max_ms);

#endif
