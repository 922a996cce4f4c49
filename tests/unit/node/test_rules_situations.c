/* Situations of the operations handbook. A row: who looks, what happened, what must be said. */
#include "node/health/condition.h"
#include "tests/unit/node/rules_situation.h"

/* Neither hears the other; both live. */
static void cut(unsigned a, unsigned b, uint64_t age_ms)
{
    deaf(a, b, age_ms, ANSWER_TIMEOUT);
    deaf(b, a, age_ms, ANSWER_TIMEOUT);
    if (w.o.self == a || w.o.self == b) {
        silent(w.o.self == a ? b : a, age_ms);
    }
}

static void nothing(void)
{
}

static void follower_killed(void)
{
    gone(BJ2, 5000, ANSWER_REFUSED);
}

static void moved(unsigned shard, unsigned to, int before, uint64_t ago_ms)
{
    lead(shard, (int)to, 5);
    w.shards[shard].led_ms = ago_ms;
    w.shards[shard].cause = MOVE_LOST;
    w.shards[shard].before = w.shards[shard].lost = before;
    w.shards[shard].silent_ms = 620;
}

static void unlead(unsigned node)
{
    for (unsigned s = 0; s < WORLD_SHARDS; s++) {
        struct observed_replica *r = replica(s, node);
        r->known = r->leads = false;
        r->follows = -1;
        r->contact_age_ms = AGE_UNKNOWN;
        observation_leader(&w.o, &w.shards[s]);
    }
}

static void leader_killed(void)
{
    gone(BJ1, 5000, ANSWER_REFUSED);
    moved(SHARD_DIR, BJ2, BJ1, 4400);
    moved(SHARD_BJ, BJ2, BJ1, 4400);
    unlead(BJ1);
}

static void leader_stopped(void)
{
    gone(BJ1, 8000, ANSWER_NONE);
    moved(SHARD_DIR, BJ2, BJ1, 7400);
    moved(SHARD_BJ, BJ2, BJ1, 7400);
    unlead(BJ1);
}

static void leader_goes_on_after_a_stop(void)
{
    moved(SHARD_BJ, BJ2, BJ1, 9400);
    w.nodes[BJ1].stall_ms = 10000;
    w.nodes[BJ1].stall_age_ms = 900;
    for (unsigned k = 0; k < WORLD_NODES; k++) {
        w.nodes[BJ1].links[k].heard_age_ms = 10100; /* it had no time to hear them */
    }
}

static void slow_disk(void)
{
    w.nodes[BJ1].sync_us = 1400000;
}

static void empty_disk(void)
{
    for (unsigned s = 0; s < WORLD_SHARDS; s++) {
        replica_is(s, SH2, SHARD_AMNESIA);
    }
}

static void site_lost(void)
{
    gone(BJ1, 372000, ANSWER_TIMEOUT);
    gone(BJ2, 372000, ANSWER_TIMEOUT);
    lead(SHARD_DIR, SH1, 5);
    lead(SHARD_BJ, SH1, 5);
    unlead(BJ1);
    unlead(BJ2);
}

static void site_returns(void)
{
    lead(SHARD_BJ, SH1, 5);
    replica(SHARD_BJ, BJ1)->lag_ms = 8000;
    replica(SHARD_BJ, BJ1)->lag_entries = 4000;
    replica(SHARD_BJ, BJ1)->lag_slope_known = true;
    replica(SHARD_BJ, BJ1)->lag_slope_us = -500000;
}

static void data_centres_cut(void)
{
    for (unsigned a = BJ1; a <= BJ2; a++) {
        for (unsigned b = SH1; b <= SH2; b++) {
            cut(a, b, 60000);
        }
    }
    /* wit1 follows both leaders and says so */
    for (unsigned s = 0; s < WORLD_SHARDS; s++) {
        observation_leader(&w.o, &w.shards[s]);
    }
}

static void data_centres_cut_and_the_directory_is_led_there(void)
{
    data_centres_cut();
    w.o.quorum = false; /* its leader is not heard: nobody confirms */
}

static void the_directory_confirms_nothing_and_nobody_is_missing(void)
{
    w.o.quorum = false;
    w.o.note = "seen by sh1 alone: the directory did not confirm it with a majority";
}

/* wit1 has entries from `first` on. Beijing has 5000 entries and Shanghai has 100, as they report
 * or as their leader knows. */
static void witness_cut_at(uint64_t first)
{
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        struct observed_replica *r = replica(SHARD_BJ, i);
        bool behind = i == SH1 || i == SH2;
        r->commit_index = behind ? 100 : 5000;
        r->match_index = behind ? 100 : 5000;
        r->first_index = i == WIT1 ? first : 1;
        r->lag_known = i != BJ1 && w.nodes[BJ1].speaks;
        r->lag_ms = behind ? 60000 : 0;
    }
}

