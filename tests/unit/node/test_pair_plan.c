/* When users move by themselves, and when they do not. tests/tools/lease_sim.c judges safety. */
#include "node/failover/pair_words.h"
#include "node/failover/pairs.h"
#include "tests/lib/check.h"

#define HOUR_MS UINT64_C(3600000)

static struct pair_facts f;
static char said[PAIR_WORDS_SIZE];

static void begin_armed(void)
{
    const struct pair_host well = {.ready = true, .serves = true, .quorum_ms = HOUR_MS};
    f = (struct pair_facts){.pair = {{"beijing", "shanghai"}, .stage = PAIR_ARMED, .number = 1},
                            .hosts = {well, well},
                            .automatic = true,
                            .wall_ms = 1000 * HOUR_MS,
                            .interval_min_ms = HOUR_MS,
                            .led = true};
}

/* Commits the next stage, as the leader does. */
static enum pair_stage step(void)
{
    struct pair_plan p;
    struct sentence s;
    pair_plan(&f, &p);
    if (p.next.stage != f.pair.stage || (p.returns && f.ordered)) {
        struct pair_host first = f.hosts[0];
        bool swapped = strcmp(p.next.stores[0], f.pair.stores[0]) != 0;
        sentence_init(&s, said, sizeof(said));
        pair_words_change(&f, &p, &s);
        f.hosts[0] = f.hosts[swapped];
        f.hosts[1] = swapped ? first : f.hosts[1];
        f.pair = p.next;
        f.pair.number++;
    }
    return f.pair.stage;
}

static void silence(unsigned host, uint64_t ms)
{
    f.hosts[host].silent_ms = f.hosts[1 - host].partner_silent_ms = ms;
}

static void a_host_is_lost_only_when_the_nodes_and_its_partner_miss_it(void)
{
    begin_armed();
    f.hosts[0].partner_silent_ms = HOUR_MS;
    CHECK_EQ(step(), PAIR_ARMED);
    silence(1, 0);
    f.hosts[1].silent_ms = HOUR_MS;
    CHECK_EQ(step(), PAIR_ARMED);
    silence(1, PAIR_SILENT_MS - 1);
    CHECK_EQ(step(), PAIR_ARMED);
    silence(1, PAIR_SILENT_MS);
    CHECK_EQ(step(), PAIR_REFUSED);
    CHECK_STR_EQ(said, "shanghai has been silent for 5.00s, and gets no more lease");
    silence(0, 0);
    CHECK_EQ(step(), PAIR_ARMED);
    CHECK_STR_EQ(said, "shanghai keeps its users, because no host is lost");
}

static void nothing_moves_when_both_are_sick_or_the_quorum_is_new(void)
{
    begin_armed();
    f.hosts[0] = f.hosts[1] = (struct pair_host){.sick_ms = HOUR_MS, .quorum_ms = HOUR_MS};
    CHECK_EQ(step(), PAIR_ARMED);
    f.hosts[0] = (struct pair_host){.serves = true, .quorum_ms = HOST_LEASE_MS - 1};
    CHECK_EQ(step(), PAIR_ARMED);
    f.hosts[0].quorum_ms++;
    CHECK_EQ(step(), PAIR_REFUSED);
}

static void a_link_that_flaps_for_an_hour_moves_users_once(void)
{
    unsigned moves = 0;
    begin_armed();
    f.ordered = true;
    for (uint64_t ms = 0; ms < HOUR_MS; ms += 1000, f.wall_ms += 1000) {
        enum pair_stage before = f.pair.stage;
        silence(0, ms % 60000 < 30000 ? ms % 60000 : 0);
        f.hosts[0].done = f.hosts[1].done = f.pair.number;
        moves += step() == PAIR_TAKEN && before != PAIR_TAKEN;
    }
    CHECK_EQ(moves, 1);
    f.wall_ms += 60000;
    silence(0, PAIR_SILENT_MS);
    CHECK_EQ(step(), PAIR_REFUSED);
}

