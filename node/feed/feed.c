/* Puts the parts together: who waits, who is visited, when to sweep, how to end. */
#include "node/feed/feed.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "base/random.h"
#include "base/text.h"

static void run_visits(struct feed *f);
static void maybe_finished(struct feed *f);
static void next_stop_step(struct feed *f);

static uint64_t now_ms(const struct feed *f)
{
    return uv_now(f->loop);
}

/* ---- who waits ---- */

static struct list *lane_of(struct feed *f, const struct feed_user *u)
{
    return &f->ready[u->apart || u->failures > 0 ? TURN_SICK : TURN_HEALTHY];
}

static void enqueue(struct feed *f, struct feed_user *u, uint64_t delay_ms)
{
    uint64_t at = now_ms(f) + delay_ms;
    if (u->pending_since_ms == 0) {
        u->pending_since_ms = now_ms(f);
    }
    if (u->state == USER_RUNNING) {
        u->again = true;
        return;
    }
    if (u->state == USER_WAITING && u->not_before_ms <= at) {
        return;
    }
    if (u->state == USER_WAITING) {
        list_remove(&u->queue);
    } else {
        f->waiting_n++;
    }
    u->state = USER_WAITING;
    u->not_before_ms = at;
    list_push_back(delay_ms == 0 ? lane_of(f, u) : &f->delayed, &u->queue);
}

void feed_enqueue(struct feed *f, struct feed_user *u, uint64_t delay_ms)
{
    uint64_t now = now_ms(f);
    uint64_t wait_ms = u->patient_until_ms > now ? u->patient_until_ms - now : 0;
    enqueue(f, u, wait_ms > delay_ms ? wait_ms : delay_ms);
}

static void sweep_dirty(struct sweep *s, struct feed_user *u)
{
    struct feed *f = s->arg;
    feed_enqueue(f, u, 0);
}

/* ---- hints ---- */

/* A user that no sweep has named is not on this host, or the next sweep finds it. */
void feed_take_hint(struct feed *f, const char *name, enum user_hint hint)
{
    struct feed_user *u = f->state != FEED_RUNS ? NULL : roster_find(&f->roster, name);
    f->counters.hints++;
    if (u != NULL && !feed_copy_hinted(f, u, hint)) {
        hinted_add(&f->hinted, u, hint);
    }
}

static void visit_hinted(struct hinted *h, struct feed_user *u)
{
    feed_enqueue(h->arg, u, 0);
}

static void looked_at_hinted(struct hinted *h)
{
    struct feed *f = h->arg;
    if (f->state != FEED_RUNS) {
        next_stop_step(f);
    } else {
        run_visits(f);
    }
}

/* ---- visits ---- */

/* How long a user waits after so many visits in a row that got no further. */
static uint64_t patience_ms(unsigned visits)
{
    uint64_t ms = FEED_AGAIN_MS << (visits < 6 ? visits : 6);
    return ms < FEED_AGAIN_MAX_MS ? ms : FEED_AGAIN_MAX_MS;
}

static void visit_failed(struct feed *f, struct feed_user *u, const struct visit *v)
{
    if (v->child.unreachable && !f->once) {
        feed_dovecot_answers(f, false);
        enqueue(f, u, FEED_DOVECOT_MS);
        return;
    }
    u->failures++;
    u->patient_until_ms = now_ms(f) + turn_patience_ms(u->failures);
    f->counters.failed++;
    if (f->state == FEED_RUNS) {
        log_warn("event=feed.visit_failed user=%s failures=%u why=\"%s\"", u->name, u->failures,
                 v->why);
    }
    if (u->failures >= FEED_TROUBLE_FAILURES && (v->inbox_held || stuck_named(u))) {
        trouble_clear(&f->troubles, TROUBLE_USER, u->name); /* the other one says more */
    } else if (u->failures >= FEED_TROUBLE_FAILURES) {
        struct trouble_facts facts = visit_trouble(v);
        trouble_raise(&f->troubles, TROUBLE_USER, u->name, clock_wall_ms(&clock_system), &facts);
    }
    if (f->once && u->failures < FEED_ONCE_TRIES) {
        enqueue(f, u, patience_ms(u->failures));
    } else if (f->once) {
        f->exit_code = 1;
    }
}