static void data_centres_cut_and_the_witness_has_cut_its_log(void)
{
    data_centres_cut();
    witness_cut_at(4000);
}

static void witness_lost(void)
{
    gone(WIT1, 9000, ANSWER_REFUSED);
}

static void witness_and_a_node_lost(void)
{
    gone(WIT1, 90000, ANSWER_REFUSED);
    gone(SH2, 9000, ANSWER_REFUSED);
}

static void witness_and_site_lost(void)
{
    gone(WIT1, 90000, ANSWER_REFUSED);
    gone(BJ1, 61000, ANSWER_TIMEOUT);
    gone(BJ2, 60000, ANSWER_TIMEOUT);
    w.o.quorum = false;
}

static void local_view(void)
{
    w.o.quorum = false;
    w.o.local = true;
}

static void local_view_after_a_site_is_lost(void)
{
    site_lost();
    local_view();
}

static void local_view_without_a_majority(void)
{
    witness_and_site_lost();
    local_view();
}

static void local_view_before_the_layout(void)
{
    local_view();
    w.o.bootstrapped = false;
    w.o.note = "waiting for the first greeting of sh2";
}

static void one_way_to_a_node_begins(void)
{
    for (unsigned k = 0; k < WORLD_NODES; k++) {
        if (k != BJ1) {
            deaf(BJ1, k, 2500, ANSWER_NONE);
        }
    }
}

static void one_way_to_a_node_has_ended_its_connections(void)
{
    one_way_to_a_node_begins();
    gone(BJ1, 60000, ANSWER_NONE);
    lead(SHARD_DIR, SH1, 5);
    lead(SHARD_BJ, SH1, 5);
    unlead(BJ1);
}

static void one_way_between_sites(void)
{
    for (unsigned a = BJ1; a <= BJ2; a++) {
        for (unsigned b = SH1; b <= SH2; b++) {
            deaf(a, b, 2600, ANSWER_NONE);
        }
    }
}

static void a_link_flaps(void)
{
    w.nodes[SH1].links[BJ1].breaks = 6;
}

static void clock_off(void)
{
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        w.nodes[SH1].links[i].clock_error_us = 2000;
        w.nodes[SH1].links[i].clock_offset_us = i == BJ1 ? 300000000 : 800;
    }
}

static void power_is_back_and_nobody_leads_yet(void)
{
    for (unsigned s = SHARD_BJ; s < WORLD_SHARDS; s++) {
        lead(s, -1, 7);
        for (unsigned i = 0; i < WORLD_NODES; i++) {
            replica(s, i)->follows = -1;
        }
        observation_leader(&w.o, &w.shards[s]);
        w.shards[s].led_known = false;
    }
}

static void leaders_have_just_handed_over(void)
{
    power_is_back_and_nobody_leads_yet();
    for (unsigned s = SHARD_BJ; s < WORLD_SHARDS; s++) {
        w.shards[s].changes_hands = true;
    }
}

static void state_hashes_differ(void)
{
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        replica(SHARD_BJ, i)->digest_index = 100;
        replica(SHARD_BJ, i)->digest[0] = i == BJ2 ? 1 : 2;
        replica(SHARD_BJ, i)->digest[1] = 9;
    }
    memset(replica(SHARD_BJ, WIT1)->digest, 0, 16); /* it keeps no state */
}

static void two_leaders_of_one_term(void)
{
    replica(SHARD_BJ, SH2)->leads = true;
}

static void old_leader_cut_off(void)
{
    lead(SHARD_BJ, SH1, 9);
    replica(SHARD_BJ, BJ1)->leads = true;
    replica(SHARD_BJ, BJ1)->term = 4;
    observation_leader(&w.o, &w.shards[SHARD_BJ]);
}

