#include "node/failover/arbiter.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/text.h"
#include "node/data/cluster_config.h"
#include "node/data/user_rule.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/net/link.h"
#include "node/request/request_advance.h"
#include "node/self.h"
#include "proto/mail_sums.h"
#include "proto/net/loop.h"
#include "proto/queue_order.h"
#include "proto/record_age.h"

#define LOOK_MS 100u
#define VIEW_MS 1000u

/* ---- the facts ---- */

static bool is_up(struct service *s, node_id node)
{
    const struct link *l = links_find(s->links, node);
    return node == s->self->me->node || (l != NULL && l->up);
}

/* A suspended node has no vote. A node that joins has none yet, but the quorum counts it soon. */
static bool survives(struct service *s, const struct grants_word *w)
{
    const Mq__LayoutShard *directory = layout_shard(s->self->layout->message, SHARD_DIRECTORY);
    unsigned voters = 0, left = 0;
    for (size_t i = 0; w != NULL && i < directory->n_members; i++) {
        const Mq__LayoutNode *n =
            layout_node(s->self->layout->message, directory->members[i]->node);
        bool votes = n != NULL && n->role != ROLE_STANDBY && n->maintenance < MAINTENANCE_SUSPENDED;
        voters += votes;
        left += votes && !n->joining && strcmp(n->site, w->ask->site) != 0 && is_up(s, n->node);
    }
    return w == NULL || 2 * left > voters;
}

static bool has_leaders(struct service *s)
{
    const Mq__Layout *f = s->self->layout->message;
    bool all = true;
    for (size_t i = 0; i < f->n_shards; i++) {
        node_id leader = shards_leader(s->shards, f->shards[i]->shard);
        all &= leader != 0 && is_up(s, leader);
    }
    return all;
}

static unsigned hosts_of(const struct service *s, const char *store)
{
    unsigned n = 0;
    for (const struct feed_word *w = s->feeds->words; w < s->feeds->words + s->feeds->n; w++) {
        n += strcmp(w->status->store, store) == 0 && !w->status->stopping &&
             feed_word_age_ms(w, s->self->loop->now_ms) <= FEED_SILENT_MS;
    }
    return n;
}

static struct pair_host host_of(const struct arbiter *a, const struct pair *p, unsigned i)
{
    struct service *s = a->grants.service;
    const struct grants_word *w = grants_find(&a->grants, p->stores[i]);
    uint64_t now_ms = s->self->loop->now_ms;
    if (w == NULL) {
        return (struct pair_host){.silent_ms = now_ms - a->started_ms};
    }
    return (struct pair_host){.silent_ms = now_ms - w->heard_ms,
                              .done = w->ask->done,
                              .sick_ms = w->ask->sick_ms,
                              .partner_silent_ms = w->ask->partner_silent_ms,
                              .quorum_ms = w->ask->quorum_ms,
                              .unpaired = strcmp(w->ask->partner, p->stores[1 - i]) != 0,
                              .crowded = hosts_of(s, p->stores[i]) > 1,
                              .vital = !survives(s, w),
                              .unguarded = w->ask->unguarded,
                              .stops = w->ask->stops,
                              .ready = w->ask->ready,
                              .serves = w->ask->serves};
}

static void gather(const struct arbiter *a, const struct pair *p, unsigned slot,
                   struct pair_facts *out)
{
    struct service *s = a->grants.service;
    const Mq__Layout *f = s->self->layout->message;
    *out = (struct pair_facts){.pair = *p,
                               .hosts = {host_of(a, p, 0), host_of(a, p, 1)},
                               .automatic = s->cluster_config->mode == MODE_AUTO,
                               .paused = s->cluster_config->paused,
                               .wall_ms = clock_wall_ms(&clock_system),
                               .interval_min_ms = s->cluster_config->interval_min_ms,
                               .frail_ms = a->looked_ms - a->sturdy_ms[slot],
                               .return_after_ms = s->cluster_config->return_after_ms,
                               .well_ms = a->looked_ms - a->unwell_ms[slot],
                               .empty = a->empty_at[slot] == p->number,
                               .caught_up = a->caught_up[slot],
                               .led = has_leaders(s),
                               .ordered = true};
    for (size_t i = 0; i < f->n_shards; i++) {
        shard_id shard = f->shards[i]->shard;
        out->ordered &= shard == SHARD_DIRECTORY || a->orders[slot][shard].done == p->number;
    }
}

