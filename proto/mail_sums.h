/* Adds up what a status view says of mail: how much each site and each store holds alone, and since
 * when. The leaders of the shards keep the counters, so no sum visits a user. The node judges these
 * sums (node/health/mail.h), and clusterctl shows them. Pure. */
#ifndef MQ_PROTO_MAIL_SUMS_H
#define MQ_PROTO_MAIL_SUMS_H

#include <stdbool.h>

#include "base/cluster_settings.h"
#include "proto/api.pb-c.h"

#define MAIL_SUMS_MAX 128u /* sites, and stores; the last sum takes all further ones */
/* A slower feed is not limited by the link, so its rate gives no estimate. */
#define MAIL_ETA_BYTES_PER_S_MIN 4096u

struct mail_sum { /* the fields of mq.SiteHolding, over all shards */
    /* Borrowed from the view. site is empty for stores that name none. store is empty for the sum
     * of several stores. */
    const char *site, *store;
    uint64_t stores, heard_ms, homes, sole_messages, sole_bytes;
    uint64_t complete_ms; /* 0: some store has never reported all its mail */
    uint64_t waiting_messages, waiting_bytes, waiting_ms, waiting_after_ms;
};
struct mail_sums {
    bool whole; /* the leader of every shard has reported; otherwise the sums are lower limits */
    unsigned sites_n, stores_n;
    struct mail_sum all, sites[MAIL_SUMS_MAX];
    struct mail_sum stores[MAIL_SUMS_MAX]; /* only those with mailboxes or users */
};
void mail_sums_read(const Mq__StatusView *v, struct mail_sums *out_sums);
/* Mail that a home has lost waits for no copy, but only the copy has it. */
static inline bool mail_sums_hold(const struct mail_sums *sums)
{
    return sums->all.sole_messages > sums->all.waiting_messages;
}
/* All zero for a store that has neither mailboxes nor users. */
struct mail_sum mail_sums_store(const struct mail_sums *sums, const char *store);

/* How fast the feeds of a site, or of one of its stores, say that they send. */
struct copy_rate {
    uint64_t bytes_per_s;
    bool eta_known;
    uint64_t eta_ms;
};
/* store: NULL for all. */
struct copy_rate mail_sums_rate(const Mq__StatusView *v, const char *site, const char *store,
                                uint64_t bytes_left);

/* NULL: the feed copies to no third store. */
static inline const char *mail_sums_third(const Mq__FeedStatus *f)
{
    return f->n_lags == COPIES ? f->lags[COPY_THIRD]->store : NULL;
}

/* How far one of three stores is behind the others. The sums above cannot say that: a message no
 * longer waits there when any two stores have it. */
struct copy_lag {
    uint64_t users, ms; /* as the feeds of the other stores say; ms is of the oldest change */
    uint64_t messages;  /* it lacks at least so many, as the record says */
};
struct copy_lag mail_sums_lag(const Mq__StatusView *v, const char *store);

#endif
