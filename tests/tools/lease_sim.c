/* lease_sim SEED RUNS [RULE]: two mail hosts and a directory, with the rules of the product
 * (lease_plan.h, pair_plan.h). A run fails when two hosts serve one user at the same moment.
 *
 * Messages are lost, late and repeated. Feeds crash and stand still, disks stall, machines reboot,
 * guards hang until their watchdog ends them, and the clocks differ in rate by 1 %. The directory
 * is one register, because tests/sim shows that it behaves so. The guard and the map are models.
 *
 * RULE is left out, and the run should then fail. `lease_sim list` names the rules. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/random.h"
#include "mailhost/lease/lease_plan.h"
#include "node/failover/pair_plan.h"

#define STEP_MS     100u
#define RUN_MS      400000u
#define WATCHDOG_MS 2500u /* with the restart */
#define PAST        8u

enum rule {
    ALL_RULES,
    COUNT_FROM_THE_QUESTION,
    READ_LINEARIZABLY,
    END_THE_PROMISES,
    BELIEVE_ONLY_THE_PARTNER,
    WAIT_LONGER_THAN_A_LEASE,
    WAIT_FOR_EACH_REFUSAL,
    SYNC_THE_REFUSAL,
    ARM_THE_GUARD_FIRST,
    SYNC_THE_GUARD,
    DISARM_ONLY_BY_AN_ANSWER,
    RETURN_WITH_THE_MAP,
    COMPARE_THE_VERSION,
    ORDER_ONCE,
    RULES
};

static const char *const rule_names[RULES] = {"",
                                              "count_from_the_question",
                                              "read_linearizably",
                                              "end_the_promises",
                                              "believe_only_the_partner",
                                              "wait_longer_than_a_lease",
                                              "wait_for_each_refusal",
                                              "sync_the_refusal",
                                              "arm_the_guard_first",
                                              "sync_the_guard",
                                              "disarm_only_by_an_answer",
                                              "return_with_the_map",
                                              "compare_the_version",
                                              "order_once"};
static const char *const stores[2] = {"beijing", "shanghai"};

/* Each lasts until a time. */
enum fault {
    OFF,
    FEED_DEAD,
    FEED_FROZEN,
    NO_QUESTIONS,
    NO_ANSWERS,
    NO_WATCH,
    NO_PARTNER,
    DISK_STALLS,
    SICK,
    GUARD_HANGS,
    FAULTS
};

struct question { /* to the quorum, or to the partner */
    enum { UNASKED, ASKED, ANSWERED } state;
    uint64_t asked_ms; /* by the clock of the host */
    uint64_t due_ms;
    struct pair_place place;
};

struct host {
    uint64_t faults[FAULTS];
    double rate;
    uint64_t boot_ms;
    /* The disk. */
    struct pair_place synced;
    bool armed, serves[2]; /* serves: its map, by user */
    /* The feed. */
    struct lease_state lease;
    struct lease_facts facts;
    struct question quorum, partner;
    uint64_t partner_ms, sick_ms;
    /* The guard. */
    struct guard_order order;
    uint64_t until_ms;
    bool ordered, dovecot;
    /* What the leader has heard. */
    struct pair_host word, words[PAST];
    uint64_t heard_ms;
};

static struct world {
    struct random random;
    enum rule without;
    uint64_t now_ms, paused_ms, no_quorum_ms;
    struct host hosts[2];
    struct pair pair, past[PAST];
    struct pair proposal; /* with the number that it must follow */
    uint64_t proposal_ms;
    struct pair order; /* the last one to the shard; its sender may repeat it */
    uint64_t ordered;
    unsigned home[2], next[2]; /* by user */
    unsigned moves;
} w;

static bool one_in(uint64_t n)
{
    return random_below(&w.random, n) == 0;
}

static uint64_t arrival_ms(void)
{
    return w.now_ms + (one_in(12) ? random_below(&w.random, 25000) : 0);
}

static bool has(const struct host *h, enum fault f)
{
    return w.now_ms < h->faults[f];
}

static bool feed_runs(const struct host *h)
{
    return !has(h, OFF) && !has(h, FEED_DEAD) && !has(h, FEED_FROZEN);
}

static uint64_t clock_of(const struct host *h)
{
    return 1 + (uint64_t)((double)(w.now_ms - h->boot_ms) * h->rate);
}

static unsigned index_in(const struct pair *p, unsigned host)
{
    return strcmp(p->stores[0], stores[host]) != 0;
}