static bool will_return(const struct arbiter *a, const struct pair *p)
{
    const struct cluster_config *c = a->grants.service->cluster_config;
    return (p->away[0] || p->away[1]) && c->mode == MODE_AUTO && c->return_after_ms != 0;
}

/* A node that has stood still has not seen whether the hosts were well. */
static void time_return(struct arbiter *a, const struct pair *p, unsigned slot, uint64_t gap_ms)
{
    struct pair_facts facts;
    bool counts = will_return(a, p) && gap_ms < PAIR_SILENT_MS;
    if (counts) {
        gather(a, p, slot, &facts);
        a->wants_view = true;
    }
    if (!counts || !pair_plan_is_well(&facts)) {
        a->unwell_ms[slot] = a->looked_ms;
    }
}

bool arbiter_wants_view(struct arbiter *a, uint64_t now_ms)
{
    bool wants = a->wants_view && now_ms - a->viewed_ms >= VIEW_MS;
    a->viewed_ms = wants ? now_ms : a->viewed_ms;
    return wants;
}

static bool has_caught_up(const Mq__StatusView *v, const struct mail_sums *sums, const char *store)
{
    struct mail_sum x = mail_sums_store(sums, store);
    return record_age_of(v, store, x.complete_ms).state <= RECORD_SLOW &&
           (x.waiting_messages == 0 || record_ms_since(v, x.waiting_ms) <= v->delay_max_ms);
}

/* An election hides the counts for a moment. That is no fault of a host. */
void arbiter_see(struct arbiter *a, const Mq__StatusView *v)
{
    const struct service *s = a->grants.service;
    struct mail_sums sums;
    struct pairs all;
    mail_sums_read(v, &sums);
    pairs_read(s->cluster_config->settings, &s->self->layout->cluster, &all);
    for (unsigned slot = 0; sums.whole && slot < PAIRS_MAX; slot++) {
        const struct pair *p = &all.slots[slot];
        a->caught_up[slot] = p->number != 0 && has_caught_up(v, &sums, p->stores[0]) &&
                             has_caught_up(v, &sums, p->stores[1]);
        a->empty_at[slot] = mail_sums_store(&sums, p->stores[0]).homes == 0 ? p->number : 0;
    }
}

/* ---- the leader ---- */

static void on_written(struct request *r, const struct response *response)
{
    (void)response;
    ((struct arbiter *)r->arg)->writes = false;
}

static void write_setting(struct arbiter *a, char *key, char *value, char *reason)
{
    struct service *s = a->grants.service;
    Mq__SettingSet set = MQ__SETTING_SET__INIT;
    Mq__Command c = MQ__COMMAND__INIT;
    set.key = key;
    set.value = value;
    set.reason = reason;
    set.expected_version = s->cluster_config->settings->version;
    c.body_case = MQ__COMMAND__BODY_SETTING_SET;
    c.setting_set = &set;
    a->writes = true;
    if (!request_submit(s, SHARD_DIRECTORY, &c, on_written, a)) {
        a->writes = false;
    }
}

/* p: NULL frees the slot. */
static void write_pair(struct arbiter *a, unsigned slot, const struct pair *p, char *reason)
{
    char key[PAIR_KEY_SIZE], value[PAIR_VALUE_SIZE];
    pairs_encode(p != NULL ? p : &(struct pair){0}, slot, &a->grants.service->self->layout->cluster,
                 key, value);
    value[0] = p != NULL ? value[0] : '\0';
    write_setting(a, key, value, reason);
}

/* In the stage TAKEN. Returns false if the order exists, or the survivor has no shadows. */
static bool order_replay(struct arbiter *a, const struct pair *p)
{
    const struct setting_list *orders = &a->grants.service->cluster_config->takeovers;
    const struct grants_word *survivor = grants_find(&a->grants, p->stores[1]);
    char key[] = TAKEOVER_SETTING, value[SETTING_TEXT_MAX], reason[PAIR_WORDS_SIZE];
    if ((survivor != NULL && !survivor->ask->shadows) ||
        queue_order_decode(cluster_setting_item(orders, p->stores[0])).number >= p->since_ms ||
        !queue_order_put(orders, p->stores[0], TAKES_WAITING, p->since_ms, value)) {
        return false;
    }
    text_format(reason, sizeof(reason), "%s takes over the queue of %s", p->stores[1],
                p->stores[0]);
    write_setting(a, key, value, reason);
    return true;
}

