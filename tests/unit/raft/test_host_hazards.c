/* Tests hazards of checkpoints, snapshots and restarts of one shard, with the toy state machine of
 * host_world.h. The comment at each rule in raft/shard*.c says what the rule prevents.
 * tests/system/cluster/test_hazards.py takes the rules out one by one. */
#include "proto/peer.pb-c.h"
#include "tests/unit/raft/host_world.h"

static struct shard *shard_of(uint32_t node)
{
    return host_find_shard(nodes[node].host, SHARD);
}

/* The snapshot of the log is the durable checkpoint, at every moment and after a start. The log
 * drops only entries that the snapshot covers. */
static void K1_a_snapshot_is_the_durable_checkpoint(void)
{
    begin();
    for (int round = 0; round < 5; round++) {
        write_some(400);
        run(400);
        for (uint32_t i = 1; i <= NODES; i++) {
            const struct log_state *st = log_state_find(host_log(nodes[i].host), SHARD);
            CHECK(st->snapshot_index > 0 && st->snapshot_index <= nodes[i].toy.durable.index);
            CHECK(log_first_index(host_log(nodes[i].host), SHARD) <= st->snapshot_index + 1);
        }
        uint32_t again = (uint32_t)round % NODES + 1;
        stop(again);
        start(again);
        run(50);
        CHECK_EQ(shard_of(again)->state, SHARD_RUNNING);
    }
    CHECK(log_first_index(host_log(nodes[1].host), SHARD) > 1);
    check_equal();
    end();
}

/* Nothing is cut for a checkpoint that never became durable. */
static void K1_a_checkpoint_that_is_not_durable_is_no_snapshot(void)
{
    begin();
    uint32_t victim = wait_leader() % NODES + 1;
    run(400);
    uint64_t durable = nodes[victim].toy.durable.index;
    nodes[victim].toy.finish_status = STATUS_NO_SPACE;
    write_some(100);
    run(1500);
    CHECK_EQ(nodes[victim].toy.durable.index, durable);
    CHECK_EQ(log_state_find(host_log(nodes[victim].host), SHARD)->snapshot_index, durable);
    CHECK(log_first_index(host_log(nodes[victim].host), SHARD) <= durable + 1);
    CHECK_EQ(shard_of(victim)->state, SHARD_RUNNING);
    nodes[victim].toy.finish_status = OK;
    stop(victim);
    start(victim);
    run(1500);
    CHECK(log_state_find(host_log(nodes[victim].host), SHARD)->snapshot_index >= 100);
    check_equal();
    end();
}

static void K2_a_snapshot_goes_on_where_its_connection_broke(void)
{
    begin();
    uint32_t behind = wait_leader() % NODES + 1;
    stop(behind);
    write_some(800);
    run(1000);
    write_some(800);
    run(1000);
    for (uint32_t i = 1; i <= NODES; i++) {
        memset(nodes[i].toy.reads, 0, sizeof(nodes[i].toy.reads));
    }
    cut_snapshots_after = 1; /* the second of two pieces */
    start(behind);
    run(4000);
    CHECK(cut_snapshots_after < 0); /* it was reached */
    uint64_t first = 0, second = 0;
    for (uint32_t i = 1; i <= NODES; i++) {
        first += nodes[i].toy.reads[0];
        second += nodes[i].toy.reads[1];
    }
    CHECK_EQ(first, 1); /* never sent again */
    CHECK_EQ(second, 2);
    write_some(5);
    check_equal();
    cut_snapshots_after = -1;
    end();
}

static enum status ask_for_a_snapshot(uint32_t node, uint64_t max_index,
                                      struct snapshot_source **out_c)
{
    struct shard *s = shard_of(node);
    Mq__SnapshotRequest m = MQ__SNAPSHOT_REQUEST__INIT;
    m.shard = SHARD;
    m.max_index = max_index;
    m.epoch_number = s->o.epoch.number;
    m.epoch_id = s->o.epoch.id;
    m.cluster_id = (ProtobufCBinaryData){16, s->host->o.cluster.bytes};
    uint8_t header[256];
    struct bytes packed = {header, mq__snapshot_request__pack(&m, header)};
    struct block *request;
    CHECK_EQ(frame_block_new(FRAME_SNAPSHOT_REQUEST, packed, (struct bytes){NULL, 0}, &request),
             OK);
    struct frame f = frame_of(request);
    enum status status = snapshot_source_new(s->host, 1, &f, out_c);
    block_unref(request);
    return status;
}