/* Nothing is wrong with this user. When the cluster answers again, all users that wait are reported
 * at once. */
static void visit_unanswered(struct feed *f, struct feed_user *u, const struct visit *v)
{
    f->counters.failed++;
    if (f->state == FEED_RUNS) {
        log_warn("event=feed.visit_unanswered user=%s why=\"%s\"", u->name, v->why);
    }
    if (f->once && ++u->failures >= FEED_ONCE_TRIES) {
        f->exit_code = 1;
    } else {
        enqueue(f, u, FEED_AGAIN_MAX_MS);
    }
}

static void visit_lease_held(struct feed *f, struct feed_user *u, const struct visit *v)
{
    f->counters.lease_waits++;
    u->pending_since_ms = 0; /* whoever holds the lease reports */
    if (!u->lease_said) {
        log_warn("event=feed.lease_waits user=%s why=\"%s\"", u->name, v->why);
        u->lease_said = true;
    }
    enqueue(f, u, 1000);
}

static void visit_unassigned(struct feed *f, struct feed_user *u, const struct visit *v)
{
    if (!u->unassigned) {
        log_warn(
            "event=feed.user_unassigned user=%s why=\"%s\" hint=\"clusterctl user assign %s "
            "SHARD\"",
            u->name, v->why, text_word(u->name, "USER"));
        f->counters.unassigned++;
    }
    trouble_raise(&f->troubles, TROUBLE_UNASSIGNED, "", clock_wall_ms(&clock_system),
                  &(struct trouble_facts){.names = {u->name}, .numbers = {f->counters.unassigned}});
    u->unassigned = true;
    feed_user_unload(u); /* so that the next sweep tries it */
}

static void on_silent(void *arg, struct feed_user *u, int64_t group, uint64_t silent_ms)
{
    struct feed *f = arg;
    stuck_look(&f->stuck, u, group, silent_ms);
}

/* The user is visited no more, and its troubles are over. */
static void user_gone(struct feed *f, struct feed_user *u)
{
    trouble_clear(&f->troubles, TROUBLE_USER, u->name);
    trouble_clear(&f->troubles, TROUBLE_USER_UNKNOWN, u->name);
    trouble_clear(&f->troubles, TROUBLE_INBOX_REPLACED, u->name);
    trouble_clear(&f->troubles, TROUBLE_MESSAGE, u->name);
    trouble_clear(&f->troubles, TROUBLE_SAME_GUID, u->name);
    trouble_clear(&f->troubles, TROUBLE_DIVERGED, u->name);
    stuck_over(&f->stuck, u);
    u->pending_since_ms = u->patient_until_ms = 0;
    u->failures = 0;
}

/* If a mailbox was left over, the user stays pending: not all that it held is reported. */
static void visit_ended_well(struct feed_user *u, const struct visit *v)
{
    u->left_over_n = !v->left_over ? 0 : v->reported ? 1 : u->left_over_n + 1;
    if (!v->left_over) {
        u->pending_since_ms = 0;
        u->clean_ms = v->started_ms > u->clean_ms ? v->started_ms : u->clean_ms;
    }
}

