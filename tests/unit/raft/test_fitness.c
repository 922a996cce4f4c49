/* A leader whose disk or thread stands still, or is full, hands over to a member that can do the
 * work; the clock is the test's. */
#include "raft/rules/fitness.h"

#include "raft/log_internal.h"
#include "tests/unit/raft/host_world.h"

#define ELECTION_MS 500

static struct shard *shard_on(uint32_t id)
{
    return host_find_shard(nodes[id].host, SHARD);
}

/* Milliseconds until a write is acknowledged; its client asks again wherever a leader is. */
static int written_in(int most)
{
    static uint8_t command[100] = {9};
    struct shard_submit r = {.outcome = SUBMIT_UNKNOWN};
    uint64_t began = now_ms;
    bool out = false;
    while (now_ms - began < (uint64_t)most) {
        uint32_t l = 0;
        for (uint32_t i = 1; i <= NODES; i++) { /* of two that lead the one of the newer term */
            bool leads = nodes[i].up && shard_is_leader(shard_on(i));
            l = leads && (l == 0 ||
                          engine_term(shard_on(i)->engine) > engine_term(shard_on(l)->engine))
                    ? i
                    : l;
        }
        if (!out && l != 0) {
            r = (struct shard_submit){.command = {command, sizeof(command)},
                                      .deadline_ms = now_ms + 100,
                                      .done = on_submit};
            answered = 0;
            out = true;
            shard_submit(shard_on(l), &r);
        }
        step();
        if (out && answered == 1) {
            out = false;
            if (r.outcome == SUBMIT_APPLIED && r.status == OK) {
                return (int)(now_ms - began);
            }
        }
    }
    while (out && answered == 0) {
        step();
    }
    return most;
}

static void a_leader_with_a_thread_that_stops_is_replaced(void)
{
    static const char *const names[LANE_COUNT] = {"log",  "apply",    "sync",
                                                  "read", "snapshot", "scrub"};
    for (unsigned lane = 0; lane < LANE_COUNT; lane++) {
        begin();
        write_some(5);
        run(1000);
        uint32_t old = wait_leader();
        nodes[old].hung = 1u << lane;
        int longest = 0;
        for (int i = 0; i < 40; i++) {
            int ms = written_in(3 * ELECTION_MS);
            longest = ms > longest ? ms : longest;
            run(20);
        }
        printf("%s: longest write %d ms\n", names[lane], longest);
        CHECK(longest < 3 * ELECTION_MS);
        nodes[old].hung = 0;
        run(3000);
        write_some(3);
        check_equal();
        end();
    }
}

static void a_leader_without_space_hands_over_and_gets_the_lead_back_later(void)
{
    preferred = 1;
    begin();
    write_some(5);
    run(5000);
    CHECK_EQ(leader(), 1);
    nodes[1].toy.commit_status = nodes[1].toy.begin_status = STATUS_NO_SPACE;
    CHECK(written_in(3 * ELECTION_MS) < 3 * ELECTION_MS); /* its commit finds no space */
    run(3 * ELECTION_MS);
    CHECK(leader() != 1);
    CHECK(written_in(ELECTION_MS) < ELECTION_MS);
    struct shard_view v;
    shard_get_view(shard_on(1), now_ms, &v);
    CHECK_STR_EQ(handover_text(v.handed_why), "its disk is full");
    run(20000);
    CHECK(leader() != 1); /* preferred, and still full */
    nodes[1].toy.commit_status = nodes[1].toy.begin_status = OK;
    run(FITNESS_QUIET_MS + 5000);
    CHECK_EQ(leader(), 1);
    write_some(3);
    check_equal();
    preferred = 0;
    end();
}

static void fill_disk(uint32_t id)
{
    nodes[id].host->log->options.reserve_bytes = UINT64_MAX / 2;
}

/* Does not wait: the write may never be committed. */
static void submit_on(uint32_t id, struct shard_submit *r)
{
    static uint8_t command[100] = {9};
    *r = (struct shard_submit){
        .command = {command, sizeof(command)}, .deadline_ms = now_ms + 20, .done = on_submit};
    shard_submit(shard_on(id), r);
}

static void check_reads(uint32_t id)
{
    struct shard_read r = {.deadline_ms = now_ms + ELECTION_MS, .done = on_read};
    answered = 0;
    shard_read(shard_on(id), &r);
    run(ELECTION_MS + 100);
    CHECK_EQ(answered, 1);
    CHECK_STR_EQ(status_name(r.status), "OK");
}

static void a_new_leader_reads_although_full_followers_lack_its_last_entries(void)
{
    static struct shard_submit writes[200]; /* more entries than one message takes */
    begin();
    write_some(5);
    uint32_t id = wait_leader(), full = id % NODES + 1;
    stop(full % NODES + 1);
    fill_disk(full);
    uint64_t last = engine_last_index(shard_on(full)->engine);
    for (size_t i = 0; i < sizeof(writes) / sizeof(writes[0]); i++) {
        submit_on(id, &writes[i]);
        step();
    }
    run(100);
    CHECK_EQ(engine_last_index(shard_on(full)->engine), last);
    stop(id);
    start(id);
    CHECK_EQ(wait_leader(), id);
    check_reads(id);
    end();
}

