#include "node/admin/observe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/text.h"
#include "node/admin/task.h"
#include "node/data/cluster_config.h"
#include "node/data/data_directory.h"
#include "node/data/feed_table.h"
#include "node/data/bootstrap.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "node/net/link.h"
#include "node/self.h"
#include "proto/revoked.h"

struct build {
    const struct admin *admin;
    struct observation *o;
    const Mq__NodeView *words[NODES_MAX]; /* their latest views; NULL: the node is not heard */
};

static int place_of(const struct build *b, node_id node)
{
    for (unsigned i = 0; node != 0 && i < b->o->nodes_n; i++) {
        if (b->o->nodes[i].node == node) {
            return (int)i;
        }
    }
    return -1;
}

static uint64_t older(uint64_t age_ms, uint64_t by_ms)
{
    return age_ms > UINT64_MAX - by_ms ? AGE_UNKNOWN : age_ms + by_ms;
}

/* ---- nodes ---- */

static void see_links(const struct build *b, const Mq__NodeView *v, struct observed_node *n)
{
    for (unsigned i = 0; i < b->o->nodes_n; i++) {
        n->links[i].heard_age_ms = AGE_UNKNOWN;
    }
    for (size_t i = 0; v != NULL && i < v->n_hears; i++) {
        const Mq__Hearing *h = v->hears[i];
        int place = place_of(b, h->node);
        if (place >= 0) {
            n->links[place] = (struct observed_link){
                .heard_age_ms = older(h->age_ms, n->said_age_ms),
                .heard_for_ms = h->for_ms,
                .answer =
                    h->answer <= ANSWER_TIMEOUT ? (enum link_answer)h->answer : ANSWER_UNKNOWN,
                .clock_offset_us = h->clock_offset_us,
                .clock_error_us = h->clock_error_us,
                .breaks = h->breaks,
            };
        }
    }
}

static void see_crowds(const Mq__NodeView *v, struct observed_node *n)
{
    for (size_t i = 0; i < v->n_crowds; i++) {
        const Mq__Crowd *c = v->crowds[i];
        if (c->kind < CROWDS) {
            struct observed_crowd *to = &n->crowds[c->kind];
            to->ended = c->ended;
            to->since_ms = older(c->since_ms, n->said_age_ms);
            snprintf(to->last, sizeof(to->last), "%s",
                     c->last[0] != '\0' ? c->last : "an address that its log names");
        }
    }
}

/* How long a certificate is still good. expires_ms 0: not known. */
static uint64_t left_ms(uint64_t expires_ms, uint64_t wall_ms)
{
    return expires_ms == 0 ? AGE_UNKNOWN : expires_ms > wall_ms ? expires_ms - wall_ms : 0;
}

static bool is_revoked(const struct self *self, const struct link *l)
{
    uint64_t before_ms =
        revoked_before_ms(self->revoked->list, self->revoked->n, TLS_NODE, l->to.name);
    return before_ms > l->issued_ms && before_ms > l->to.issued_ms;
}

static void see_node(struct build *b, unsigned place, const Mq__NodeView *own)
{
    struct observed_node *n = &b->o->nodes[place];
    bool self = place == b->o->self;
    uint64_t age = 0;
    const Mq__NodeView *now = self ? own : view_find(b->admin->views, n->node, &age);
    const Mq__NodeView *last = self ? own : view_last(b->admin->views, n->node);
    const struct link *link = links_find(b->admin->links, n->node);
    n->speaks = now != NULL && (self || link == NULL || link->up);
    n->said_age_ms = age;
    n->stall_age_ms = n->certificate_left_ms = AGE_UNKNOWN;
    n->revoked = !n->speaks && link != NULL && is_revoked(b->admin->self, link);
    b->words[place] = n->speaks ? now : NULL;
    see_links(b, last, n);
    if (last == NULL) {
        return;
    }
    n->up_ms = last->up_ms;
    n->stall_ms = last->stall_ms;
    n->stall_age_ms = last->stalled ? older(last->stall_age_ms, age) : AGE_UNKNOWN;
    n->state = last->state <= NODE_RETIRED ? (enum node_state)last->state : NODE_BOOTSTRAPPING;
    snprintf(n->details, sizeof(n->details), "%s", last->details);
    n->disk_free_bytes = last->disk_free_bytes;
    n->disk_total_bytes = last->disk_total_bytes;
    n->disk_full = last->disk_full;
    n->sync_us = last->fsync_us;
    n->level = last->feature_level;
    see_crowds(last, n);
    n->unsealed = last->unsealed;
    n->certificate_left_ms = left_ms(last->certificate_expires_ms, b->o->wall_ms);
    text_format(n->predecessor, sizeof(n->predecessor), "%s", last->predecessor);
    text_format(n->successor, sizeof(n->successor), "%s", last->successor);
    n->reload_refused = last->reload_refused;
}

