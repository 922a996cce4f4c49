/* A status view with two mail shards and the stores of two sites. Beijing alone holds 30 messages
 * of 3000 bytes, since a second. Each site has a feed that reports, sweeps, and copies nothing. */
#ifndef MQ_TESTS_LIB_MAIL_WORLD_H
#define MQ_TESTS_LIB_MAIL_WORLD_H

#include "proto/api.pb-c.h"

#define MAIL_NOW_MS   UINT64_C(1700000000000)
#define MAIL_TEXT(it) ((char *)(uintptr_t)(it))

struct mail_world {
    Mq__StatusView view;
    Mq__ShardView shards[2], *shard_list[2];
    Mq__SiteHolding holdings[2][2], *holding_list[2][2]; /* by shard, then by site */
    Mq__FeedView feeds[2], *feed_list[2];
    Mq__FeedStatus statuses[2];
};

/* So many messages of Beijing wait in the two shards, the oldest one for so long. */
static inline void mail_world_wait(struct mail_world *w, uint64_t first, uint64_t second,
                                   uint64_t ms)
{
    for (unsigned i = 0; i < 2; i++) {
        Mq__SiteHolding *h = &w->holdings[i][0];
        h->sole_messages = h->waiting_messages = i == 0 ? first : second;
        h->sole_bytes = h->waiting_bytes = 100 * h->sole_messages;
        h->waiting_ms = h->waiting_after_ms = MAIL_NOW_MS - (i == 0 ? ms : 0);
    }
}

static inline void mail_world_init(struct mail_world *w)
{
    static const char *const sites[] = {"beijing", "shanghai"}, *const hosts[] = {"mx1", "mx2"};
    mq__status_view__init(&w->view);
    w->view.quorum = true;
    w->view.as_of_ms = MAIL_NOW_MS;
    w->view.delay_max_ms = 60000;
    w->view.n_shards = w->view.n_feeds = 2;
    w->view.shards = w->shard_list;
    w->view.feeds = w->feed_list;
    for (unsigned i = 0; i < 2; i++) {
        mq__shard_view__init(w->shard_list[i] = &w->shards[i]);
        w->shards[i].shard = i + 1;
        w->shards[i].sites_known = true;
        w->shards[i].n_sites = 2;
        w->shards[i].sites = w->holding_list[i];
        for (unsigned k = 0; k < 2; k++) {
            mq__site_holding__init(w->holding_list[i][k] = &w->holdings[i][k]);
            w->holdings[i][k].site = w->holdings[i][k].store = MAIL_TEXT(sites[k]);
            w->holdings[i][k].stores = 1;
            w->holdings[i][k].complete_ms = w->holdings[i][k].heard_ms =
                MAIL_NOW_MS - 2000 + i * 500;
        }
        mq__feed_view__init(w->feed_list[i] = &w->feeds[i]);
        mq__feed_status__init(w->feeds[i].status = &w->statuses[i]);
        w->statuses[i].host = MAIL_TEXT(hosts[i]);
        w->statuses[i].site = w->statuses[i].store = MAIL_TEXT(sites[i]);
        w->statuses[i].started_ms = MAIL_NOW_MS - 3600000;
        w->statuses[i].sweep_end_ms = MAIL_NOW_MS - 5000;
        w->statuses[i].sweep_interval_ms = 10000;
    }
    mail_world_wait(w, 10, 20, 1000);
}

#endif
