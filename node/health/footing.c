/* Shards whose voters are in the same condition form a group, and each group gets one finding. */
#include "node/health/footing.h"

#include <string.h>

#include "node/health/holders.h"
#include "node/health/survival.h"

enum footing { FOOTING_FIRM, FOOTING_SOME, FOOTING_NONE, FOOTING_LEADERLESS, FOOTING_LOST };

/* The condition of a voter. The values are bits, so that a caller can ask for several. */
enum standing {
    STANDING_NO_VOTER = 0,
    STANDING_GOOD = 1,
    STANDING_DOWN = 2,      /* nobody hears its node */
    STANDING_OPENS = 4,     /* its node lives, and its replica is not heard of yet, or opens */
    STANDING_FETCHES = 8,   /* it needs a snapshot from a data voter */
    STANDING_SILENCED = 16, /* its replica may not vote again */
    STANDING_STOPPED = 32,  /* it stands before an entry that it can't apply */
    STANDING_OUTDATED = 64, /* its node must be upgraded before it goes on */
    STANDING_WAITS = STANDING_OPENS | STANDING_FETCHES
};

static enum standing standing(const struct observation *o, const struct observed_replica *r)
{
    if (!r->voter) {
        return STANDING_NO_VOTER;
    }
    if (observation_voter_good(o, r)) {
        return STANDING_GOOD;
    }
    if (!observation_alive(o, r->place)) {
        return STANDING_DOWN;
    }
    if (o->nodes[r->place].state == NODE_EMPTIED) {
        return STANDING_SILENCED;
    }
    switch (r->known ? r->state : SHARD_OPENING) {
        case SHARD_AMNESIA:
        case SHARD_REFUSED:
            return STANDING_SILENCED;
        case SHARD_STOPPED:
            return STANDING_STOPPED;
        case SHARD_OUTDATED:
            return STANDING_OUTDATED;
        case SHARD_INSTALLING:
        case SHARD_LOST:
            return STANDING_FETCHES;
        default:
            return STANDING_OPENS;
    }
}

static bool keeps_state(const struct observation *o, unsigned place)
{
    return o->nodes[place].role == ROLE_DATA;
}

static unsigned count(const struct observation *o, const struct observed_shard *s, unsigned wanted,
                      bool state_only)
{
    unsigned n = 0;
    for (unsigned i = 0; i < s->replicas_n; i++) {
        const struct observed_replica *r = &s->replicas[i];
        n += (standing(o, r) & wanted) != 0 && (!state_only || keeps_state(o, r->place)) ? 1 : 0;
    }
    return n;
}

/* Lists the nodes whose voters are in one of the wanted conditions. */
static void list(const struct observation *o, const struct observed_shard *s, unsigned wanted,
                 bool state_only, struct sentence *t)
{
    struct name_list l = {.s = t};
    for (int i = observation_next_node(o, 0); i >= 0;
         i = observation_next_node(o, o->nodes[i].node)) {
        const struct observed_replica *r = observation_replica(s, (unsigned)i);
        if (r != NULL && (standing(o, r) & wanted) != 0 &&
            (!state_only || keeps_state(o, (unsigned)i))) {
            name_list_add(&l, o->nodes[i].name);
        }
    }
    name_list_end(&l);
}

/* ---- which shards stand alike ---- */

static enum footing footing_of(const struct observation *o, const struct observed_shard *s)
{
    struct survival v;
    unsigned voters = observation_voters(s);
    if (count(o, s, STANDING_GOOD, false) < voters / 2 + 1) {
        return FOOTING_LOST;
    }
    if (s->leader < 0 && !s->changes_hands) {
        return observation_settling(o) ? FOOTING_FIRM : FOOTING_LEADERLESS; /* STARTING says it */
    }
    survival_judge_shard(o, s, &v);
    if (v.nodes > 0 || voters <= 1) {
        return FOOTING_FIRM;
    }
    for (unsigned i = 0; i < s->replicas_n; i++) {
        if (v.node[s->replicas[i].place] && observation_voter_good(o, &s->replicas[i])) {
            return FOOTING_SOME;
        }
    }
    return FOOTING_NONE;
}

/* Is there a data voter that can go on, as far as is known? The others fetch its snapshot. */
static bool source(const struct observation *o, const struct observed_shard *s)
{
    static const bool none[MEMBERS_MAX];
    uint64_t first = holders_first(o, s, none);
    for (unsigned i = 0; i < s->replicas_n; i++) {
        const struct observed_replica *r = &s->replicas[i];
        enum standing its = standing(o, r);
        if (keeps_state(o, r->place) &&
            (its == STANDING_OPENS || (its == STANDING_GOOD && holders_reaches(s, r, first)))) {
            return true;
        }
    }
    return false;
}

