/* The steps of a change of members, and when answers wait for a second site. */
#include <string.h>

#include "raft/rules/durability.h"
#include "raft/rules/membership.h"
#include "tests/lib/check.h"

/* Four letters a replica: its site, its role and the wanted one (-, s, v), and its pace (0 to 3).
 * The first one leads. Returns the replica's number and its next role. */
static const char *step(const char *shard)
{
    static const char roles[] = "-sv";
    static char said[3];
    struct membership_replica r[8];
    char sites[8][2] = {{0}};
    unsigned n = (unsigned)(strlen(shard) + 1) / 5;
    enum membership_role role = MEMBERSHIP_NONE;
    for (unsigned i = 0; i < n; i++, shard += i < n ? 5 : 0) {
        sites[i][0] = shard[0];
        r[i] = (struct membership_replica){(enum membership_role)(strchr(roles, shard[1]) - roles),
                                           (enum membership_role)(strchr(roles, shard[2]) - roles),
                                           (enum pace)(shard[3] - '0'), i == 0, sites[i]};
    }
    int at = membership_plan(r, n, &role);
    said[0] = (char)('0' + at);
    said[1] = roles[role];
    return at < 0 ? "" : said;
}
#define CHECK_STEP(shard, wanted) CHECK(strcmp(step(shard), wanted) == 0)

static void a_dead_one_of_three_goes_just_before_its_successor_votes(void)
{
    CHECK_STEP("Avv3 Wvv3 Bv-0 B-v0", "3s");
    CHECK_STEP("Avv3 Wvv3 Bv-0 Bsv2", "");
    CHECK_STEP("Avv3 Wvv3 Bv-0 Bsv3", "2-");
    CHECK_STEP("Avv3 Wvv3 Bsv3", "2v");
    CHECK_STEP("Avv3 Wvv3 Bv-0 Bvv1", "");
    CHECK_STEP("Avv3 Wvv3 Bv-0 Bvv3", "2-");
}

static void only_a_silent_voter_goes_before_its_successor(void)
{
    CHECK_STEP("Avv3 Avv3 Wvv3 Bvv3 Bv-0 Bsv1", "4-");
    CHECK_STEP("Avv3 Avv3 Wvv3 Bvv3 Bv-3 Bsv1", "");
}

static void a_voter_stays_while_its_site_or_the_majority_needs_it(void)
{
    CHECK_STEP("Avv3 Avv3 Wvv3 Bvv1 Bv-3", "");
    CHECK_STEP("Avv3 Avv0 Wvv0 Bvv3 Bv-3", "");
    CHECK_STEP("Avv3 Avv3 Wvv0 Bvv3 Bv-3", "4-");
    CHECK_STEP("Av-3 Avv3 Wvv3 Bvv3 Bvv3", "");
}

static void a_suspended_voter_leaves_and_comes_back_as_a_standby(void)
{
    CHECK_STEP("Avv3 Avv3 Wvv3 Bvs3 Bvs0", "4-");
    CHECK_STEP("Avv3 Avv3 Wvv3 B-s3 Bss0", "3s");
}

static bool waits(struct durability *d, uint64_t late_ms, bool connected, uint64_t now_ms)
{
    durability_look(d, late_ms, connected, now_ms);
    return !d->fallen;
}

static void the_quiet_time_doubles_with_each_fall(void)
{
    struct durability d = {0};
    CHECK(waits(&d, 2999, true, 3000) && waits(&d, 499, false, 4000));
    CHECK(!waits(&d, 3000, true, 5000));
    CHECK(!waits(&d, 0, true, 14999) && waits(&d, 0, true, 15000));
    CHECK(!waits(&d, 500, false, 20000));
    CHECK(!waits(&d, 0, true, 39999) && waits(&d, 0, true, 40000));
}

CHECK_MAIN
{
    RUN(a_dead_one_of_three_goes_just_before_its_successor_votes);
    RUN(only_a_silent_voter_goes_before_its_successor);
    RUN(a_voter_stays_while_its_site_or_the_majority_needs_it);
    RUN(a_suspended_voter_leaves_and_comes_back_as_a_standby);
    RUN(the_quiet_time_doubles_with_each_fall);
}
