#include "mailhost/feed_status.h"

#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "base/version.h"

struct sums {
    uint64_t pending, mailboxes, oldest_ms;
    uint64_t inboxes_replaced, now_ms, wall_ms, copier_ms, scrubbed_ms;
    Mq__CopyLag lags[COPIES];
};

static void count_lag(const struct sums *n, const struct copy_user *u, Mq__CopyLag *lag)
{
    if (u->behind_ms != 0) {
        uint64_t since_ms = n->wall_ms - (n->copier_ms - u->behind_ms);
        lag->since_ms = lag->users == 0 || since_ms < lag->since_ms ? since_ms : lag->since_ms;
        lag->users++;
    }
}

static void count_user(void *arg, struct feed_user *u)
{
    struct sums *n = arg;
    n->mailboxes += u->mailboxes_n;
    n->pending += u->pending_since_ms != 0;
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        uint64_t ms = u->mailboxes[i].readback.scrubbed_ms;
        n->scrubbed_ms = u->mailboxes[i].messages > 0 && ms < n->scrubbed_ms ? ms : n->scrubbed_ms;
    }
    n->scrubbed_ms = !u->loaded && !u->unassigned && u->listed != 0 ? 0 : n->scrubbed_ms;
    n->inboxes_replaced += u->inbox_replaced;
    for (unsigned to = 0; to < COPIES; to++) {
        count_lag(n, &u->copy[to], &n->lags[to]);
    }
    if (u->pending_since_ms != 0 && (n->oldest_ms == 0 || u->pending_since_ms < n->oldest_ms)) {
        n->oldest_ms = u->pending_since_ms;
    }
}

struct problems_box {
    struct problem_message rows[PROBLEMS_MAX];
    Mq__FeedProblem *pointers[PROBLEMS_MAX];
};

static void fill_problems(const struct problems *t, struct problems_box *box, Mq__FeedStatus *out)
{
    for (uint32_t i = 0; i < t->n; i++) {
        problem_encode(&t->items[i], &box->rows[i]);
        box->pointers[i] = &box->rows[i].row;
    }
    out->n_problems = t->n;
    out->problems = box->pointers;
    out->more_problems = t->more;
}

struct host_box {
    Mq__StoreFacts facts;
    Mq__HostProbe probe;
    Mq__HostDisk disks[FACTS_DISKS];
    Mq__HostQueue queue;
};

static void fill_host(const struct feed_status *s, struct host_box *box, Mq__FeedStatus *out)
{
    const struct feed_config *c = s->world->config;
    bool known = s->facts->known.version != 0;
    for (unsigned i = 0; i < FACTS_DISKS; i++) {
        mq__host_disk__init(&box->disks[i]);
        box->disks[i].free_bytes = s->facts->disks[i].free_bytes;
        box->disks[i].total_bytes = s->facts->disks[i].total_bytes;
        box->disks[i].reserve_bytes = c->reserve_bytes;
    }
    store_facts_encode(&s->facts->known, &box->facts);
    out->facts = known ? &box->facts : NULL;
    out->mail_disk = known ? &box->disks[DISK_OF_MAIL] : NULL;
    out->kept_disk = known ? &box->disks[DISK_OF_KEPT] : NULL;
    out->probe = s->probes != NULL && probes_encode(s->probes, &box->probe) ? &box->probe : NULL;
    out->queue = queue_set_count(s->queues, &box->queue) ? &box->queue : NULL;
    out->kept_total = s->kept_total != NULL ? *s->kept_total : 0;
    out->scrub_interval_ms = c->scrub_interval_ms;
    out->has_postfix = c->postfix;
    if (s->shadows != NULL) {
        out->shadows = &s->shadows->status;
        out->trace = trace_answer(&s->shadows->spool.trace, uv_now(s->world->loop));
    }
}

