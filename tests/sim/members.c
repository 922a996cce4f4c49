/* An operator changes the members all the time, beside all other faults: disks die and are
 * replaced, nodes are drained, suspended, removed and added again. Each node hears of that after a
 * delay.
 *
 * Beside the checks of check.c, each change that a leader appends must
 *   come after the last one is committed,
 *   leave no majority of the old voters that misses a majority of the new ones, and
 *   give a vote only to a replica that has the log up to the last change. */
#include <string.h>

#include "base/must.h"
#include "raft/engine_internal.h"
#include "raft/shard_internal.h"
#include "tests/sim/world.h"

/* The leader of the highest term that there ever was; NULL: it no longer leads. */
static struct shard *leader_of(struct world *w, uint32_t shard)
{
    uint64_t term = 0;
    for (uint32_t i = 0; i < w->checks[shard].leaders_n; i++) {
        term = w->checks[shard].leaders[i].term > term ? w->checks[shard].leaders[i].term : term;
    }
    for (uint32_t i = 0; i < w->nodes_n; i++) {
        struct shard *s = w->nodes[i].up ? host_find_shard(w->nodes[i].host, shard) : NULL;
        if (s != NULL && shard_is_leader(s) && engine_term(s->engine) == term) {
            return s;
        }
    }
    return NULL;
}

bool members_settled(struct world *w)
{
    bool settled = w->orders_under_way == 0;
    for (uint32_t i = 0; settled && i < w->shards_n; i++) {
        const struct shard *s = leader_of(w, i);
        settled = s != NULL && shard_members_settled(s);
        for (uint32_t m = 0; settled && m < s->o.members_n; m++) {
            settled = s->peers[m].role == shard_wish(&s->o.members[m]);
        }
    }
    return settled;
}

/* ---- checks ---- */

static bool votes(const struct engine_configuration *c, uint64_t replica)
{
    for (uint32_t i = 0; i < c->n; i++) {
        if (c->members[i].replica == replica) {
            return c->members[i].role == MEMBER_VOTER;
        }
    }
    return false;
}

/* A node that is down, or was emptied since, may have had it. */
static bool may_have(struct world *w, shard_id shard, node_id node, uint64_t replica,
                     uint64_t index)
{
    struct sim_node *n = &w->nodes[node - 1];
    const struct shard *s = n->up ? host_find_shard(n->host, shard) : NULL;
    return s == NULL || s->o.replica != replica ||
           (s->log_state.replica != 0 && log_last_index(s->host->log, shard) >= index);
}

static void check_change(struct world *w, const struct shard *s, const struct sim_members *old,
                         const struct engine_configuration *now)
{
    unsigned before = 0, after = 0, all = 0;
    w->stats.changes++;
    if (s->commit < old->index) {
        world_violation(w, "shard %u has two changes of members at once", s->o.shard);
    }
    for (uint32_t i = 0; i < old->configuration.n; i++) {
        before += old->configuration.members[i].role == MEMBER_VOTER;
    }
    for (uint32_t i = 0; i < now->n; i++) {
        const struct engine_member *m = &now->members[i];
        bool promoted = m->role == MEMBER_VOTER && !votes(&old->configuration, m->replica);
        after += m->role == MEMBER_VOTER;
        all += promoted;
        if (promoted && !may_have(w, s->o.shard, m->node, m->replica, old->index)) {
            world_violation(w, "shard %u: node %u votes before it has caught up", s->o.shard,
                            m->node);
        }
    }
    if (before / 2 + 1 + after / 2 + 1 <= all + before) {
        world_violation(w, "shard %u: the old and the new majority need not meet", s->o.shard);
    }
}

void members_check_leader(struct sim_node *n, const struct shard *s)
{
    struct sim_members *seen = &n->machines[s->o.shard].members;
    struct sim_members now = {.term = engine_term(s->engine),
                              .index = engine_change_index(s->engine)};
    if (now.term != seen->term || now.index != seen->index) {
        engine_get_configuration(s->engine, &now.configuration);
        if (now.term == seen->term) {
            check_change(n->world, s, seen, &now.configuration);
        }
        *seen = now;
    }
}

/* ---- planted faults: changes that go past the rule and the engine's checks ---- */

static void force(struct world *w, struct shard *s, const struct engine_configuration *c)
{
    struct engine *e = s->engine;
    struct engine_entry entry = {.term = engine_term(e), .type = ENTRY_CHANGE};
    struct engine_step step = {.event = {.type = RAFT_SUBMIT}, .entries = &entry};
    must(engine_configuration_encode(c, &entry.payload) == OK);
    must(engine_entries_in(e, &entry, 1) == OK);
    e->raft.configuration_uncommitted_index = 0;
    step.event.submit.entries = e->scratch;
    step.event.submit.n = 1;
    shard_check_engine(s, engine_step_run(e, &step), "plant");
    block_unref(entry.payload);
    members_check_leader(&w->nodes[s->host->o.node - 1], s);
}

