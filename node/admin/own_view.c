/* own_view_pack() reads the shards, the links and the listener in one go. A job asks the disk for
 * its free space, because statvfs() may hang. */
#include "node/admin/own_view.h"

#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/version.h"
#include "node/config.h"
#include "node/data/data_directory.h"
#include "node/data/bootstrap.h"
#include "node/data/layout.h"
#include "node/data/holdings.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "node/health/pager.h"
#include "proto/net/loop.h"
#include "node/net/certificates.h"
#include "node/net/greeting.h"
#include "node/net/link.h"
#include "node/net/listener.h"
#include "node/self.h"
#include "proto/level.h"
#include "raft/log.h"

#define DISK_MS 2000u
#define MET_MS  10000u /* a node that runs dials each second */

struct shard_item {
    Mq__ShardView view;
    Mq__ReplicaView replicas[MEMBERS_MAX];
    Mq__ReplicaView *pointers[MEMBERS_MAX];
    Mq__SiteHolding sites[HOLDINGS_ROWS_MAX];
    Mq__SiteHolding *site_pointers[HOLDINGS_ROWS_MAX];
    Mq__FullTable full;
    char *held_users[DELETED_NAMED];
    struct shard_view v;
};

struct own {
    struct own_view *from;
    bool with_users;
    Mq__NodeView view;
    Mq__Hearing hears[NODES_MAX];
    Mq__Hearing *hears_pointers[NODES_MAX];
    Mq__Crowd crowds[CROWDS];
    Mq__Crowd *crowd_pointers[CROWDS];
    Mq__PagerPage pages[PAGER_PAGES_MAX];
    Mq__PagerPage *page_pointers[PAGER_PAGES_MAX];
    Mq__ShardView *pointers[SHARDS_MAX];
    struct shard_item *items;
    size_t n, capacity;
    uint64_t now_ms;
};

static void own_replica(struct shard_item *item, Mq__ReplicaView *r, node_id self)
{
    struct shard_view *v = &item->v;
    r->node = self;
    r->replica = v->replica;
    r->term = v->term;
    r->last_index = v->last_index;
    r->first_index = v->first_index;
    r->commit_index = v->commit_index;
    r->applied_index = v->applied_index;
    r->checkpoint_index = v->checkpoint_index;
    r->digest = (ProtobufCBinaryData){16, item->v.digest};
    r->digest_index = v->applied_index;
    r->known = true;
    r->leads = v->role == ENGINE_LEADER;
    r->state = v->state;
    r->details = v->text;
    r->fetched_percent =
        v->snapshot_size > 0 ? (uint32_t)(v->snapshot_bytes * 100 / v->snapshot_size) : 0;
}

/* What this node knows of a replica on another node. */
static void peer_replica(const struct shard_peer_view *p, Mq__ReplicaView *r)
{
    r->node = p->node;
    r->replica = p->replica;
    r->voter = p->voter;
    r->pending = p->pending;
    r->known = p->contact_known;
    r->age_ms = p->contact_age_ms;
    r->lag_known = p->match_known;
    r->match_index = p->match_index;
    r->lag_entries = p->lag_entries;
    r->lag_bytes = p->lag_bytes;
    r->lag_ms = p->lag_ms;
    r->lag_slope_known = p->lag_slope_known;
    r->lag_slope_us = p->lag_slope_us;
}

static void own_moves(struct shard_item *item)
{
    const struct shard_view *v = &item->v;
    Mq__ShardView *to = &item->view;
    to->led_ms = v->leader_age_ms;
    to->cause = v->cause;
    to->before = v->leader_before;
    to->lost = v->lost;
    to->silent_ms = v->silent_ms;
    to->moves = v->moves;
    to->quiet_ms = v->quiet_ms;
    to->handed_to = v->handed_to;
    to->handed_why = v->handed_why;
    to->handed_age_ms = v->handed_age_ms;
}

/* Room for SHARDS_MAX items would be 1.7 MB to clear, five times a second. */
static void count_shard(void *n, struct shard *s)
{
    (void)s;
    *(size_t *)n += *(size_t *)n < SHARDS_MAX;
}