static enum status submit(struct feed_status *s, struct call *call, bool last)
{
    const struct visit_world *w = s->world;
    const struct feed_config *c = w->config;
    struct sums n = {.now_ms = uv_now(w->loop),
                     .wall_ms = clock_wall_ms(&clock_system),
                     .copier_ms = clock_monotonic_ms(&clock_system)};
    Mq__CopyLag *lags[COPIES];
    struct problems_box box;
    struct host_box host;
    static char version[] = MAILQUORUM_VERSION;
    Mq__FeedStatus m = MQ__FEED_STATUS__INIT;
    n.scrubbed_ms = s->sweep_end_ms;
    for (unsigned to = 0; to < COPIES; to++) {
        mq__copy_lag__init(lags[to] = &n.lags[to]);
        lags[to]->store = (char *)c->copies[to].store;
    }
    roster_each(s->roster, count_user, &n);
    m.lags = lags;
    m.n_lags = c->copies[COPY_THIRD].store[0] != '\0' ? COPIES : 0;
    m.scrubbed_ms = n.scrubbed_ms;
    m.host = (char *)c->host;
    m.site = (char *)c->site;
    m.store = c->dovecot ? (char *)c->store : m.store;
    m.version = version;
    m.started_ms = s->started_ms;
    m.stopping = last;
    m.users = s->roster->users_n;
    m.users_pending = n.pending;
    m.mailboxes = n.mailboxes;
    m.sweep_end_ms = s->sweep_end_ms;
    m.sweep_took_ms = s->sweep_took_ms;
    m.sweep_interval_ms = s->interval_ms;
    m.pending_since_ms = n.oldest_ms == 0 ? 0 : n.wall_ms - (n.now_ms - n.oldest_ms);
    m.copy_to = (char *)c->copies[COPY_PARTNER].store;
    m.copy_bytes_per_s = s->throttle != NULL ? throttle_rate(s->throttle, n.now_ms) : 0;
    m.copy_port = c->copy_port;
    const struct route_host *own = feed_config_route(c, c->store);
    if (own != NULL && strncmp(c->copy_listen, "[::]:", 5) == 0) {
        m.copy_address = (char *)own->address;
    }
    m.mode = s->routes != NULL ? s->routes->homes->mode : MODE_UNKNOWN;
    m.can_fence = s->lease != NULL && lease_can_fence(s->lease);
    m.can_route = s->routes != NULL && routes_ready(s->routes);
    m.seeks_orphans = s->accounts != NULL && s->accounts->copies && !s->accounts->has_searched;
    m.inboxes_replaced = n.inboxes_replaced;
    fill_host(s, &host, &m);
    fill_problems(w->problems, &box, &m);
    return call_start(call, w->uplink, &m.base);
}

static void answered(struct call *c)
{
    struct feed_status *s = c->arg;
    const Mq__FeedAnswer *a = s->settings != NULL ? c->settings : NULL;
    if (c->request.outcome == MQ__OUTCOME__OUTCOME_REFUSED && c->status != STATUS_CLOSED) {
        log_warn("event=feed.status_refused status=%s", status_name(c->status));
    }
    if (a != NULL && a->settings_version >= s->settings_version) { /* a node may be behind */
        s->settings_version = a->settings_version;
        s->settings(s->world->arg, a);
    }
    if (c->settings != NULL) {
        s->revoked(s->world->arg, c->settings);
    }
}

void feed_status_send(struct feed_status *s)
{
    const struct visit_world *w = s->world;
    if (s->call.waits || !uplink_ready(w->uplink)) {
        return;
    }
    s->sent_ms = uv_now(w->loop);
    s->sent_version = w->problems->version;
    s->call = (struct call){.done = answered, .arg = s};
    (void)submit(s, &s->call, false);
}

enum status feed_status_send_last(struct feed_status *s, void (*done)(struct call *c), void *arg)
{
    s->last_call = (struct call){.done = done, .arg = arg};
    return submit(s, &s->last_call, true);
}

static void on_timer(uv_timer_t *t)
{
    struct feed_status *s = t->data;
    uint64_t pause_ms = s->shadows != NULL ? FEED_STATUS_FAST_MS : FEED_STATUS_MS;
    if (s->sent_ms == 0 || uv_now(s->world->loop) >= s->sent_ms + pause_ms ||
        s->sent_version != s->world->problems->version) {
        feed_status_send(s);
    }
}

void feed_status_start(struct feed_status *s, const struct visit_world *world,
                       struct roster *roster, const struct facts *facts)
{
    s->world = world;
    s->roster = roster;
    s->facts = facts;
    s->started_ms = clock_wall_ms(&clock_system);
    s->timer.data = s;
    must(uv_timer_init(world->loop, &s->timer) == 0);
    must(uv_timer_start(&s->timer, on_timer, FEED_STATUS_POLL_MS, FEED_STATUS_POLL_MS) == 0);
}

void feed_status_close(struct feed_status *s)
{
    uv_close((uv_handle_t *)&s->timer, NULL);
}

void feed_status_swept(struct feed_status *s, uint64_t took_ms)
{
    s->sweep_end_ms = clock_wall_ms(&clock_system);
    s->sweep_took_ms = took_ms;
}