static const struct situation situations[] = {
    {"0 all is well", SH1, nothing, SEVERITY_OK, "", WHOLE, "all is well"},
    {"1 a follower is killed", SH1, follower_killed, SEVERITY_YELLOW, "NODE_DOWN", WITHOUT_BJ,
     "for 5.00s: bj2 (beijing) has been DOWN since 15:59:55Z: connections are refused"},
    {"2 the leader is killed", SH1, leader_killed, SEVERITY_YELLOW, "NODE_DOWN LEADER_MOVED",
     WITHOUT_BJ, "for 5.00s: bj1 (beijing) has been DOWN"},
    {"3 the leader is stopped", SH1, leader_stopped, SEVERITY_YELLOW, "NODE_FROZEN LEADER_MOVED",
     WITHOUT_BJ, "for 8.00s: bj1 (beijing) has been FROZEN since 15:59:52Z: connections are"},
    {"3 and goes on", SH1, leader_goes_on_after_a_stop, SEVERITY_BLUE, "LEADER_MOVED STALLED",
     WHOLE, "all is well"},
    {"4 a disk is slow", SH1, slow_disk, SEVERITY_YELLOW, "SLOW_DISK", WHOLE,
     "the disk of bj1 takes 1.40s for a sync"},
    {"5 a node back with an empty disk", BJ1, empty_disk, SEVERITY_ORANGE, "AMNESIA", WITHOUT_SH,
     "the replica of directory on sh2: AMNESIA"},
    {"6 a site is lost", SH1, site_lost, SEVERITY_ORANGE, "SITE_DOWN QUORUM_MARGIN AWAY", NOTHING,
     "for 6m12s: site beijing has been DOWN since 15:53:48Z (0 of 2 nodes heard by sh1 sh2 wit1)"},
    {"7 the site is back and behind", SH1, site_returns, SEVERITY_YELLOW, "LAG AWAY", WHOLE,
     "for 8.00s: the replica of mail-beijing on bj1 is 8.00s behind (4000 entries, 0 kB), and"},
    {"8 the data centres are cut, seen from one", BJ1, data_centres_cut, SEVERITY_ORANGE,
     "DC_LINK_CUT QUORUM_MARGIN", NOT_WITNESS,
     "for 1m00s: no connection between beijing and shanghai since 15:59:00Z. Both are up, and"},
    {"8 the same, seen from the witness", WIT1, data_centres_cut, SEVERITY_ORANGE,
     "DC_LINK_CUT QUORUM_MARGIN", NOT_WITNESS,
     "for 1m00s: no connection between beijing and shanghai"},
    {"8 the same, seen from the one without the directory's leader", SH1,
     data_centres_cut_and_the_directory_is_led_there, SEVERITY_ORANGE,
     "DC_LINK_CUT QUORUM_MARGIN UNCONFIRMED", "",
     "for 1m00s: no connection between beijing and shanghai since 15:59:00Z. Both are up"},
    {"a majority is heard and the directory does not confirm", SH1,
     the_directory_confirms_nothing_and_nobody_is_missing, SEVERITY_RED, "NO_QUORUM", "",
     "sh1 hears 5 of 5 nodes (bj1 bj2 sh1 sh2 wit1); seen by sh1 alone"},
    {"8 and the witness has cut its log past the other site", BJ1,
     data_centres_cut_and_the_witness_has_cut_its_log, SEVERITY_ORANGE,
     "DC_LINK_CUT SOLE_SITE QUORUM_MARGIN LAG LAG", ONLY_SH,
     "for 1m00s: no connection between beijing and shanghai"},
    {"8 the same, seen from the witness", WIT1, data_centres_cut_and_the_witness_has_cut_its_log,
     SEVERITY_ORANGE, "DC_LINK_CUT SOLE_SITE QUORUM_MARGIN LAG LAG", ONLY_SH,
     "for 1m00s: no connection between beijing and shanghai"},
    {"9 a site is cut off from all, as it looks outside", WIT1, site_lost, SEVERITY_ORANGE,
     "SITE_DOWN QUORUM_MARGIN AWAY", NOTHING, "for 6m12s: site beijing has been DOWN"},
    {"10 the witness is lost", SH1, witness_lost, SEVERITY_YELLOW, "WITNESS_DOWN", NO_SITE,
     "for 9.00s: site witness has been DOWN since"},
    {"11 the witness, then a node", SH1, witness_and_a_node_lost, SEVERITY_ORANGE,
     "QUORUM_MARGIN WITNESS_DOWN NODE_DOWN", NOTHING,
     "the loss of one more node stops shards directory mail-beijing mail-shanghai"},
    {"12 the witness and a site", SH1, witness_and_site_lost, SEVERITY_RED, "NO_QUORUM", "",
     "for 1m00s: sh1 hears 2 of 5 nodes (sh1 sh2), which is no majority. It has not heard bj1 bj2 "
     "wit1 since 15:59:00Z"},
    {"12 a local view, no majority being asked", SH1, local_view, SEVERITY_OK, "", "",
     "all is well"},
    {"12 a local view of a lost site", SH1, local_view_after_a_site_is_lost, SEVERITY_ORANGE,
     "SITE_DOWN QUORUM_MARGIN AWAY", "", "for 6m12s: site beijing has been DOWN since"},
    {"12 a local view that hears no majority", SH1, local_view_without_a_majority, SEVERITY_RED,
     "NO_QUORUM", "", "for 1m00s: sh1 hears 2 of 5 nodes (sh1 sh2)"},
    {"12 a local view before the layout", SH1, local_view_before_the_layout, SEVERITY_YELLOW,
     "STARTING", "",
     "the cluster does not exist yet: sh1 is waiting for the first greeting of sh2"},
    {"14 a node hears nobody, at first", SH1, one_way_to_a_node_begins, SEVERITY_ORANGE,
     "ASYMMETRIC", WITHOUT_BJ, "for 2.60s: no message of another node has reached bj1 since"},
    {"14 and then", SH1, one_way_to_a_node_has_ended_its_connections, SEVERITY_ORANGE,
     "ASYMMETRIC AWAY", WITHOUT_BJ,
     "for 1m02s: no message of another node has reached bj1 since 15:58:57Z, but the others heard "
     "it for a while"},
    {"14 between two sites", WIT1, one_way_between_sites, SEVERITY_ORANGE,
     "ASYMMETRIC QUORUM_MARGIN", "", "for 2.70s: no message from shanghai has reached beijing"},
    {"15 a link comes and goes", SH1, a_link_flaps, SEVERITY_YELLOW, "FLAPPING", WHOLE,
     "the connection from sh1 to bj1 was lost 6 times in 5 minutes"},
    {"18 a clock is off", SH1, clock_off, SEVERITY_YELLOW, "CLOCK_OFFSET", WHOLE,
     "the clock of bj1 is +299999 ms from the median (limit 100). The node lets"},
    {"19 all are back, and elect", SH1, power_is_back_and_nobody_leads_yet, SEVERITY_RED,
     "NO_LEADER", WHOLE, "no leader for mail-beijing mail-shanghai: 5 of 5 voters are up"},
    {"a handover is no alarm", SH1, leaders_have_just_handed_over, SEVERITY_OK, "", WHOLE, ""},
    {"22 replicas differ", SH1, state_hashes_differ, SEVERITY_RED, "DIVERGENCE", WHOLE,
     "the replicas of mail-beijing differ at index 100: bj2 against bj1 sh1 sh2"},
    {"two leaders of one term", SH1, two_leaders_of_one_term, SEVERITY_RED, "TWO_LEADERS", WHOLE,
     "mail-beijing has two leaders in term 4: bj1 and sh2. This must never happen"},
    {"two leaders of different terms", SH1, old_leader_cut_off, SEVERITY_BLUE, "STALE_LEADER AWAY",
     WHOLE, "all is well"},
};

