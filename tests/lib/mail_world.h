/* A status view with two mail shards and the stores of two sites. Beijing alone holds 30 messages
 * of 3000 bytes. Each site has a feed that reports, sweeps, and copies nothing. */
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

static inline void mail_world_init(struct mail_world *w)
{
    static const char *const sites[] = {"beijing", "shanghai"}, *const hosts[] = {"mx1", "mx2"};
    mq__status_view__init(&w->view);
    w->view.quorum = true;
    w->view.as_of_ms = MAIL_NOW_MS;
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
            w->holdings[i][k].site = MAIL_TEXT(sites[k]);
            w->holdings[i][k].stores = 1;
            w->holdings[i][k].complete_ms = MAIL_NOW_MS - 2000 + i * 500;
        }
        w->holdings[i][0].sole_messages = 10 * (i + 1);
        w->holdings[i][0].sole_bytes = 1000 * (i + 1);
        w->holdings[i][1].unpositioned = i;
        mq__feed_view__init(w->feed_list[i] = &w->feeds[i]);
        mq__feed_status__init(w->feeds[i].status = &w->statuses[i]);
        w->statuses[i].host = MAIL_TEXT(hosts[i]);
        w->statuses[i].site = w->statuses[i].store = MAIL_TEXT(sites[i]);
        w->statuses[i].started_ms = MAIL_NOW_MS - 3600000;
        w->statuses[i].sweep_end_ms = MAIL_NOW_MS - 5000;
        w->statuses[i].sweep_interval_ms = 10000;
    }
}

#endif