static void on_ordered(struct request *r, const struct response *response)
{
    struct arbiter_order *o = r->arg;
    if (response->outcome == MQ__OUTCOME__OUTCOME_APPLIED && response->status == OK) {
        o->done = o->asked;
    }
    o->asked = 0;
}

/* Orders the takeover or the return that the plan has. */
static void order_moves(struct arbiter *a, unsigned slot, struct pair *p,
                        const struct pair_plan *plan)
{
    const struct layout *layout = a->grants.service->self->layout;
    unsigned to = plan->returns ? plan->returner : 1;
    Mq__UserFence fence = MQ__USER_FENCE__INIT;
    Mq__HomeMove move = MQ__HOME_MOVE__INIT;
    Mq__Command c = MQ__COMMAND__INIT;
    fence.cluster = get_be64(layout->cluster.bytes);
    fence.term = p->number;
    move.store = p->stores[1 - to];
    move.to = p->stores[to];
    if (plan->returns) { /* a host that is well has been heard */
        move.site = grants_find(&a->grants, move.to)->ask->site;
        move.planned = true;
        move.returns = &fence;
    } else {
        move.takeover = &fence;
    }
    c.body_case = MQ__COMMAND__BODY_HOME_MOVE;
    c.home_move = &move;
    for (size_t i = 0; i < layout->message->n_shards; i++) {
        shard_id shard = layout->message->shards[i]->shard;
        struct arbiter_order *o = &a->orders[slot][shard];
        if (shard != SHARD_DIRECTORY && o->asked == 0 && o->done != p->number) {
            o->asked = p->number;
            if (!request_submit(a->grants.service, shard, &c, on_ordered, o)) {
                o->asked = 0;
            }
        }
    }
}

/* A store must never be armed in two pairs. */
static bool is_shadowed(const struct pairs *all, const struct pair *p)
{
    unsigned host;
    return pairs_find(all, p->stores[0], &host) != p || pairs_find(all, p->stores[1], &host) != p;
}

static void advance(struct arbiter *a, struct pairs *all, unsigned slot)
{
    struct pair *p = &all->slots[slot];
    char reason[PAIR_WORDS_SIZE];
    struct sentence s;
    struct pair_facts facts;
    struct pair_plan plan;
    gather(a, p, slot, &facts);
    pair_plan(&facts, &plan);
    sentence_init(&s, reason, sizeof(reason));
    if (p->stage == PAIR_TAKEN && facts.ordered && order_replay(a, p)) {
        return;
    }
    if (p->stage == PAIR_UNARMED && (!plan.holds[PAIR_IS_PAIRED] || is_shadowed(all, p))) {
        write_pair(a, slot, NULL, reason);
    } else if (plan.next.stage != p->stage || (plan.returns && facts.ordered)) {
        pair_words_change(&facts, &plan, &s);
        write_pair(a, slot, &plan.next, reason);
    } else if (p->stage == PAIR_TAKEN || plan.returns) {
        order_moves(a, slot, p, &plan);
    }
}

static bool is_free(const struct pairs *all, const char *store)
{
    unsigned host;
    const struct pair *p = pairs_find(all, store, &host);
    return p == NULL || (p->stage == PAIR_MOVED && host == 1);
}

/* Two hosts that name each other become a pair. */
static void add_pair(struct arbiter *a, const struct pairs *all)
{
    char reason[PAIR_WORDS_SIZE];
    unsigned slot = 0;
    while (slot < PAIRS_MAX && all->slots[slot].number != 0) {
        slot++;
    }
    for (unsigned i = 0; i < a->grants.words_n && slot < PAIRS_MAX && !a->writes; i++) {
        const Mq__HostLeaseAsk *ask = a->grants.words[i].ask;
        const struct grants_word *other = grants_find(&a->grants, ask->partner);
        struct pair p = {.stage = PAIR_UNARMED};
        if (other != NULL && strcmp(other->ask->partner, ask->store) == 0 &&
            strcmp(ask->store, ask->partner) < 0 && is_free(all, ask->store) &&
            is_free(all, ask->partner)) {
            snprintf(p.stores[0], sizeof(p.stores[0]), "%s", ask->store);
            snprintf(p.stores[1], sizeof(p.stores[1]), "%s", ask->partner);
            snprintf(reason, sizeof(reason), "%s and %s are a pair", p.stores[0], p.stores[1]);
            write_pair(a, slot, &p, reason);
        }
    }
}