static void see_nodes(struct build *b, const Mq__NodeView *own)
{
    const struct layout *f = b->admin->self->layout;
    for (unsigned i = 0; i < b->o->nodes_n; i++) {
        struct observed_node *n = &b->o->nodes[i];
        n->node = f->nodes[i].node;
        n->role = f->nodes[i].role;
        n->joining = f->nodes[i].joining;
        n->backup_failed = b->admin->backups.failed[n->node];
        n->maintenance = (enum maintenance)f->message->nodes[i]->maintenance;
        n->until_ms = f->message->nodes[i]->until_ms;
        snprintf(n->name, sizeof(n->name), "%s", f->nodes[i].name);
        snprintf(n->site, sizeof(n->site), "%s", f->nodes[i].site);
        b->o->self = n->node == b->admin->self->me->node ? i : b->o->self;
    }
    for (unsigned i = 0; i < b->o->nodes_n; i++) {
        see_node(b, i, own);
    }
}

/* ---- shards ---- */

/* What the node says of its own replica, and of the leader that it follows. */
static void see_replica(const struct build *b, shard_id shard, struct observed_replica *r)
{
    const Mq__ShardView *said = view_shard_of(b->words[r->place], shard);
    const Mq__ReplicaView *own = view_replica_of(said, b->o->nodes[r->place].node);
    r->follows = -1;
    r->leader_age_ms = r->contact_age_ms = AGE_UNKNOWN;
    if (own == NULL) {
        return;
    }
    r->known = true;
    r->leads = own->leads;
    r->state = own->state <= SHARD_CLOSED ? (enum shard_state)own->state : SHARD_CLOSED;
    r->fetched_percent = own->fetched_percent;
    snprintf(r->details, sizeof(r->details), "%s", own->details);
    r->term = said->term;
    r->last_index = own->last_index;
    r->first_index = own->first_index;
    r->commit_index = own->commit_index;
    r->applied_index = own->applied_index;
    r->digest_index = own->digest_index;
    if (own->digest.len == sizeof(r->digest)) {
        memcpy(r->digest, own->digest.data, sizeof(r->digest));
    }
    const Mq__ReplicaView *leader = said->leader_known ? view_replica_of(said, said->leader) : NULL;
    if (!r->leads && leader != NULL && leader->known) {
        r->follows = place_of(b, said->leader);
        r->leader_age_ms = older(leader->age_ms, b->o->nodes[r->place].said_age_ms);
    }
}

/* Only the former leader knows why it handed over. */
static void see_why(const struct build *b, struct observed_shard *s)
{
    const Mq__NodeView *v = s->before == (int)b->o->self
                                ? b->words[s->before]
                                : view_last(b->admin->views, b->o->nodes[s->before].node);
    const Mq__ShardView *said = view_shard_of(v, s->shard);
    if (said != NULL && said->handed_to == b->o->nodes[s->leader].node) {
        s->why =
            said->handed_why < HANDOVER_COUNT ? (enum handover)said->handed_why : HANDOVER_NONE;
    }
}

static void see_deleted(const Mq__ShardView *said, struct deleted_mail *d)
{
    *d = (struct deleted_mail){.held_mailboxes = said->held_mailboxes,
                               .held_messages = said->held_messages,
                               .more_held_users = said->more_held_users,
                               .large_users = said->large_users,
                               .largest_messages = said->largest_messages,
                               .largest_since_ms = said->largest_since_ms};
    for (; d->held_users_n < said->n_held_users && d->held_users_n < DELETED_NAMED;
         d->held_users_n++) {
        snprintf(d->held_users[d->held_users_n], DELETED_NAME_SIZE, "%s",
                 said->held_users[d->held_users_n]);
    }
    snprintf(d->largest_user, sizeof(d->largest_user), "%s", said->largest_user);
}

