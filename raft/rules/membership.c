#include "raft/rules/membership.h"

#include <string.h>

struct tally {
    unsigned voters, matching, wanted, ready;
};

static bool is_ready(const struct membership_replica *r)
{
    return r->role == MEMBERSHIP_STANDBY && r->wish == MEMBERSHIP_VOTER &&
           r->pace == PACE_CAUGHT_UP;
}

static struct tally tally_of(const struct membership_replica *r, unsigned n)
{
    struct tally t = {0};
    for (unsigned i = 0; i < n; i++) {
        t.voters += r[i].role == MEMBERSHIP_VOTER;
        t.matching += r[i].role == MEMBERSHIP_VOTER && r[i].pace >= PACE_MATCHES;
        t.wanted += r[i].wish == MEMBERSHIP_VOTER;
        t.ready += is_ready(&r[i]);
    }
    return t;
}

/* True when other voters stay in its site, and all of them lack entries that it has. */
static bool site_needs(const struct membership_replica *r, unsigned n, unsigned leaver)
{
    bool others = false;
    for (unsigned i = 0; i < n; i++) {
        if (r[i].role == MEMBERSHIP_VOTER && r[i].wish == MEMBERSHIP_VOTER &&
            strcmp(r[i].site, r[leaver].site) == 0) {
            if (r[i].pace == PACE_CAUGHT_UP) {
                return false;
            }
            others = true;
        }
    }
    return others;
}

/* A silent voter only raises the quorum, so it goes before its successor votes. In the other order
 * three voters would become four with one dead, and the quorum would depend on the new one. */
static bool may_lose_vote(const struct membership_replica *r, unsigned n, unsigned i,
                          const struct tally *t)
{
    unsigned voters = t->voters - 1, matching = t->matching - (r[i].pace >= PACE_MATCHES);
    if (r[i].leads || matching <= voters / 2) {
        return false;
    }
    return r[i].pace == PACE_SILENT
               ? voters >= t->wanted || voters + t->ready >= MEMBERSHIP_VOTERS_MIN
               : voters >= t->wanted && !site_needs(r, n, i);
}

/* A voter never becomes a standby in one step. It might be the only one that has this entry. Then
 * it could neither be elected nor vote for another. */
static enum membership_role next_role(const struct membership_replica *r, unsigned n, unsigned i,
                                      const struct tally *t)
{
    if (r[i].role == MEMBERSHIP_VOTER) {
        return r[i].wish != MEMBERSHIP_VOTER && may_lose_vote(r, n, i, t) ? MEMBERSHIP_NONE
                                                                          : MEMBERSHIP_VOTER;
    }
    return r[i].wish == MEMBERSHIP_VOTER && !is_ready(&r[i]) ? MEMBERSHIP_STANDBY : r[i].wish;
}

int membership_plan(const struct membership_replica *replicas, unsigned n,
                    enum membership_role *out_role)
{
    struct tally t = tally_of(replicas, n);
    int best = -1;
    for (unsigned i = 0; i < n && t.matching > t.voters / 2; i++) {
        enum membership_role next = next_role(replicas, n, i, &t);
        /* Replicas go before others come, and silent ones go first. */
        if (next != replicas[i].role &&
            (best < 0 || next < *out_role ||
             (next == *out_role && replicas[i].pace < replicas[best].pace))) {
            best = (int)i;
            *out_role = next;
        }
    }
    return best;
}