static void each_situation_is_named_with_its_severity_and_what_is_survived(void)
{
    check_situations(situations, sizeof(situations) / sizeof(situations[0]));
}

static void the_words_do_not_depend_on_the_order_of_nodes_and_shards(void)
{
    static struct verdict first;
    for (size_t i = 0; i < sizeof(situations) / sizeof(situations[0]); i++) {
        world(situations[i].observer);
        situations[i].happens();
        first = *judge();
        world_swap_nodes(0, 3);
        world_swap_nodes(1, 4);
        struct observed_shard shard = w.shards[0];
        w.shards[0] = w.shards[2];
        w.shards[2] = shard;
        const struct verdict *v = judge();
        CHECK_EQ(v->findings.n, first.findings.n);
        CHECK_STR_EQ(v->headline, first.headline);
        CHECK_STR_EQ(v->survives, first.survives);
        for (unsigned k = 0; k < v->findings.n; k++) {
            CHECK_STR_EQ(v->findings.items[k].text, first.findings.items[k].text);
            CHECK_STR_EQ(v->findings.items[k].next, first.findings.items[k].next);
        }
    }
}

static void a_site_without_the_directory_s_leader_says_who_leads_it_and_what_it_serves(void)
{
    world(SH1);
    data_centres_cut_and_the_directory_is_led_there();
    judge();
    const struct finding *f = found(FINDING_UNCONFIRMED);
    CHECK_STR_EQ(f->text,
                 "the view of sh1 is not confirmed: it does not hear bj1, which leads the "
                 "directory. These shards are served on its side of the network: mail-shanghai");
    CHECK_STR_EQ(f->next,
                 "repair the network to bj1. For a confirmed view: clusterctl status --node bj1");
    world(SH1);
    data_centres_cut_and_the_directory_is_led_there();
    gone(WIT1, 30000, ANSWER_TIMEOUT); /* now it hears no majority, and claims nothing */
    judge();
    CHECK_STR_EQ(names(), "NO_QUORUM");
}

static enum site_loss losing_beijing(uint64_t witness_first)
{
    world(WIT1);
    data_centres_cut();
    witness_cut_at(witness_first);
    judge();
    return w.verdict.survival.site[BJ1];
}