static bool alike(const struct observation *o, const struct observed_shard *a,
                  const struct observed_shard *b)
{
    if (observation_voters(a) != observation_voters(b) || source(o, a) != source(o, b)) {
        return false;
    }
    for (unsigned i = 0; i < a->replicas_n; i++) {
        const struct observed_replica *r = &a->replicas[i];
        const struct observed_replica *other = observation_replica(b, r->place);
        enum standing its = other != NULL ? standing(o, other) : STANDING_NO_VOTER;
        if (standing(o, r) != its) {
            return false;
        }
    }
    return true;
}

struct group {
    const struct observed_shard *first;
    unsigned n;
    char names[300];
};

/* ---- in words ---- */

/* No running node has the state that the others need, so the advice promises nothing. */
static void sources_next(const struct observation *o, const struct observed_shard *s,
                         unsigned needed, struct sentence *t)
{
    unsigned waiting = count(o, s, STANDING_WAITS, false);
    unsigned more = needed > waiting ? needed - waiting : 1;
    sentence_add(t, "bring back at least %u of ", more);
    list(o, s, STANDING_DOWN, more <= count(o, s, STANDING_DOWN, true), t);
    sentence_add(t, ". Only their disks may have what ");
    list(o, s, STANDING_GOOD | STANDING_FETCHES, true, t);
    sentence_add(t, " must fetch");
}

static void upgrade_next(const struct observation *o, const struct observed_shard *s,
                         struct sentence *t)
{
    sentence_add(t, "install the release and the log.key of the other nodes on ");
    list(o, s, STANDING_OUTDATED, false, t);
}

static void stopped_next(const struct observation *o, const struct observed_shard *s,
                         struct sentence *t)
{
    uint64_t applied = 0;
    for (unsigned i = 0; i < s->replicas_n; i++) {
        const struct observed_replica *r = &s->replicas[i];
        applied = standing(o, r) == STANDING_STOPPED ? r->applied_index : applied;
    }
    sentence_add(t, "install a release that can apply this entry on one of ");
    list(o, s, STANDING_STOPPED, false, t);
    sentence_add(
        t,
        ". The others fetch its snapshot. If there is none: clusterctl entry skip %s %llu --plan",
        s->name, (unsigned long long)applied + 1);
}

static void lost_next(const struct observation *o, const struct observed_shard *s,
                      struct sentence *t)
{
    unsigned good = count(o, s, STANDING_GOOD, false);
    unsigned needed = observation_voters(s) / 2 + 1 - good;
    unsigned down = count(o, s, STANDING_DOWN, false);
    bool fetch = count(o, s, STANDING_GOOD | STANDING_FETCHES, true) > 0;
    if (count(o, s, STANDING_STOPPED, false) > 0) {
        stopped_next(o, s, t);
    } else if (count(o, s, STANDING_OUTDATED, false) > 0) {
        upgrade_next(o, s, t);
    } else if (down + count(o, s, STANDING_WAITS, false) < needed) {
        sentence_add(
            t, "keep every disk, and run clusterctl recover on a data node: the replicas on ");
        list(o, s, STANDING_SILENCED, false, t);
        sentence_add(t, " may not vote again");
    } else if (fetch && !source(o, s) && count(o, s, STANDING_DOWN, true) > 0) {
        sources_next(o, s, needed, t);
    } else if (down > 0) {
        sentence_add(t, "bring back ANY %u of ", needed < down ? needed : down);
        list(o, s, STANDING_DOWN, false, t);
        sentence_add(t, ". The shard then heals by itself, and nothing is lost");
    } else if (source(o, s)) {
        sentence_add(t, "wait: these replicas come back into order by themselves: ");
        list(o, s, STANDING_WAITS, false, t);
    } else {
        sentence_add(
            t, "keep every disk: no replica is in order, and these find no snapshot to fetch: ");
        list(o, s, STANDING_FETCHES, false, t);
    }
}