static void by_end(struct feed *f, struct feed_user *u, const struct visit *v)
{
    if (u->unassigned && v->end != VISIT_UNASSIGNED &&
        (v->assigned || (v->end != VISIT_FAILED && v->end != VISIT_UNANSWERED))) {
        u->unassigned = false;
        f->counters.unassigned--;
        if (f->counters.unassigned == 0) {
            trouble_clear(&f->troubles, TROUBLE_UNASSIGNED, "");
        }
        log_info("event=feed.user_assigned user=%s", u->name);
    }
    u->apart = visit_keeps_apart(v, u->apart);
    u->slow = v->end == VISIT_SLOW || (v->listings == 0 && u->slow);
    if (v->end == VISIT_OK && v->listings > 0) {
        feed_dovecot_answers(f, true);
    }
    u->unnamed = v->end == VISIT_UNANSWERED || v->end == VISIT_LEASE_HELD ? 0 : u->unnamed;
    switch (v->end) {
        case VISIT_OK:
            u->failures = u->unknown = 0;
            u->patient_until_ms = 0;
            visit_ended_well(u, v);
            trouble_clear(&f->troubles, TROUBLE_USER, u->name);
            trouble_clear(&f->troubles, TROUBLE_USER_UNKNOWN, u->name);
            if (!v->left_over && u->unread_ms == 0) {
                u->unread_n = 0;
                trouble_clear(&f->troubles, TROUBLE_MESSAGE, u->name);
            }
            stuck_over(&f->stuck, u);
            break;
        case VISIT_RESUME:
            f->counters.resumed++;
            u->failures++;
            log_info("event=feed.resumes user=%s why=\"%s\"", u->name, v->why);
            enqueue(f, u, patience_ms(u->failures));
            break;
        case VISIT_LEASE_HELD:
            visit_lease_held(f, u, v);
            break;
        case VISIT_UNASSIGNED:
            visit_unassigned(f, u, v);
            break;
        case VISIT_UNKNOWN_USER:
            f->counters.unknown_users++;
            user_gone(f, u);
            u->patient_until_ms = now_ms(f) + turn_patience_ms(++u->unknown);
            log_warn("event=feed.user_unknown user=%s why=\"%s\"", u->name, v->why);
            if (f->config.users_file[0] != '\0' && u->unnamed == 0) {
                trouble_raise(&f->troubles, TROUBLE_USER_UNKNOWN, u->name,
                              clock_wall_ms(&clock_system), &(struct trouble_facts){0});
            }
            break;
        case VISIT_SLOW:
            f->counters.slow++;
            visit_failed(f, u, v);
            break;
        case VISIT_UNANSWERED:
            visit_unanswered(f, u, v);
            break;
        case VISIT_FAILED:
            visit_failed(f, u, v);
            break;
    }
}

static void visit_done(struct visit *v)
{
    struct feed_slot *slot = v->arg;
    struct feed *f = slot->feed;
    struct feed_user *u = v->user;
    bool again = u->again;
    slot->used = false;
    f->running--;
    if (slot->lane == TURN_SICK) {
        f->running_sick--;
        f->sick_rest_until_ms =
            now_ms(f) + turn_rest_ms(f->config.imap_children_max, now_ms(f) - v->started_ms);
    }
    u->again = false;
    u->state = USER_IDLE;
    if (v->child.timed_out) {
        stuck_silent(&f->stuck, u, f->config.pull_deadline_ms);
    }
    by_end(f, u, v);
    feed_copy_visited(f, u, v);
    f->counters.cpu_us += v->cpu_us;
    budget_charge(&f->budget, now_ms(f), v->cpu_us, 1, visit_in_vain(v) ? 0 : 1);
    if (again && u->state == USER_IDLE) {
        feed_enqueue(f, u, patience_ms(u->left_over_n)); /* not at once: it may move on */
    }
    if (f->state != FEED_RUNS) {
        next_stop_step(f);
        return;
    }
    run_visits(f);
    maybe_finished(f);
}

static struct feed_slot *free_slot(struct feed *f)
{
    for (uint64_t i = 0; i < f->config.imap_children_max; i++) {
        if (!f->slots[i].used) {
            return &f->slots[i];
        }
    }
    return NULL;
}

static void run_visit(struct feed *f, enum turn_lane lane)
{
    struct feed_slot *slot = free_slot(f);
    struct feed_user *u = container_of(list_pop(&f->ready[lane]), struct feed_user, queue);
    must(slot != NULL);
    f->waiting_n--;
    u->state = USER_RUNNING;
    u->again = false;
    memset(&slot->visit, 0, sizeof(slot->visit));
    slot->visit.done = visit_done;
    slot->visit.arg = slot;
    slot->visit.dovecot = u->expects_mail ? &slot->dovecot : NULL;
    u->expects_mail = false;
    slot->visit.started_ms = now_ms(f);
    slot->used = true;
    slot->lane = lane;
    f->running++;
    f->running_sick += lane == TURN_SICK;
    visit_start(&slot->visit, &f->world, u);
}

