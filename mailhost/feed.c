/* Schedules visits and sweeps, and starts and stops all parts of the feed. */
#include "mailhost/feed.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "base/random.h"
#include "base/text.h"
#include "proto/net/notify.h"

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
    if (u->state == USER_WAITING && u->not_before_ms <= at && !u->in_backlog) {
        return;
    }
    if (u->state == USER_WAITING) {
        list_remove(&u->queue);
    } else {
        f->waiting_n++;
    }
    u->state = USER_WAITING;
    u->in_backlog = false;
    u->not_before_ms = at;
    list_push_back(delay_ms == 0 ? lane_of(f, u) : &f->delayed, &u->queue);
}

void feed_enqueue(struct feed *f, struct feed_user *u, uint64_t delay_ms)
{
    uint64_t now = now_ms(f);
    uint64_t wait_ms = u->patient_until_ms > now ? u->patient_until_ms - now : 0;
    enqueue(f, u, wait_ms > delay_ms ? wait_ms : delay_ms);
}

/* After a start all users need a visit, which takes many minutes in a large store. A change must
 * not wait for them. */
static void sweep_dirty(struct sweep *s, struct feed_user *u)
{
    struct feed *f = s->arg;
    bool is_routine = !u->loaded && u->state == USER_IDLE && u->patient_until_ms == 0 &&
                      lane_of(f, u) == &f->ready[TURN_HEALTHY];
    u->quick |= !u->loaded || (u->hint != HINT_NONE && u->hint <= HINT_EVENT);
    if (!u->in_backlog) {
        feed_enqueue(f, u, 0);
    }
    if (is_routine) {
        u->in_backlog = true;
        list_remove(&u->queue);
        list_push_back(&f->backlog, &u->queue);
    }
}

/* A first visit may take long. So the backlog leaves a part of the slots free for changes. While
 * changes wait, the backlog still gets a part of that size. */
static bool backlog_is_next(const struct feed *f)
{
    uint64_t slots = f->config.imap_children_max, part = slots / FEED_BACKLOG_PART;
    return !list_empty(&f->backlog) &&
           f->running_backlog < (list_empty(&f->ready[TURN_HEALTHY]) ? slots - part : part);
}

/* ---- hints ---- */

