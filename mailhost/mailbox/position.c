#include "mailhost/mailbox/position.h"

#include "base/clock.h"
#include "base/must.h"

struct clean_sweep {
    uint32_t sweep;
    uint64_t started_ms;
};

static void swept_user(void *arg, struct feed_user *u)
{
    const struct clean_sweep *c = arg;
    if (u->seen == c->sweep && u->loaded && u->pending_since_ms == 0 && u->state == USER_IDLE &&
        u->clean_ms < c->started_ms) {
        u->clean_ms = c->started_ms;
    }
}

void positions_swept(struct positions *p, uint32_t sweep, uint64_t started_ms)
{
    struct clean_sweep c = {sweep, started_ms};
    p->sweep = sweep;
    p->swept_ms = started_ms;
    roster_each(p->roster, swept_user, &c);
}

/* ---- the earliest of each shard ---- */

struct gathering {
    struct positions *p;
    uint64_t shardless_ms;         /* the earliest of the users whose shard is not known */
    bool has_unlisted[SHARDS_MAX]; /* the list lacks a user who may still get mail */
};

static void gather_user(void *arg, struct feed_user *u)
{
    struct gathering *g = arg;
    if ((int32_t)(u->seen - g->p->sweep) < 0 || u->unassigned) {
        g->has_unlisted[u->shard % SHARDS_MAX] |= u->unknown == 0 && u->mailboxes_n > 0;
        return; /* no longer a user of this host, or of no shard */
    }
    if (u->shard == SHARD_DIRECTORY) {
        g->shardless_ms = u->clean_ms < g->shardless_ms ? u->clean_ms : g->shardless_ms;
        return;
    }
    struct shard_position *s = &g->p->shards[u->shard % SHARDS_MAX];
    s->clean_ms = !s->known || u->clean_ms < s->clean_ms ? u->clean_ms : s->clean_ms;
    s->known = true;
}

static void gather(struct positions *p)
{
    struct gathering g = {.p = p, .shardless_ms = UINT64_MAX};
    for (unsigned i = 0; i < SHARDS_MAX; i++) {
        p->shards[i].known = false;
        p->shards[i].clean_ms = 0;
    }
    roster_each(p->roster, gather_user, &g);
    for (unsigned i = 0; i < SHARDS_MAX; i++) {
        struct shard_position *s = &p->shards[i];
        s->clean_ms = s->known ? s->clean_ms : p->swept_ms;
        s->known |= s->has_names && !g.has_unlisted[i] && !p->world->nobody_listed;
        s->clean_ms = g.shardless_ms < s->clean_ms ? g.shardless_ms : s->clean_ms;
    }
}

/* ---- submitting ---- */

static void answered(struct call *c)
{
    struct positions *p = c->arg;
    struct shard_position *s = &p->shards[c->shard];
    if (c->request.outcome == MQ__OUTCOME__OUTCOME_APPLIED) {
        s->sent_clean_ms = s->asked_clean_ms;
        s->sent_ms = uv_now(p->world->loop);
        problem_clear(p->world->problems, PROBLEM_POSITION, "");
    } else if (c->status == STATUS_INVALID || c->status == STATUS_FULL) {
        problem_raise(
            p->world->problems, PROBLEM_POSITION, "", clock_wall_ms(&clock_system),
            &(struct problem_facts){.cause = c->status == STATUS_FULL ? CAUSE_FULL : CAUSE_NONE,
                                    .names = {p->world->config->store}});
    }
}

static void submit(struct positions *p, struct shard_position *s, bool complete)
{
    const struct visit_world *w = p->world;
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__StorePosition m = MQ__STORE_POSITION__INIT;
    uint64_t age_ms = uv_now(w->loop) - s->clean_ms;
    m.store = (char *)w->config->store;
    m.site = (char *)w->config->site;
    m.copy = (char *)w->config->copies[COPY_PARTNER].store;
    m.third = (char *)w->config->copies[COPY_THIRD].store;
    if (complete) {
        m.age_ms = age_ms;
        m.complete_wall_ms = clock_wall_ms(&clock_system) - age_ms;
    }
    c.body_case = MQ__COMMAND__BODY_STORE_POSITION;
    c.store_position = &m;
    s->call = (struct call){.shard = (shard_id)(s - p->shards), .done = answered, .arg = p};
    s->asked_clean_ms = complete ? s->clean_ms : s->sent_clean_ms;
    (void)call_start(&s->call, w->uplink, &c.base); /* if not, it is still due next time */
}

static void on_timer(uv_timer_t *t)
{
    struct positions *p = t->data;
    uint64_t now_ms = uv_now(p->world->loop);
    if (!uplink_ready(p->world->uplink)) {
        return;
    }
    gather(p);
    for (unsigned i = 0; i < SHARDS_MAX; i++) {
        struct shard_position *s = &p->shards[i];
        bool complete = p->sweep != 0 && s->clean_ms != 0;
        bool moved = complete && s->clean_ms > s->sent_clean_ms;
        bool due = s->sent_ms == 0 || now_ms - s->sent_ms >= POSITION_ALIVE_MS;
        if (s->known && !s->call.waits && (moved || due)) {
            submit(p, s, complete);
        }
    }
}

void positions_start(struct positions *p, const struct visit_world *world, struct roster *roster)
{
    p->world = world;
    p->roster = roster;
    p->timer.data = p;
    must(uv_timer_init(world->loop, &p->timer) == 0);
    must(uv_timer_start(&p->timer, on_timer, POSITION_MS, POSITION_MS) == 0);
}

void positions_close(struct positions *p)
{
    uv_close((uv_handle_t *)&p->timer, NULL);
}
