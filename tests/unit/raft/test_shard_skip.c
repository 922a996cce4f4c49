/* An operator skips an entry that no replica can apply (raft/skip.h): the shard goes on, and all
 * replicas end equal, whatever each of them had applied, and whenever one of them was away. */
#include "tests/unit/raft/host_world.h"

static struct shard *shard_of(uint32_t node)
{
    return host_find_shard(nodes[node].host, SHARD);
}

static void submit_one(uint32_t node)
{
    static uint8_t c = 1;
    static struct shard_submit r;
    r = (struct shard_submit){.command = {&c, 1}, .deadline_ms = UINT64_MAX, .done = on_submit};
    answered = 0;
    shard_submit(shard_of(node), &r);
    for (int i = 0; i < 3000 && answered == 0; i++) {
        step();
    }
    CHECK_EQ(answered, 1);
    CHECK_EQ(r.outcome, SUBMIT_UNKNOWN);
}

/* No node can apply the next entry. Returns its index. */
static uint64_t poison(void)
{
    begin();
    write_some(20);
    uint32_t l = wait_leader();
    run(400);
    uint64_t index = shard_of(l)->applier.applied + 1;
    for (uint32_t i = 1; i <= NODES; i++) {
        nodes[i].toy.poison[0] = index;
    }
    return index;
}

static bool all_are(enum shard_state state)
{
    for (uint32_t i = 1; i <= NODES; i++) {
        if (nodes[i].up && shard_of(i)->state != state) {
            return false;
        }
    }
    return true;
}

static void wait_all(enum shard_state state)
{
    for (int i = 0; i < 60000 && !all_are(state); i++) {
        step();
    }
    CHECK(all_are(state));
}

/* By whoever leads; an operator asks again as well. */
static void skip(uint64_t index)
{
    enum status s = STATUS_BUSY;
    for (int i = 0; i < 10000 && s != OK; i++) {
        uint32_t l = wait_leader();
        s = shard_skip(shard_of(l), index, shard_barred_term(shard_of(l)));
        step();
    }
    CHECK_EQ(s, OK);
}

static bool all_level(void)
{
    for (uint32_t i = 2; i <= NODES; i++) {
        if (nodes[i].toy.position.index != nodes[1].toy.position.index) {
            return false;
        }
    }
    return true;
}

static void check_goes_on(void)
{
    wait_all(SHARD_RUNNING);
    write_some(5);
    for (int i = 0; i < 5000 && !all_level(); i++) { /* a quiet leader may add a barrier */
        step();
    }
    CHECK(all_level());
    CHECK_EQ(nodes[2].toy.sum, nodes[1].toy.sum);
    CHECK_EQ(nodes[3].toy.sum, nodes[1].toy.sum);
    CHECK_EQ(nodes[1].toy.skipped[0], nodes[2].toy.skipped[0]);
    end();
}

static void an_entry_that_nobody_can_apply_is_skipped(void)
{
    uint64_t index = poison();
    submit_one(leader());
    wait_all(SHARD_STOPPED);
    skip(index);
    run(500);
    CHECK(all_are(SHARD_RUNNING));
    for (uint32_t i = 1; i <= NODES; i++) {
        CHECK_EQ(shard_of(i)->installs_total, 0);
        CHECK_EQ(nodes[i].toy.skipped[0], index);
    }
    check_goes_on();
}

static void only_the_entry_that_stopped_the_leader_can_be_skipped(void)
{
    uint64_t index = poison();
    struct shard *s = shard_of(leader());
    CHECK_EQ(shard_skip(s, index - 1, engine_term(s->engine)), STATUS_CONFLICT);
    CHECK_EQ(shard_skip(s, 0, 0), STATUS_CONFLICT);
    submit_one(leader());
    wait_all(SHARD_STOPPED);
    uint32_t l = wait_leader();
    s = shard_of(l);
    uint64_t last = engine_last_index(s->engine);
    CHECK_EQ(shard_skip(s, index, shard_barred_term(s) + 1), STATUS_CONFLICT);
    CHECK_EQ(shard_skip(s, index + 1, shard_barred_term(s)), STATUS_CONFLICT);
    CHECK_EQ(shard_skip(shard_of(l % NODES + 1), index, shard_barred_term(s)), STATUS_NOT_LEADER);
    CHECK_EQ(engine_last_index(s->engine), last);
    skip(index);
    check_goes_on();
}

/* Both times before anything was made durable beyond them. */
static void two_entries_in_a_row_are_skipped(void)
{
    uint64_t index = poison();
    for (uint32_t i = 1; i <= NODES; i++) {
        nodes[i].toy.poison[1] = index + 1;
        nodes[i].toy.begin_status = STATUS_NO_SPACE;
    }
    struct shard *s = shard_of(leader());
    uint8_t c = 1;
    struct shard_submit r[2];
    answered = 0;
    for (unsigned i = 0; i < 2; i++) {
        r[i] =
            (struct shard_submit){.command = {&c, 1}, .deadline_ms = UINT64_MAX, .done = on_submit};
        shard_submit(s, &r[i]);
        host_turn(nodes[leader()].host);
    }
    run(5000);
    CHECK_EQ(answered, 2);
    wait_all(SHARD_STOPPED);
    skip(index);
    for (int i = 0; i < 60000 && shard_of(wait_leader())->barred_index != index + 1; i++) {
        step();
    }
    wait_all(SHARD_STOPPED);
    CHECK_EQ(shard_of(1)->applier.applied, index);
    skip(index + 1);
    wait_all(SHARD_RUNNING);
    for (uint32_t i = 1; i <= NODES; i++) {
        nodes[i].toy.begin_status = OK;
    }
    check_goes_on();
}

