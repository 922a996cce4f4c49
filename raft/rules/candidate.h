/* Who may lead a shard: each condition for one candidate, with its reason. A shard asks this before
 * it hands leadership over (raft/shard_lead.c), and `clusterctl explain` shows it. So the
 * explanation always matches the decision. */
#ifndef MQ_RAFT_RULES_CANDIDATE_H
#define MQ_RAFT_RULES_CANDIDATE_H

#include "raft/rules/observation.h"
#include "base/sentence.h"

#define CANDIDATE_CONTACT_MS  1000u /* the oldest answer that counts */
#define CANDIDATE_LAG_ENTRIES 64u   /* the engine brings the target up before it hands over */

enum candidate_check {
    CANDIDATE_VOTES,     /* it is a voter */
    CANDIDATE_KEEPS,     /* it keeps the state: a witness only votes */
    CANDIDATE_ALIVE,     /* it answered the leader lately */
    CANDIDATE_GOOD,      /* its replica is in order */
    CANDIDATE_CAUGHT_UP, /* it has nearly all entries */
    CANDIDATE_REACHES,   /* it reaches a majority of voters */
    CANDIDATE_CHECKS
};

struct candidate {
    bool votes, keeps;
    uint64_t contact_age_ms;                /* AGE_UNKNOWN: not in contact */
    const struct observed_replica *replica; /* as it says itself; NULL: not known */
    bool lag_known;
    uint64_t lag_entries;
    bool reach_known;
    unsigned reaches, majority; /* voters, itself included */
};

enum candidate_verdict { CANDIDATE_YES, CANDIDATE_NO, CANDIDATE_NOT_KNOWN };

const char *candidate_check_name(enum candidate_check check);
enum candidate_verdict candidate_check(const struct candidate *c, enum candidate_check check);
void candidate_reason(const struct candidate *c, enum candidate_check check, struct sentence *s);
/* True when no condition fails. An unknown condition does not fail. */
bool candidate_may_lead(const struct candidate *c);

/* How long a member waits until the preference gives it the lead back. The time doubles with each
 * loss of the lead, and is forgotten after an hour. So a member that stalls now and then costs a
 * few changes of leader, not two for each stall. */
#define REST_MS        3000u
#define REST_MS_MAX    600000u
#define REST_FORGET_MS 3600000u
struct candidate_rest {
    uint64_t lost_ms, rest_ms; /* 0: it has lost nothing */
};
void candidate_lost(struct candidate_rest *r, uint64_t now_ms);
/* How long the member must still wait. */
uint64_t candidate_rests_ms(const struct candidate_rest *r, uint64_t now_ms);

/* The candidate as an observer of the cluster sees it. */
void candidate_seen(const struct observation *o, const struct observed_shard *s,
                    const struct observed_replica *r, struct candidate *out_c);

#endif
