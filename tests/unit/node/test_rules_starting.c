/* A node has just started, the cluster has just been bootstrapped, or another node has just gone
 * silent: what the observer does not know yet is unknown, and not lost. */
#include "tests/unit/node/rules_situation.h"

static void not_bootstrapped(void)
{
    w.o.quorum = false;
    w.o.local = true;
    w.o.bootstrapped = false;
    w.o.note = "waiting for the first greeting of sh2";
}

static void replaced(void)
{
    not_bootstrapped();
    w.o.replaced = true;
    w.o.note = "bj1 has seen this node bootstrapped before";
}

/* The observer has never heard it. */
static void unheard(unsigned node, uint64_t running_ms)
{
    silent(node, running_ms);
    w.nodes[node].said_age_ms = AGE_UNKNOWN;
    deaf(w.o.self, node, running_ms, ANSWER_UNKNOWN);
}

static void starts(uint64_t running_ms)
{
    w.o.running_ms = running_ms;
    w.nodes[w.o.self].up_ms = running_ms;
    for (unsigned s = 0; s < WORLD_SHARDS; s++) {
        replica_is(s, w.o.self, SHARD_OPENING);
    }
}

static void just_started(void)
{
    w.o.quorum = false;
    starts(500);
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        if (i != w.o.self) {
            unheard(i, 500);
        }
    }
}

static void just_started_and_hears_one(void)
{
    starts(500);
    unheard(BJ2, 500);
    unheard(SH2, 500);
    unheard(WIT1, 500);
}

static void just_started_and_one_is_missed(void)
{
    starts(500);
    gone(BJ2, 60000, ANSWER_REFUSED);
    unheard(BJ2, 500);
}

static void started_in_vain(void)
{
    just_started();
    starts(SETTLING_MS);
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        w.nodes[w.o.self].links[i].heard_age_ms = SETTLING_MS;
    }
}

static void just_bootstrapped(void)
{
    w.o.running_ms = 500;
    for (unsigned s = 0; s < WORLD_SHARDS; s++) {
        lead(s, -1, 0);
        for (unsigned i = 0; i < WORLD_NODES; i++) {
            replica(s, i)->follows = -1;
            replica(s, i)->known = i == w.o.self || i == BJ1;
            replica(s, i)->state = SHARD_OPENING;
        }
        observation_leader(&w.o, &w.shards[s]);
        w.shards[s].led_known = false;
    }
}

/* Its words "not heard since I started" are no sign of life. */
static void another_has_just_started(void)
{
    gone(BJ2, 60000, ANSWER_REFUSED);
    w.nodes[BJ1].up_ms = 400;
    deaf(BJ1, BJ2, 400, ANSWER_UNKNOWN);
}

static void silent_just_now(void)
{
    silent(BJ2, 300);
    deaf(SH1, BJ2, 300, ANSWER_GOOD);
}

static void told_to_stop(void)
{
    silent_just_now();
    w.nodes[BJ2].state = NODE_STOPPING;
}

static void silent_and_alive(void)
{
    silent(BJ2, 2100);
    deaf(SH1, BJ2, 2100, ANSWER_TIMEOUT);
}

/* It stood still, and two of the others have not heard it again yet. */
static void back_after_a_stop(void)
{
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        w.nodes[i].links[BJ2].heard_for_ms = 200;
    }
    deaf(SH2, BJ2, 8000, ANSWER_NONE);
    deaf(WIT1, BJ2, 8000, ANSWER_NONE);
}

static const struct situation situations[] = {
    {"a node goes on, and some have not heard it again yet", SH1, back_after_a_stop, SEVERITY_OK,
     "", WHOLE, "all is well"},
    {"the cluster is not bootstrapped yet", SH1, not_bootstrapped, SEVERITY_YELLOW, "STARTING", "",
     "the cluster does not exist yet: sh1 is waiting for the first greeting of sh2"},
    {"a blank node that the others have seen with data", SH1, replaced, SEVERITY_RED, "NO_QUORUM",
     "", "sh1 hears 5 of 5 nodes (bj1 bj2 sh1 sh2 wit1); bj1 has seen this node"},
    {"a node has just started, and nobody has spoken yet", SH1, just_started, SEVERITY_YELLOW,
     "STARTING", "",
     "for 0.50s: sh1 has just started, and does not know yet how the cluster is. It has not heard "
     "bj1 bj2 sh2 wit1. These shards are opening"},
    {"the same, and one of the others is heard", SH1, just_started_and_hears_one, SEVERITY_YELLOW,
     "STARTING", NOT_TOLD,
     "for 0.50s: sh1 has just started, and does not know yet how the cluster is. It has not heard "
     "bj2 sh2 wit1."},
    {"and that one misses a node", SH1, just_started_and_one_is_missed, SEVERITY_YELLOW,
     "NODE_DOWN STARTING", NOT_TOLD, "for 1m00s: bj2 (beijing) has been DOWN"},
    {"the same after 5 s without an answer", SH1, started_in_vain, SEVERITY_RED,
     "NO_QUORUM REPLICA_STATE", "",
     "for 5.00s: sh1 hears 1 of 5 nodes (sh1), which is no majority"},
    {"the cluster is bootstrapped, and no shard has a leader yet", SH1, just_bootstrapped,
     SEVERITY_YELLOW, "STARTING", NOT_TOLD,
     "for 0.50s: sh1 has just started, and does not know yet how the cluster"},
    {"another node has just started, and has not heard a lost one", SH1, another_has_just_started,
     SEVERITY_YELLOW, "NODE_DOWN", WITHOUT_BJ, "for 1m00s: bj2 (beijing) has been DOWN"},
    {"a node was told to stop, and others still have its last message", SH1, told_to_stop,
     SEVERITY_YELLOW, "NODE_DOWN", WITHOUT_BJ,
     "for 0.15s: bj2 (beijing) has been DOWN since 15:59:59Z: its mailquorumd was told to stop"},
    {"a node is silent for less than 2 s", SH1, silent_just_now, SEVERITY_YELLOW, "NODE_UNHEARD",
     "misses a node: it is not known yet what it survives",
     "for 0.30s: sh1 no longer hears bj2 since 15:59:59Z. It is not known yet whether"},
    {"and then the others still hear it", SH1, silent_and_alive, SEVERITY_YELLOW, "LINK_CUT", "",
     "for 2.10s: no connection between bj2 and sh1"},
};

static void what_is_not_known_yet_is_not_lost(void)
{
    check_situations(situations, sizeof(situations) / sizeof(situations[0]));
}

CHECK_MAIN
{
    RUN(what_is_not_known_yet_is_not_lost);
}