static void within_the_interval_only_a_dead_host_loses_its_users(void)
{
    begin_armed();
    f.pair.moved_ms = f.wall_ms - 1;
    f.hosts[1].sick_ms = HOUR_MS;
    CHECK_EQ(step(), PAIR_ARMED);
    silence(1, PAIR_DEAD_MS - 1);
    CHECK_EQ(step(), PAIR_ARMED);
    silence(1, PAIR_DEAD_MS);
    CHECK_EQ(step(), PAIR_REFUSED);
    f.hosts[1].done = f.pair.number;
    CHECK_EQ(step(), PAIR_TAKEN);
}

static void the_loss_of_a_host_without_users_begins_no_interval(void)
{
    begin_armed();
    silence(1, PAIR_SILENT_MS);
    CHECK_EQ(step(), PAIR_REFUSED);
    f.hosts[1].done = f.pair.number;
    f.empty = true;
    CHECK_EQ(step(), PAIR_TAKEN);
    CHECK(f.pair.moved_ms == 0 && !f.pair.away[0]);
}

static void a_pause_ends_a_refusal_and_no_takeover(void)
{
    begin_armed();
    f.paused = true;
    f.pair.stage = PAIR_TAKEN;
    CHECK_EQ(step(), PAIR_TAKEN);
    f.pair.stage = PAIR_REFUSED;
    CHECK_EQ(step(), PAIR_UNARMED);
}

static void a_pair_without_a_witness_is_disarmed_after_a_minute(void)
{
    begin_armed();
    f.hosts[0].vital = f.hosts[1].vital = true;
    f.frail_ms = PAIR_FRAIL_MS - 1;
    CHECK_EQ(step(), PAIR_ARMED);
    f.frail_ms++;
    CHECK_EQ(step(), PAIR_UNARMED);
    f.frail_ms = 0;
    f.hosts[0].vital = false;
    CHECK_EQ(step(), PAIR_UNARMED);
    f.hosts[1].vital = false;
    CHECK_EQ(step(), PAIR_ARMING);
}

static void an_old_pair_does_not_hide_an_armed_one(void)
{
    struct pairs all = {{{{"a", "b"}, .stage = PAIR_MOVED, .number = 1},
                         {{"b", "c"}, .stage = PAIR_ARMED, .number = 2}}};
    unsigned host;
    CHECK(pairs_find(&all, "a", &host) == &all.slots[0]);
    CHECK(pairs_find(&all, "b", &host) == &all.slots[1]);
    all.slots[0].stage = PAIR_UNARMED;
    CHECK(pairs_find(&all, "b", &host) == &all.slots[1]);
    CHECK_EQ(host, 0);
}

/* Shanghai has been lost, and has been back for an hour. */
static void begin_returned(void)
{
    begin_armed();
    silence(1, HOUR_MS);
    CHECK_EQ(step(), PAIR_REFUSED);
    f.hosts[1].done = f.pair.number;
    CHECK_EQ(step(), PAIR_TAKEN);
    f.ordered = true;
    CHECK_EQ(step(), PAIR_MOVED);
    silence(0, 0);
    f.caught_up = true;
    CHECK(!pair_plan_is_well(&f)); /* it lacks the map */
    f.hosts[0].done = f.pair.number;
    CHECK_EQ(step(), PAIR_UNARMED);
    f.ordered = false;
    f.return_after_ms = f.well_ms = HOUR_MS;
}

static const char *returner(void)
{
    struct pair_plan p;
    pair_plan(&f, &p);
    return p.returns ? f.pair.stores[p.returner] : "";
}