/* What the data node that leads has counted. A witness that claims the lead must not hide it. */
static void see_counts(const struct build *b, struct observed_shard *s)
{
    const Mq__ShardView *said = NULL;
    for (const struct observed_replica *r = s->replicas; r < s->replicas + s->replicas_n; r++) {
        if (r->leads && b->o->nodes[r->place].role != ROLE_WITNESS &&
            (said == NULL || r->term > said->term)) {
            said = view_shard_of(b->words[r->place], s->shard);
        }
    }
    if (said == NULL) {
        return;
    }
    see_deleted(said, &s->deleted);
    if (said->full_table != NULL && said->full_table->table < ALLOWANCE_TABLES) {
        s->full.table = (enum allowance_table)said->full_table->table;
        s->full.used = said->full_table->used;
        s->full.max = said->full_table->max;
        s->full.held = said->full_table->held;
        snprintf(s->full.holder, sizeof(s->full.holder), "%s", said->full_table->holder);
    }
}

/* What the leader says of the other replicas, and of its lead. */
static void see_leader(const struct build *b, struct observed_shard *s)
{
    const Mq__ShardView *said =
        s->leader >= 0 ? view_shard_of(b->words[s->leader], s->shard) : NULL;
    s->before = s->lost = -1;
    if (said == NULL || s->leader_hearsay) {
        return;
    }
    uint64_t age = b->o->nodes[s->leader].said_age_ms;
    s->led_known = true;
    s->led_ms = older(said->led_ms, age);
    s->quiet_ms = said->quiet_ms;
    s->protects = said->protects;
    s->durability = (enum durability_state)said->durability_state;
    s->cause = said->cause <= MOVE_HANDOVER ? (enum move_cause)said->cause : MOVE_UNKNOWN;
    s->before = place_of(b, said->before);
    s->lost = place_of(b, said->lost);
    s->silent_ms = said->silent_ms;
    s->moves = said->moves;
    if (s->before >= 0) {
        see_why(b, s);
    }
    for (unsigned i = 0; i < s->replicas_n; i++) {
        struct observed_replica *r = &s->replicas[i];
        const Mq__ReplicaView *v = view_replica_of(said, b->o->nodes[r->place].node);
        if (v == NULL || (int)r->place == s->leader) {
            continue;
        }
        r->contact_age_ms = v->known ? older(v->age_ms, age) : AGE_UNKNOWN;
        r->lag_known = v->lag_known;
        r->match_index = v->match_index;
        r->lag_ms = v->lag_ms;
        r->lag_entries = v->lag_entries;
        r->lag_bytes = v->lag_bytes;
        r->lag_slope_known = v->lag_slope_known;
        r->lag_slope_us = v->lag_slope_us;
    }
}

/* Who votes, as the replica with the longest log has it. A replaced replica that still has its vote
 * counts as a voter on that node, which is not in order. */
static void see_votes(const struct build *b, struct observed_shard *s)
{
    const struct observed_replica *best = NULL;
    for (unsigned i = 0; i < s->replicas_n; i++) {
        const struct observed_replica *r = &s->replicas[i];
        if (r->known && r->state == SHARD_RUNNING &&
            r->last_index > (best != NULL ? best->last_index : 0)) {
            best = r;
        }
    }
    if (best == NULL || b->admin->self->layout->message->version == 0) {
        return;
    }
    const Mq__ShardView *said = view_shard_of(b->words[best->place], s->shard);
    for (unsigned i = 0; i < s->replicas_n; i++) {
        struct observed_replica *r = &s->replicas[i];
        node_id node = b->o->nodes[r->place].node;
        r->voter = false;
        for (size_t k = 0; k < said->n_replicas; k++) {
            r->voter |= said->replicas[k]->node == node && said->replicas[k]->voter;
        }
        if (r->voter && !view_replica_of(said, node)->voter && r->state == SHARD_RUNNING) {
            r->state = SHARD_INSTALLING;
        }
        b->o->nodes[r->place].voteless |= s->shard == SHARD_DIRECTORY && !r->voter;
    }
}

