/* Which shard a new user gets. */
#include "node/data/user_rule.h"

#include <string.h>

#include "base/cluster_settings.h"
#include "tests/lib/check.h"

static char beijing[] = "beijing", shanghai[] = "shanghai";
static char *first[] = {beijing, shanghai}, *second[] = {shanghai, beijing};
static char names[4][12] = {"directory", "bj", "bj-2", "sh"};
static Mq__LayoutShard shards[4];
static Mq__LayoutShard *list[4];
static Mq__Layout layout = MQ__LAYOUT__INIT;

static void found(void)
{
    for (uint32_t i = 0; i < 4; i++) {
        mq__layout_shard__init(&shards[i]);
        shards[i].shard = i;
        shards[i].name = names[i];
        shards[i].n_preference = 2;
        shards[i].preference = i == 3 ? second : first;
        list[i] = &shards[i];
    }
    layout.n_shards = 4;
    layout.shards = list;
}

static shard_id shard_of(const char *rules, const char *user, const char *site)
{
    struct cluster_settings s = {0};
    struct error e = {0};
    found();
    CHECK_OK(cluster_setting_check(cluster_setting_find("users.shard", &e), rules, &s, &e));
    return user_rule_shard(&s.user_shards, &layout, user, site);
}

static void a_user_is_at_home_where_the_mail_host_stands(void)
{
    unsigned seen[4] = {0};
    char user[16];
    CHECK_EQ(shard_of("*=home", "anna", "shanghai"), 3);
    for (int i = 0; i < 100; i++) {
        snprintf(user, sizeof(user), "u%d", i);
        seen[shard_of("*=home", user, "beijing")]++;
    }
    CHECK(seen[1] > 20 && seen[2] > 20 && seen[0] + seen[3] == 0);
    CHECK(shard_of("*=home", "anna", "shenzhen") != SHARD_DIRECTORY); /* no shard prefers it */
}

static void the_first_rule_that_matches_counts(void)
{
    const char *rules = "*@sh.example=sh, backup=none *=bj";
    CHECK_EQ(shard_of(rules, "anna@sh.example", "beijing"), 3);
    CHECK_EQ(shard_of(rules, "a=b@bj.example", "shanghai"), 1);
    CHECK_EQ(shard_of(rules, "backup", "beijing"), SHARD_DIRECTORY);
    CHECK_EQ(shard_of("*@a.example=home", "anna", "beijing"), SHARD_DIRECTORY);
}

static void a_rule_without_a_shard_is_refused(void)
{
    struct setting_list rules = {.n = 2, .items = {"*@a=home", "*=bejing"}};
    struct error e = {0};
    found();
    CHECK_EQ(user_rules_check(&rules, &layout, &e), STATUS_INVALID);
    CHECK(strstr(e.text, "*=bejing") != NULL);
    rules = (struct setting_list){.n = 1, .items = {"*=directory"}};
    CHECK_EQ(user_rules_check(&rules, &layout, &e), STATUS_INVALID);
    rules = (struct setting_list){.n = 3, .items = {"a=none", "b=sh", "*=home"}};
    CHECK_OK(user_rules_check(&rules, &layout, &e));
}

CHECK_MAIN
{
    RUN(a_user_is_at_home_where_the_mail_host_stands);
    RUN(the_first_rule_that_matches_counts);
    RUN(a_rule_without_a_shard_is_refused);
}