void arbiter_tick(struct arbiter *a, uint64_t now_ms)
{
    struct service *s = a->grants.service;
    const struct self *self = s->self;
    struct pairs all;
    a->started_ms = a->started_ms != 0 ? a->started_ms : now_ms;
    grants_tick(&a->grants, now_ms);
    if (now_ms - a->looked_ms < LOOK_MS || s->cluster_config->settings == NULL || self->stopping) {
        return;
    }
    uint64_t gap_ms = now_ms - a->looked_ms;
    a->looked_ms = now_ms;
    a->wants_view = false;
    bool leads = shards_leader(s->shards, SHARD_DIRECTORY) == self->me->node;
    pairs_read(s->cluster_config->settings, &self->layout->cluster, &all);
    for (unsigned slot = 0; slot < PAIRS_MAX; slot++) {
        struct pair *p = &all.slots[slot];
        if (p->number == 0 || a->sturdy_ms[slot] == 0 ||
            survives(s, grants_find(&a->grants, p->stores[0])) ||
            survives(s, grants_find(&a->grants, p->stores[1]))) {
            a->sturdy_ms[slot] = now_ms;
        }
        time_return(a, p, slot, gap_ms);
        a->wants_view |= p->stage == PAIR_REFUSED;
        if (leads && p->number != 0 && !a->writes) {
            advance(a, &all, slot);
        }
    }
    if (leads && s->cluster_config->mode == MODE_AUTO) {
        add_pair(a, &all);
    }
}

/* ---- for status and explain ---- */

static void explain(const struct arbiter *a, unsigned slot, struct arbiter_row *row)
{
    struct pair_facts facts;
    struct pair_plan plan;
    gather(a, &row->pair, slot, &facts);
    pair_plan(&facts, &plan);
    mq__pair_view__init(&row->view);
    row->stores[0] = row->pair.stores[0];
    row->stores[1] = row->pair.stores[1];
    row->view.stores = row->stores;
    row->view.n_stores = 2;
    row->view.stage = row->pair.stage;
    row->view.since_ms = row->pair.since_ms;
    row->view.moved_ms = row->pair.moved_ms;
    row->view.replaced = facts.hosts[1].unpaired;
    row->view.conditions = row->pointers;
    row->view.returning = row->returning;
    row->view.well_ms = facts.well_ms;
    row->view.return_after_ms = facts.return_after_ms;
    for (unsigned i = 0; will_return(a, &row->pair) && i < 2; i++) {
        if (row->pair.away[i]) {
            row->returning[row->view.n_returning++] = row->stores[i];
        }
    }
    for (unsigned i = 0; row->pair.stage == PAIR_UNARMED && i < 2; i++) {
        if (facts.hosts[i].done != row->pair.number && !facts.hosts[i].stops) {
            row->view.still_armed = row->stores[i];
        }
    }
    for (enum pair_condition c = 0; c < PAIR_CONDITIONS && row->pair.stage < PAIR_TAKEN; c++) {
        Mq__Predicate *x = &row->conditions[c];
        struct sentence s;
        if (row->pair.stage >= PAIR_ARMED ? c == PAIR_IS_READY : c > PAIR_IS_READY) {
            continue;
        }
        sentence_init(&s, row->texts[c], sizeof(row->texts[c]));
        pair_words_condition(&facts, &plan, c, &s);
        mq__predicate__init(x);
        x->name = (char *)(uintptr_t)pair_words_name(c);
        x->known = true;
        x->ok = plan.holds[c];
        x->text = row->texts[c];
        row->pointers[row->view.n_conditions++] = x;
    }
}

void arbiter_explain(const struct arbiter *a, struct arbiter_view *room, Mq__StatusView *status)
{
    const struct service *s = a->grants.service;
    struct pairs all;
    pairs_read(s->cluster_config->settings, &s->self->layout->cluster, &all);
    status->mode = s->cluster_config->mode;
    status->paused = s->cluster_config->paused;
    status->hosts_claim_users = user_rules_trust_hosts(&s->cluster_config->user_shards);
    status->pairs = room->pointers;
    status->alone = room->alone;
    status->n_alone = cluster_config_items(&s->cluster_config->alone, room->alone);
    for (unsigned slot = 0; slot < PAIRS_MAX; slot++) {
        if (all.slots[slot].number != 0) {
            room->rows[slot].pair = all.slots[slot];
            explain(a, slot, &room->rows[slot]);
            room->pointers[status->n_pairs++] = &room->rows[slot].view;
        }
    }
}