/* The skip may be lost with the leader, and is asked for again. */
static void the_leader_ends_as_soon_as_it_has_the_skip(void)
{
    uint64_t index = poison();
    submit_one(leader());
    wait_all(SHARD_STOPPED);
    skip(index);
    uint32_t l = leader();
    stop(l);
    run(3000);
    if (!all_are(SHARD_RUNNING)) {
        skip(index);
    }
    start(l);
    check_goes_on();
}

/* Each starts from a checkpoint before the entry, and fails at it again. */
static void all_nodes_end_between_the_entry_and_the_next_checkpoint(void)
{
    uint64_t index = poison();
    submit_one(leader());
    wait_all(SHARD_STOPPED);
    for (uint32_t i = 1; i <= NODES; i++) {
        nodes[i].toy.begin_status = STATUS_NO_SPACE;
    }
    skip(index);
    wait_all(SHARD_RUNNING);
    for (uint32_t i = 1; i <= NODES; i++) {
        CHECK(nodes[i].toy.durable.index < index);
        stop(i);
    }
    for (uint32_t i = 1; i <= NODES; i++) {
        nodes[i].toy.begin_status = OK;
        start(i);
    }
    check_goes_on();
}

/* Whether it could apply the entry or not: it has the skip before it comes to the entry. */
static void a_replica_that_was_away_skips_it_too(bool able)
{
    uint64_t index = poison();
    uint32_t away = leader() % NODES + 1;
    stop(away);
    nodes[away].toy.poison[0] = able ? 0 : index;
    submit_one(leader());
    wait_all(SHARD_STOPPED);
    skip(index);
    wait_all(SHARD_RUNNING);
    write_some(10);
    start(away);
    wait_all(SHARD_RUNNING);
    run(2000);
    CHECK_EQ(shard_of(away)->installs_total, 0);
    CHECK_EQ(nodes[away].toy.skipped[0], index);
    check_goes_on();
}

static void a_replica_that_was_away_and_fails_at_it(void)
{
    a_replica_that_was_away_skips_it_too(false);
}

static void a_replica_that_was_away_and_could_apply_it(void)
{
    a_replica_that_was_away_skips_it_too(true);
}

/* Entry 5 is skipped by 7, entry 8 by 9; then 7 itself by 10. */
static void a_skip_that_is_skipped_does_not_count(void)
{
    struct skips k = {.n = 2, .of = {{5, 1, 7}, {8, 1, 9}}};
    CHECK(skips_find(&k, 5, 1) != NULL);
    CHECK(skips_find(&k, 5, 2) == NULL);
    k.of[k.n++] = (struct skip){7, 1, 10};
    CHECK(skips_find(&k, 5, 1) == NULL);
    CHECK(skips_find(&k, 7, 1) != NULL);
    CHECK(skips_find(&k, 8, 1) != NULL);
}

/* One replica applies the entry and is cut off at once; the others stop, and skip it. durable: it
 * has a checkpoint with the entry. */
static void one_applied_it(bool durable)
{
    uint64_t index = poison();
    uint32_t able = leader() % NODES + 1;
    nodes[able].toy.poison[0] = 0;
    snapshots_hang = true; /* or the others go on from its snapshot */
    nodes[able].toy.begin_status = durable ? OK : STATUS_NO_SPACE;
    submit_one(leader());
    for (int i = 0; i < 3000 && (nodes[able].toy.position.index < index ||
                                 (durable && nodes[able].toy.durable.index < index));
         i++) {
        step();
    }
    CHECK(nodes[able].toy.position.index >= index);
    CHECK_EQ(nodes[able].toy.durable.index >= index, durable);
    nodes[able].up = false; /* as a suspended machine */
    run(100);
    snapshots_hang = false;
    wait_all(SHARD_STOPPED);
    skip(index);
    wait_all(SHARD_RUNNING);
    nodes[able].up = true;
    for (int i = 0; i < 60000 && nodes[able].toy.skipped[0] != index; i++) {
        step();
    }
    CHECK_EQ(nodes[able].toy.skipped[0], index);
    wait_all(SHARD_RUNNING);
    CHECK_EQ(shard_of(able)->installs_total, durable ? 1 : 0);
    nodes[able].toy.begin_status = OK;
    check_goes_on();
}

static void a_replica_that_applied_it_takes_a_snapshot(void)
{
    one_applied_it(true);
}

static void a_replica_that_applied_it_after_its_checkpoint_goes_back_to_that(void)
{
    one_applied_it(false);
}

CHECK_MAIN
{
    RUN(a_skip_that_is_skipped_does_not_count);
    RUN(an_entry_that_nobody_can_apply_is_skipped);
    RUN(only_the_entry_that_stopped_the_leader_can_be_skipped);
    RUN(two_entries_in_a_row_are_skipped);
    RUN(the_leader_ends_as_soon_as_it_has_the_skip);
    RUN(all_nodes_end_between_the_entry_and_the_next_checkpoint);
    RUN(a_replica_that_was_away_and_fails_at_it);
    RUN(a_replica_that_was_away_and_could_apply_it);
    RUN(a_replica_that_applied_it_takes_a_snapshot);
    RUN(a_replica_that_applied_it_after_its_checkpoint_goes_back_to_that);
}