static enum turn_lane next_lane(const struct feed *f)
{
    struct turn t = {
        .slots = f->config.imap_children_max,
        .running = {f->running - f->running_sick, f->running_sick},
        .waits = {!list_empty(&f->ready[TURN_HEALTHY]), !list_empty(&f->ready[TURN_SICK])},
        .rests = now_ms(f) < f->sick_rest_until_ms};
    return turn_next(&t);
}

static void run_visits(struct feed *f)
{
    enum turn_lane lane;
    while (f->state == FEED_RUNS && uplink_ready(&f->uplink) && feed_dovecot_may_ask(f) &&
           (lane = next_lane(f)) != TURN_NOBODY) {
        run_visit(f, lane);
    }
}

static void on_tick(void *arg, uint64_t monotonic_ms)
{
    struct feed *f = arg;
    uint64_t now = now_ms(f);
    connection_tick_all(f->connections, monotonic_ms, clock_wall_ms(&clock_system));
    list_each_safe(n, &f->delayed)
    {
        struct feed_user *u = container_of(n, struct feed_user, queue);
        if (u->not_before_ms <= now) {
            list_remove(n);
            list_push_back(lane_of(f, u), n);
        }
    }
    if (f->state == FEED_RUNS && uplink_ready(&f->uplink)) {
        hinted_turn(&f->hinted);
    }
    feed_copy_tick(f);
    run_visits(f);
    if (f->once && f->state == FEED_RUNS) {
        maybe_finished(f); /* the queues may have been the last */
    }
}

/* ---- sweeps ---- */

static void on_sweep_time(uv_timer_t *t);

/* The sweep did not name this user. */
static void not_named(void *arg, struct feed_user *u)
{
    struct feed *f = arg;
    if (u->seen != f->sweep.number && u->state == USER_IDLE) {
        user_gone(f, u);
        if (former_asks(u, now_ms(f))) {
            enqueue(f, u, 0);
        }
    }
}

static void after_sweep(struct feed *f, enum status status, uint64_t took_ms)
{
    uint64_t now = clock_wall_ms(&clock_system);
    uint64_t refused = f->counters.users_refused - f->users_refused_before;
    f->users_refused_before = f->counters.users_refused;
    if (status == OK) {
        feed_status_swept(&f->status, took_ms);
        positions_swept(&f->positions, f->sweep.number, f->sweep.started_ms);
        roster_each(&f->roster, not_named, f);
        former_swept(&f->former);
        facts_look(&f->facts, &f->roster, f->sweep.number);
        trouble_clear(&f->troubles, TROUBLE_SWEEP, "");
    } else if (status == STATUS_UNREACHABLE) {
        feed_dovecot_answers(f, false);
    } else {
        trouble_raise(&f->troubles, TROUBLE_SWEEP, "", now,
                      &(struct trouble_facts){.cause = f->sweep.cause, .numbers = {status}});
    }
    if (f->sweep.answered && status != STATUS_UNREACHABLE) {
        feed_dovecot_answers(f, true);
    }
    if (refused > 0) {
        trouble_raise(&f->troubles, TROUBLE_USERS_MAX, "", now,
                      &(struct trouble_facts){.numbers = {refused, f->config.users_max}});
    } else {
        trouble_clear(&f->troubles, TROUBLE_USERS_MAX, "");
    }
    if (f->sweep.names_refused == 0) {
        trouble_clear(&f->troubles, TROUBLE_USER_NAME, "");
    }
}

static uint64_t rest_ms(const struct feed *f, uint64_t took_ms)
{
    return took_ms + FEED_REST_MIN_MS < f->status.interval_ms ? f->status.interval_ms - took_ms
                                                              : FEED_REST_MIN_MS;
}

static void sweep_done(struct sweep *s, enum status status)
{
    struct feed *f = s->arg;
    uint64_t took_ms = now_ms(f) - s->started_ms;
    if (f->state != FEED_RUNS) {
        next_stop_step(f);
        return;
    }
    f->counters.cpu_us += s->cpu_us + f->facts.cpu_us;
    f->facts.cpu_us = 0;
    if (helper_ended(f->config.helper)) {
        log_error("event=feed.helper_ended then=\"mailfeed ends too; start it again\"");
        f->exit_code = 1;
        feed_stop(f);
        return;
    }
    feed_say_swept(f);
    f->swept = true;
    f->status.interval_ms = budget_interval_ms(&f->budget, s->cpu_us, f->config.sweep_interval_ms);
    f->budget.charged_us = 0;
    after_sweep(f, status, took_ms);
    if (status != OK && f->once) {
        f->exit_code = 1;
    }
    if (!f->once) {
        uv_timer_start(&f->sweep_timer, on_sweep_time, rest_ms(f, took_ms), 0);
    }
    run_visits(f);
    maybe_finished(f);
}