static void a_site_is_survived_only_while_the_witness_has_what_the_others_lack(void)
{
    CHECK_EQ(losing_beijing(0), SITE_LOSS_SERVES); /* it has not said it */
    CHECK_EQ(losing_beijing(101), SITE_LOSS_SERVES);
    CHECK(found(FINDING_SOLE_SITE) == NULL);
    CHECK_EQ(losing_beijing(102), SITE_LOSS_STOPS);
    const struct finding *f = found(FINDING_SOLE_SITE);
    CHECK(f != NULL);
    CHECK_EQ(f->severity, SEVERITY_ORANGE);
    CHECK_STR_EQ(f->object, "beijing");
    CHECK_EQ(strncmp(f->text, "beijing alone holds 4900 entries of mail-beijing. ", 50), 0);
    CHECK_EQ(w.verdict.survival.site[SH1], SITE_LOSS_SERVES);
    CHECK_EQ(w.verdict.survival.site[WIT1], SITE_LOSS_STOPS);
}

/* Only the witness's words of the newest entry come there, and of the leader that it leads. */
static void the_site_that_lacks_them_says_the_same(void)
{
    world(SH1);
    lead(SHARD_DIR, SH1, 4);
    data_centres_cut();
    witness_cut_at(4000);
    judge();
    CHECK_STR_EQ(w.verdict.survives, ONLY_SH);
    CHECK_EQ(strncmp(found(FINDING_SOLE_SITE)->text, "beijing alone holds 4900 entries", 32), 0);
    world(BJ1);
    data_centres_cut();
    witness_cut_at(4000);
    for (unsigned i = SH1; i <= SH2; i++) { /* a new leader does not know yet what they have */
        replica(SHARD_BJ, i)->match_index = 0;
    }
    judge();
    CHECK_EQ(w.verdict.survival.site[BJ1], SITE_LOSS_STOPS);
    CHECK(found(FINDING_SOLE_SITE) == NULL);
}

/* One replica of the other site that has enough is a source for the rest of it. */
static void one_replica_that_can_go_on_is_enough(void)
{
    world(SH1);
    witness_cut_at(4000);
    replica(SHARD_BJ, SH2)->match_index = 3999;
    judge();
    CHECK_EQ(w.verdict.survival.site[BJ1], SITE_LOSS_SERVES);
    CHECK(found(FINDING_SOLE_SITE) == NULL);
    replica(SHARD_BJ, SH2)->state = SHARD_RESTARTING; /* if it is in order */
    judge();
    CHECK_EQ(w.verdict.survival.site[BJ1], SITE_LOSS_STOPS);
}

/* Replicas report at different moments. While writes go on, the report of a replica is always a
 * little older than the witness's cut. */
static void a_replica_that_keeps_up_is_not_behind_the_witness(void)
{
    world(SH1);
    witness_cut_at(4000);
    replica(SHARD_BJ, SH1)->lag_ms = replica(SHARD_BJ, SH2)->lag_ms = SAID_MS_MAX;
    judge();
    CHECK_EQ(w.verdict.survival.site[BJ1], SITE_LOSS_SERVES);
    CHECK_STR_EQ(names(), "");
    replica(SHARD_BJ, SH1)->lag_ms = replica(SHARD_BJ, SH2)->lag_ms = SAID_MS_MAX + 1;
    judge();
    CHECK_EQ(w.verdict.survival.site[BJ1], SITE_LOSS_STOPS);
}

static void writes_that_are_refused_are_told_with_the_reason(void)
{
    world(WIT1);
    w.shards[SHARD_BJ].protects = true;
    replica(SHARD_BJ, SH1)->lag_ms = replica(SHARD_BJ, SH2)->lag_ms = 60000;
    judge();
    CHECK_STR_EQ(found(FINDING_WRITES_REFUSED)->text,
                 "writes are refused for mail-beijing: the replicas on sh1 sh2 are behind, the "
                 "witness's log is full, and raft.unprotected_writes is no");
    CHECK(strstr(found(FINDING_WRITES_REFUSED)->next, "unprotected_writes yes --plan") != NULL);
}

/* The witness has the state of the directory, but no node takes it from there. */
static void the_directory_too_is_lost_with_what_its_witness_cut(void)
{
    world(SH1);
    witness_cut_at(4000);
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        *replica(SHARD_DIR, i) = *replica(SHARD_BJ, i);
        *replica(SHARD_BJ, i) = *replica(SHARD_SH, i);
    }
    judge();
    CHECK(w.verdict.survival.site[BJ1] != SITE_LOSS_SERVES);
    CHECK(found(FINDING_SOLE_SITE) != NULL);
}