static void own_deleted(struct shard_item *item, const struct deleted_mail *d, bool with_users)
{
    Mq__ShardView *v = &item->view;
    v->held_mailboxes = d->held_mailboxes;
    v->held_messages = d->held_messages;
    if (!with_users) {
        return;
    }
    for (; v->n_held_users < d->held_users_n; v->n_held_users++) {
        item->held_users[v->n_held_users] = (char *)(uintptr_t)d->held_users[v->n_held_users];
    }
    v->held_users = item->held_users;
    v->more_held_users = d->more_held_users;
    v->large_users = d->large_users;
    v->largest_user = (char *)(uintptr_t)d->largest_user;
    v->largest_messages = d->largest_messages;
    v->largest_since_ms = d->largest_since_ms;
}

static void add_shard(void *arg, struct shard *s)
{
    struct own *o = arg;
    const struct own_view *from = o->from;
    if (o->n >= o->capacity) {
        return;
    }
    struct shard_item *item = &o->items[o->n];
    mq__shard_view__init(&item->view);
    shard_get_view(s, o->now_ms, &item->v);
    const struct shard_view *v = &item->v;
    item->view.shard = v->shard;
    item->view.name = (char *)(uintptr_t)v->name;
    item->view.leader = v->role == ENGINE_LEADER ? from->self->me->node : v->leader_node;
    item->view.leader_known = item->view.leader != 0;
    item->view.term = v->term;
    item->view.epoch = v->epoch.number;
    own_moves(item);
    if (v->role == ENGINE_LEADER) {
        item->view.writes_total = v->writes_total;
        item->view.protects = v->protects;
        item->view.durability_state = v->durability;
        item->view.reads_total = v->reads_total;
        item->view.write_p99_us =
            latency_percentile_us(&from->shards->by_id[v->shard].writes, o->now_ms, 99);
    }
    mq__replica_view__init(&item->replicas[0]);
    own_replica(item, &item->replicas[0], from->self->me->node);
    item->pointers[item->view.n_replicas++] = &item->replicas[0];
    for (uint32_t i = 0; i < v->peers_n; i++) {
        if (v->peers[i].replica == v->replica) {
            item->replicas[0].voter = v->peers[i].voter;
            item->replicas[0].pending = v->peers[i].pending;
            continue;
        }
        Mq__ReplicaView *r = &item->replicas[item->view.n_replicas];
        mq__replica_view__init(r);
        peer_replica(&v->peers[i], r);
        item->pointers[item->view.n_replicas++] = r;
    }
    item->view.replicas = item->pointers;
    item->view.sites_known =
        holdings_view(from->holdings, v->shard, item->sites, &item->view.n_sites);
    item->view.sites = item->site_pointers;
    item->view.full_table = holdings_full(from->holdings, v->shard, &item->full);
    const struct shard_holdings *holdings = holdings_of(from->holdings, v->shard);
    if (holdings != NULL) {
        own_deleted(item, &holdings->deleted, o->with_users);
    }
    for (size_t i = 0; i < item->view.n_sites; i++) {
        item->site_pointers[i] = &item->sites[i];
    }
    o->pointers[o->n++] = &item->view;
}

/* How well this node hears another: by its last pong or its last view. */
static void own_hearing(struct own *o, const struct layout_node *to)
{
    const struct views *views = o->from->views;
    const struct link *l = links_find(o->from->links, to->node);
    Mq__Hearing *h = &o->hears[o->view.n_hears];
    uint64_t last = o->from->started_ms;
    uint64_t said = views->peers[to->node].received_ms;
    mq__hearing__init(h);
    h->node = to->node;
    last = said > last ? said : last;
    if (l != NULL) {
        uint64_t pong = link_pong_ms(l);
        last = pong > last ? pong : last;
        h->breaks = link_breaks(l, o->now_ms);
        h->clock_offset_us = l->clock_offset_us;
        h->clock_error_us = l->clock_error_us;
        h->answer = l->answer;
        h->rtt_us = l->rtt_us;
    }
    h->age_ms = o->now_ms > last ? o->now_ms - last : 0;
    h->for_ms =
        o->now_ms - said <= VIEW_AGE_MS_MAX ? o->now_ms - views->peers[to->node].since_ms : 0;
    if (h->answer == ANSWER_GOOD && h->age_ms > VIEW_AGE_MS_MAX) {
        h->answer = ANSWER_NONE; /* connected, and silent */
    }
    o->hears_pointers[o->view.n_hears++] = h;
}