static void no_leader(const struct observation *o, const struct group *g, bool lost,
                      struct findings *f)
{
    struct sentence t;
    unsigned voters = observation_voters(g->first);
    struct finding *at = findings_add(f, lost ? FINDING_QUORUM_LOST : FINDING_NO_LEADER,
                                      SEVERITY_RED, g->n == 1 ? g->first->name : "");
    finding_text(at, &t);
    sentence_add(&t, "no %s for %s: %u of %u voters are up, %u are needed%s",
                 lost ? "quorum" : "leader", g->names, count(o, g->first, STANDING_GOOD, false),
                 voters, voters / 2 + 1,
                 lost ? ". It accepts no writes and gives no current answers" : "");
    finding_next(at, &t);
    if (!lost) {
        sentence_add(&t, "wait, because the nodes elect one");
        return;
    }
    lost_next(o, g->first, &t);
    finding_avoid(at, &t);
    sentence_add(&t, "empty a data directory, because a node without its log cannot help");
    /* A majority is heard, but cannot confirm a view. To ask again would not help. */
    bool explains = g->first->shard == SHARD_DIRECTORY && observation_majority_heard(o);
    for (struct finding *x = f->items; explains && x < f->items + f->n; x++) {
        if (x->kind == FINDING_NO_QUORUM && x->next[0] != '\0') {
            memcpy(x->next, at->next, sizeof(x->next));
            memcpy(x->avoid, at->avoid, sizeof(x->avoid));
        }
    }
}

static void margin(const struct observation *o, const struct group *g, bool any, struct findings *f)
{
    struct sentence t;
    unsigned good = count(o, g->first, STANDING_GOOD, false);
    unsigned voters = observation_voters(g->first);
    struct finding *at =
        findings_add(f, FINDING_QUORUM_MARGIN, SEVERITY_ORANGE, g->n == 1 ? g->first->name : "");
    finding_text(at, &t);
    sentence_add(&t, "the loss of %s node stops shard%s %s: %u of %u voters are up",
                 any ? "the wrong" : "one more", g->n > 1 ? "s" : "", g->names, good, voters);
    finding_next(at, &t);
    if (count(o, g->first, STANDING_DOWN, false) > 0) {
        sentence_add(&t, "bring back one of these nodes: ");
        list(o, g->first, STANDING_DOWN, false, &t);
    } else if (count(o, g->first, STANDING_OUTDATED, false) > 0) {
        upgrade_next(o, g->first, &t);
    } else if (count(o, g->first, STANDING_STOPPED, false) > 0) {
        sentence_add(&t, "install the release of the other nodes on ");
        list(o, g->first, STANDING_STOPPED, false, &t);
    } else if (count(o, g->first, STANDING_WAITS, false) > 0) {
        sentence_add(&t, "wait until these replicas are in order: ");
        list(o, g->first, STANDING_WAITS, false, &t);
    } else if (good == voters) {
        sentence_add(&t, voters < 3 ? "add nodes until three vote: clusterctl member add"
                                    : "repair the links between its voters");
    } else {
        sentence_add(&t,
                     "run clusterctl member replace for these nodes, which may not vote again: ");
        list(o, g->first, STANDING_SILENCED, false, &t);
    }
    finding_avoid(at, &t);
    sentence_add(&t, "stop or restart another node now");
}

static void say(const struct observation *o, const struct group *g, enum footing footing,
                struct findings *f)
{
    if (footing == FOOTING_LOST || footing == FOOTING_LEADERLESS) {
        no_leader(o, g, footing == FOOTING_LOST, f);
    } else {
        margin(o, g, footing == FOOTING_SOME, f);
    }
}

void footing_judge(const struct observation *o, struct findings *f)
{
    enum footing footings[SHARDS_MAX];
    bool told[SHARDS_MAX] = {false};
    for (unsigned i = 0; i < o->shards_n; i++) {
        footings[i] = footing_of(o, &o->shards[i]);
    }
    for (int i = observation_next_shard(o, -1); i >= 0;
         i = observation_next_shard(o, o->shards[i].shard)) {
        if (told[i] || footings[i] == FOOTING_FIRM) {
            continue;
        }
        struct group g = {.first = &o->shards[i]};
        struct sentence names;
        struct name_list l = {.s = &names};
        sentence_init(&names, g.names, sizeof(g.names));
        for (int k = i; k >= 0; k = observation_next_shard(o, o->shards[k].shard)) {
            if (!told[k] && footings[k] == footings[i] && alike(o, g.first, &o->shards[k])) {
                told[k] = true;
                name_list_add(&l, o->shards[k].name);
            }
        }
        name_list_end(&l);
        g.n = l.n;
        say(o, &g, footings[i], f);
    }
}