static void on_sweep_time(uv_timer_t *t)
{
    struct feed *f = t->data;
    if (f->state != FEED_RUNS || f->sweep.step != SWEEP_IDLE) {
        return;
    }
    if (!uplink_ready(&f->uplink)) {
        f->sweep_wanted = true; /* nothing could be compared or reported: at the next connection */
        return;
    }
    f->sweep_wanted = false;
    uv_update_time(f->loop);
    sweep_start(&f->sweep);
}

static void maybe_finished(struct feed *f)
{
    if (f->once && f->swept && f->running == 0 && f->waiting_n == 0 &&
        f->sweep.step == SWEEP_IDLE && queue_set_finished(&f->queues)) {
        feed_stop(f);
    }
}

/* ---- the connection ---- */

static void subscribed(struct client_request *r)
{
    struct feed *f = r->arg;
    f->subscribing = false;
    if (r->outcome != MQ__OUTCOME__OUTCOME_APPLIED && f->state == FEED_RUNS) {
        log_warn("event=feed.subscribe_failed status=%s then=\"changes are found by sweeps only\"",
                 status_name(r->status));
    }
}

static void subscribe(struct feed *f)
{
    Mq__Subscribe s = MQ__SUBSCRIBE__INIT;
    uint8_t packed[2 * NAME_MAX_BYTES + 16];
    if (f->subscribing) {
        return;
    }
    s.store = f->config.store;
    s.host = f->config.host;
    must(mq__subscribe__get_packed_size(&s) <= sizeof(packed));
    memset(&f->subscribe, 0, sizeof(f->subscribe));
    mq__request_header__init(&f->subscribe.header);
    f->subscribe.header.op = MQ__OP__OP_SUBSCRIBE;
    f->subscribe.payload = (struct bytes){packed, mq__subscribe__pack(&s, packed)};
    f->subscribe.done = subscribed;
    f->subscribe.arg = f;
    f->subscribing = uplink_submit(&f->uplink, &f->subscribe) == OK;
}

static void on_up(struct uplink *u)
{
    struct feed *f = u->arg;
    log_info("event=feed.connected node=%s name=%s", uplink_node(u), u->client.server_node);
    subscribe(f);
    if (f->state == FEED_RUNS) {
        feed_status_send(&f->status);
    }
    if (f->sweep_wanted) {
        uv_timer_start(&f->sweep_timer, on_sweep_time, 0, 0);
    }
    run_visits(f);
}

static void on_down(struct uplink *u, const char *why)
{
    const struct feed *f = u->arg;
    if (f->state == FEED_RUNS) {
        log_warn("event=feed.disconnected node=%s why=\"%s\"", uplink_node(u), why);
    }
}

static void on_event(struct uplink *u, const Mq__Event *event)
{
    if (event->body_case == MQ__EVENT__BODY_TOUCH) {
        feed_take_hint(u->arg, event->touch->user,
                       event->touch->removed ? HINT_REMOVED : HINT_TOUCH);
    }
}

static void on_hint(struct hints *h, const struct hint *hint)
{
    feed_take_hint(h->arg, hint->user, hint->delivery ? HINT_MAIL : HINT_EVENT);
}

/* ---- the end ---- */

static void on_uplink_stopped(struct uplink *u)
{
    (void)u;
}

static void close_all(struct feed *f)
{
    if (f->state == FEED_CLOSING) {
        return;
    }
    f->state = FEED_CLOSING;
    hints_close(&f->hints);
    feed_copy_stop(f);
    uv_close((uv_handle_t *)&f->sweep_timer, NULL);
    uv_close((uv_handle_t *)&f->stop_timer, NULL);
    uplink_stop(&f->uplink);
}