/* While the lane is stuck, each attempt of a receiver that does not wait would leave work in the
 * lane, without limit. */
static void K2_a_receiver_that_comes_back_quickly_leaves_little_behind(void)
{
    begin();
    write_some(20);
    run(1000);
    uint32_t source = wait_leader();
    nodes[source].hung = ~0u;
    struct snapshot_source *c = NULL;
    uint32_t taken = 0;
    enum status status = OK;
    for (int i = 0; i < 100; i++) {
        status = ask_for_a_snapshot(source, UINT64_MAX, &c);
        if (status == OK) {
            taken++;
            snapshot_source_free(c);
        }
    }
    CHECK_EQ(status, STATUS_BUSY);
    CHECK_EQ(taken, 8);
    nodes[source].hung = 0;
    run(100);
    CHECK_EQ(shard_of(source)->host->snapshots_abandoned, 0);
    CHECK(list_empty(
        &shard_of(source)
             ->host->snapshot_sources)); /* no head was sent, so nobody can go on with these pins */
    CHECK_EQ(ask_for_a_snapshot(source, UINT64_MAX, &c), OK);
    run(100);
    snapshot_source_free(c);
    CHECK(!list_empty(&shard_of(source)->host->snapshot_sources)); /* with this one they can */
    write_some(5);
    check_equal();
    end();
}

/* The receiver would refuse it, and ask again twice a second. Each try would leave a pin. */
static void K4_a_snapshot_beyond_the_log_of_the_receiver_is_not_served(void)
{
    begin();
    write_some(20);
    run(1000);
    uint32_t source = wait_leader();
    CHECK_OK(
        ask_for_a_snapshot(source, nodes[source].toy.durable.index - 1, &nodes[source].source));
    run(100);
    CHECK(nodes[source].source == NULL);
    CHECK(list_empty(&shard_of(source)->host->snapshot_sources));
    end();
}

/* A repair keeps the log, so its snapshot must lie within the log as it is when the snapshot has
 * come. */
static void K4_a_repair_outside_the_log_is_not_taken(void)
{
    begin();
    write_some(50);
    run(400);
    uint32_t victim = wait_leader() % NODES + 1;
    struct shard *s = shard_of(victim);
    struct uuid before = s->log_state.environment;
    struct uuid other = {{99}};
    struct sm_descriptor d = {
        .environment = other, .index = s->stored + 5, .term = s->log_state.term};
    shard_lose_environment(s, STATUS_IO);
    shard_install_cancel(s);
    shard_install_fetched(s, OK, &other, &d);
    CHECK_EQ(s->state, SHARD_LOST);
    CHECK(uuid_equal(&s->log_state.environment, &before));
    d.index = s->stored; /* in range, of another history */
    d.term = s->log_state.term + 7;
    shard_install_fetched(s, OK, &other, &d);
    CHECK_EQ(s->state, SHARD_LOST);
    CHECK(uuid_equal(&s->log_state.environment, &before));
    run(3000); /* and a fitting one repairs it */
    CHECK_EQ(s->state, SHARD_RUNNING);
    write_some(5);
    check_equal();
    end();
}

/* Its entries hold back the log of all shards of the node, and no snapshot comes. */
static uint32_t lose_a_state_for_good(void)
{
    begin();
    write_some(20);
    run(1000);
    uint32_t victim = wait_leader() % NODES + 1;
    snapshots_hang = true;
    shard_lose_environment(shard_of(victim), STATUS_IO);
    return victim;
}

static uint64_t held(uint32_t node)
{
    struct log *l = host_log(nodes[node].host);
    return log_held_bytes(l, SHARD, 0, log_last_index(l, SHARD));
}

static void a_replica_without_its_state_gives_up_its_log_and_votes_on(void)
{
    uint32_t victim = lose_a_state_for_good();
    write_some(600);
    CHECK(held(victim) < 3 * 256 * 1024);
    CHECK_EQ(shard_of(victim)->state, SHARD_LOST);
    stop(victim); /* its log begins above its db: that is no damage */
    start(victim);
    run(500);
    CHECK_EQ(shard_of(victim)->state, SHARD_LOST);
    uint32_t third = 6 - victim - wait_leader();
    stop(third);
    write_some(20); /* its vote and its log count */
    start(third);
    snapshots_hang = false;
    for (int i = 0; i < 60000 && shard_of(victim)->state != SHARD_RUNNING; i++) {
        step();
    }
    CHECK_EQ(shard_of(victim)->state, SHARD_RUNNING);
    check_equal();
    end();
}