/* ---- faults ---- */

static void restart_feed(struct host *h)
{
    h->synced = one_in(10) ? (struct pair_place){0} : h->synced; /* somebody removes the file */
    h->lease = (struct lease_state){.place = h->synced};
    h->facts = (struct lease_facts){.synced = true};
    h->quorum.state = h->partner.state = UNASKED;
    h->partner_ms = clock_of(h);
}

static void begin_fault(struct host *h, enum fault f, uint64_t ms)
{
    if (f == GUARD_HANGS && w.now_ms < h->faults[f] + STEP_MS) {
        return; /* its watchdog has started it again, so it has one turn */
    }
    h->faults[f] = w.now_ms + (f == GUARD_HANGS ? WATCHDOG_MS : ms);
    if (f == OFF) {
        h->boot_ms = w.now_ms;
        h->until_ms = 0;
        h->dovecot = h->ordered = false;
        h->armed &= w.without != SYNC_THE_GUARD;
    }
    if (f == OFF || f == FEED_DEAD) {
        restart_feed(h);
    }
}

/* Faults come in groups, or few runs would get as far as a takeover. */
static void bring_faults(void)
{
    struct host *h = &w.hosts[one_in(2)];
    uint64_t ms = random_below(&w.random, one_in(3) ? 8000 : 45000);
    if (one_in(400)) {
        begin_fault(h, NO_QUESTIONS, ms);
        begin_fault(h, NO_PARTNER, one_in(2) ? ms : 7000);
    } else if (one_in(150)) {
        begin_fault(h, (enum fault)random_below(&w.random, FAULTS), ms);
    } else if (one_in(30)) {
        begin_fault(h, GUARD_HANGS, ms);
    } else if (one_in(1500)) {
        *(one_in(2) ? &w.paused_ms : &w.no_quorum_ms) = w.now_ms + ms / 4;
    }
}

/* The moment of a new stage is the most dangerous one, so it gets more than its share. */
static void bring_faults_of_a_stage(struct host *h)
{
    if (one_in(6)) {
        begin_fault(h, DISK_STALLS, random_below(&w.random, 45000));
    } else if (one_in(6)) {
        begin_fault(h, NO_ANSWERS, random_below(&w.random, 45000));
        begin_fault(h, FEED_DEAD, STEP_MS);
    }
}

/* ---- a host ---- */

static void run_guard(struct host *h)
{
    if (has(h, OFF) || has(h, GUARD_HANGS)) {
        return;
    }
    if (h->ordered) {
        h->until_ms = h->order.until_ms > h->until_ms ? h->order.until_ms : h->until_ms;
        h->armed = h->order.word == GUARD_KEEP ? h->armed : h->order.word != GUARD_DISARM;
        h->facts.report = (struct guard_report){h->armed ? GUARD_ARMED : 0, h->order.number, 0};
        h->ordered = false;
    }
    h->dovecot = !h->armed || clock_of(h) < h->until_ms;
}

static void tell_guard(struct host *h)
{
    struct lease_state s = h->lease;
    s.seen_ms += w.without == DISARM_ONLY_BY_AN_ANSWER;
    h->order = lease_plan_order(&s);
    h->ordered = true;
    if (w.without == ARM_THE_GUARD_FIRST && s.place.stage == PAIR_ARMING) {
        h->ordered = one_in(100);
        h->facts.report = (struct guard_report){GUARD_ARMED, s.place.number, 0};
    }
}

static struct pair_host word_of(const struct host *h)
{
    uint64_t now_ms = clock_of(h);
    struct lease_facts f = h->facts;
    f.synced |= w.without == SYNC_THE_REFUSAL;
    f.mapped |= w.without == RETURN_WITH_THE_MAP;
    uint64_t early_ms = w.without == WAIT_LONGER_THAN_A_LEASE ? PAIR_WAIT_MS - HOST_LEASE_MS : 0;
    return (struct pair_host){.done = lease_plan_done(&h->lease, &f, now_ms + early_ms),
                              .sick_ms = h->sick_ms,
                              .partner_silent_ms = now_ms - h->partner_ms,
                              .quorum_ms = lease_plan_quorum_ms(&h->lease, now_ms),
                              .ready = h->dovecot,
                              .serves = h->dovecot && !has(h, SICK)};
}

