/* One job at a time. It gets the shards to ask, and returns the sums for each site. */
#include "node/data/holdings.h"

#include <stdio.h>
#include <string.h>

#include "base/must.h"
#include "base/allowance.h"
#include "node/data/shards.h"
#include "proto/net/loop.h"
#include "node/self.h"
#include "proto/frame.h"

void holdings_init(struct holdings *h, struct self *self, const struct shards *shards)
{
    memset(h, 0, sizeof(*h));
    h->self = self;
    h->shards = shards;
}

static struct holding *new_row(struct shard_holdings *s, const char *site, const char *store)
{
    must(s->n < HOLDINGS_ROWS_MAX);
    struct holding *h = &s->sites[s->n++];
    snprintf(h->site, sizeof(h->site), "%s", site);
    snprintf(h->store, sizeof(h->store), "%s", store);
    return h;
}

static struct holding *site_of(struct shard_holdings *s, const char *site)
{
    for (uint32_t i = 0; i < s->n; i++) {
        if (s->sites[i].store[0] == '\0' && strcmp(s->sites[i].site, site) == 0) {
            return &s->sites[i];
        }
    }
    return s->n + 1 >= HOLDINGS_ROWS_MAX && site[0] != '\0' ? site_of(s, "") : new_row(s, site, "");
}

void holdings_add(struct shard_holdings *s, const Mq__StoreSums *store)
{
    bool own = store->mailboxes > 0 && s->n < HOLDINGS_STORES_MAX &&
               strlen(store->store) <= NAME_MAX_BYTES;
    struct holding *h = own ? new_row(s, store->site, store->store) : site_of(s, store->site);
    h->stores++;
    if (store->complete_ms == 0) {
        h->unpositioned++;
    } else if (h->complete_ms == 0 || store->complete_ms < h->complete_ms) {
        h->complete_ms = store->complete_ms;
    }
    if (store->waiting_ms != 0 && (h->waiting_ms == 0 || store->waiting_ms < h->waiting_ms)) {
        h->waiting_ms = store->waiting_ms;
        h->waiting_after_ms = store->waiting_after_ms;
    }
    h->heard_ms = store->heard_ms > h->heard_ms ? store->heard_ms : h->heard_ms;
    h->homes += store->homes;
    h->messages += store->messages;
    h->sole_messages += store->sole_messages;
    h->sole_bytes += store->sole_bytes;
    h->waiting_messages += store->waiting_messages;
    h->waiting_bytes += store->waiting_bytes;
}

/* ---- the job ---- */

static enum status ask(struct replica *r, uint32_t after, Mq__QueryResult **out_result)
{
    uint8_t packed[32];
    struct buffer out;
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryStores body = MQ__QUERY_STORES__INIT;
    body.after = after;
    q.body_case = MQ__QUERY__BODY_STORES;
    q.stores = &body;
    struct bytes query = {packed, mq__query__pack(&q, packed)};
    buffer_init(&out, FRAME_PAYLOAD_MAX);
    enum status s = replica_query(r, query, &out);
    *out_result = s == OK ? mq__query_result__unpack(NULL, out.size, out.data) : NULL;
    buffer_deinit(&out);
    return s == OK && *out_result == NULL ? STATUS_NO_MEMORY : s;
}

static void keep_full(struct full_table *f, const Mq__FullTable *said)
{
    f->table = said->table;
    f->used = said->used;
    f->max = said->max;
    f->held = said->held;
    snprintf(f->holder, sizeof(f->holder), "%s", said->holder);
}

static void sum_up(struct holdings_ask *a)
{
    Mq__QueryResult *result;
    uint32_t after = 0;
    bool more = true;
    memset(&a->found, 0, sizeof(a->found));
    while (more && ask(a->replica, after, &result) == OK) {
        for (size_t i = 0; i < result->n_stores; i++) {
            holdings_add(&a->found, result->stores[i]);
            after = result->stores[i]->number;
        }
        if (result->full_table != NULL) {
            keep_full(&a->found.full, result->full_table);
        }
        if (result->shard_sums != NULL) {
            a->found.held_mailboxes = result->shard_sums->held_mailboxes;
            a->found.held_messages = result->shard_sums->held_messages;
        }
        more = result->more && result->n_stores > 0;
        a->found.known = !more;
        mq__query_result__free_unpacked(result, NULL);
    }
}

static void work(struct job *j)
{
    struct holdings *h = container_of(j, struct holdings, job);
    for (uint32_t i = 0; i < h->asked_n; i++) {
        sum_up(&h->asked[i]);
    }
}

static void done(struct job *j)
{
    struct holdings *h = container_of(j, struct holdings, job);
    h->running = false;
    for (uint32_t i = 0; i < h->asked_n; i++) {
        h->by_shard[h->asked[i].shard] = h->asked[i].found;
    }
}

void holdings_tick(struct holdings *h, uint64_t now_ms)
{
    if (h->running || h->self->stopping || now_ms - h->asked_ms < HOLDINGS_MS) {
        return;
    }
    h->asked_ms = now_ms;
    h->asked_n = 0;
    for (shard_id i = SHARD_DIRECTORY + 1; i < SHARDS_MAX; i++) {
        const struct node_shard *ns = &h->shards->by_id[i];
        h->by_shard[i].known = h->by_shard[i].known && ns->leads;
        if (ns->leads && ns->replica != NULL) {
            h->asked[h->asked_n].shard = i;
            h->asked[h->asked_n].replica = ns->replica;
            h->asked_n++;
        }
    }
    if (h->asked_n > 0) {
        h->running = true;
        h->job.work = work;
        h->job.done = done;
        executor_submit(executor_threads_executor(h->self->loop->threads), LANE_READ, &h->job);
    }
}

const struct shard_holdings *holdings_of(const struct holdings *h, shard_id shard)
{
    return shard < SHARDS_MAX && h->by_shard[shard].known ? &h->by_shard[shard] : NULL;
}

Mq__FullTable *holdings_full(const struct holdings *h, shard_id shard, Mq__FullTable *out)
{
    const struct shard_holdings *s = holdings_of(h, shard);
    if (s == NULL || s->full.table == ALLOWANCE_NONE) {
        return NULL;
    }
    mq__full_table__init(out);
    out->table = s->full.table;
    out->used = s->full.used;
    out->max = s->full.max;
    out->held = s->full.held;
    out->holder = (char *)(uintptr_t)s->full.holder;
    return out;
}

bool holdings_view(const struct holdings *h, shard_id shard, Mq__SiteHolding *out, size_t *out_n)
{
    const struct shard_holdings *s = holdings_of(h, shard);
    for (uint32_t i = 0; s != NULL && i < s->n; i++) {
        const struct holding *from = &s->sites[i];
        Mq__SiteHolding *v = &out[i];
        mq__site_holding__init(v);
        v->site = (char *)(uintptr_t)from->site;
        v->store = (char *)(uintptr_t)from->store;
        v->stores = from->stores;
        v->unpositioned = from->unpositioned;
        v->complete_ms = from->complete_ms;
        v->messages = from->messages;
        v->heard_ms = from->heard_ms;
        v->homes = from->homes;
        v->sole_messages = from->sole_messages;
        v->sole_bytes = from->sole_bytes;
        v->waiting_messages = from->waiting_messages;
        v->waiting_bytes = from->waiting_bytes;
        v->waiting_ms = from->waiting_ms;
        v->waiting_after_ms = from->waiting_after_ms;
    }
    *out_n = s != NULL ? s->n : 0;
    return s != NULL;
}
