#include "proto/mail_sums.h"

#include <string.h>

#include "base/identity.h"

static struct mail_site *site_of(struct mail_sums *sums, const char *site)
{
    for (unsigned i = 0; i < sums->n; i++) {
        if (strcmp(sums->sites[i].site, site) == 0) {
            return &sums->sites[i];
        }
    }
    if (sums->n == MAIL_SITES_MAX) {
        return NULL;
    }
    sums->sites[sums->n].site = site;
    return &sums->sites[sums->n++];
}

void mail_sums_read(const Mq__StatusView *v, struct mail_sums *out_sums)
{
    *out_sums = (struct mail_sums){.whole = v->quorum};
    for (size_t i = 0; i < v->n_shards; i++) {
        const Mq__ShardView *shard = v->shards[i];
        out_sums->whole &= shard->shard == SHARD_DIRECTORY || shard->sites_known;
        for (size_t k = 0; k < shard->n_sites; k++) {
            const Mq__SiteHolding *h = shard->sites[k];
            struct mail_site *x = site_of(out_sums, h->site);
            if (x == NULL) {
                out_sums->whole = false;
                continue;
            }
            x->stores += h->stores;
            x->unpositioned += h->unpositioned;
            x->sole_messages += h->sole_messages;
            x->sole_bytes += h->sole_bytes;
            if (h->complete_ms != 0 && (x->complete_ms == 0 || h->complete_ms < x->complete_ms)) {
                x->complete_ms = h->complete_ms;
            }
        }
    }
}

struct copy_progress mail_sums_progress(const Mq__StatusView *v, const char *site,
                                        const char *store, uint64_t bytes_left)
{
    struct copy_progress p = {0};
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (strcmp(f->site, site) != 0 || (store != NULL && strcmp(f->store, store) != 0)) {
            continue;
        }
        if (v->feeds[i]->silent || f->copy_to[0] == '\0') {
            return (struct copy_progress){0};
        }
        if (f->copy_since_ms != 0) {
            uint64_t ms = v->as_of_ms > f->copy_since_ms ? v->as_of_ms - f->copy_since_ms : 0;
            p.behind_ms = ms > p.behind_ms ? ms : p.behind_ms;
            p.under_way = true;
        }
        p.on = true;
        p.compares = p.compares || f->copy_unsure > 0;
        p.users += f->copy_waiting;
        p.bytes_per_s += f->copy_bytes_per_s;
    }
    p.eta_known = p.under_way && p.bytes_per_s > 0;
    p.eta_ms = p.eta_known ? bytes_left / p.bytes_per_s * 1000 : 0;
    return p;
}
