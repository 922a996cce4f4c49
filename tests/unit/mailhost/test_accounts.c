/* When the helper looks at an account, and when the home tells the record. */
#include "mailhost/accounts.h"

#include "tests/lib/check.h"

#define FACTS(...) (&(struct accounts_facts){__VA_ARGS__})
#define ABSENT     .looked = true, .missing = true, .found = ACCOUNT_ABSENT

static void an_open_account_gets_a_look_only_after_a_good_visit(void)
{
    CHECK_EQ(accounts_plan(FACTS(.at_home = true)), ACCOUNTS_NOTHING);
    CHECK_EQ(accounts_plan(FACTS(.reported = true)), ACCOUNTS_LOOK);
    CHECK_EQ(accounts_plan(FACTS(.reported = true, .looked = true)), ACCOUNTS_NOTHING);
    CHECK_EQ(accounts_plan(FACTS(.reported = true, .looked = true, .outdated = true)),
             ACCOUNTS_LOOK);
    CHECK_EQ(accounts_plan(FACTS(.looked = true, .outdated = true)), ACCOUNTS_NOTHING);
    CHECK_EQ(accounts_plan(FACTS(.reported = true, .looked = true, .has_come = true)),
             ACCOUNTS_LOOK);
}

static void each_store_watches_the_files_of_an_absent_account(void)
{
    CHECK_EQ(accounts_plan(FACTS(.looked = true, .missing = true)), ACCOUNTS_LOOK);
    CHECK_EQ(accounts_plan(FACTS(ABSENT, .recorded = ACCOUNT_ABSENT)), ACCOUNTS_LOOK_AT_FILES);
    CHECK_EQ(accounts_plan(FACTS(ABSENT, .recorded = ACCOUNT_ABSENT, .at_home = true)),
             ACCOUNTS_LOOK_AT_FILES);
    CHECK_EQ(accounts_plan(FACTS(ABSENT, .recorded = ACCOUNT_ENDED, .at_home = true)),
             ACCOUNTS_NOTHING);
    CHECK_EQ(accounts_plan(FACTS(ABSENT, .recorded = ACCOUNT_ENDED, .unsettled = true)),
             ACCOUNTS_LOOK);
}

static void only_the_home_tells_and_no_end_becomes_an_absence_again(void)
{
    CHECK(accounts_must_tell(FACTS(ABSENT, .at_home = true)));
    CHECK(!accounts_must_tell(FACTS(ABSENT)));
    CHECK(!accounts_must_tell(FACTS(ABSENT, .at_home = true, .recorded = ACCOUNT_ENDED)));
    CHECK(!accounts_must_tell(FACTS(.at_home = true, .recorded = ACCOUNT_ENDED)));
    CHECK(accounts_must_tell(FACTS(.at_home = true, .looked = true, .recorded = ACCOUNT_ENDED)));
    CHECK(accounts_must_tell(FACTS(.at_home = true, .looked = true, .wakes = true)));
}

static void the_home_watches_the_mail_of_a_removed_user_and_tells_only_its_end(void)
{
    CHECK_EQ(accounts_plan(FACTS(.forgotten = true, .at_home = true, .missing = true)),
             ACCOUNTS_LOOK_AT_FILES);
    CHECK_EQ(accounts_plan(FACTS(ABSENT, .forgotten = true, .at_home = true, .has_mail = true)),
             ACCOUNTS_LOOK_AT_FILES);
    CHECK_EQ(accounts_plan(FACTS(ABSENT, .forgotten = true, .at_home = true)), ACCOUNTS_NOTHING);
    CHECK_EQ(accounts_plan(FACTS(ABSENT, .forgotten = true, .has_mail = true)), ACCOUNTS_NOTHING);
    CHECK_EQ(accounts_plan(FACTS(ABSENT, .forgotten = true, .unsettled = true)), ACCOUNTS_LOOK);
    CHECK(!accounts_must_tell(FACTS(ABSENT, .forgotten = true, .at_home = true)));
    CHECK(accounts_must_tell(FACTS(ABSENT, .forgotten = true, .at_home = true, .has_mail = true)));
    CHECK(accounts_must_reread(FACTS(.recorded = ACCOUNT_ENDED)));
    CHECK(!accounts_must_reread(FACTS(.recorded = ACCOUNT_ENDED, .missing = true)));
    CHECK(accounts_must_tell(
        FACTS(.looked = true, .found = ACCOUNT_ENDED, .forgotten = true, .at_home = true)));
}

static void found_mail_is_judged_before_the_account_opens(void)
{
    struct accounts_facts f = {.looked = true, .unasked = true, .recorded = ACCOUNT_ABSENT};
    CHECK(!accounts_must_ask(&f));
    f.takes_over = true;
    CHECK(accounts_must_ask(&f));
    f.at_home = true;
    CHECK(!accounts_must_tell(&f));
    f.asked = true;
    CHECK(!accounts_must_ask(&f));
    CHECK_EQ(accounts_plan(&f), ACCOUNTS_LOOK);
    f.unasked = false;
    CHECK(accounts_must_tell(&f));
}

static void the_record_names_a_lost_inbox_until_the_home_has_it_again(void)
{
    struct uuid none = {0}, old = {{1}}, young = {{2}};
    struct uuid next = accounts_former_inbox(&none, &(struct account_answer){.inbox = young});
    CHECK(uuid_zero(&next));
    next = accounts_former_inbox(&none, &(struct account_answer){.lost = old});
    CHECK(uuid_equal(&next, &old));
    next = accounts_former_inbox(&old, &(struct account_answer){.inbox = young});
    CHECK(uuid_equal(&next, &old));
    next = accounts_former_inbox(&old, &(struct account_answer){.inbox = old});
    CHECK(uuid_zero(&next));
}

static void each_renamed_account_of_a_name_keeps_its_own_heir(void)
{
    struct renames r = {0}, decoded;
    uint8_t bytes[RENAMES_BYTES_MAX];
    for (uint8_t i = 1; i <= RENAMES_MAX + 2; i++) { /* only the first one waits */
        renames_put(&r, &(struct rename){{{i}}, i * 100u, i * 100u + 50, i, i == 1});
    }
    CHECK(renames_wait(&r) && r.n == RENAMES_MAX);
    CHECK_EQ(renames_find_at(&r, 100)->heir, 1);
    CHECK_EQ(renames_find_at(&r, 649)->heir, 6);
    CHECK(renames_find_at(&r, 150) == NULL && renames_find_at(&r, 200) == NULL);
    size_t size = renames_encode(&r, bytes);
    CHECK(renames_decode((struct bytes){bytes, size}, &decoded));
    CHECK(memcmp(&r, &decoded, sizeof(r)) == 0);
    CHECK(!renames_decode((struct bytes){bytes, size - 1}, &decoded));
    renames_put(&r, &(struct rename){{{1}}, 100, 150, 0, 0}); /* its directory has gone */
    CHECK(!renames_wait(&r) && renames_find(&r, &(struct uuid){{1}}) == NULL);
}

CHECK_MAIN
{
    RUN(each_renamed_account_of_a_name_keeps_its_own_heir);
    RUN(an_open_account_gets_a_look_only_after_a_good_visit);
    RUN(each_store_watches_the_files_of_an_absent_account);
    RUN(only_the_home_tells_and_no_end_becomes_an_absence_again);
    RUN(the_home_watches_the_mail_of_a_removed_user_and_tells_only_its_end);
    RUN(found_mail_is_judged_before_the_account_opens);
    RUN(the_record_names_a_lost_inbox_until_the_home_has_it_again);
}