/* A user that no sweep has named is not on this host, or the next sweep finds it. */
void feed_take_hint(struct feed *f, const char *name, enum user_hint hint)
{
    struct feed_user *u = f->state != FEED_RUNS ? NULL : roster_find(&f->roster, name);
    f->counters.hints++;
    if (hint < HINT_TOUCH && f->world.hinted_ms == 0) {
        f->world.hinted_ms = now_ms(f);
    }
    if (u != NULL && hint <= HINT_EVENT) {
        u->client_ms = now_ms(f);
    }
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

/* While Dovecot does not answer, nothing is wrong with any user. So all users wait, and one of them
 * tries every FEED_DOVECOT_MS. */
static void dovecot_answers(struct feed *f, bool answers)
{
    if (answers) {
        f->dovecot_again_ms = 0;
        if (problem_clear(&f->problems, PROBLEM_DOVECOT, "")) {
            log_info("event=feed.dovecot_answers");
        }
        return;
    }
    f->dovecot_again_ms = uv_now(f->loop) + FEED_DOVECOT_MS;
    problem_clear(&f->problems, PROBLEM_SWEEP, ""); /* Dovecot's stop may have ended a sweep */
    if (problem_find(&f->problems, PROBLEM_DOVECOT, "") == NULL) {
        log_warn("event=feed.dovecot_silent message=MQ-FEED-DOVECOT host=%s", f->config.host);
    }
    problem_raise(&f->problems, PROBLEM_DOVECOT, "", clock_wall_ms(&clock_system),
                  &(struct problem_facts){.names = {f->config.host}});
}

static bool dovecot_may_ask(const struct feed *f)
{
    return f->dovecot_again_ms == 0 || (f->running == 0 && uv_now(f->loop) >= f->dovecot_again_ms);
}

/* How long a user waits after so many visits in a row that got no further. */
static uint64_t patience_ms(unsigned visits)
{
    return backoff_ms(FEED_AGAIN_MS, visits, FEED_AGAIN_MAX_MS);
}

static void visit_failed(struct feed *f, struct feed_user *u, const struct visit *v)
{
    if (v->child.unreachable && !f->once) {
        dovecot_answers(f, false);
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
    if (u->failures >= FEED_PROBLEM_FAILURES && (v->inbox_held || stuck_named(u))) {
        problem_clear(&f->problems, PROBLEM_USER, u->name); /* the other problem says more */
    } else if (u->failures >= FEED_PROBLEM_FAILURES) {
        struct problem_facts facts = visit_problem(v);
        problem_raise(&f->problems, PROBLEM_USER, u->name, clock_wall_ms(&clock_system), &facts);
    }
    if (f->once && u->failures < FEED_ONCE_TRIES) {
        enqueue(f, u, patience_ms(u->failures));
    } else if (f->once) {
        f->exit_code = 1;
    }
}

/* The cluster has not answered, which is not this user's fault. When it answers again, all users
 * that wait are reported at once. */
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
    u->pending_since_ms = 0; /* the feed that holds the lease reports this user */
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
    problem_raise(&f->problems, PROBLEM_UNASSIGNED, "", clock_wall_ms(&clock_system),
                  &(struct problem_facts){.names = {u->name}, .numbers = {f->counters.unassigned}});
    u->unassigned = true;
    feed_user_unload(u); /* so that the next sweep tries it */
}

static void on_silent(void *arg, struct feed_user *u, int64_t group, uint64_t silent_ms)
{
    struct feed *f = arg;
    stuck_look(&f->stuck, u, group, silent_ms);
}

/* The user is visited no more, and its problems are over. */
static void user_gone(struct feed *f, struct feed_user *u)
{
    problem_clear(&f->problems, PROBLEM_USER, u->name);
    problem_clear(&f->problems, PROBLEM_USER_UNKNOWN, u->name);
    problem_clear(&f->problems, PROBLEM_INBOX_REPLACED, u->name);
    problem_clear(&f->problems, PROBLEM_MESSAGE, u->name);
    problem_clear(&f->problems, PROBLEM_SAME_GUID, u->name);
    problem_clear(&f->problems, PROBLEM_DIVERGED, u->name);
    problem_clear(&f->problems, PROBLEM_DAMAGED, u->name);
    stuck_over(&f->stuck, u);
    u->pending_since_ms = u->patient_until_ms = 0;
    u->failures = 0;
    u->inbox_replaced = false;
}

/* If a mailbox was left over, some of its changes are not reported. So the user stays pending. */
static void visit_ended_well(struct feed_user *u, const struct visit *v)
{
    u->left_over_n = !v->left_over ? 0 : v->reported ? 1 : u->left_over_n + 1;
    if (!v->left_over) {
        u->pending_since_ms = 0;
        u->clean_ms = v->started_ms > u->clean_ms ? v->started_ms : u->clean_ms;
    }
}

/* An administrator changes the file and the user database one after the other, and the last sweep
 * may be older than both. So the file must name the user between two such answers of Dovecot. */
static void visit_unknown_user(struct feed *f, struct feed_user *u, const struct visit *v)
{
    f->counters.unknown_users++;
    user_gone(f, u);
    if (u->unknown == 0) {
        u->seen_unknown = u->seen;
        u->clean_unknown_ms = u->clean_ms;
    }
    u->patient_until_ms = now_ms(f) + turn_patience_ms(++u->unknown);
    log_warn("event=feed.user_unknown user=%s why=\"%s\"", u->name, v->why);
    if (f->config.users_file[0] != '\0' && u->unnamed == 0 && u->seen != u->seen_unknown) {
        problem_raise(&f->problems, PROBLEM_USER_UNKNOWN, u->name, clock_wall_ms(&clock_system),
                      &(struct problem_facts){0});
    }
}

static void by_end(struct feed *f, struct feed_user *u, const struct visit *v)
{
    if (u->unassigned && v->end != VISIT_UNASSIGNED &&
        (v->assigned || (v->end != VISIT_FAILED && v->end != VISIT_UNANSWERED))) {
        u->unassigned = false;
        f->counters.unassigned--;
        if (f->counters.unassigned == 0) {
            problem_clear(&f->problems, PROBLEM_UNASSIGNED, "");
        }
        log_info("event=feed.user_assigned user=%s", u->name);
    }
    u->apart = visit_keeps_apart(v, u->apart);
    u->slow = v->end == VISIT_SLOW || (v->listings == 0 && u->slow);
    if (v->end == VISIT_OK && v->listings > 0) {
        dovecot_answers(f, true);
    }
    u->unnamed = v->end == VISIT_UNANSWERED || v->end == VISIT_LEASE_HELD ? 0 : u->unnamed;
    switch (v->end) {
        case VISIT_OK:
            u->failures = u->unknown = 0;
            u->patient_until_ms = 0;
            visit_ended_well(u, v);
            problem_clear(&f->problems, PROBLEM_USER, u->name);
            problem_clear(&f->problems, PROBLEM_USER_UNKNOWN, u->name);
            if (!v->left_over && u->unread_ms == 0) {
                u->unread_n = 0;
                problem_clear(&f->problems, PROBLEM_MESSAGE, u->name);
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
            visit_unknown_user(f, u, v);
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
    f->running_backlog -= slot->of_backlog;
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
        feed_enqueue(f, u, patience_ms(u->left_over_n)); /* later: it may still change */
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
    must(slot != NULL);
    slot->of_backlog = lane == TURN_HEALTHY && backlog_is_next(f);
    struct list *first = list_pop(slot->of_backlog ? &f->backlog : &f->ready[lane]);
    struct feed_user *u = container_of(first, struct feed_user, queue);
    f->waiting_n--;
    u->in_backlog = false;
    if (!feed_copy_may_visit(f, u)) {
        u->state = USER_IDLE;
        enqueue(f, u, FEED_AGAIN_MS);
        return;
    }
    u->state = USER_RUNNING;
    u->again = false;
    memset(&slot->visit, 0, sizeof(slot->visit));
    slot->visit.done = visit_done;
    slot->visit.arg = slot;
    slot->visit.dovecot = u->quick && f->world.quick ? &slot->dovecot : NULL;
    u->quick = false;
    slot->visit.started_ms = now_ms(f);
    slot->feed = f;
    slot->used = true;
    slot->lane = lane;
    f->running++;
    f->running_sick += lane == TURN_SICK;
    f->running_backlog += slot->of_backlog;
    feed_copy_visits(f, u);
    visit_start(&slot->visit, &f->world, u);
}

static enum turn_lane next_lane(const struct feed *f)
{
    struct turn t = {.slots = f->config.imap_children_max,
                     .running = {f->running - f->running_sick, f->running_sick},
                     .waits = {!list_empty(&f->ready[TURN_HEALTHY]) || backlog_is_next(f),
                               !list_empty(&f->ready[TURN_SICK])},
                     .rests = now_ms(f) < f->sick_rest_until_ms};
    return turn_next(&t);
}

/* A visit costs more than a takeover. So users who have no mail go first. */
static bool yields_to_takeovers(const struct feed *f)
{
    return f->running > 0 && f->takeover.waiting_n >= TAKEOVER_LANES;
}

static void run_visits(struct feed *f)
{
    enum turn_lane lane;
    while (f->state == FEED_RUNS && !yields_to_takeovers(f) && uplink_ready(&f->uplink) &&
           dovecot_may_ask(f) && feed_copy_resumed(f) && (lane = next_lane(f)) != TURN_NOBODY) {
        run_visit(f, lane);
    }
}

/* ---- the tick ---- */

void feed_notify_text(const struct feed *f, char out[FEED_NOTIFY_TEXT_MAX])
{
    const struct feed_counters *c = &f->counters;
    if (f->state != FEED_RUNS) {
        snprintf(out, FEED_NOTIFY_TEXT_MAX, "stopping: %u visits under way", f->running);
    } else if (!uplink_ready(&f->uplink)) {
        text_format(
            out, FEED_NOTIFY_TEXT_MAX, "no node answers%s; trying %s%s%s",
            f->homes.mode == MODE_AUTO || f->shadows != NULL ? "" : ", mail is not affected",
            uplink_node(&f->uplink), f->uplink.why[0] != '\0' ? ": " : "", f->uplink.why);
    } else {
        snprintf(out, FEED_NOTIFY_TEXT_MAX,
                 "reporting to %s: %s, %llu waiting, %llu without a shard, %s",
                 uplink_node(&f->uplink), COUNT(f->sweep.users_seen, "user", "users"),
                 (unsigned long long)f->waiting_n, (unsigned long long)c->unassigned,
                 COUNT(c->failed, "failure", "failures"));
    }
}

/* systemd hears a sentence every few seconds, and STOPPING=1 at the end. When the loop stands still
 * there is no tick, and the watchdog hears nothing. */
static void tell_systemd(struct feed *f)
{
    char text[FEED_NOTIFY_TEXT_MAX];
    uint64_t watchdog_ms = notify_watchdog_ms();
    bool sooner = watchdog_ms != 0 && watchdog_ms < FEED_NOTIFY_MS;
    f->notify_at_ms = now_ms(f) + (sooner ? watchdog_ms : FEED_NOTIFY_MS);
    feed_notify_text(f, text);
    notify_send("%sWATCHDOG=1\nSTATUS=%s", f->state != FEED_RUNS ? "STOPPING=1\n" : "", text);
}

static void on_tick(void *arg, uint64_t monotonic_ms)
{
    struct feed *f = arg;
    uint64_t now = now_ms(f);
    connection_tick_all(f->connections, monotonic_ms, clock_wall_ms(&clock_system));
    if (now >= f->notify_at_ms) {
        tell_systemd(f);
    }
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
    if (f->sweep_wanted && feed_copy_alone(f)) {
        feed_sweep_now(f);
    }
    feed_copy_tick(f);
    feed_shadow_tick(f);
    facts_tick(&f->facts);
    next_stop_step(f);
    run_visits(f);
    if (f->once && f->state == FEED_RUNS) {
        maybe_finished(f); /* the queues may have been the last */
    }
}

/* ---- sweeps ---- */

static void on_sweep_time(uv_timer_t *t);

/* Handles a user whom the last sweep did not name. */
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
        for (unsigned i = 0; i < SHARDS_MAX; i++) {
            f->positions.shards[i].has_names = f->homes.watch.found[i] == SHARD_OURS;
        }
        positions_swept(&f->positions, f->sweep.number, f->sweep.started_ms);
        roster_each(&f->roster, not_named, f);
        former_swept(&f->former);
        feed_copy_swept(f);
        facts_look(&f->facts, &f->roster, f->sweep.number);
        problem_clear(&f->problems, PROBLEM_SWEEP, "");
    } else if (status == STATUS_UNREACHABLE) {
        dovecot_answers(f, false);
    } else {
        problem_raise(&f->problems, PROBLEM_SWEEP, "", now,
                      &(struct problem_facts){.cause = f->sweep.cause, .numbers = {status}});
    }
    if (f->sweep.answered && status != STATUS_UNREACHABLE) {
        f->lease.host.answers_ms = uv_now(f->loop) - took_ms;
        dovecot_answers(f, true);
    }
    if (refused > 0) {
        problem_raise(&f->problems, PROBLEM_USERS_MAX, "", now,
                      &(struct problem_facts){.numbers = {refused, f->config.users_max}});
    } else {
        problem_clear(&f->problems, PROBLEM_USERS_MAX, "");
    }
    if (f->sweep.names_refused == 0) {
        problem_clear(&f->problems, PROBLEM_USER_NAME, "");
    }
}

static void log_sweep(const struct feed *f)
{
    const struct feed_counters *c = &f->counters;
    log_info(
        "event=feed.status sweep=%llu took_ms=%llu cpu_ms=%llu interval_ms=%llu users=%u "
        "waiting=%llu running=%u node=%s up=%d "
        "visits=%llu pages=%llu messages=%llu "
        "vanished=%llu applied=%llu refused=%llu unknown=%llu retried=%llu resumed=%llu full=%llu "
        "deleted=%llu failed=%llu slow=%llu "
        "lease_waits=%llu unassigned=%llu unknown_users=%llu users_refused=%llu hints=%llu "
        "looks=%llu all_cpu_ms=%llu keywords_dropped=%llu",
        (unsigned long long)c->sweeps, (unsigned long long)(uv_now(f->loop) - f->sweep.started_ms),
        (unsigned long long)(f->sweep.cpu_us / 1000), (unsigned long long)f->status.interval_ms,
        f->sweep.users_seen, (unsigned long long)f->waiting_n, f->running, uplink_node(&f->uplink),
        uplink_ready(&f->uplink), (unsigned long long)c->visits, (unsigned long long)c->pages,
        (unsigned long long)c->messages, (unsigned long long)c->vanished,
        (unsigned long long)c->applied, (unsigned long long)c->refused,
        (unsigned long long)c->unknown, (unsigned long long)c->retried,
        (unsigned long long)c->resumed, (unsigned long long)c->full_compares,
        (unsigned long long)c->deleted, (unsigned long long)c->failed, (unsigned long long)c->slow,
        (unsigned long long)c->lease_waits, (unsigned long long)c->unassigned,
        (unsigned long long)c->unknown_users, (unsigned long long)c->users_refused,
        (unsigned long long)c->hints, (unsigned long long)c->looks,
        (unsigned long long)(c->cpu_us / 1000), (unsigned long long)c->keywords_dropped);
}

static uint64_t rest_ms(const struct feed *f, uint64_t took_ms)
{
    bool rests = !f->sweep_wanted && took_ms + FEED_REST_MIN_MS < f->status.interval_ms;
    return rests ? f->status.interval_ms - took_ms : FEED_REST_MIN_MS;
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
    log_sweep(f);
    f->swept = true;
    f->status.interval_ms =
        budget_interval_ms(&f->budget, sweep_vain_us(s), f->config.sweep_interval_ms);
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
    feed_sweep_now(t->data);
}

void feed_sweep_now(struct feed *f)
{
    if (f->state != FEED_RUNS || f->sweep.step != SWEEP_IDLE) {
        return;
    }
    f->sweep.lists_all = feed_copy_alone(f);
    if (!uplink_ready(&f->uplink) && !f->sweep.lists_all) {
        f->sweep_wanted = true; /* no node answers, so the sweep waits for the next connection */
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

static void subscribed(struct call *c)
{
    struct feed *f = c->arg;
    if (c->status != OK && f->state == FEED_RUNS) {
        log_warn("event=feed.subscribe_failed status=%s then=\"changes are found by sweeps only\"",
                 status_name(c->status));
    }
}

static void subscribe(struct feed *f)
{
    Mq__Subscribe s = MQ__SUBSCRIBE__INIT;
    if (f->subscribe.waits) {
        return;
    }
    s.store = f->config.store;
    s.host = f->config.host;
    f->subscribe = (struct call){.done = subscribed, .arg = f};
    (void)call_start(&f->subscribe, &f->uplink, &s.base);
}

static void on_up(struct uplink *u)
{
    struct feed *f = u->arg;
    log_info("event=feed.connected node=%s name=%s", uplink_node(u), u->client.server_node);
    homes_bind(&f->homes, &u->client.cluster);
    f->status.settings_version = f->homes.partner_version;
    problem_clear(&f->problems, PROBLEM_CLUSTER, uplink_node(u));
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

static void on_foreign(struct uplink *u)
{
    struct feed *f = u->arg;
    if (problem_find(&f->problems, PROBLEM_CLUSTER, uplink_node(u)) == NULL) {
        log_error("event=feed.other_cluster message=MQ-FEED-CLUSTER node=%s", uplink_node(u));
    }
    problem_raise(&f->problems, PROBLEM_CLUSTER, uplink_node(u), clock_wall_ms(&clock_system),
                  &(struct problem_facts){.names = {uplink_node(u)}});
}

static void on_event(struct uplink *u, const Mq__Event *event)
{
    struct feed *f = u->arg;
    if (event->body_case == MQ__EVENT__BODY_TRACE && f->shadows != NULL) {
        trace_ask(&f->shadows->spool.trace, event->trace);
    }
    if (event->body_case != MQ__EVENT__BODY_TOUCH) {
        return;
    }
    if (event->touch->burst != 0) {
        probes_burst(&f->probes, event->touch->burst);
    } else {
        feed_take_hint(f, event->touch->user, event->touch->removed ? HINT_REMOVED : HINT_TOUCH);
        if (event->touch->removed) {
            homes_removed(&f->homes, event->touch->user);
        }
    }
}

static void on_hint(struct hints *h, const struct hint *hint)
{
    feed_take_hint(h->arg, hint->user, hint->kind);
}

/* ---- certificates ---- */

/* The feed takes only a new certificate of the same host, because all its parts already use the old
 * host, site and store. */
static enum status read_certificate(struct feed *f, struct error *e)
{
    const struct feed_config *c = &f->config;
    struct tls_context *fresh;
    enum status s = tls_context_new(c->ca, c->certificate, c->key, &fresh, e);
    if (s != OK) {
        return s;
    }
    const struct tls_identity *i = tls_context_identity(fresh);
    s = tls_context_revoke(fresh, &f->homes.revoked, e);
    if (s == OK && (i->kind != TLS_HOST || strcmp(i->name, c->host) != 0 ||
                    strcmp(i->site, c->site) != 0 || strcmp(i->store, c->store) != 0)) {
        s = error_set(e, STATUS_INVALID,
                      "certificate %s is not that of host %s for store %s at %s. What to do: "
                      "install the right one, or restart mailfeed",
                      c->certificate, c->host, c->store, c->site);
    }
    if (s != OK) {
        tls_context_free(fresh);
        return s;
    }
    list_each(at, &f->connections->connections) /* each keeps its own from its handshake on */
    {
        struct connection *dials = container_of(at, struct connection, link);
        dials->context = dials->context == f->tls ? fresh : dials->context;
    }
    tls_context_free(f->tls);
    f->tls = fresh;
    return OK;
}

static void reload_certificates(struct feed *f)
{
    struct error e = {0};
    if (read_certificate(f, &e) != OK) {
        log_error("event=tls.reload_refused message=MQ-TLS-FILES text=\"%s\"", e.text);
    } else {
        log_info("event=tls.reloaded expires_ms=%llu",
                 (unsigned long long)tls_context_identity(f->tls)->expires_ms);
    }
    uplink_reload(&f->uplink, f->tls);
}

static void on_revoked(void *arg, const Mq__FeedAnswer *a)
{
    struct feed *f = arg;
    if (homes_keep_revoked(&f->homes, a)) {
        connection_close_revoked(f->connections);
        uplink_reload(&f->uplink, f->tls);
    }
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
    if (f->shadows != NULL) {
        shadows_close(f->shadows);
    }
    uv_close((uv_handle_t *)&f->sweep_timer, NULL);
    uv_close((uv_handle_t *)&f->stop_timer, NULL);
    uplink_stop(&f->uplink);
}

static void on_release_timeout(uv_timer_t *t)
{
    close_all(t->data);
}

static void released(struct call *c)
{
    struct feed *f = c->arg;
    if (--f->releases_n == 0 && f->state != FEED_CLOSING) {
        uv_timer_start(&f->stop_timer, on_release_timeout, 0, 0);
    }
}

/* Gives a lease back, so that another feed of this store need not wait for it to run out. */
static void release_one(void *arg, struct feed_user *u)
{
    struct feed *f = arg;
    struct buffer packed = {0};
    if (!u->lease.held || u->lease.until_ms <= now_ms(f) || f->releases_n == FEED_RELEASES_MAX ||
        ask_pack_release(u->name, f->config.store, u->lease.token, &packed) != OK) {
        return;
    }
    struct call *c = &f->releases[f->releases_n];
    *c = (struct call){.user = u->name, .deadline_ms = FEED_RELEASE_MS, .done = released, .arg = f};
    f->releases_n += call_start_encoded(c, &f->uplink, MQ__OP__OP_SUBMIT,
                                        (struct bytes){packed.data, packed.size}) == OK;
    buffer_deinit(&packed);
}

static void next_stop_step(struct feed *f)
{
    if (f->state != FEED_STOPPING || !lease_stop(&f->lease) || f->running > 0 ||
        f->sweep.step != SWEEP_IDLE || hinted_looks(&f->hinted) ||
        f->queues.state != QUEUE_SET_OFF || (f->shadows != NULL && !shadows_stop(f->shadows))) {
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
                                           .problems = &f->problems,
                                           .holder = f->holder};
    f->queues.stopped = on_queues_stopped;
    f->queues.arg = f;
    if (f->config.postfix) {
        queue_set_start(&f->queues);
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
    log_sweep(f);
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
        reload_certificates(arg);
    } else {
        feed_stop(arg);
    }
}

static void on_turn(void *arg)
{
    struct feed *f = arg;
    feed_copy_turn(f);
    if (f->shadows != NULL && f->state != FEED_CLOSING) {
        shadows_turn(f->shadows);
    }
}

const struct loop_ops feed_loop_ops = {
    .turn = on_turn, .flush = connection_flush_all, .tick = on_tick, .signal = on_signal};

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
    list_init(&f->backlog);
    f->budget.percent = config->sweep_cpu;
    roster_init(&f->roster, (uint32_t)config->users_max);
    f->status.revoked = on_revoked;
    f->status.queues = &f->queues;
    enum status s = feed_copy_open(f, e);
    s = s == OK ? feed_shadow_open(f, e) : s;
    s = s == OK && f->tls != NULL ? tls_context_revoke(f->tls, &f->homes.revoked, e) : s;
    if (s != OK) {
        return s;
    }
    f->slots = calloc(config->imap_children_max, sizeof(*f->slots));
    if (f->slots == NULL) {
        return error_set(e, STATUS_NO_MEMORY, "out of memory");
    }
    random_init_system(&r);
    snprintf(f->holder, sizeof(f->holder), "%s/%016llx", config->host,
             (unsigned long long)random_u64(&r));
    f->world = (struct visit_world){.loop = f->loop,
                                    .config = &f->config,
                                    .uplink = &f->uplink,
                                    .counters = &f->counters,
                                    .problems = &f->problems,
                                    .holder = f->holder,
                                    .silent = on_silent,
                                    .arg = f,
                                    .separator = '/'};
    f->facts.loop = f->loop;
    f->facts.config = &f->config;
    stuck_init(&f->stuck, f->loop, config->locked_after_ms, &f->problems);
    init_looks(f);
    f->sweep_wanted = config->dovecot;
    f->swept = !config->dovecot;
    f->uplink.up = on_up;
    f->uplink.down = on_down;
    f->uplink.foreign = on_foreign;
    f->uplink.event = on_event;
    f->uplink.stopped = on_uplink_stopped;
    f->uplink.arg = f;
    s = uplink_start(&f->uplink, f->loop, &f->config.nodes, f->tls, &f->config.cluster);
    if (s != OK) {
        return error_set(e, s, "out of memory");
    }
    feed_copy_start(f);
    feed_shadow_start(f);
    must(uv_timer_init(f->loop, &f->sweep_timer) == 0);
    must(uv_timer_init(f->loop, &f->stop_timer) == 0);
    f->sweep_timer.data = f->stop_timer.data = f;
    feed_status_start(&f->status, &f->world, &f->roster, &f->facts);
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
    if (f->shadows != NULL) {
        shadows_deinit(f->shadows);
        free(f->shadows);
    }
    feed_copy_deinit(f);
    roster_deinit(&f->roster);
    sweep_deinit(&f->sweep);
    hinted_deinit(&f->hinted);
    queue_set_deinit(&f->queues);
    tls_context_free(f->tls);
    free(f->slots);
    free(f->releases);
}
