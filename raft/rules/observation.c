/* Small questions to an observation. */
#include "raft/rules/observation.h"

#include <string.h>

/* The age of what a node has never heard is counted from its own start. */
static bool never_heard(const struct observed_node *n, unsigned place)
{
    return n->links[place].heard_age_ms >= n->said_age_ms &&
           n->links[place].heard_age_ms - n->said_age_ms >= n->up_ms;
}

bool observation_settling(const struct observation *o)
{
    return o->bootstrapped && o->running_ms < SETTLING_MS;
}

bool observation_awaited(const struct observation *o, unsigned place)
{
    if (!observation_settling(o) || o->nodes[place].said_age_ms != AGE_UNKNOWN) {
        return false;
    }
    for (unsigned i = 0; i < o->nodes_n; i++) {
        if (i != place && i != o->self &&
            observation_hears(o, i, place, DEAF_MS_MIN) == HEARING_NO) {
            return false;
        }
    }
    return true;
}

bool observation_stopped(const struct observation *o, unsigned place)
{
    const struct observed_node *n = &o->nodes[place];
    if (n->speaks || n->state != NODE_STOPPING || n->said_age_ms == AGE_UNKNOWN) {
        return false;
    }
    for (unsigned i = 0; i < o->nodes_n; i++) { /* it may run again, and be heard elsewhere first */
        if (i != place && i != o->self &&
            observation_hears(o, i, place, SAID_MS_MAX) == HEARING_YES &&
            o->nodes[i].links[place].heard_age_ms + SAID_MS_MAX < n->said_age_ms) {
            return false;
        }
    }
    return true;
}

enum hearing observation_hears(const struct observation *o, unsigned a, unsigned b,
                               uint64_t limit_ms)
{
    const struct observed_node *n = &o->nodes[a];
    if (!n->speaks) {
        return HEARING_UNKNOWN;
    }
    uint64_t age = n->links[b].heard_age_ms;
    if (age == AGE_UNKNOWN) {
        return HEARING_UNKNOWN;
    }
    uint64_t then = age > n->said_age_ms ? age - n->said_age_ms : 0;
    if (never_heard(n, b) && then <= limit_ms) {
        return HEARING_UNKNOWN; /* it has just started */
    }
    if (then <= limit_ms) {
        return HEARING_YES;
    }
    uint64_t awake = n->stall_age_ms > n->said_age_ms ? n->stall_age_ms - n->said_age_ms : 0;
    return awake <= limit_ms ? HEARING_UNKNOWN : HEARING_NO; /* it had no time to hear anybody */
}

enum hearing observation_hears_now(const struct observation *o, unsigned a, unsigned b)
{
    if (a != o->self) {
        return observation_hears(o, a, b, DEAF_MS_MIN);
    }
    return o->nodes[b].speaks ? HEARING_YES
           : observation_awaited(o, b) || observation_stopped(o, b) ||
                   o->nodes[a].links[b].heard_age_ms <= DEAF_MS_MIN
               ? HEARING_UNKNOWN
               : HEARING_NO;
}

struct observed_votes observation_votes(const struct observation *o)
{
    struct observed_votes v = {0};
    for (unsigned i = 0; i < o->nodes_n; i++) {
        bool votes = o->nodes[i].role != ROLE_STANDBY && !o->nodes[i].voteless;
        v.all += votes ? 1 : 0;
        v.heard += votes && o->nodes[i].speaks ? 1 : 0;
    }
    return v;
}

bool observation_majority_heard(const struct observation *o)
{
    struct observed_votes v = observation_votes(o);
    return o->quorum || (o->bootstrapped && v.heard > v.all / 2);
}

bool observation_alive(const struct observation *o, unsigned place)
{
    if (o->nodes[place].speaks || observation_awaited(o, place)) {
        return true;
    }
    if (observation_stopped(o, place)) {
        return false;
    }
    for (unsigned i = 0; i < o->nodes_n; i++) {
        if (i != place && i != o->self &&
            observation_hears(o, i, place, SAID_MS_MAX) == HEARING_YES) {
            return true;
        }
    }
    return false;
}

bool observation_settled(const struct observation *o, unsigned place)
{
    for (unsigned i = 0; i < o->nodes_n; i++) {
        if (i != place && o->nodes[i].speaks &&
            o->nodes[i].links[place].heard_for_ms >= RETURNED_MS) {
            return true;
        }
    }
    return false;
}

/* True for a node that has just come back. The others may still be dialling it. */
static bool returns(const struct observation *o, unsigned place)
{
    return place == o->self ? observation_settling(o)
                            : o->nodes[place].speaks && !observation_settled(o, place);
}