/* Returns true when the question has reached the other side. */
static bool ask(struct host *h, struct question *q, bool cut)
{
    uint64_t now_ms = clock_of(h);
    if (q->state == UNASKED && feed_runs(h) && now_ms - q->asked_ms >= HOST_RENEW_MS) {
        *q = (struct question){ASKED, now_ms, one_in(4) ? arrival_ms() : w.now_ms, {.number = 0}};
    }
    if (q->state != ASKED || w.now_ms < q->due_ms) {
        return false;
    }
    q->state = cut || one_in(20) ? UNASKED : ANSWERED;
    q->due_ms = one_in(4) ? arrival_ms() : w.now_ms;
    return q->state == ANSWERED;
}

/* Returns true when the answer has reached the feed. */
static bool hear(struct host *h, struct question *q, bool cut)
{
    if (q->state != ANSWERED || w.now_ms < q->due_ms || !feed_runs(h)) {
        return false;
    }
    q->state = UNASKED;
    q->asked_ms = w.without == COUNT_FROM_THE_QUESTION ? clock_of(h) : q->asked_ms;
    return !cut;
}

static void ask_quorum(unsigned i)
{
    struct host *h = &w.hosts[i];
    struct question *q = &h->quorum;
    if (ask(h, q, has(h, NO_QUESTIONS) || w.now_ms < w.no_quorum_ms)) {
        const struct pair *p = w.without == READ_LINEARIZABLY && one_in(4)
                                   ? &w.past[random_below(&w.random, PAST)]
                                   : &w.pair;
        h->word = h->words[random_below(&w.random, PAST)] = word_of(h);
        h->heard_ms = w.now_ms;
        q->place = pair_place_of(p, index_in(p, i), 0);
    } else if (one_in(3000)) { /* an old question arrives */
        h->word = h->words[random_below(&w.random, PAST)];
        h->heard_ms = w.now_ms;
    }
    if (!hear(h, q, has(h, NO_ANSWERS))) {
        return;
    }
    struct lease_state before = h->lease;
    if (lease_plan_answered(&h->lease, &q->place, q->asked_ms, clock_of(h))) {
        h->facts.synced = h->facts.mapped = false;
        bring_faults_of_a_stage(h);
    }
    if (w.without == WAIT_FOR_EACH_REFUSAL && before.seen_ms != 0) {
        h->lease.seen_ms = before.seen_ms;
    }
}

static void ask_partner(unsigned i)
{
    struct host *h = &w.hosts[i], *other = &w.hosts[1 - i];
    bool cut = has(h, NO_PARTNER) || has(other, NO_PARTNER);
    if (ask(h, &h->partner, cut || !feed_runs(other))) {
        other->partner_ms = has(h, NO_QUESTIONS) ? other->partner_ms : clock_of(other);
        h->partner.place.lost =
            !lease_plan_promises(&other->lease, stores[i]) && w.without != END_THE_PROMISES;
    }
    if (hear(h, &h->partner, cut) && !h->partner.place.lost) {
        lease_plan_promised(&h->lease, stores[1 - i], h->partner.asked_ms);
    }
    if (feed_runs(h) && one_in(1000)) { /* root has named a third host as the partner */
        lease_plan_promised(&h->lease,
                            w.without == BELIEVE_ONLY_THE_PARTNER ? stores[1 - i] : "singapore",
                            clock_of(h));
    }
}

static void watch_homes(unsigned i)
{
    struct host *h = &w.hosts[i];
    if (has(h, NO_WATCH) || has(h, NO_QUESTIONS) || !one_in(5)) {
        return;
    }
    for (unsigned user = 0; user < 2; user++) {
        w.moves += w.next[user] == i && w.home[user] != i && user != i;
        w.home[user] = w.next[user] == i ? i : w.home[user];
        h->serves[user] = w.next[user] == i;
    }
    h->facts.mapped = true;
}

static void run_host(unsigned i)
{
    struct host *h = &w.hosts[i];
    ask_quorum(i);
    ask_partner(i);
    h->sick_ms = has(h, SICK) ? h->sick_ms + STEP_MS : 0;
    if (feed_runs(h)) {
        tell_guard(h);
        watch_homes(i);
        if (!has(h, DISK_STALLS) && one_in(2)) {
            h->synced = h->lease.place;
            h->facts.synced = true;
        }
    }
    run_guard(h);
}

/* ---- the nodes ---- */

static void order_moves(const struct pair *p)
{
    unsigned lost = index_in(p, 0);
    bool follows = p->number > w.ordered || (w.without == ORDER_ONCE && p->number != 0);
    for (unsigned user = 0; follows && user < 2; user++) {
        w.next[user] = w.home[user] == lost ? 1 - lost : w.next[user];
    }
    w.ordered = follows ? p->number : w.ordered;
}

