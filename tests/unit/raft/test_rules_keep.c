/* What stays in a log: the levels that a leader tells, and what each member makes of them. */
#include "raft/rules/keep.h"

#include "tests/lib/check.h"

static struct keep_voter data(const char *site, uint64_t match)
{
    return (struct keep_voter){.data = true, .reached = true, .site = site, .match = match};
}

static struct keep_voter no_state(uint64_t match)
{
    return (struct keep_voter){.reached = true, .site = "w", .match = match};
}

static void an_entry_is_safe_when_every_data_site_has_it(void)
{
    struct keep_voter v[] = {data("a", 900), data("b", 300), no_state(900)};
    CHECK_EQ(keep_levels(v, 3, 900).safe, 300);
    v[1].reached = false; /* its disk still is all that the site has */
    CHECK_EQ(keep_levels(v, 3, 900).safe, 300);
    v[1].match = 0; /* a new leader does not know it yet */
    CHECK_EQ(keep_levels(v, 3, 900).safe, 0);
}

static void an_entry_is_safe_when_no_minority_can_take_it(void)
{
    struct keep_voter one_site[] = {data("a", 900), data("a", 300), no_state(900)};
    CHECK_EQ(keep_levels(one_site, 3, 900).safe, 300);
    struct keep_voter five[] = {data("a", 900), data("a", 200), data("b", 900), data("b", 300),
                                no_state(900)};
    CHECK_EQ(keep_levels(five, 5, 900).safe, 300); /* two may be lost, so three must have it */
    five[3].match = 900;
    CHECK_EQ(keep_levels(five, 5, 900).safe,
             900); /* one that is away for long holds nothing back */
}

static void what_is_not_committed_is_not_safe(void)
{
    struct keep_voter v[] = {data("a", 900), data("b", 900), no_state(0)};
    CHECK_EQ(keep_levels(v, 3, 850).safe, 850);
}

static void a_snapshot_under_way_counts_at_its_index(void)
{
    struct keep_voter v[] = {data("a", 900), data("b", 300), data("c", 900)};
    v[1].fetching = 700;
    CHECK_EQ(keep_levels(v, 3, 900).lowest, 700);
    CHECK_EQ(keep_levels(v, 3, 900).reached, 700);
    struct keep_voter with_witness[] = {v[0], v[1], no_state(900)};
    CHECK_EQ(keep_levels(with_witness, 3, 900).safe, 300); /* the snapshot may never be whole */
}

static void a_voter_without_contact_is_not_reached(void)
{
    struct keep_voter v[] = {data("a", 900), data("b", 300), data("c", 800)};
    v[1].reached = false;
    CHECK_EQ(keep_levels(v, 3, 900).reached, 800);
    CHECK_EQ(keep_levels(v, 3, 900).lowest, 300);
}

static void a_witness_cuts_in_steps_when_its_log_is_full(void)
{
    struct keep_view v = {.index = 900, .levels = {300, 300, 800}, .witness = true};
    v.limit_bytes = 1000;
    v.held_bytes = 1000;
    CHECK_EQ(keep_after(&v), 300);
    v.held_bytes = 1001; /* whoever is in contact stays protected */
    CHECK_EQ(keep_after(&v), 800);
    v.held_bytes = 1251;
    CHECK_EQ(keep_after(&v), 900);
}

static void a_witness_that_protects_is_full_and_cuts_nothing_more(void)
{
    struct keep_view v = {.index = 900, .levels = {300, 300, 800}, .witness = true};
    v.protects = true;
    v.limit_bytes = v.held_bytes = 1000;
    CHECK(!keep_full(&v));
    v.held_bytes = 5000;
    CHECK(keep_full(&v));
    CHECK_EQ(keep_after(&v), 300);
    v.witness = false; /* a data replica has its state */
    CHECK(!keep_full(&v));
    CHECK_EQ(keep_after(&v), 900);
}

static void a_data_replica_keeps_what_is_reached_while_there_is_room(void)
{
    struct keep_view v = {.index = 900, .levels = {300, 300, 800}, .limit_bytes = 1000};
    v.held_bytes = 1000;
    CHECK_EQ(keep_after(&v), 800);
    v.held_bytes = 1001;
    CHECK_EQ(keep_after(&v), 900);
    v.held_bytes = 0;
    v.levels.reached = 950;
    CHECK_EQ(keep_after(&v), 900);
}

static void a_replica_without_its_state_gives_up_only_what_is_safe(void)
{
    struct keep_lost v = {.index = 900, .safe = 700, .held_bytes = 1000, .limit_bytes = 1000};
    CHECK_EQ(keep_lost(&v), 0);
    v.held_bytes = 1001;
    CHECK_EQ(keep_lost(&v), 700);
    v.safe = 950; /* what is above its own commit index may be replaced yet */
    CHECK_EQ(keep_lost(&v), 900);
    v.safe = 0; /* not known: perhaps only this log has them */
    CHECK_EQ(keep_lost(&v), 0);
}

static void its_log_goes_on_from_a_snapshot_under_way(void)
{
    struct keep_lost v = {.index = 900, .safe = 900, .fetching = 500, .held_bytes = 1001};
    v.limit_bytes = 1000;
    v.snapshot_held_bytes = v.snapshot_limit_bytes = 3000;
    CHECK_EQ(keep_lost(&v), 500);
    v.snapshot_held_bytes = 3001; /* the snapshot takes too long */
    CHECK_EQ(keep_lost(&v), 900);
}

CHECK_MAIN
{
    RUN(an_entry_is_safe_when_every_data_site_has_it);
    RUN(an_entry_is_safe_when_no_minority_can_take_it);
    RUN(what_is_not_committed_is_not_safe);
    RUN(a_snapshot_under_way_counts_at_its_index);
    RUN(a_voter_without_contact_is_not_reached);
    RUN(a_witness_cuts_in_steps_when_its_log_is_full);
    RUN(a_witness_that_protects_is_full_and_cuts_nothing_more);
    RUN(a_data_replica_keeps_what_is_reached_while_there_is_room);
    RUN(a_replica_without_its_state_gives_up_only_what_is_safe);
    RUN(its_log_goes_on_from_a_snapshot_under_way);
}