bool observation_connected(const struct observation *o, unsigned a, unsigned b)
{
    if (returns(o, a) || returns(o, b)) {
        return true;
    }
    return a == b || (observation_hears_now(o, a, b) != HEARING_NO &&
                      observation_hears_now(o, b, a) != HEARING_NO);
}

/* A newer term wins. In the same term the lower node number wins, so that the result does not
 * depend on the order of nodes; two leaders of one term are a finding of their own. */
static bool goes_before(const struct observation *o, unsigned place, uint64_t term,
                        const struct observed_shard *s)
{
    return s->leader < 0 || term > s->term ||
           (term == s->term && o->nodes[place].node < o->nodes[s->leader].node);
}

void observation_leader(const struct observation *o, struct observed_shard *s)
{
    s->leader = -1;
    s->leader_hearsay = false;
    s->term = 0;
    for (unsigned i = 0; i < s->replicas_n; i++) {
        const struct observed_replica *r = &s->replicas[i];
        if (r->known && r->leads && goes_before(o, r->place, r->term, s)) {
            s->leader = (int)r->place;
            s->term = r->term;
        }
    }
    for (unsigned i = 0; i < s->replicas_n; i++) {
        const struct observed_replica *r = &s->replicas[i];
        if (r->known && !r->leads && r->follows >= 0 && r->leader_age_ms <= SAID_MS_MAX &&
            !o->nodes[r->follows].speaks &&
            (s->leader_hearsay ? goes_before(o, (unsigned)r->follows, r->term, s)
                               : r->term > s->term)) {
            s->leader = r->follows;
            s->leader_hearsay = true;
            s->term = r->term;
        }
    }
}

unsigned observation_voters(const struct observed_shard *s)
{
    unsigned n = 0;
    for (unsigned i = 0; i < s->replicas_n; i++) {
        n += s->replicas[i].voter ? 1 : 0;
    }
    return n;
}

bool observation_voter_good(const struct observation *o, const struct observed_replica *r)
{
    bool settling =
        observation_settling(o); /* its replicas open, and others have not told of theirs */
    if (!r->voter) {
        return false;
    }
    if (r->known) {
        return r->state == SHARD_RUNNING || (settling && r->state == SHARD_OPENING);
    }
    return (settling || !o->nodes[r->place].speaks) && observation_alive(o, r->place);
}

bool observation_votes_no_more(const struct observed_replica *r)
{
    return r->state == SHARD_AMNESIA || r->state == SHARD_REFUSED;
}

const struct observed_replica *observation_replica(const struct observed_shard *s, unsigned place)
{
    for (unsigned i = 0; i < s->replicas_n; i++) {
        if (s->replicas[i].place == place) {
            return &s->replicas[i];
        }
    }
    return NULL;
}

bool observation_same_site(const struct observation *o, unsigned a, unsigned b)
{
    return strcmp(o->nodes[a].site, o->nodes[b].site) == 0;
}

bool observation_first_of_site(const struct observation *o, unsigned place)
{
    for (unsigned i = 0; i < o->nodes_n; i++) {
        if (observation_same_site(o, i, place) && o->nodes[i].node < o->nodes[place].node) {
            return false;
        }
    }
    return true;
}

int observation_next_node(const struct observation *o, node_id after)
{
    int next = -1;
    for (unsigned i = 0; i < o->nodes_n; i++) {
        if (o->nodes[i].node > after && (next < 0 || o->nodes[i].node < o->nodes[next].node)) {
            next = (int)i;
        }
    }
    return next;
}

int observation_next_shard(const struct observation *o, int64_t after)
{
    int next = -1;
    for (unsigned i = 0; i < o->shards_n; i++) {
        if ((int64_t)o->shards[i].shard > after &&
            (next < 0 || o->shards[i].shard < o->shards[next].shard)) {
            next = (int)i;
        }
    }
    return next;
}

uint64_t observation_unheard_ms(const struct observation *o, unsigned place)
{
    uint64_t least = AGE_UNKNOWN, never = 0;
    for (unsigned i = 0; i < o->nodes_n; i++) {
        const struct observed_node *n = &o->nodes[i];
        uint64_t age = n->links[place].heard_age_ms;
        if (i == place || !n->speaks || age == AGE_UNKNOWN) {
            continue;
        }
        if (never_heard(n, place)) {
            never = age > never ? age : never; /* since its start, so perhaps for longer */
        } else {
            least = age < least ? age : least;
        }
    }
    return least != AGE_UNKNOWN || never == 0 ? least : never;
}