static void a_standby_is_not_asked_for_where_voters_are_missing(void)
{
    world(SH1);
    w.nodes[BJ2].role = ROLE_STANDBY;
    gone(BJ1, 60000, ANSWER_TIMEOUT);
    gone(BJ2, 60000, ANSWER_TIMEOUT);
    gone(WIT1, 60000, ANSWER_TIMEOUT);
    w.o.quorum = false;
    judge();
    CHECK_STR_EQ(
        w.verdict.next,
        "bring back ANY 1 of bj1 wit1, or repair the network to them. The cluster then "
        "heals by itself, and nothing is lost. If they are lost for good: clusterctl recover");
}

static void what_to_do_is_said_and_what_not_to_do(void)
{
    world(SH1);
    site_lost();
    judge();
    CHECK_STR_EQ(w.verdict.next,
                 "bring back any node of beijing (bj1 bj2), or repair the network to it. It "
                 "catches up by itself. For a lost node: clusterctl member replace NODE");
    CHECK_STR_EQ(w.verdict.avoid, "empty or restore the data directories of beijing");
    world(SH1);
    witness_and_site_lost();
    judge();
    CHECK_STR_EQ(
        w.verdict.next,
        "bring back ANY 1 of bj1 bj2 wit1, or repair the network to them. The cluster "
        "then heals by itself, and nothing is lost. If they are lost for good: clusterctl recover");
}

#define HEALS ". The shard then heals by itself, and nothing is lost"
/* What to do about the shard that has too few voters. */
static const char *lost_next(void)
{
    judge();
    const struct finding *f = found(FINDING_QUORUM_LOST);
    CHECK(f != NULL);
    CHECK_EQ(f->severity, SEVERITY_RED);
    CHECK_STR_EQ(f->object, "mail-beijing");
    return f->next;
}

static enum severity disk_severity(void)
{
    judge();
    CHECK(found(FINDING_DISK_LOW) != NULL);
    return found(FINDING_DISK_LOW)->severity;
}

static void full_disks_are_red_when_no_majority_takes_writes(void)
{
    world(SH1);
    w.nodes[BJ1].disk_full = w.nodes[BJ2].disk_full = true;
    CHECK_EQ(disk_severity(), SEVERITY_ORANGE);
    w.nodes[SH2].disk_full = true;
    CHECK_EQ(disk_severity(), SEVERITY_RED);
    w.nodes[SH2].disk_full = false;
    gone(SH2, 5000, ANSWER_REFUSED);
    CHECK_EQ(disk_severity(), SEVERITY_RED);
}

static void a_shard_without_enough_voters_is_lost_and_says_whom_it_needs(void)
{
    world(SH1);
    for (unsigned i = BJ1; i <= SH1;
         i++) { /* three of five replicas of one shard are not in order */
        replica_is(SHARD_BJ, i, SHARD_INSTALLING);
    }
    CHECK_STR_EQ(lost_next(),
                 "wait: these replicas come back into order by themselves: bj1 bj2 sh1");
    CHECK_STR_EQ(w.verdict.survives, "survives no loss: mail-beijing does not serve now");
    replica_is(SHARD_BJ, SH2, SHARD_INSTALLING);
    CHECK_STR_EQ(lost_next(),
                 "keep every disk: no replica is in order, and these find no snapshot to "
                 "fetch: bj1 bj2 sh1 sh2");
    replica_is(SHARD_BJ, SH2, SHARD_OPENING);
    CHECK_EQ(strncmp(lost_next(), "wait: these replicas", 18), 0);
    for (unsigned i = BJ1; i <= SH1; i++) {
        replica_is(SHARD_BJ, i, SHARD_AMNESIA);
    }
    CHECK_STR_EQ(lost_next(),
                 "keep every disk, and run clusterctl recover on a data node: the replicas on bj1 "
                 "bj2 sh1 may not vote again");
    for (unsigned i = BJ1; i <= SH2; i++) {
        replica_is(SHARD_BJ, i, SHARD_STOPPED);
        replica(SHARD_BJ, i)->applied_index = 4000;
    }
    CHECK_STR_EQ(
        lost_next(),
        "install a release that can apply this entry on one of bj1 bj2 sh1 sh2. The others fetch "
        "its snapshot. If there is none: clusterctl entry skip mail-beijing 4001 --plan");
}