static void on_release_timeout(uv_timer_t *t)
{
    close_all(t->data);
}

static void released(struct client_request *r)
{
    struct feed *f = r->arg;
    if (--f->releases_n == 0 && f->state != FEED_CLOSING) {
        uv_timer_start(&f->stop_timer, on_release_timeout, 0, 0);
    }
}

/* So that another feed of this store need not wait for the leases to run out. */
static void release_one(void *arg, struct feed_user *u)
{
    struct feed *f = arg;
    struct buffer packed = {0};
    if (!u->lease.held || u->lease.until_ms <= now_ms(f) || f->releases_n == FEED_RELEASES_MAX ||
        ask_pack_release(u->name, f->config.store, u->lease.token, &packed) != OK) {
        return;
    }
    struct client_request *r = &f->releases[f->releases_n];
    mq__request_header__init(&r->header);
    r->header.op = MQ__OP__OP_SUBMIT;
    r->header.user = u->name;
    r->deadline_ms = FEED_RELEASE_MS;
    r->payload = (struct bytes){packed.data, packed.size};
    r->done = released;
    r->arg = f;
    f->releases_n += uplink_submit(&f->uplink, r) == OK;
    buffer_deinit(&packed);
}

static void next_stop_step(struct feed *f)
{
    if (f->state != FEED_STOPPING || f->running > 0 || f->sweep.step != SWEEP_IDLE ||
        hinted_looks(&f->hinted) || f->queues.state != QUEUE_SET_OFF) {
        return;
    }
    f->state = FEED_RELEASING;
    f->releases = calloc(FEED_RELEASES_MAX, sizeof(*f->releases));
    if (f->releases != NULL && uplink_ready(&f->uplink)) {
        roster_each(&f->roster, release_one, f);
        f->releases_n += feed_status_send_last(&f->status, released, f) == OK;
    }
    uv_timer_start(&f->stop_timer, on_release_timeout, f->releases_n > 0 ? FEED_RELEASE_MS : 0, 0);
}

static void on_queues_stopped(struct queue_set *q)
{
    next_stop_step(q->arg);
}

static void start_queues(struct feed *f)
{
    f->queues.world = (struct queue_world){.loop = f->loop,
                                           .config = &f->config,
                                           .uplink = &f->uplink,
                                           .troubles = &f->troubles,
                                           .holder = f->holder};
    f->queues.stopped = on_queues_stopped;
    f->queues.arg = f;
    if (f->config.postfix) {
        must(queue_set_start(&f->queues) == OK);
    }
}

static void on_stop_timeout(uv_timer_t *t)
{
    struct feed *f = t->data;
    for (uint64_t i = 0; i < f->config.imap_children_max; i++) {
        if (f->slots[i].used) {
            visit_stop(&f->slots[i].visit);
        }
    }
}

void feed_stop(struct feed *f)
{
    if (f->state != FEED_RUNS) {
        return;
    }
    f->state = FEED_STOPPING;
    feed_say_swept(f);
    log_info("event=feed.stopping running=%u waiting=%llu", f->running,
             (unsigned long long)f->waiting_n);
    uv_timer_start(&f->stop_timer, on_stop_timeout, FEED_STOP_MS, 0);
    feed_status_close(&f->status);
    positions_close(&f->positions);
    sweep_stop(&f->sweep);
    facts_stop(&f->facts);
    hinted_stop(&f->hinted);
    queue_set_stop(&f->queues);
    next_stop_step(f);
}

static void on_signal(void *arg, int number)
{
    if (number == SIGHUP) {
        feed_certificates_reload(arg);
    } else {
        feed_stop(arg);
    }
}

const struct loop_ops feed_loop_ops = {
    .turn = feed_copy_turn, .flush = connection_flush_all, .tick = on_tick, .signal = on_signal};

/* ---- the start ---- */

/* Hints are never needed: without a listener changes are found by sweeps. */
static void open_hints(struct feed *f)
{
    struct error e = {0};
    if (f->once || f->config.hints[0] == '\0') {
        return;
    }
    f->hints.user = on_hint;
    f->hints.arg = f;
    if (hints_open(&f->hints, f->loop, f->config.hints, &e) != OK) {
        log_warn("event=feed.hints_failed why=\"%s\" then=\"changes are found by sweeps only\"",
                 e.text);
    }
}