static void a_replica_without_its_state_keeps_what_another_one_lacks(void)
{
    uint32_t victim = lose_a_state_for_good(), l = leader(), away = 6 - victim - l;
    stop(away);
    write_some(600);
    uint64_t sum = nodes[l].toy.sum;
    CHECK(held(victim) > 3 * 256 * 1024);
    stop(l); /* for ever: the only state that had all of it */
    snapshots_hang = false;
    start(away);
    for (int i = 0; i < 60000 && (leader() != away || nodes[away].toy.sum != sum); i++) {
        step();
    }
    CHECK_EQ(nodes[away].toy.sum, sum);
    write_some(5);
    end();
}

/* The safe level rises with each entry that a slow voter gets. Each record goes to the disk, and
 * may end a snapshot that has just begun. */
static void a_replica_without_its_state_gives_up_whole_segments(void)
{
    struct shard *s = shard_of(lose_a_state_for_good());
    starved = 6 - (uint32_t)(s->self + 1) - leader();
    write_some(600);
    uint64_t before = s->checkpoints_total;
    for (s->keep.safe = 50; s->keep.safe < 600; s->keep.safe++) {
        shard_checkpoint_lost(s);
    }
    CHECK(s->checkpoints_total > before);
    CHECK(s->checkpoints_total - before < 20);
    starved = 0;
    snapshots_hang = false;
    end();
}

/* START treats all entries as durable. If the engine acknowledged an entry that is not durable, a
 * power cut could lose an acknowledged entry. */
static void an_engine_starts_again_only_when_its_whole_log_is_durable(void)
{
    begin();
    write_some(20);
    uint32_t victim = wait_leader() % NODES + 1;
    run(50);
    struct shard *s = shard_of(victim);
    nodes[victim].hung = ~0u; /* no job of it runs: its disk hangs */
    write_some(3);
    CHECK(s->stored < log_last_index(host_log(nodes[victim].host), SHARD));
    shard_set_state(s, SHARD_RESTARTING, "%s", "test");
    s->reopen = s->reopen_same = true;
    s->dirty = true;
    shard_turn(s);
    CHECK(s->reopen); /* it waits for the disk */
    CHECK_EQ(s->state, SHARD_RESTARTING);
    nodes[victim].hung = 0;
    run(50);
    CHECK_EQ(s->state, SHARD_RUNNING);
    write_some(5);
    check_equal();
    end();
}

static void a_full_disk_stops_nothing_for_good_and_does_not_spin(void)
{
    begin();
    write_some(20);
    uint32_t victim = wait_leader() % NODES + 1;
    struct toy *t = &nodes[victim].toy;
    run(400);
    t->begin_status = STATUS_NO_SPACE;
    t->begins = 0;
    write_some(50);
    run(5000);
    CHECK(t->begins >= 2 && t->begins <= 12);
    CHECK_EQ(shard_of(victim)->state, SHARD_RUNNING);
    t->begin_status = OK;
    t->apply_status = STATUS_NO_SPACE;
    write_some(50);
    struct shard_read r = {.deadline_ms = now_ms + 500, .done = on_read};
    answered = 0;
    shard_read_local(shard_of(victim), &r, 0);
    run(100);
    CHECK_EQ(answered, 1); /* local reads go on */
    CHECK_EQ(r.status, OK);
    t->apply_status = OK;
    run(1500);
    check_equal();
    end();
}

static void a_state_lost_during_an_install_does_not_end_the_install(void)
{
    begin();
    write_some(20);
    struct shard *s = shard_of(wait_leader() % NODES + 1);
    shard_set_state(s, SHARD_INSTALLING, "%s", "test");
    s->install_retry_ms = UINT64_MAX;
    shard_lose_environment(s, STATUS_IO);
    CHECK_EQ(s->state, SHARD_INSTALLING);
    CHECK(s->lost);
    end();
}