/* Both sites were cut, the witness cut its log, and then Beijing burned. */
static void replicas_that_wait_for_a_lost_site_are_no_reason_to_promise_that_nothing_is_lost(void)
{
    world(SH1);
    site_lost();
    replica_is(SHARD_BJ, SH1, SHARD_INSTALLING);
    replica_is(SHARD_BJ, SH2, SHARD_INSTALLING);
    CHECK_STR_EQ(
        lost_next(),
        "bring back at least 1 of bj1 bj2. Only their disks may have what sh1 sh2 must fetch");
    replica_is(SHARD_BJ, SH1, SHARD_AMNESIA);
    CHECK_STR_EQ(lost_next(),
                 "bring back at least 1 of bj1 bj2. Only their disks may have what sh2 must fetch");
    replica_is(SHARD_BJ, SH2, SHARD_AMNESIA);
    CHECK_STR_EQ(lost_next(), "bring back ANY 2 of bj1 bj2" HEALS);
    world(SH1); /* not fetching yet, and behind what the witness has cut */
    site_lost();
    lead(SHARD_BJ, WIT1, 6);
    replica_is(SHARD_BJ, SH2, SHARD_RESTARTING);
    replica(SHARD_BJ, SH2)->voter = false;
    witness_cut_at(4000);
    CHECK_STR_EQ(lost_next(),
                 "bring back at least 1 of bj1 bj2. Only their disks may have what sh1 must fetch");
    witness_cut_at(101);
    CHECK_STR_EQ(lost_next(), "bring back ANY 1 of bj1 bj2" HEALS);
}

/* Only these vote for the shard. */
static void voters_are(unsigned shard, unsigned a, unsigned b, unsigned c)
{
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        replica(shard, i)->voter = i == a || i == b || i == c;
    }
}

static unsigned findings_of(enum finding_kind kind)
{
    unsigned n = 0;
    for (unsigned i = 0; i < w.verdict.findings.n; i++) {
        n += w.verdict.findings.items[i].kind == kind ? 1 : 0;
    }
    return n;
}

static void shards_of_other_voters_are_other_findings(void)
{
    world(WIT1);
    voters_are(SHARD_BJ, BJ2, SH1, WIT1);
    voters_are(SHARD_SH, SH1, SH2, BJ1);
    gone(BJ1, 60000, ANSWER_TIMEOUT);
    gone(BJ2, 60000, ANSWER_TIMEOUT);
    gone(SH1, 60000, ANSWER_TIMEOUT);
    for (unsigned s = 0; s < WORLD_SHARDS; s++) {
        replica(s, BJ1)->voter = s != SHARD_BJ;
        replica(s, BJ2)->voter = s != SHARD_SH;
    }
    w.o.quorum = true;
    judge();
    CHECK_EQ(findings_of(FINDING_QUORUM_LOST), 3);
    for (unsigned i = 0; i < w.verdict.findings.n; i++) {
        const struct finding *f = &w.verdict.findings.items[i];
        if (f->kind == FINDING_QUORUM_LOST && strcmp(f->object, "mail-beijing") == 0) {
            CHECK_EQ(strncmp(f->next, "bring back ANY 1 of bj2 sh1.", 28), 0);
        } else if (f->kind == FINDING_QUORUM_LOST && strcmp(f->object, "mail-shanghai") == 0) {
            CHECK_EQ(strncmp(f->next, "bring back ANY 1 of bj1 sh1.", 28), 0);
        }
    }
}

static void shards_of_the_same_voters_are_one_finding_unless_their_replicas_differ(void)
{
    world(SH1);
    witness_and_a_node_lost();
    judge();
    CHECK_EQ(findings_of(FINDING_QUORUM_MARGIN), 1);
    CHECK_STR_EQ(found(FINDING_QUORUM_MARGIN)->next, "bring back one of these nodes: sh2 wit1");
    world(SH1);
    replica_is(SHARD_BJ, SH1, SHARD_INSTALLING);
    replica_is(SHARD_BJ, SH2, SHARD_INSTALLING);
    replica_is(SHARD_SH, SH2, SHARD_OPENING);
    replica_is(SHARD_SH, BJ2, SHARD_OPENING);
    judge();
    CHECK_EQ(findings_of(FINDING_QUORUM_MARGIN), 2);
    CHECK_STR_EQ(found(FINDING_QUORUM_MARGIN)->next,
                 "wait until these replicas are in order: sh1 sh2");
}

static void an_outdated_replica_does_not_come_back_by_waiting(void)
{
    world(SH1);
    replica_is(SHARD_BJ, SH1, SHARD_OUTDATED);
    replica_is(SHARD_BJ, SH2, SHARD_OUTDATED);
    judge();
    CHECK_STR_EQ(found(FINDING_QUORUM_MARGIN)->next,
                 "install the release and the log.key of the other nodes on sh1 sh2");
    replica_is(SHARD_BJ, BJ1, SHARD_OUTDATED);
    CHECK_STR_EQ(lost_next(),
                 "install the release and the log.key of the other nodes on bj1 sh1 sh2");
}