static void own_crowds(struct own *o, struct listener *l)
{
    for (uint32_t i = 0; i < CROWDS; i++) {
        struct turned_away *t = &l->turned_away[i];
        if (t->n > 0 && o->now_ms - t->last_ms < CROWDED_MS) {
            Mq__Crowd *c = &o->crowds[o->view.n_crowds];
            mq__crowd__init(c);
            c->kind = i;
            c->ended = t->n;
            c->since_ms = o->now_ms - t->first_ms;
            c->last = t->last;
            o->crowd_pointers[o->view.n_crowds++] = c;
        }
    }
    o->view.crowds = o->crowd_pointers;
}

static void own_pages(struct own *o, const struct pager *p)
{
    for (unsigned i = 0; i < p->pages_n; i++) {
        mq__pager_page__init(&o->pages[i]);
        pager_encode(&p->pages[i], &o->pages[i]);
        o->page_pointers[i] = &o->pages[i];
    }
    o->view.n_pages = p->pages_n;
    o->view.pages = o->page_pointers;
    o->view.pager_rank = p->rank;
}

static enum node_state state_of(const struct own_view *v)
{
    static const enum node_state of_past[] = {[PAST_WHOLE] = NODE_RUNNING,
                                              [PAST_BACK] = NODE_WENT_BACK,
                                              [PAST_BACK_VOTED] = NODE_WENT_BACK_VOTED,
                                              [PAST_RETIRED] = NODE_RETIRED};
    return v->self->stopping             ? NODE_STOPPING
           : v->self->data->bootstrapped ? of_past[host_past(v->self->host)]
           : v->bootstrap->replaced      ? NODE_EMPTIED
                                         : NODE_BOOTSTRAPPING;
}

static char *met_lately(struct met *m, uint64_t now_ms)
{
    m->name[0] = now_ms < m->at_ms + MET_MS ? m->name[0] : '\0';
    return m->name;
}

static void fill_node(struct own *o)
{
    const struct own_view *from = o->from;
    const struct self *self = from->self;
    Mq__NodeView *v = &o->view;
    static char version[] = MAILQUORUM_VERSION;
    v->node = self->me->node;
    v->name = (char *)(uintptr_t)self->me->name;
    v->site = (char *)(uintptr_t)self->me->site;
    v->role = self->me->role;
    v->address = (char *)(uintptr_t)self->me->address;
    v->up = true;
    v->known = true;
    v->version = version;
    v->feature_level = release_level;
    v->unsealed = self->me->role != ROLE_WITNESS && self->seal == NULL;
    v->disk_free_bytes = from->disk_free_bytes;
    v->disk_total_bytes = from->disk_total_bytes;
    v->disk_full = own_view_disk_full(from);
    v->incarnation = self->data->incarnation;
    v->certificate_expires_ms = tls_context_identity(self->tls)->expires_ms;
    v->reload_refused = from->certificates->refused;
    v->state = state_of(from);
    v->predecessor = met_lately(&self->others->predecessor, o->now_ms);
    v->successor = met_lately(&self->others->successor, o->now_ms);
    v->layout = self->layout->message->version;
    v->blank_disk = self->data->bootstrapped ? 0 : self->data->disk_id;
    v->details = self->data->bootstrapped ? v->details : from->bootstrap->text;
    v->up_ms = o->now_ms - from->started_ms;
    v->stalled = from->stall_end_ms != 0;
    v->stall_ms = from->stall_ms;
    v->stall_age_ms = o->now_ms - from->stall_end_ms;
    for (uint32_t i = 0; i < self->layout->nodes_n && i < NODES_MAX; i++) {
        if (&self->layout->nodes[i] != self->me) {
            own_hearing(o, &self->layout->nodes[i]);
        }
    }
    v->hears = o->hears_pointers;
    own_crowds(o, from->listener);
    own_pages(o, from->pager);
    uint64_t waiting_us =
        log_unsynced_ms(host_log(self->host), clock_monotonic_ms(&clock_system)) * 1000;
    v->fsync_us = log_sync_us(host_log(self->host));
    v->fsync_us =
        waiting_us > v->fsync_us ? waiting_us : v->fsync_us; /* a sync that hangs never ends */
}