static void what_was_read_back_for_another_state_is_never_applied(void)
{
    begin();
    write_some(5);
    struct shard *s = shard_of(wait_leader() % NODES + 1);
    uint8_t digest_then[16] = {0};
    uint64_t applied = s->applier.applied;
    s->applier.entries[0] = (struct sm_entry){.index = applied + 900, .term = 1};
    s->applier.n = 1;
    shard_apply_reset(s, applied, digest_then);
    CHECK_EQ(s->applier.n, 0);
    end();
}

/* ---- rot in the log of a node that runs ---- */

static void write_text(unsigned number)
{
    uint8_t command[200] = {0};
    struct shard_submit r = {
        .command = {command, sizeof(command)}, .deadline_ms = UINT64_MAX, .done = on_submit};
    snprintf((char *)command, sizeof(command), "ROT-%06u-ROT", number);
    answered = 0;
    shard_submit(host_find_shard(nodes[wait_leader()].host, SHARD), &r);
    for (int k = 0; k < 3000 && answered == 0; k++) {
        step();
    }
    CHECK_EQ(r.outcome, SUBMIT_APPLIED);
}

/* Turns a bit of that entry wherever it stands in the node's log. */
static int damage_text(uint32_t node, unsigned number)
{
    static char data[256 * 1024];
    char path[400], text[20];
    int found = 0;
    size_t length = (size_t)snprintf(text, sizeof(text), "ROT-%06u-ROT", number);
    for (int id = 1; id < 9; id++) {
        snprintf(path, sizeof(path), "%s/%08d.log", nodes[node].directory, id);
        FILE *f = fopen(path, "r+");
        if (f == NULL) {
            continue;
        }
        size_t size = fread(data, 1, sizeof(data), f);
        char *at = memmem(data, size, text, length);
        if (at != NULL) {
            CHECK_EQ(fseek(f, at - data, SEEK_SET), 0);
            CHECK(fputc('r', f) != EOF);
            found++;
        }
        fclose(f);
    }
    return found;
}

static void a_follower_gets_past_what_its_leader_can_not_read_back(void)
{
    struct random rng;
    random_init_seed(&rng, check_seed());
    kept_bytes = 1024 * 1024; /* all of it is kept for the one that is away */
    for (int round = 0; round < 5; round++) {
        begin();
        write_some(5);
        run(1000);
        uint32_t behind = wait_leader() % NODES + 1;
        stop(behind);
        for (unsigned i = 0; i < 30; i++) {
            write_text(i);
        }
        run(2000);
        for (uint32_t i = 1; i <= NODES; i++) { /* nothing is cached afterwards */
            if (i != behind) {
                stop(i);
                start(i);
            }
        }
        uint32_t l = wait_leader();
        run(1000);
        CHECK(damage_text(l, (unsigned)random_below(&rng, 30)) > 0);
        start(behind);
        run(5000);
        CHECK_EQ(leader(), l);
        struct shard *s = host_find_shard(nodes[behind].host, SHARD);
        CHECK_EQ(s->state, SHARD_RUNNING);
        CHECK_EQ(s->installs_total, 1);
        CHECK(host_find_shard(nodes[l].host, SHARD)->rotten_index > 0); /* which is told */
        write_some(3);
        check_equal();
        end();
    }
    kept_bytes = 64 * 1024;
}

CHECK_MAIN
{
    RUN(K1_a_snapshot_is_the_durable_checkpoint);
    RUN(K1_a_checkpoint_that_is_not_durable_is_no_snapshot);
    RUN(K2_a_receiver_that_comes_back_quickly_leaves_little_behind);
    RUN(K2_a_snapshot_goes_on_where_its_connection_broke);
    RUN(K4_a_snapshot_beyond_the_log_of_the_receiver_is_not_served);
    RUN(K4_a_repair_outside_the_log_is_not_taken);
    RUN(a_replica_without_its_state_gives_up_its_log_and_votes_on);
    RUN(a_replica_without_its_state_keeps_what_another_one_lacks);
    RUN(a_replica_without_its_state_gives_up_whole_segments);
    RUN(an_engine_starts_again_only_when_its_whole_log_is_durable);
    RUN(a_full_disk_stops_nothing_for_good_and_does_not_spin);
    RUN(a_state_lost_during_an_install_does_not_end_the_install);
    RUN(what_was_read_back_for_another_state_is_never_applied);
    RUN(a_follower_gets_past_what_its_leader_can_not_read_back);
}
