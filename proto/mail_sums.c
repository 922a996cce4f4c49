#include "proto/mail_sums.h"

#include <string.h>

#include "base/identity.h"
#include "proto/record_age.h"

static struct mail_sum *sum_of(struct mail_sum *list, unsigned *n, const char *site,
                               const char *store)
{
    for (unsigned i = 0; i < *n; i++) {
        if (strcmp(list[i].site, site) == 0 && strcmp(list[i].store, store) == 0) {
            return &list[i];
        }
    }
    bool last = *n >= MAIL_SUMS_MAX - 1;
    *n += *n < MAIL_SUMS_MAX;
    list[*n - 1].site = last ? "" : site;
    list[*n - 1].store = last ? "" : store;
    return &list[*n - 1];
}

static void add(struct mail_sum *x, const Mq__SiteHolding *h)
{
    uint64_t complete_ms = h->unpositioned > 0 ? 0 : h->complete_ms;
    if (x->stores == 0 || complete_ms < x->complete_ms) {
        x->complete_ms = complete_ms;
    }
    if (h->waiting_messages > 0) {
        bool first = x->waiting_messages == 0;
        x->waiting_ms = first || h->waiting_ms < x->waiting_ms ? h->waiting_ms : x->waiting_ms;
        if (first || h->waiting_after_ms < x->waiting_after_ms) {
            x->waiting_after_ms = h->waiting_after_ms;
        }
    }
    x->heard_ms = h->heard_ms > x->heard_ms ? h->heard_ms : x->heard_ms;
    x->stores += h->stores;
    x->homes += h->homes;
    x->sole_messages += h->sole_messages;
    x->sole_bytes += h->sole_bytes;
    x->waiting_messages += h->waiting_messages;
    x->waiting_bytes += h->waiting_bytes;
}

void mail_sums_read(const Mq__StatusView *v, struct mail_sums *out_sums)
{
    *out_sums = (struct mail_sums){.whole = v->quorum, .all = {.site = "", .store = ""}};
    for (size_t i = 0; i < v->n_shards; i++) {
        const Mq__ShardView *shard = v->shards[i];
        out_sums->whole &= shard->shard == SHARD_DIRECTORY || shard->sites_known;
        for (size_t k = 0; k < shard->n_sites; k++) {
            const Mq__SiteHolding *h = shard->sites[k];
            add(&out_sums->all, h);
            add(sum_of(out_sums->sites, &out_sums->sites_n, h->site, ""), h);
            /* A feed reports no position to a shard in which it has no users. */
            if (h->store[0] != '\0' || h->messages > 0) {
                add(sum_of(out_sums->stores, &out_sums->stores_n, h->site, h->store), h);
            }
        }
    }
}

struct copy_rate mail_sums_rate(const Mq__StatusView *v, const char *site, const char *store,
                                uint64_t bytes_left)
{
    struct copy_rate r = {0};
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (!v->feeds[i]->silent && strcmp(f->site, site) == 0 &&
            (store == NULL || strcmp(f->store, store) == 0)) {
            r.bytes_per_s += f->copy_bytes_per_s;
        }
    }
    r.eta_known = bytes_left > 0 && r.bytes_per_s >= MAIL_ETA_BYTES_PER_S_MIN;
    r.eta_ms = r.eta_known ? bytes_left / r.bytes_per_s * 1000 : 0;
    return r;
}

static const Mq__SiteHolding *holding_of(const Mq__ShardView *shard, const char *store)
{
    static const Mq__SiteHolding nothing;
    for (size_t i = 0; i < shard->n_sites; i++) {
        if (strcmp(shard->sites[i]->store, store) == 0) {
            return shard->sites[i];
        }
    }
    return &nothing;
}

/* The store may also have messages that the other one lacks, so the difference is a lower limit. */
static uint64_t lacks_of(const Mq__ShardView *shard, const char *store, const char *other)
{
    const Mq__SiteHolding *own = holding_of(shard, store), *its = holding_of(shard, other);
    uint64_t shared = own->messages - own->sole_messages;
    return its->messages > shared + its->sole_messages ? its->messages - shared
                                                       : its->sole_messages;
}

static const Mq__CopyLag *lag_towards(const Mq__FeedStatus *f, const char *store)
{
    for (size_t i = 0; i < f->n_lags; i++) {
        if (strcmp(f->lags[i]->store, store) == 0) {
            return f->lags[i];
        }
    }
    return NULL;
}

struct copy_lag mail_sums_lag(const Mq__StatusView *v, const char *store)
{
    struct copy_lag all = {0};
    uint64_t lacks[SHARDS_MAX] = {0};
    size_t shards = v->n_shards < SHARDS_MAX ? v->n_shards : SHARDS_MAX;
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        const Mq__CopyLag *lag = lag_towards(f, store);
        if (lag != NULL && lag->users > 0 && !v->feeds[i]->silent) {
            uint64_t ms = record_ms_since(v, lag->since_ms);
            all.users += lag->users;
            all.ms = ms > all.ms ? ms : all.ms;
        }
        for (size_t k = 0; lag != NULL && k < shards; k++) {
            uint64_t n = lacks_of(v->shards[k], store, f->store);
            lacks[k] = n > lacks[k] ? n : lacks[k];
        }
    }
    for (size_t k = 0; k < shards; k++) {
        all.messages += lacks[k];
    }
    return all;
}

struct mail_sum mail_sums_store(const struct mail_sums *sums, const char *store)
{
    for (unsigned i = 0; i < sums->stores_n; i++) {
        if (strcmp(sums->stores[i].store, store) == 0) {
            return sums->stores[i];
        }
    }
    return (struct mail_sum){.site = "", .store = ""};
}