/* Each does what the operator wants, and leaves one precaution out. */
static void on_plant(struct event *e)
{
    struct world *w = e->world;
    struct shard *s = leader_of(w, 1);
    struct engine_configuration c;
    unsigned changed = 0, most = planted(w, "majorities-do-not-meet") ? MEMBERS_MAX : 1;
    bool promotes = planted(w, "voter-not-caught-up");
    world_event(w, 5000, on_plant);
    if (s == NULL || shard_handing_over(s) || !shard_own_term_committed(s) ||
        (!shard_members_settled(s) && !planted(w, "two-changes-at-once"))) {
        return;
    }
    engine_get_configuration(s->engine, &c);
    for (uint32_t i = c.n; i-- > 0 && changed < most;) {
        struct engine_member *m = &c.members[i];
        bool wanted =
            shard_wish(&s->o.members[shard_member_find(s, m->replica)]) == MEMBERSHIP_VOTER;
        if (m->replica != s->o.replica && wanted == promotes &&
            (m->role == MEMBER_VOTER) != wanted) {
            m->role = wanted ? MEMBER_VOTER : MEMBER_STANDBY;
            changed++;
        }
    }
    if (changed > 0) {
        force(w, s, &c);
    }
}

/* ---- the operator ---- */

static void on_told(struct event *e)
{
    struct sim_node *n = e->p;
    e->world->orders_under_way--;
    for (uint32_t i = 0; n->up && i < e->world->shards_n; i++) {
        struct shard_options o = node_shard_options(n, i);
        shard_set_wishes(host_find_shard(n->host, i), &o);
    }
}

static void tell_all(struct world *w)
{
    for (uint32_t i = 0; i < w->shards_n; i++) {
        w->shards[i].changed = true;
    }
    for (uint32_t i = 0; i < w->nodes_n; i++) {
        w->orders_under_way++;
        world_event(w, world_between(w, 0, world_chance(w, 50000) ? 2000000 : 50000), on_told)->p =
            &w->nodes[i];
    }
}

static void set_maintenance(struct world *w, uint32_t node, enum maintenance maintenance)
{
    world_note(w, "sim: node %u goes into maintenance %d", node + 1, (int)maintenance);
    for (uint32_t i = 0; i < w->shards_n; i++) {
        struct shard_member *m = &w->shards[i].members[node];
        m->maintenance = maintenance;
        m->rank = m->rank % 10 + 10 * (uint32_t)maintenance;
    }
}

static unsigned wanted_voters(const struct world *w)
{
    unsigned n = 0;
    for (uint32_t i = 0; i < w->nodes_n; i++) {
        n += shard_wish(&w->shards[0].members[i]) == MEMBERSHIP_VOTER;
    }
    return n;
}

static void replace(struct world *w, struct sim_node *n)
{
    w->current = n;
    world_note(w, "sim: the disk of node %u dies", n->id);
    node_wipe(n);
    for (uint32_t i = 0; i < w->shards_n; i++) {
        w->shards[i].members[node_index(n)].replica = random_u64(&w->random) | 1;
    }
    w->stats.replaced++;
    node_restart_in(n, world_between(w, 1000, 1000000));
}

void members_replace(struct world *w, struct sim_node *n)
{
    replace(w, n);
    tell_all(w);
}

/* Disks die only as far as the cluster can survive it. */
static void on_order(struct event *e)
{
    struct world *w = e->world;
    if (w->healing) {
        return;
    }
    world_event(w, world_between(w, 50000, 700000), on_order);
    bool settled = members_settled(w), dies = settled && world_chance(w, 500000);
    for (uint32_t i = 0; i < w->nodes_n; i++) {
        dies = dies && !w->nodes[i].injected && w->nodes[i].lost == 0;
    }
    if (!settled && (!w->shards[0].changed || world_chance(w, 600000))) {
        return;
    }
    for (uint64_t left = world_between(w, 1, (wanted_voters(w) - 1) / 2); left > 0; left--) {
        uint32_t node = (uint32_t)random_below(&w->random, w->nodes_n);
        uint64_t highest =
            wanted_voters(w) > MEMBERSHIP_VOTERS_MIN ? MAINTENANCE_LEAVES : MAINTENANCE_DRAINED;
        if (dies) {
            replace(w, &w->nodes[node]);
        } else {
            set_maintenance(w, node, (enum maintenance)world_between(w, MAINTENANCE_NONE, highest));
        }
    }
    tell_all(w);
}

bool members_planted(const struct world *w)
{
    return planted(w, "two-changes-at-once") || planted(w, "voter-not-caught-up") ||
           planted(w, "majorities-do-not-meet");
}

void members_init(struct world *w)
{
    w->faults[FAULT_CLOCK] = false; /* a minority of the nodes may be a majority of the voters */
    world_event(w, 1000000, on_order);
    if (members_planted(w)) {
        world_event(w, 0, on_plant);
    }
}

void members_heal(struct world *w)
{
    for (uint32_t i = 0; w->shards[0].changed && i < w->nodes_n; i++) {
        set_maintenance(w, i, MAINTENANCE_NONE);
        tell_all(w);
    }
}
