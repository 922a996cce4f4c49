/* A replica whose release does not understand what the log holds (proto/level.h): it votes, keeps
 * its
 * db as it is, and goes on after the upgrade. With the toy state machine of host_world.h. */
#include "tests/unit/raft/host_world.h"

static struct shard *shard_of(uint32_t node)
{
    return host_find_shard(nodes[node].host, SHARD);
}

static void check_kept(uint32_t node, const struct uuid *environment)
{
    CHECK_EQ(shard_of(node)->state, SHARD_OUTDATED);
    CHECK(uuid_equal(&nodes[node].toy.environment, environment));
    CHECK_EQ(shard_of(node)->installs_total, 0);
}

static void upgrade(uint32_t node)
{
    stop(node);
    nodes[node].toy.apply_status = nodes[node].toy.open_status = OK;
    start(node);
    write_some(5);
    run(3000);
    CHECK_EQ(shard_of(node)->state, SHARD_RUNNING);
    check_equal();
}

static void it_keeps_its_db_and_goes_on_after_the_upgrade(void)
{
    begin();
    write_some(20);
    uint32_t f = wait_leader() % NODES + 1;
    struct uuid environment = nodes[f].toy.environment;
    nodes[f].toy.apply_status = STATUS_VERSION;
    write_some(5);
    run(5000);
    check_kept(f, &environment);
    stop(f); /* an old release that starts again meets the same entry */
    start(f);
    run(5000);
    check_kept(f, &environment);
    upgrade(f);
    CHECK(uuid_equal(&nodes[f].toy.environment, &environment));
    end();
}

static void without_the_key_of_the_log_it_waits_too(void)
{
    begin();
    write_some(20);
    uint32_t f = wait_leader() % NODES + 1;
    struct uuid environment = nodes[f].toy.environment;
    nodes[f].toy.apply_status = STATUS_NO_KEY;
    write_some(5);
    run(5000);
    check_kept(f, &environment);
    CHECK(strstr(shard_of(f)->text, "a key that this node lacks") != NULL);
    upgrade(f);
    end();
}

static void a_db_of_a_later_level_is_kept_too(void)
{
    begin();
    write_some(20);
    uint32_t f = wait_leader() % NODES + 1;
    struct uuid environment = nodes[f].toy.environment;
    stop(f);
    nodes[f].toy.open_status = STATUS_VERSION;
    start(f);
    run(5000);
    check_kept(f, &environment);
    upgrade(f);
    end();
}

static void it_hands_leadership_over(void)
{
    begin();
    write_some(20);
    uint32_t l = wait_leader();
    struct host_tuning t = {.preference = true,
                            .checkpoint_bytes = 1 << 20,
                            .checkpoint_ms = 5000,
                            .level = release_level + 1};
    host_tune(nodes[l].host, &t); /* it reads the cluster's level before it meets such an entry */
    run(3000);
    CHECK_EQ(shard_of(l)->state, SHARD_OUTDATED);
    CHECK(wait_leader() != l);
    write_some(5);
    end();
}

/* Without that the others could not cut their logs, or it would take a snapshot that it can't
 * read. */
static void left_behind_by_the_log_it_waits_for_the_upgrade(void)
{
    begin();
    write_some(20);
    uint32_t f = wait_leader() % NODES + 1;
    struct uuid environment = nodes[f].toy.environment;
    nodes[f].toy.apply_status = STATUS_VERSION;
    write_some(5);
    run(500);
    struct engine_message offer = {.kind = MESSAGE_INSTALL};
    uint64_t dropped = shard_of(f)->dropped_total;
    struct message_envelope from = {.shard = SHARD, .from = shard_of(f)->leader};
    shard_receive_raft(shard_of(f), &from, &offer);
    CHECK_EQ(shard_of(f)->dropped_total, dropped + 1);
    run(3000);
    check_kept(f, &environment);
    upgrade(f);
    end();
}

CHECK_MAIN
{
    RUN(it_keeps_its_db_and_goes_on_after_the_upgrade);
    RUN(without_the_key_of_the_log_it_waits_too);
    RUN(a_db_of_a_later_level_is_kept_too);
    RUN(it_hands_leadership_over);
    RUN(left_behind_by_the_log_it_waits_for_the_upgrade);
}