static void a_stopped_replica_does_not_come_back_by_waiting(void)
{
    world(SH1);
    replica_is(SHARD_BJ, SH1, SHARD_STOPPED);
    replica_is(SHARD_BJ, SH2, SHARD_STOPPED);
    judge();
    CHECK_STR_EQ(found(FINDING_QUORUM_MARGIN)->next,
                 "install the release of the other nodes on sh1 sh2");
}

static void a_node_that_just_woke_up_accuses_nobody(void)
{
    world(SH1);
    w.nodes[BJ2].stall_ms = 60000;
    w.nodes[BJ2].stall_age_ms = 300;
    for (unsigned k = 0; k < WORLD_NODES; k++) {
        w.nodes[BJ2].links[k].heard_age_ms = 60100;
    }
    judge();
    CHECK_STR_EQ(names(), "STALLED");
    w.nodes[BJ2].stall_age_ms = 5000; /* by now it should hear them */
    judge();
    CHECK(found(FINDING_ASYMMETRIC) != NULL);
}

/* The others redial it one after the other. */
static void a_node_that_just_came_back_is_not_cut_off_from_those_who_wait_to_hear_it(void)
{
    world(SH1);
    cut(SH1, BJ2, 60000);
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        w.nodes[i].links[BJ2].heard_for_ms = i == BJ1 ? RETURNED_MS - 1 : 0;
    }
    judge();
    CHECK_STR_EQ(names(), "");
    w.nodes[BJ1].links[BJ2].heard_for_ms = RETURNED_MS;
    judge();
    CHECK_STR_EQ(names(), "LINK_CUT");
}

static void a_node_that_started_a_moment_ago_accuses_nobody(void)
{
    world(SH1);
    w.nodes[BJ2].up_ms = 900;
    for (unsigned k = 0; k < WORLD_NODES; k++) {
        w.nodes[BJ2].links[k].heard_age_ms = 1000;
        w.nodes[BJ2].links[k].answer = ANSWER_UNKNOWN;
    }
    judge();
    CHECK_STR_EQ(names(), "");
}

/* Whoever is named first: nothing else may come and go with the order. */
static void of_two_leaders_of_one_term_the_same_one_is_taken_in_any_order(void)
{
    for (unsigned swapped = 0; swapped < 2; swapped++) {
        world(SH1);
        two_leaders_of_one_term();
        struct observed_replica first = *replica(SHARD_BJ, BJ1);
        if (swapped != 0) {
            *replica(SHARD_BJ, BJ1) = *replica(SHARD_BJ, SH2);
            *replica(SHARD_BJ, SH2) = first;
        }
        observation_leader(&w.o, &w.shards[SHARD_BJ]);
        CHECK_EQ(w.shards[SHARD_BJ].leader, BJ1);
        judge();
        CHECK_STR_EQ(names(), "TWO_LEADERS");
    }
}

CHECK_MAIN
{
    RUN(each_situation_is_named_with_its_severity_and_what_is_survived);
    RUN(the_words_do_not_depend_on_the_order_of_nodes_and_shards);
    RUN(a_site_without_the_directory_s_leader_says_who_leads_it_and_what_it_serves);
    RUN(a_site_is_survived_only_while_the_witness_has_what_the_others_lack);
    RUN(the_site_that_lacks_them_says_the_same);
    RUN(one_replica_that_can_go_on_is_enough);
    RUN(a_replica_that_keeps_up_is_not_behind_the_witness);
    RUN(writes_that_are_refused_are_told_with_the_reason);
    RUN(the_directory_too_is_lost_with_what_its_witness_cut);
    RUN(a_standby_is_not_asked_for_where_voters_are_missing);
    RUN(what_to_do_is_said_and_what_not_to_do);
    RUN(full_disks_are_red_when_no_majority_takes_writes);
    RUN(a_shard_without_enough_voters_is_lost_and_says_whom_it_needs);
    RUN(replicas_that_wait_for_a_lost_site_are_no_reason_to_promise_that_nothing_is_lost);
    RUN(shards_of_other_voters_are_other_findings);
    RUN(shards_of_the_same_voters_are_one_finding_unless_their_replicas_differ);
    RUN(an_outdated_replica_does_not_come_back_by_waiting);
    RUN(a_stopped_replica_does_not_come_back_by_waiting);
    RUN(a_node_that_just_woke_up_accuses_nobody);
    RUN(a_node_that_just_came_back_is_not_cut_off_from_those_who_wait_to_hear_it);
    RUN(a_node_that_started_a_moment_ago_accuses_nobody);
    RUN(of_two_leaders_of_one_term_the_same_one_is_taken_in_any_order);
}
