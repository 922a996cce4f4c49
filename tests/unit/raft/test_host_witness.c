/* Two data replicas and a witness: one data replica is destroyed for good while the other one is
 * behind. The witness has what the
 * survivor lacks, brings it level and hands over. */
#include "tests/unit/raft/host_world.h"

#define WITNESS 3u

static struct shard_view view_of(uint32_t node)
{
    struct shard_view v;
    shard_get_view(host_find_shard(nodes[node].host, SHARD), now_ms, &v);
    return v;
}

static uint32_t begin_with_witness(void)
{
    witness = WITNESS;
    begin();
    for (int i = 0; i < 10000 && (leader() == 0 || leader() == WITNESS); i++) {
        step(); /* it may be elected first, and hands over */
    }
    write_some(20);
    run(1000);
    return leader();
}

static void end_with_witness(void)
{
    witness = starved = 0;
    snapshots_hang = false;
    end();
}

/* The state of everything that was acknowledged. */
static void check_survivor_leads(uint32_t survivor, uint64_t sum, uint64_t index)
{
    for (int i = 0; i < 60000 && leader() != survivor; i++) {
        step();
    }
    CHECK_EQ(leader(), survivor);
    run(500);
    CHECK(nodes[survivor].toy.position.index >= index);
    CHECK_EQ(nodes[survivor].toy.sum, sum);
}

static void check_survivor_serves(uint32_t survivor, uint64_t sum, uint64_t index)
{
    check_survivor_leads(survivor, sum, index);
    write_some(5);
    CHECK_EQ(view_of(survivor).state, SHARD_RUNNING);
}

static void write_until_the_log_was_cut(int n)
{
    write_some(n);
    run(1000);
    write_some(n);
    run(1000);
}

/* Returns how long the answer took. */
static uint64_t write_one(struct shard *s, bool cross_site)
{
    static const uint8_t command[8];
    struct shard_submit r = {
        .command = {command, sizeof(command)}, .deadline_ms = UINT64_MAX, .done = on_submit};
    uint64_t began_ms = now_ms;
    answered = 0;
    shard_submit(s, &r);
    while (answered == 0 && now_ms < began_ms + 10000) {
        step();
    }
    CHECK_EQ(r.outcome, SUBMIT_APPLIED);
    CHECK_EQ(r.cross_site, cross_site);
    return now_ms - began_ms;
}

static void an_answer_waits_for_the_second_site_and_says_what_it_got(void)
{
    uint32_t first = begin_with_witness();
    struct shard *s = host_find_shard(nodes[first].host, SHARD);
    struct shard_options o = *shard_get_options(s);
    o.cross_site = true;
    o.members[0].site[0] = 'b';
    shard_set_wishes(s, &o);
    CHECK(write_one(s, true) < 100);
    starved = WITNESS - first;
    CHECK(write_one(s, false) >= 3000);
    CHECK(write_one(s, false) < 100);
    CHECK_EQ(view_of(first).durability, DURABILITY_FALLEN);
    starved = 0;
    run(15000);
    CHECK_EQ(view_of(first).durability, DURABILITY_CROSS_SITE);
    end_with_witness();
}

static void a_site_is_lost_while_the_other_one_is_away(void)
{
    uint32_t lost = begin_with_witness(), survivor = WITNESS - lost;
    stop(survivor);
    write_until_the_log_was_cut(600);
    uint64_t sum = nodes[lost].toy.sum, index = view_of(lost).applied_index;
    CHECK(view_of(lost).first_index > 100); /* the log of a data replica no longer has them */
    stop(lost);
    start(survivor);
    check_survivor_serves(survivor, sum, index);
    end_with_witness();
}

static void a_site_is_lost_while_the_other_one_gets_no_entries(void)
{
    uint32_t lost = begin_with_witness(), survivor = WITNESS - lost;
    starved = survivor;
    write_until_the_log_was_cut(600);
    uint64_t sum = nodes[lost].toy.sum, index = view_of(lost).applied_index;
    stop(lost);
    starved = 0;
    check_survivor_serves(survivor, sum, index);
    end_with_witness();
}

static void a_site_is_lost_while_the_other_one_installs_its_snapshot(void)
{
    uint32_t lost = begin_with_witness(), survivor = WITNESS - lost;
    stop(survivor);
    write_until_the_log_was_cut(600);
    snapshots_hang = true;
    start(survivor);
    run(2000);
    CHECK_EQ(view_of(survivor).state, SHARD_INSTALLING);
    write_some(20);
    uint64_t sum = nodes[lost].toy.sum, index = view_of(lost).applied_index;
    stop(lost);
    check_survivor_serves(survivor, sum, index);
    end_with_witness();
}

