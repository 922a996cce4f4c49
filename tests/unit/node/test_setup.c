/* The step that `status` names while an operator sets a cluster up. */
#include "node/health/setup.h"

#include "proto/states.h"
#include "tests/lib/check.h"

static char names[4][12] = {"beijing", "shanghai", "mx1", "mx2"}, text[300];
static Mq__FeedStatus hosts[2];
static Mq__FeedView feeds[2], *pointers[2];
static Mq__StatusView view = MQ__STATUS_VIEW__INIT;

/* Shanghai is home to more users. */
static const char *step(void)
{
    static struct observed_shard shards[] = {
        {.shard = SHARD_DIRECTORY,
         .name = "directory",
         .preference_n = 1,
         .preference = {"shanghai"}},
        {.shard = 1, .name = "bj", .preference_n = 2, .preference = {"beijing", "shanghai"}},
        {.shard = 2, .name = "sh", .preference_n = 2, .preference = {"shanghai", "beijing"}}};
    static struct mail_sums sums = {
        .stores_n = 2,
        .stores = {{.store = "beijing", .homes = 1}, {.store = "shanghai", .homes = 9}}};
    struct sentence s;
    sentence_init(&s, text, sizeof(text));
    setup_judge(&(struct observation){.shards = shards, .shards_n = 3}, &view, &sums, &s);
    return text;
}

static void each_step_waits_for_the_one_before(void)
{
    Mq__StoreFacts facts = MQ__STORE_FACTS__INIT;
    Mq__HostShadows shadows = MQ__HOST_SHADOWS__INIT;
    for (unsigned i = 0; i < 2; i++) {
        mq__feed_status__init(&hosts[i]);
        mq__feed_view__init(&feeds[i]);
        hosts[i].site = hosts[i].store = names[i];
        hosts[i].host = names[2 + i];
        hosts[i].has_postfix = true;
        feeds[i].status = &hosts[i];
        pointers[i] = &feeds[i];
    }
    view.feeds = pointers;
    view.mode = MODE_OBSERVE;
    view.hosts_claim_users = true;
    view.n_feeds = 2;
    hosts[0].facts = &facts;
    CHECK_STR_EQ(step(), SETUP_SECOND_SITE);
    hosts[1].facts = &facts;
    CHECK_STR_EQ(step(), "clusterctl copy pair");
    hosts[0].copy_to = names[1];
    hosts[0].can_route = true;
    CHECK_STR_EQ(step(), "clusterctl copy pair");
    hosts[1].copy_to = names[0];
    CHECK(strstr(step(), "trial of mx2") != NULL);
    hosts[1].can_route = true;
    CHECK_STR_EQ(step(), "clusterctl config set users.shard 'queue/*=home *=sh'");
    view.hosts_claim_users = false;
    CHECK(strstr(step(), "on mx1: systemctl status mailguard") != NULL);
    hosts[0].can_fence = hosts[1].can_fence = true;
    CHECK_STR_EQ(step(), "clusterctl config set failover.mode auto");
    view.mode = MODE_AUTO;
    hosts[0].shadows = &shadows;
    CHECK_STR_EQ(step(), "on mx2: mailfeed configure --shadows");
    hosts[0].copy_to = names[2]; /* so mx2 has a third store */
    CHECK_STR_EQ(step(), "");
    hosts[0].copy_to = names[1];
    hosts[1].has_postfix = false;
    CHECK_STR_EQ(step(), "");
}

CHECK_MAIN
{
    RUN(each_step_waits_for_the_one_before);
}