static void a_new_leader_reads_although_a_write_travels_with_its_barrier(void)
{
    struct shard_submit write;
    begin();
    write_some(5);
    uint32_t old = wait_leader(), id = old % NODES + 1;
    stop(id % NODES + 1);
    fill_disk(old);
    starved = old; /* the first message with the barrier gets lost */
    CHECK_EQ(shard_transfer(shard_on(old), id), OK);
    run(50);
    CHECK_EQ(leader(), id);
    submit_on(id, &write);
    run(50);
    starved = 0;
    check_reads(id);

    /* The follower accepts no later write. */
    uint64_t last = engine_last_index(shard_on(old)->engine);
    submit_on(id, &write);
    run(ELECTION_MS);
    CHECK_EQ(engine_last_index(shard_on(old)->engine), last);
    check_reads(id);
    end();
}

static void when_no_disk_answers_the_leader_stays(void)
{
    begin();
    write_some(5);
    uint32_t old = wait_leader();
    uint64_t term = engine_term(shard_on(old)->engine);
    uint8_t command[100] = {1};
    struct shard_submit r = {
        .command = {command, sizeof(command)}, .deadline_ms = now_ms + 60000, .done = on_submit};
    for (uint32_t i = 1; i <= NODES; i++) {
        nodes[i].hung = 1u << LANE_LOG;
    }
    answered = 0;
    shard_submit(shard_on(old), &r);
    run(10000);
    CHECK_EQ(answered, 0);
    for (uint32_t i = 1; i <= NODES; i++) {
        nodes[i].hung = 0;
    }
    run(50);
    CHECK_EQ(answered, 1);
    CHECK_EQ(r.outcome, SUBMIT_APPLIED);
    CHECK_EQ(leader(), old);
    CHECK_EQ(engine_term(shard_on(old)->engine), term);
    check_equal();
    end();
}

/* The leader of the moment would be disturbed by votes that become durable much later. */
static void a_follower_whose_disk_hangs_asks_for_no_votes(void)
{
    begin();
    write_some(5);
    uint32_t old = wait_leader(), hung = old % NODES + 1;
    nodes[hung].hung = 1u << LANE_LOG;
    CHECK(written_in(ELECTION_MS) < ELECTION_MS);
    run(1000);
    uint64_t term = engine_term(shard_on(hung)->engine);
    stop(old); /* two are left, and one of them can't write */
    run(5000);
    CHECK_EQ(engine_term(shard_on(hung)->engine), term);
    start(old);
    CHECK(written_in(4 * ELECTION_MS) < 4 * ELECTION_MS);
    uint32_t now = wait_leader();
    term = engine_term(shard_on(now)->engine);
    nodes[hung].hung = 0;
    run(3000);
    CHECK_EQ(engine_term(shard_on(now)->engine), term);
    check_equal();
    end();
}

/* ---- the rule ---- */

static struct fitness f;

static void look(uint64_t from_ms, uint64_t to_ms, uint64_t log_ms)
{
    for (uint64_t at = from_ms; at <= to_ms; at += 50) {
        fitness_look(&f, &(struct fitness_view){.log_ms = log_ms, .election_timeout_ms = 500}, at);
    }
}

static void the_quiet_time_after_a_hindrance_doubles(void)
{
    uint64_t now = 1000, quiet = FITNESS_QUIET_MS;
    f = (struct fitness){0};
    look(now, now + 1000, 499);
    CHECK_EQ(fitness_grade(&f, now + 1000), FITNESS_GOOD);
    for (int i = 0; i < 12; i++) {
        look(now + 1050, now + 2000, 500);
        CHECK_EQ(fitness_grade(&f, now + 2000), FITNESS_HINDERED);
        look(now + 2050, now + 2050, 0);
        now += 2050;
        CHECK_EQ(fitness_grade(&f, now + quiet - 1), FITNESS_QUIET);
        CHECK_EQ(fitness_grade(&f, now + quiet), FITNESS_GOOD);
        quiet = quiet * 2 < FITNESS_QUIET_MS_MAX ? quiet * 2 : FITNESS_QUIET_MS_MAX;
    }
    now += FITNESS_FORGET_MS;
    look(now, now + 1000, 500);
    look(now + 1050, now + 1050, 0);
    CHECK_EQ(fitness_grade(&f, now + 1050 + FITNESS_QUIET_MS), FITNESS_GOOD);
}

static void a_process_that_stood_still_does_not_blame_its_disk(void)
{
    f = (struct fitness){0};
    look(1000, 2000, 0);
    look(9000, 9000, 7000); /* continued: the sync is done, and nobody has told the loop yet */
    look(9050, 9100, 0);
    CHECK_EQ(fitness_grade(&f, 9100), FITNESS_GOOD);
}

CHECK_MAIN
{
    RUN(a_leader_with_a_thread_that_stops_is_replaced);
    RUN(a_leader_without_space_hands_over_and_gets_the_lead_back_later);
    RUN(a_new_leader_reads_although_full_followers_lack_its_last_entries);
    RUN(a_new_leader_reads_although_a_write_travels_with_its_barrier);
    RUN(when_no_disk_answers_the_leader_stays);
    RUN(a_follower_whose_disk_hangs_asks_for_no_votes);
    RUN(the_quiet_time_after_a_hindrance_doubles);
    RUN(a_process_that_stood_still_does_not_blame_its_disk);
}
