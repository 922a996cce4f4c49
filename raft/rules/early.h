/* Who campaigns, and when, after the process of a leader is gone (U21 in docs/design/engine.md).
 *
 * host_peer_lost() reports it -> the follower forgets its leader and plans a campaign ->
 * early_decide() is asked again and again. It answers: wait until some time, fire (one round of
 * pre-votes), or stop; always with the reason. The voters take turns by rank. Each asks several
 * times in its turn, because others may learn of the loss a little later.
 *
 * A wrong report costs an election at most: the pre-vote stays, and a voter that still hears the
 * leader refuses. Times are monotonic milliseconds. */
#ifndef MQ_RAFT_RULES_EARLY_H
#define MQ_RAFT_RULES_EARLY_H

#include <stdbool.h>
#include <stdint.h>

#define EARLY_FIRST_MS   5u  /* the others are given this long to see it too */
#define EARLY_STAGGER_MS 25u /* at least this long between two ranks */
#define EARLY_AGAIN_MS   10u /* at least this long between two rounds of one rank's turn */
#define EARLY_FIRES_MAX  12u
#define EARLY_LOG_MS     50u /* the own log is waited for this long */

/* One voter of the shard, as its followers see it. */
struct early_voter {
    bool voter;
    bool reachable;      /* a connection to its node is up; ourselves: true */
    bool witness;        /* leads only when nobody else can */
    uint32_t preference; /* 0 = its site is most preferred */
};

/* The number of voters that go before `self`. Voters that can be reached come first, then data
 * nodes before witnesses, then preferred sites, then the order of the configuration. `lost` is the
 * old leader, which never counts. */
uint32_t early_rank(const struct early_voter *voters, uint32_t n, uint32_t self, uint32_t lost);

/* The time between two ranks. The first must have finished before the second begins. At most a
 * quarter of the election timeout. */
uint32_t early_stagger_ms(uint64_t round_trip_us, uint64_t sync_us, uint32_t election_timeout_ms);

/* The situation when the campaign was planned, and what it has done since. */
struct early_campaign {
    uint64_t armed_ms;
    uint64_t term, vote;
    uint32_t rank, voters, stagger_ms;
    uint32_t fired;
    uint64_t fired_ms; /* last */
};

/* The present situation. */
struct early_view {
    bool leader, candidate; /* neither: follower */
    bool pre_vote;          /* candidate that has not raised its term yet */
    bool voter, installing, leader_known;
    uint64_t term, vote;
    uint64_t last_index, last_stored;
    uint64_t granted_ms; /* when we last promised our vote to another; 0 = never */
};

enum early_action { EARLY_WAIT = 0, EARLY_FIRE, EARLY_STOP };

struct early_decision {
    enum early_action action;
    uint64_t at_ms; /* EARLY_WAIT: look again then */
    const char *reason;
};

struct early_decision early_decide(const struct early_campaign *c, const struct early_view *v,
                                   uint64_t now_ms);

#endif