static void see_shard(const struct build *b, const Mq__LayoutShard *record,
                      struct observed_shard *s)
{
    s->shard = record->shard;
    snprintf(s->name, sizeof(s->name), "%s", record->name);
    for (size_t i = 0; i < record->n_preference && s->preference_n < 8; i++) {
        snprintf(s->preference[s->preference_n++], sizeof(s->preference[0]), "%s",
                 record->preference[i]);
    }
    for (size_t i = 0; i < record->n_members && s->replicas_n < MEMBERS_MAX; i++) {
        int place = place_of(b, record->members[i]->node);
        if (place >= 0) {
            struct observed_replica *r = &s->replicas[s->replicas_n++];
            r->place = (unsigned)place;
            r->voter = b->o->nodes[place].role != ROLE_STANDBY;
            see_replica(b, s->shard, r);
            const Mq__ShardView *said = view_shard_of(b->words[place], s->shard);
            s->changes_hands |=
                said != NULL && said->handed_to != 0 && said->handed_age_ms <= SAID_MS_MAX;
        }
    }
    see_votes(b, s);
    observation_leader(b->o, s);
    see_leader(b, s);
    see_counts(b, s);
}

/* ---- feeds ---- */

static void see_feeds(struct build *b)
{
    for (uint32_t i = 0; i < b->o->feeds_n; i++) {
        const struct feed_word *w = &b->admin->feeds->words[i];
        struct observed_feed *f = &b->o->feeds[i];
        (void)snprintf(f->host, sizeof(f->host), "%s", w->status->host);
        f->certificate_left_ms = left_ms(w->certificate_expires_ms, b->o->wall_ms);
    }
}

enum status observe(const struct admin *admin, const Mq__NodeView *own, bool quorum, bool local,
                    const char *note, struct observation *out_o)
{
    const Mq__Layout *m = shards_layout(admin->shards);
    struct build b = {.admin = admin, .o = out_o};
    uint64_t began_ms = admin->bootstrap->began_ms;
    size_t shards = m->n_shards < SHARDS_MAX ? m->n_shards : SHARDS_MAX;
    *out_o = (struct observation){
        .bootstrapped = admin->self->data->bootstrapped,
        .replaced = admin->bootstrap->replaced || admin->self->me->joined != 0,
        .running_ms = began_ms != 0 ? clock_monotonic_ms(&clock_system) - began_ms : 0,
        .quorum = quorum,
        .local = local,
        .wall_ms = clock_wall_ms(&clock_system),
        .note = note,
        .nodes = calloc(admin->self->layout->nodes_n, sizeof(*out_o->nodes)),
        .nodes_n = admin->self->layout->nodes_n,
        .shards = calloc(shards > 0 ? shards : 1, sizeof(*out_o->shards)),
        .shards_n = (unsigned)shards,
        .feeds = calloc(admin->feeds->n > 0 ? admin->feeds->n : 1, sizeof(*out_o->feeds)),
        .feeds_n = admin->feeds->n,
        .level = admin->cluster_config->level,
    };
    if (out_o->nodes == NULL || out_o->shards == NULL || out_o->feeds == NULL) {
        observe_free(out_o);
        return STATUS_NO_MEMORY;
    }
    uint64_t backup_ms = admin->backups.complete_ms;
    out_o->backup_age_ms =
        backup_ms != 0 && backup_ms < out_o->wall_ms ? out_o->wall_ms - backup_ms : 0;
    see_nodes(&b, own);
    see_feeds(&b);
    for (size_t i = 0; i < shards; i++) {
        see_shard(&b, m->shards[i], &out_o->shards[i]);
    }
    return OK;
}

void observe_free(struct observation *o)
{
    free(o->nodes);
    free(o->shards);
    free(o->feeds);
    o->nodes = NULL;
    o->shards = NULL;
    o->feeds = NULL;
}
