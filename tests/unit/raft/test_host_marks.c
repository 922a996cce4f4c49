/* I3: a node that has gone back to an older state is told so, and never votes again. */
#include "raft/shard_internal.h"
#include "tests/unit/raft/host_world.h"

static enum shard_state state_of(uint32_t node)
{
    return host_find_shard(nodes[node].host, SHARD)->state;
}

static uint32_t begin_with_follower(void)
{
    begin();
    write_some(10);
    run(1500);
    return leader() % NODES + 1;
}

static void I3_a_node_that_starts_from_an_old_disk_never_votes_again(void)
{
    uint32_t victim = begin_with_follower();
    shell("cp -a %s/n%u %s/old", root, victim, root);
    write_some(1);
    run(100);
    stop(victim);
    shell("rm -rf %s/n%u && mv %s/old %s/n%u", root, victim, root, root, victim);
    start(victim);
    run(200);
    CHECK_EQ(host_past(nodes[victim].host), PAST_BACK);
    CHECK_EQ(state_of(victim), SHARD_AMNESIA);
    write_some(3);
    for (uint32_t node = 1; node <= NODES; node++) {
        stop(node);
    }
    start(victim); /* alone: nobody tells it again */
    run(3000);
    CHECK_EQ(state_of(victim), SHARD_AMNESIA);
    for (uint32_t node = victim % NODES + 1; node != victim; node = node % NODES + 1) {
        start(node);
    }
    end();
}

/* A machine that resumes with its memory has the same life, and an older log. */
static void I3_a_node_that_resumes_with_old_memory_is_noticed_too(void)
{
    uint32_t victim = begin_with_follower();
    struct host *h = nodes[victim].host;
    uint64_t before = h->durable;
    write_some(1);
    run(100);
    uint64_t now = h->durable;
    struct marks_note note = {.yours = nodes[leader()].host->marks.file.peers[victim]};
    host_marks_heard(h, leader(), &note);
    CHECK_EQ(state_of(victim), SHARD_RUNNING);
    h->durable = before;
    host_marks_heard(h, leader(), &note);
    h->durable = now;
    CHECK_EQ(state_of(victim), SHARD_AMNESIA);
    end();
}

static void a_mark_that_the_node_has_not_made_proves_nothing(void)
{
    uint32_t victim = begin_with_follower();
    struct marks_note note = {.yours = nodes[leader()].host->marks.file.peers[victim]};
    note.yours.sequence += 1000;
    host_marks_heard(nodes[victim].host, leader(), &note);
    CHECK_EQ(state_of(victim), SHARD_RUNNING);
    end();
}

static void a_life_that_has_left_the_list_is_not_forgotten(void)
{
    struct marks_past past = {.n = 0};
    for (uint64_t life = 1; life <= MARKS_LIVES_MAX + 5; life++) {
        marks_begin_life(&past, life, 10 * life);
    }
    CHECK(!marks_forgotten(&past, 1000, &(struct mark){.life = 5, .sequence = 59}));
    CHECK(!marks_forgotten(&past, 1000, &(struct mark){.life = 9, .sequence = 99}));
    CHECK(marks_forgotten(&past, 1000, &(struct mark){.life = 9, .sequence = 100}));
    CHECK(marks_forgotten(&past, 1000, &(struct mark){.life = 999, .sequence = 60}));
}

static void the_mark_of_an_old_life_stays_until_its_node_has_checked_it(void)
{
    struct mark kept = {.life = 1, .sequence = 50, .mac = 7};
    struct marks_note note = {.own = {.life = 2, .sequence = 90}};
    CHECK(!marks_replaces(&kept, &note));
    note.checked = 7;
    CHECK(marks_replaces(&kept, &note));
    note.own = (struct mark){.life = 1, .sequence = 49};
    CHECK(!marks_replaces(&kept, &note));
}

CHECK_MAIN
{
    RUN(I3_a_node_that_starts_from_an_old_disk_never_votes_again);
    RUN(I3_a_node_that_resumes_with_old_memory_is_noticed_too);
    RUN(a_mark_that_the_node_has_not_made_proves_nothing);
    RUN(a_life_that_has_left_the_list_is_not_forgotten);
    RUN(the_mark_of_an_old_life_stays_until_its_node_has_checked_it);
}