static void users_go_home_once_when_their_host_has_been_well_long_enough(void)
{
    begin_returned();
    f.pair.stage = PAIR_ARMED;
    CHECK_STR_EQ(returner(), ""); /* the pair rests, so a second sickness would move nobody */
    f.interval_min_ms = 0;
    f.well_ms--;
    CHECK_STR_EQ(returner(), "");
    f.well_ms++;
    f.return_after_ms = 0;
    CHECK_STR_EQ(returner(), "");
    f.return_after_ms = HOUR_MS;
    CHECK_EQ(step(), PAIR_ARMED);
    CHECK_STR_EQ(returner(), "shanghai"); /* until each shard has the order */
    f.ordered = true;
    CHECK_EQ(step(), PAIR_ARMED);
    CHECK(strstr(said, "shanghai has been well") == said && strstr(said, "return_after") != NULL);
    CHECK_STR_EQ(returner(), "");
}

static void each_fault_and_a_pause_break_the_wait_for_a_return(void)
{
    for (unsigned i = 0; i < 2; i++) {
        struct pair_host *h = &f.hosts[i];
        bool *flags[] = {&f.automatic, &f.paused, &f.caught_up, &h->ready, &h->stops};
        for (size_t k = 0; k < sizeof(flags) / sizeof(flags[0]); k++) {
            begin_returned();
            CHECK(pair_plan_is_well(&f));
            *flags[k] = !*flags[k];
            CHECK(!pair_plan_is_well(&f));
            CHECK_STR_EQ(returner(), "");
        }
        begin_returned();
        h->silent_ms = PAIR_SILENT_MS;
        CHECK(!pair_plan_is_well(&f));
        begin_returned();
        h->sick_ms = 1;
        CHECK(!pair_plan_is_well(&f));
    }
}

static void a_refusal_of_the_other_host_does_not_lose_the_return(void)
{
    begin_returned();
    f.pair.stage = PAIR_ARMED;
    f.interval_min_ms = 0;
    silence(1, HOUR_MS);
    CHECK_EQ(step(), PAIR_REFUSED);
    CHECK_STR_EQ(f.pair.stores[0], "beijing");
    silence(0, 0);
    CHECK_EQ(step(), PAIR_ARMED);
    CHECK_STR_EQ(returner(), "shanghai");
}

static void the_pairs_of_a_backup_do_not_count(void)
{
    const struct uuid ours = {{1}}, other = {{2}};
    char key[PAIR_KEY_SIZE], value[PAIR_VALUE_SIZE];
    Mq__Setting setting = {.key = key, .value = value, .version = 9}, *list = &setting;
    Mq__Settings settings = {.n_settings = 1, .settings = &list};
    struct pairs all;
    begin_armed();
    f.pair.away[1] = true;
    pairs_encode(&f.pair, 3, &ours, key, value);
    pairs_read(&settings, &ours, &all);
    CHECK_EQ(all.slots[3].number, 9);
    CHECK_EQ(all.slots[3].stage, PAIR_ARMED);
    CHECK(!all.slots[3].away[0] && all.slots[3].away[1]);
    pairs_read(&settings, &other, &all);
    CHECK_EQ(all.slots[3].number, 0);
}

CHECK_MAIN
{
    RUN(a_host_is_lost_only_when_the_nodes_and_its_partner_miss_it);
    RUN(nothing_moves_when_both_are_sick_or_the_quorum_is_new);
    RUN(a_link_that_flaps_for_an_hour_moves_users_once);
    RUN(within_the_interval_only_a_dead_host_loses_its_users);
    RUN(the_loss_of_a_host_without_users_begins_no_interval);
    RUN(a_pause_ends_a_refusal_and_no_takeover);
    RUN(a_pair_without_a_witness_is_disarmed_after_a_minute);
    RUN(users_go_home_once_when_their_host_has_been_well_long_enough);
    RUN(each_fault_and_a_pause_break_the_wait_for_a_return);
    RUN(a_refusal_of_the_other_host_does_not_lose_the_return);
    RUN(the_pairs_of_a_backup_do_not_count);
    RUN(an_old_pair_does_not_hide_an_armed_one);
}
