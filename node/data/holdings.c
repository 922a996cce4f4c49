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
    bool own = (store->mailboxes > 0 || store->homes > 0) && s->n < HOLDINGS_STORES_MAX &&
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

static enum status ask(struct replica *r, const Mq__Query *q, Mq__QueryResult **out_result)
{
    uint8_t packed[512]; /* the longest has the name of a user */
    struct buffer out;
    must(mq__query__get_packed_size(q) <= sizeof(packed));
    struct bytes query = {packed, mq__query__pack(q, packed)};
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

static void take_names(struct deleted_mail *d, const Mq__QueryResult *r)
{
    for (size_t i = 0; i < r->n_loss_mailboxes && !d->more_held_users; i++) {
        const char *user = r->loss_mailboxes[i]->user;
        bool known = d->held_users_n > 0 && strcmp(d->held_users[d->held_users_n - 1], user) == 0;
        d->more_held_users = !known && d->held_users_n == DELETED_NAMED;
        if (!known && !d->more_held_users) {
            snprintf(d->held_users[d->held_users_n++], DELETED_NAME_SIZE, "%s", user);
        }
    }
    for (size_t i = 0; i < r->n_loss_users; i++) {
        const Mq__LossUser *u = r->loss_users[i];
        d->large_users++;
        if (u->deleted_messages > d->largest_messages) {
            d->largest_messages = u->deleted_messages;
            d->largest_since_ms = u->deleted_since_ms;
            snprintf(d->largest_user, sizeof(d->largest_user), "%s", u->user);
        }
    }
}

/* Returns false if a page could not be read. */
static bool read_names(struct replica *r, bool held, struct deleted_mail *d)
{
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryLoss body = MQ__QUERY_LOSS__INIT;
    Mq__QueryResult *page = NULL, *next = NULL;
    q.body_case = MQ__QUERY__BODY_LOSS;
    q.loss = &body;
    body.held = held;
    body.large = !held;
    bool more = true;
    while (more && ask(r, &q, &next) == OK) {
        mq__query_result__free_unpacked(page, NULL);
        page = next;
        take_names(d, page);
        body.after = page->loss_after;
        more = page->more && !(held && d->more_held_users);
    }
    mq__query_result__free_unpacked(page, NULL);
    return !more;
}

/* a->found still has the names of the last turn. */
static bool follow_deleted(struct holdings_ask *a, const Mq__StoreSums *sums, uint64_t now_ms)
{
    struct shard_holdings *s = &a->found;
    struct deleted_mail *d = &s->deleted;
    bool due = s->names_ms == 0 || now_ms - s->names_ms >= HOLDINGS_NAMES_MS, read = true;
    if (due || d->held_mailboxes != sums->held_mailboxes) {
        d->held_users_n = 0;
        d->more_held_users = false;
        read = sums->held_mailboxes == 0 || read_names(a->replica, true, d);
    }
    if (due || s->notes_changed != sums->notes_changed) {
        d->large_users = d->largest_messages = 0;
        d->largest_user[0] = '\0';
        read = read && (sums->notes_changed == 0 || read_names(a->replica, false, d));
    }
    d->held_mailboxes = sums->held_mailboxes;
    d->held_messages = sums->held_messages;
    s->notes_changed = sums->notes_changed;
    s->names_ms = !read ? 0 : due ? now_ms : s->names_ms;
    return read;
}

static void sum_up(struct holdings_ask *a, uint64_t now_ms)
{
    Mq__QueryResult *result;
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryStores body = MQ__QUERY_STORES__INIT;
    bool more = true, named = true;
    q.body_case = MQ__QUERY__BODY_STORES;
    q.stores = &body;
    a->found = (struct shard_holdings){.deleted = a->found.deleted,
                                       .notes_changed = a->found.notes_changed,
                                       .names_ms = a->found.names_ms};
    while (more && named && ask(a->replica, &q, &result) == OK) {
        for (size_t i = 0; i < result->n_stores; i++) {
            holdings_add(&a->found, result->stores[i]);
            body.after = result->stores[i]->number;
        }
        if (result->full_table != NULL) {
            keep_full(&a->found.full, result->full_table);
        }
        if (result->shard_sums != NULL) {
            named = follow_deleted(a, result->shard_sums, now_ms);
        }
        more = result->more && result->n_stores > 0;
        a->found.known = !more && named;
        mq__query_result__free_unpacked(result, NULL);
    }
}

static void work(struct job *j)
{
    struct holdings *h = container_of(j, struct holdings, job);
    for (uint32_t i = 0; i < h->asked_n; i++) {
        sum_up(&h->asked[i], h->asked_ms);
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
            h->asked[h->asked_n].found = h->by_shard[i];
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