/* NULL without memory. */
static struct block *own_view_pack(struct own_view *own_view, bool with_users)
{
    struct own own;
    struct own *o = &own;
    memset(&own, 0, sizeof(own));
    o->from = own_view;
    o->with_users = with_users;
    mq__node_view__init(&o->view);
    o->now_ms = clock_monotonic_ms(&clock_system);
    host_each_shard(own_view->self->host, count_shard, &o->capacity);
    o->items = calloc(o->capacity + 1, sizeof(*o->items));
    if (o->items == NULL) {
        return NULL;
    }
    fill_node(o);
    host_each_shard(own_view->self->host, add_shard, o);
    o->view.n_shards = o->n;
    o->view.shards = o->pointers;
    struct block *b = block_new(mq__node_view__get_packed_size(&o->view));
    if (b != NULL) {
        mq__node_view__pack(&o->view, b->data);
    }
    free(o->items);
    return b;
}

Mq__NodeView *own_view_new(struct own_view *v)
{
    struct block *b = own_view_pack(v, true);
    Mq__NodeView *view = b != NULL ? mq__node_view__unpack(NULL, b->size, b->data) : NULL;
    block_unref(b);
    return view;
}

/* ---- disk ---- */

static void disk_work(struct job *j)
{
    struct own_view *v = container_of(j, struct own_view, disk_job);
    struct statvfs st;
    if (statvfs(v->self->data->path, &st) == 0) {
        v->work_free_bytes = (uint64_t)st.f_bavail * st.f_frsize;
        v->work_total_bytes = (uint64_t)st.f_blocks * st.f_frsize;
    }
}

static void disk_done(struct job *j)
{
    struct own_view *v = container_of(j, struct own_view, disk_job);
    v->disk_running = false;
    v->disk_free_bytes = v->work_free_bytes;
    v->disk_total_bytes = v->work_total_bytes;
}

bool own_view_disk_full(const struct own_view *v)
{
    return v->disk_total_bytes > 0 && (v->disk_free_bytes < LOG_RESERVE_BYTES ||
                                       v->disk_free_bytes < v->self->config->reserve_bytes);
}

/* ---- sending ---- */

/* A witness must not learn which users have lost or deleted mail. */
static void send_view(struct own_view *v, bool to_witnesses)
{
    const struct layout_node *nodes = v->self->layout->nodes;
    struct block *b = own_view_pack(v, !to_witnesses), *frame = NULL;
    if (b != NULL) {
        (void)frame_block_new(FRAME_PEER_VIEW, (struct bytes){NULL, 0},
                              (struct bytes){b->data, b->size}, &frame);
    }
    for (uint32_t i = 0; frame != NULL && i < v->self->layout->nodes_n; i++) {
        bool wanted = (nodes[i].role == ROLE_WITNESS) == to_witnesses;
        struct link *l = wanted ? links_find(v->links, nodes[i].node) : NULL;
        if (l != NULL) {
            (void)link_send_block(l, CHANNEL_CONTROL, frame);
        }
    }
    block_unref(frame);
    block_unref(b);
}

static void watch_time(struct own_view *v, uint64_t now_ms)
{
    if (v->started_ms == 0) {
        v->started_ms = now_ms;
    } else if (now_ms - v->ticked_ms >= STALL_MS) {
        v->stall_ms = now_ms - v->ticked_ms;
        v->stall_end_ms = now_ms;
        log_warn("event=node.stalled took_ms=%llu", (unsigned long long)v->stall_ms);
    }
    v->ticked_ms = now_ms;
}

void own_view_tick(struct own_view *v, uint64_t now_ms)
{
    watch_time(v, now_ms);
    if (now_ms - v->sent_ms >= VIEW_MS) {
        v->sent_ms = now_ms;
        send_view(v, false);
        send_view(v, true);
    }
    if (!v->disk_running && (v->disk_asked_ms == 0 || now_ms - v->disk_asked_ms >= DISK_MS) &&
        !v->self->stopping) {
        v->disk_asked_ms = now_ms;
        v->disk_running = true;
        v->disk_job.work = disk_work;
        v->disk_job.done = disk_done;
        executor_submit(executor_threads_executor(v->self->loop->threads), LANE_READ, &v->disk_job);
    }
}