/* A leader that was replaced is one whose proposal comes late. */
static void run_leader(void)
{
    struct pair_facts f = {.pair = w.pair,
                           .automatic = true,
                           .paused = w.now_ms < w.paused_ms,
                           .wall_ms = w.now_ms,
                           .led = true,
                           .ordered = w.ordered == w.pair.number};
    struct pair_plan plan;
    for (unsigned i = 0; i < 2; i++) {
        f.hosts[index_in(&w.pair, i)] = w.hosts[i].word;
        f.hosts[index_in(&w.pair, i)].silent_ms = w.now_ms - w.hosts[i].heard_ms;
    }
    pair_plan(&f, &plan);
    const struct pair *commits = plan.next.stage != w.pair.stage ? &plan.next : NULL;
    if (commits != NULL && w.proposal_ms == 0 && one_in(4)) {
        w.proposal = plan.next;
        w.proposal_ms = w.now_ms + random_below(&w.random, 60000);
        commits = NULL;
    } else if (w.proposal_ms != 0 && w.now_ms >= w.proposal_ms) {
        bool fits = w.proposal.number == w.pair.number || w.without == COMPARE_THE_VERSION;
        commits = fits ? &w.proposal : NULL;
        w.proposal_ms = 0;
    }
    if (commits != NULL) {
        uint64_t number = w.pair.number + 1;
        w.past[number % PAST] = w.pair;
        w.pair = *commits;
        w.pair.number = number;
    }
    w.order = w.pair.stage == PAIR_TAKEN ? w.pair : w.order;
    if (one_in(w.pair.stage == PAIR_TAKEN ? 3 : 500)) {
        order_moves(&w.order);
    }
}

/* A switchover: the old home closes the user first. */
static void fail_back(unsigned user)
{
    struct host *away = &w.hosts[1 - user];
    if (w.home[user] != user && w.next[user] != user && w.pair.stage <= PAIR_ARMED &&
        feed_runs(away) && feed_runs(&w.hosts[user]) && one_in(50)) {
        away->serves[user] = false;
        w.next[user] = user;
    }
}

/* ---- a run ---- */

static bool run(uint64_t seed, enum rule without)
{
    w = (struct world){.without = without, .home = {0, 1}, .next = {0, 1}, .moves = w.moves};
    random_init_seed(&w.random, seed);
    w.pair = (struct pair){.stores = {"beijing", "shanghai"}, .number = 1};
    for (unsigned i = 0; i < PAST; i++) {
        w.past[i] = w.pair;
    }
    for (unsigned i = 0; i < 2; i++) {
        w.hosts[i].rate = (seed + i) % 2 == 0 ? 1.005 : 0.995;
        w.hosts[i].serves[i] = true;
    }
    for (w.now_ms = STEP_MS; w.now_ms < RUN_MS; w.now_ms += STEP_MS) {
        bring_faults();
        if (w.now_ms >= w.no_quorum_ms) {
            run_leader();
        }
        for (unsigned i = 0; i < 2; i++) {
            run_host(i);
            fail_back(i);
        }
        const struct host *a = &w.hosts[0], *b = &w.hosts[1];
        if (a->dovecot && b->dovecot &&
            ((a->serves[0] && b->serves[0]) || (a->serves[1] && b->serves[1]))) {
            printf("seed %llu: two hosts serve one user after %llu ms, in stage %u\n",
                   (unsigned long long)seed, (unsigned long long)w.now_ms, w.pair.stage);
            return false;
        }
    }
    return true;
}

int main(int argc, char **argv)
{
    enum rule without = ALL_RULES;
    for (enum rule r = 1; r < RULES; r++) {
        if (argc == 2) {
            puts(rule_names[r]);
        }
        without = argc == 4 && strcmp(argv[3], rule_names[r]) == 0 ? r : without;
    }
    if (argc < 3) {
        return argc == 2 ? 0 : 64;
    }
    uint64_t seed = strtoull(argv[1], NULL, 10), runs = strtoull(argv[2], NULL, 10);
    for (uint64_t i = 0; i < runs; i++) {
        if (!run(seed + i, without)) {
            return 1;
        }
    }
    printf("%llu runs, %u takeovers\n", (unsigned long long)runs, w.moves);
    return 0;
}