/* Its last checkpoint and its log are all that is left: the witness counts on them, and cuts. */
static void a_site_is_lost_after_the_state_of_the_other_one(void)
{
    uint32_t lost = begin_with_witness(), survivor = WITNESS - lost;
    snapshots_hang = true;
    shard_lose_environment(host_find_shard(nodes[survivor].host, SHARD), STATUS_IO);
    write_until_the_log_was_cut(200);
    uint64_t sum = nodes[lost].toy.sum, index = view_of(lost).applied_index;
    stop(lost);
    stop(survivor);
    start(survivor);
    check_survivor_serves(survivor, sum, index);
    end_with_witness();
}

static void a_witness_that_starts_again_still_has_it(void)
{
    uint32_t lost = begin_with_witness(), survivor = WITNESS - lost;
    stop(survivor);
    write_until_the_log_was_cut(300);
    stop(WITNESS);
    start(WITNESS);
    run(4000); /* it awaits the marks of the survivor first */
    write_until_the_log_was_cut(300);
    uint64_t sum = nodes[lost].toy.sum, index = view_of(lost).applied_index;
    stop(lost);
    start(survivor);
    check_survivor_serves(survivor, sum, index);
    end_with_witness();
}

/* Nothing else is written: without a new entry there would be no checkpoint, and the common log
 * would keep all. */
static void a_witness_lets_go_when_the_other_site_is_level(void)
{
    uint32_t l = begin_with_witness(), away = WITNESS - l;
    stop(away);
    write_until_the_log_was_cut(600);
    CHECK(view_of(WITNESS).first_index < 100);
    start(away);
    run(5000);
    CHECK_EQ(view_of(away).applied_index, view_of(leader()).applied_index);
    CHECK(view_of(WITNESS).first_index + 5 > view_of(WITNESS).last_index);
    end_with_witness();
}

static void a_witness_at_its_limit_cuts_and_goes_on(void)
{
    witness_bytes = 512 * 1024;
    uint32_t l = begin_with_witness();
    stop(WITNESS - l);
    write_until_the_log_was_cut(600);
    CHECK(view_of(WITNESS).first_index > 100);
    write_some(5);
    end_with_witness();
    witness_bytes = 64 * 1024 * 1024;
}

/* One write to the leader: what became of it. */
static enum status try_write(void)
{
    uint8_t command[200] = {1};
    struct shard_submit r = {
        .command = {command, sizeof(command)}, .deadline_ms = UINT64_MAX, .done = on_submit};
    answered = 0;
    shard_submit(host_find_shard(nodes[wait_leader()].host, SHARD), &r);
    while (answered == 0) {
        step();
    }
    return r.status;
}

static void write_until_refused(void)
{
    enum status status = OK;
    for (int i = 0; i < 5000 && status == OK; i++) {
        status = try_write();
    }
    CHECK_STR_EQ(status_name(status), "UNPROTECTED");
}

static void a_witness_at_its_limit_cuts_nothing_if_writes_are_to_be_refused_instead(void)
{
    witness_bytes = 512 * 1024;
    protects = true;
    uint32_t lost = begin_with_witness(), survivor = WITNESS - lost;
    starved = survivor;
    write_until_refused();
    CHECK(view_of(lost).protects);
    run(3000);
    CHECK_STR_EQ(status_name(try_write()), "UNPROTECTED");
    CHECK(view_of(WITNESS).first_index < 100);
    starved = 0; /* the site is reached again: nothing else is needed */
    uint64_t last = view_of(lost).last_index;
    for (int i = 0; i < 60000 && view_of(survivor).applied_index < last; i++) {
        step();
    }
    run(100);
    write_some(20);
    starved = survivor;
    write_until_refused();
    uint64_t sum = nodes[lost].toy.sum, index = view_of(lost).applied_index;
    stop(lost); /* or it is not, and the other one burns */
    starved = 0;
    check_survivor_leads(survivor, sum, index);
    CHECK_STR_EQ(status_name(try_write()), "UNPROTECTED"); /* now that one lacks everything */
    struct host_tuning t = {.checkpoint_bytes = 1024 * 1024, .checkpoint_ms = 300};
    host_tune(nodes[survivor].host, &t);
    host_tune(nodes[WITNESS].host, &t);
    write_some(5);
    end_with_witness();
    protects = false;
    witness_bytes = 64 * 1024 * 1024;
}

CHECK_MAIN
{
    RUN(an_answer_waits_for_the_second_site_and_says_what_it_got);
    RUN(a_site_is_lost_while_the_other_one_is_away);
    RUN(a_site_is_lost_while_the_other_one_gets_no_entries);
    RUN(a_site_is_lost_while_the_other_one_installs_its_snapshot);
    RUN(a_site_is_lost_after_the_state_of_the_other_one);
    RUN(a_witness_that_starts_again_still_has_it);
    RUN(a_witness_lets_go_when_the_other_site_is_level);
    RUN(a_witness_at_its_limit_cuts_and_goes_on);
    RUN(a_witness_at_its_limit_cuts_nothing_if_writes_are_to_be_refused_instead);
}
