/* What the leader of the directory does about a user on whom the shards disagree. */
#include "node/admin/user_repair.h"

#include "storage/record.h"
#include "tests/lib/check.h"

#define APPLIED  USER_OWNER_APPLIED
#define RENAMING (USER_OWNER_APPLIED | USER_RENAMING)
#define LIVES                    \
    {                            \
        PRESENCE_LIVES, 0, false \
    }
#define ENTRIES                 \
    {                           \
        PRESENCE_LIVES, 0, true \
    }
#define LEFT                    \
    {                           \
        PRESENCE_LEFT, 0, false \
    }
#define SILENT                     \
    {                              \
        PRESENCE_UNKNOWN, 0, false \
    }
#define GOES(to)                 \
    {                            \
        PRESENCE_GOES, to, false \
    }

/* The arguments behind `flags` say what the shards have. */
#define PLANS(want, where, listed, flags, ...)                                    \
    do {                                                                          \
        struct user_repair p =                                                    \
            user_repair_plan(&(struct user_facts){listed, flags, {__VA_ARGS__}}); \
        CHECK_EQ(p.action, USER_ACTION_##want);                                   \
        CHECK(p.action == USER_ACTION_NONE || p.shard == (where));                \
    } while (0)
#define NOWHERE                   \
    {                             \
        PRESENCE_ABSENT, 0, false \
    }

static void nothing_happens_when_all_agree(void)
{
    PLANS(NONE, 0, 1, APPLIED, [1] = LIVES);
    PLANS(NONE, 0, 0, 0, NOWHERE);
}

static void an_assignment_is_finished(void)
{
    PLANS(ASSIGN, 1, 1, 0, [2] = SILENT);
    PLANS(LIST, 1, 1, 0, [1] = LIVES);
}

static void a_rename_keeps_the_name_that_the_shard_has(void)
{
    PLANS(LIST, 1, 1, RENAMING, [1] = LIVES);
    PLANS(UNLIST, 1, 1, RENAMING, NOWHERE);
    PLANS(LIST, 2, 0, 0, [2] = LIVES);
}

static void a_removal_or_move_is_finished(void)
{
    PLANS(FINISH, 1, 1, APPLIED, [1] = GOES(0));
    PLANS(FINISH, 1, 1, APPLIED, [1] = LEFT);
    PLANS(FINISH, 1, 1, APPLIED, [1] = GOES(2));
    PLANS(RELIST, 2, 1, APPLIED, [1] = GOES(2), [2] = LIVES);
    PLANS(FINISH, 1, 2, APPLIED, [1] = GOES(2));
}

static void the_rest_of_an_old_move_brings_no_user_back(void)
{
    PLANS(DROP, 1, 0, 0, [1] = GOES(2));
    PLANS(DROP, 1, 3, APPLIED, [1] = GOES(2), [3] = LIVES);
    PLANS(DROP, 1, 2, APPLIED, [1] = GOES(2), [2] = GOES(1));
}

static void of_two_records_the_listed_one_stays_unless_only_the_other_has_entries(void)
{
    PLANS(DROP, 1, 2, APPLIED, [1] = LIVES, [2] = LIVES);
    PLANS(DROP, 1, 2, APPLIED, [1] = ENTRIES, [2] = ENTRIES);
    PLANS(RELIST, 1, 2, APPLIED, [1] = ENTRIES, [2] = LIVES);
}

static void a_lost_user_is_adopted_only_when_all_shards_have_answered(void)
{
    PLANS(ADOPT, 1, 1, APPLIED, NOWHERE);
    PLANS(NONE, 0, 1, APPLIED, [2] = SILENT);
    PLANS(NONE, 0, 1, APPLIED, [1] = SILENT, [2] = LIVES);
}

/* Does what the steps of node/admin/assigner.c do. */
static void carry_out(struct user_facts *f, struct user_repair p)
{
    struct user_in_shard *u = &f->in[p.shard];
    shard_id to = p.action == USER_ACTION_FINISH ? u->moves_to : 0;
    if (p.action == USER_ACTION_RELIST) {
        f->listed = p.shard;
    } else if (p.action == USER_ACTION_UNLIST) {
        f->listed = 0;
    } else if (p.action == USER_ACTION_FINISH || p.action == USER_ACTION_DROP) {
        *u = (struct user_in_shard)NOWHERE;
        CHECK(to == 0 || f->in[to].presence == PRESENCE_ABSENT); /* else the arrival would wait */
        f->in[to].presence = to != 0 ? PRESENCE_LIVES : PRESENCE_ABSENT;
        f->listed = f->listed == p.shard ? to : f->listed;
    } else {
        u->presence = u->presence == PRESENCE_ABSENT ? PRESENCE_LIVES : u->presence;
        f->listed = p.shard;
        f->flags = APPLIED;
    }
}

static void every_situation_of_three_shards_ends_in_agreement(void)
{
    static const uint32_t flags[] = {0, APPLIED, RENAMING};
    for (unsigned n = 0; n < 4 * 3 * 7 * 7 * 7; n++) {
        struct user_facts f = {.listed = n % 4, .flags = flags[n / 4 % 3]};
        bool lived = false, entries = false;
        for (shard_id s = 1, rest = n / 12; s <= 3; s++, rest /= 7) {
            const struct user_in_shard kinds[] = {
                NOWHERE, LIVES, ENTRIES, LEFT, GOES(0), GOES(s % 3 + 1), GOES((s + 1) % 3 + 1)};
            f.in[s] = kinds[rest % 7];
            lived |= f.in[s].presence == PRESENCE_LIVES;
            entries |= f.in[s].entries;
        }
        for (int i = 0; i < 6 && user_repair_plan(&f).action != USER_ACTION_NONE; i++) {
            carry_out(&f, user_repair_plan(&f));
        }
        CHECK_EQ(user_repair_plan(&f).action, USER_ACTION_NONE);
        for (shard_id s = 1; s <= 3; s++) {
            CHECK_EQ(f.in[s].presence, s == f.listed ? PRESENCE_LIVES : PRESENCE_ABSENT);
        }
        CHECK(!lived || f.listed != 0);
        CHECK(!entries || f.in[f.listed].entries);
    }
}

CHECK_MAIN
{
    RUN(nothing_happens_when_all_agree);
    RUN(an_assignment_is_finished);
    RUN(a_rename_keeps_the_name_that_the_shard_has);
    RUN(a_removal_or_move_is_finished);
    RUN(the_rest_of_an_old_move_brings_no_user_back);
    RUN(of_two_records_the_listed_one_stays_unless_only_the_other_has_entries);
    RUN(a_lost_user_is_adopted_only_when_all_shards_have_answered);
    RUN(every_situation_of_three_shards_ends_in_agreement);
}