static void open_handles(struct feed *f)
{
    must(uv_timer_init(f->loop, &f->sweep_timer) == 0 &&
         uv_timer_init(f->loop, &f->stop_timer) == 0);
    f->sweep_timer.data = f->stop_timer.data = f;
}

static void init_looks(struct feed *f)
{
    sweep_init(&f->sweep, &f->world, &f->roster);
    f->sweep.dirty = sweep_dirty;
    f->sweep.done = sweep_done;
    f->sweep.arg = f;
    hinted_init(&f->hinted, &f->world, &f->roster, &f->budget);
    f->hinted.visit = visit_hinted;
    f->hinted.done = looked_at_hinted;
    f->hinted.arg = f;
}

enum status feed_start(struct feed *f, struct loop *loop, const struct feed_config *config,
                       struct tls_context *tls, bool once, struct error *e)
{
    struct random r;
    memset(f, 0, sizeof(*f));
    f->connections = loop;
    f->loop = &loop->uv;
    f->config = *config;
    f->tls = tls;
    f->once = once;
    f->status.interval_ms = config->sweep_interval_ms;
    list_init(&f->ready[TURN_HEALTHY]);
    list_init(&f->ready[TURN_SICK]);
    list_init(&f->delayed);
    f->budget.percent = config->sweep_cpu;
    roster_init(&f->roster, (uint32_t)config->users_max);
    /* The key is read. Nothing from here on needs root. */
    if (config->user[0] != '\0' && helper_give_up_rights(config->user, config->postfix, e) != OK) {
        return STATUS_PERMISSION;
    }
    enum status s = feed_certificates_begin(f, e);
    if (s != OK) {
        return s;
    }
    f->slots = calloc(config->imap_children_max, sizeof(*f->slots));
    if (f->slots == NULL) {
        return error_set(e, STATUS_NO_MEMORY, "out of memory");
    }
    for (uint64_t i = 0; i < config->imap_children_max; i++) {
        f->slots[i].feed = f;
    }
    random_init_system(&r);
    snprintf(f->holder, sizeof(f->holder), "%s/%016llx", config->host,
             (unsigned long long)random_u64(&r));
    f->world = (struct visit_world){.loop = f->loop,
                                    .config = &f->config,
                                    .uplink = &f->uplink,
                                    .counters = &f->counters,
                                    .troubles = &f->troubles,
                                    .holder = f->holder,
                                    .silent = on_silent,
                                    .arg = f,
                                    .separator = '/'};
    f->facts.loop = f->loop;
    f->facts.config = &f->config;
    stuck_init(&f->stuck, f->loop, config->locked_after_ms, &f->troubles);
    init_looks(f);
    f->sweep_wanted = config->dovecot;
    f->swept = !config->dovecot;
    f->uplink.up = on_up;
    f->uplink.down = on_down;
    f->uplink.event = on_event;
    f->uplink.stopped = on_uplink_stopped;
    f->uplink.arg = f;
    s = uplink_start(&f->uplink, f->loop, &f->config.nodes, f->tls, &f->config.cluster);
    if (s != OK) {
        return error_set(e, s, "out of memory");
    }
    s = feed_copy_start(f, e);
    if (s != OK) {
        return s;
    }
    open_handles(f);
    feed_status_start(&f->status, &f->world, &f->roster, &f->facts.known);
    open_hints(f);
    positions_start(&f->positions, &f->world, &f->roster);
    former_init(&f->former, &f->world, &f->roster, &f->sweep.filter);
    start_queues(f);
    log_info("event=feed.started store=%s site=%s host=%s holder=%s nodes=%u", config->store,
             config->site, config->host, f->holder, config->nodes.n);
    return OK;
}

void feed_deinit(struct feed *f)
{
    feed_copy_deinit(f);
    roster_deinit(&f->roster);
    sweep_deinit(&f->sweep);
    hinted_deinit(&f->hinted);
    queue_set_deinit(&f->queues);
    tls_context_free(f->tls);
    revoked_deinit(&f->revoked);
    free(f->slots);
    free(f->releases);
}
