#include "mailhost/lease/lease.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "proto/words.h"

static bool guard_has(const struct lease *l, enum guard_trait trait)
{
    return (l->report.traits & trait) != 0;
}

static bool is_armed(const struct lease *l)
{
    return guard_has(l, GUARD_ARMED) || guard_has(l, GUARD_FENCES) ||
           l->state.place.stage != PAIR_UNARMED;
}

static bool is_wanted(const struct lease *l)
{
    return l->homes->mode == MODE_AUTO || is_armed(l);
}

/* ---- the guard ---- */

static void hang_up(struct lease *l)
{
    if (l->guard >= 0) {
        close(l->guard);
    }
    l->guard = -1;
    l->report.traits &= ~(uint64_t)GUARD_KNOWS_MAPS; /* the next guard may be an older one */
}

/* A host that has not heard the mode yet may be a rebuilt one. */
static enum guard_map map_state(const struct lease *l)
{
    return l->homes->mode == MODE_OBSERVE ? GUARD_MAP_UNUSED
           : l->host.confirmed            ? GUARD_MAP_CONFIRMED
                                          : GUARD_MAP_OLD;
}

static void tell_guard(struct lease *l)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    struct guard_order order = lease_plan_order(&l->state);
    order.word |= l->config->shadow != SHADOWS_OFF ? GUARD_WITH_POSTFIX : 0;
    order.word |= guard_has(l, GUARD_KNOWS_MAPS) ? map_state(l) : 0;
    if (l->guard < 0) {
        memcpy(a.sun_path, l->config->guard_socket, sizeof(l->config->guard_socket));
        l->guard = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        (void)connect(l->guard, (struct sockaddr *)&a, sizeof(a)); /* if not, send() fails */
    }
    if (send(l->guard, &order, sizeof(order), MSG_NOSIGNAL) < 0) {
        hang_up(l);
    }
}

static void hear_guard(struct lease *l)
{
    struct guard_report report;
    while (l->guard >= 0) {
        ssize_t n = recv(l->guard, &report, sizeof(report), 0);
        if (n != sizeof(report)) {
            if (n >= 0 || errno != EAGAIN) {
                hang_up(l);
            }
            return;
        }
        if (guard_has(l, GUARD_FENCES) && (report.traits & GUARD_FENCES) == 0) {
            l->sick_ms = 0; /* Dovecot starts anew */
        }
        l->report = report;
        l->unanswered = 0;
        l->unseen_ms = guard_has(l, GUARD_SEES_DOVECOT) ? 0
                       : l->unseen_ms != 0              ? l->unseen_ms
                                                        : uv_now(l->homes->loop);
        /* Only a later report counts: a Dovecot that starts may answer before the guard sees it. */
        l->outside = l->unseen_ms != 0 && l->host.answers_ms > l->unseen_ms + LEASE_OUTSIDE_MS;
    }
}

/* This counts orders and no time, because the feed itself may have stood still. */
static bool is_guard_silent(const struct lease *l)
{
    return l->unanswered > LEASE_UNANSWERED_MAX;
}

static bool is_unguarded(const struct lease *l)
{
    return is_guard_silent(l) || l->outside || l->homes->file.directory < 0;
}

bool lease_can_fence(const struct lease *l)
{
    return guard_has(l, GUARD_SEES_DOVECOT) && !is_unguarded(l);
}

bool lease_is_withheld(const struct lease *l)
{
    return l->state.place.lost || (guard_has(l, GUARD_FENCES) && !is_guard_silent(l));
}

/* ---- the quorum ---- */

static uint64_t done(const struct lease *l, uint64_t now_ms)
{
    struct lease_facts f = {.synced = l->homes->place_line <= l->homes->file.synced,
                            .mapped = l->host.mapped,
                            .report = l->report};
    return lease_plan_done(&l->state, &f, now_ms);
}

static void on_answer(struct call *c)
{
    struct lease *l = c->arg;
    const Mq__HostLease *m = c->lease;
    uint64_t now_ms = clock_boot_ms();
    /* The feed must leave a silent node before the lease ends. Other requests wait too long. */
    uplink_heard(l->homes->uplink, c->request.response != NULL);
    if (m == NULL || m->stage >= PAIR_STAGES || strpbrk(m->partner, "\t\n") != NULL) {
        return;
    }
    struct pair_place place = {
        .stage = m->stage, .lost = m->lost, .number = m->number, .lag_before_ms = m->lag_before_ms};
    snprintf(place.partner, sizeof(place.partner), "%s", m->partner);
    if (lease_plan_answered(&l->state, &place, l->asked_ms, now_ms)) {
        log_info("event=lease.stage stage=%s lost=%d number=%llu", words_pair_stage(place.stage),
                 place.lost, (unsigned long long)place.number);
        homes_keep_place(l->homes, &place);
    }
    if (l->state.seen_ms == now_ms) {
        uv_update_time(l->homes->loop);
        l->seen_loop_ms = uv_now(l->homes->loop);
        l->host.mapped = false;
    }
    l->heard_ms = now_ms;
    tell_guard(l);
}

static void ask_quorum(struct lease *l, uint64_t now_ms)
{
    Mq__HostLeaseAsk m = MQ__HOST_LEASE_ASK__INIT;
    Mq__Admin admin = MQ__ADMIN__INIT;
    uint64_t deaf_ms = now_ms - l->heard_ms > HOST_LEASE_MS ? now_ms - l->heard_ms : 0;
    m.store = (char *)l->config->store;
    m.site = (char *)l->config->site;
    m.partner = (char *)l->config->copies[COPY_PARTNER].store;
    m.done = done(l, now_ms);
    m.sick_ms = l->sick_ms > deaf_ms ? l->sick_ms : deaf_ms;
    m.partner_silent_ms = now_ms - l->partner_ms;
    m.quorum_ms = lease_plan_quorum_ms(&l->state, now_ms);
    m.unguarded = is_unguarded(l);
    m.stops = l->stop_ms != 0 || (guard_has(l, GUARD_STOPS) && !is_guard_silent(l));
    m.serves = l->host.denies && l->host.probed && !l->host.sick && !guard_has(l, GUARD_FENCES) &&
               now_ms >= l->recovered_ms;
    m.ready = m.serves && l->host.routes && lease_can_fence(l);
    m.serves &= l->host.takes_users; /* it stays ready, so that its own users can move */
    m.shadows = l->config->shadow != SHADOWS_OFF;
    admin.body_case = MQ__ADMIN__BODY_HOST_LEASE;
    admin.host_lease = &m;
    l->asked_ms = now_ms;
    l->told_done = m.done;
    l->call = (struct call){.deadline_ms = LEASE_ANSWER_MS, .done = on_answer, .arg = l};
    (void)call_start(&l->call, l->homes->uplink, &admin.base);
}

/* The feed asks more often while the leader waits for news from this host, because users wait for
 * the leader. */
static uint64_t pause_ms(const struct lease *l)
{
    uint64_t silent_ms = l->ticked_ms - l->partner_ms;
    bool misses_partner = is_armed(l) && silent_ms >= PAIR_SILENT_MS && silent_ms < HOST_LEASE_MS;
    bool hurries = l->stop_ms != 0 || misses_partner || done(l, l->ticked_ms) != l->told_done;
    return hurries ? LEASE_HURRY_MS : is_wanted(l) ? HOST_RENEW_MS : LEASE_REST_MS;
}

/* ---- the partner ---- */

static void on_promise(struct promise *p, const char *store, struct relay_promise answer,
                       uint64_t asked_ms)
{
    struct lease *l = container_of(p, struct lease, promise);
    if (answer.moves != 0 && answer.moves == homes_moves(l->homes)) {
        log_info("event=lease.partner_agrees store=%s", store);
        l->partner_agrees = true;
    }
    if (answer.granted) {
        l->heard_ms = clock_boot_ms();
        lease_plan_promised(&l->state, store, asked_ms);
        tell_guard(l);
    }
}

/* Only a question shows that the partner lives. One that merely answers gets no lease from us. */
bool lease_promises(struct lease *l, const char *to)
{
    if (strcmp(to, l->state.place.partner) == 0) {
        l->partner_ms = clock_boot_ms();
    }
    return lease_plan_promises(&l->state, to);
}

/* ---- the owner ---- */

static void set_problem(struct lease *l, enum problem_kind kind, bool has, struct problem_facts f)
{
    if (has) {
        problem_raise(l->problems, kind, "", clock_wall_ms(&clock_system), &f);
    } else {
        problem_clear(l->problems, kind, "");
    }
}

static void say_problems(struct lease *l)
{
    const char *socket = l->config->guard_socket;
    set_problem(l, PROBLEM_FENCED,
                guard_has(l, GUARD_FENCES) && !is_guard_silent(l) && !l->state.place.lost,
                (struct problem_facts){0});
    set_problem(l, PROBLEM_FORCED, l->report.forced_ms > 0 && !is_guard_silent(l),
                (struct problem_facts){.numbers = {l->report.forced_ms}});
    set_problem(l, PROBLEM_GUARD, is_wanted(l) && (is_guard_silent(l) || l->outside),
                (struct problem_facts){.cause = is_guard_silent(l) ? CAUSE_SILENT : CAUSE_NONE,
                                       .names = {socket}});
}

void lease_tick(struct lease *l)
{
    uint64_t now_ms = clock_boot_ms();
    if (l->config->routes_n == 0) {
        return;
    }
    hear_guard(l);
    /* A host that has a lease, and gets no map, must not keep its users without mail. */
    if (!guard_has(l, GUARD_FENCES) || now_ms < l->state.until_ms) {
        l->sick_ms = l->host.sick ? l->sick_ms + now_ms - l->ticked_ms : 0;
    }
    /* When a fault of both sites ends, the host that recovers first must not take the other's
     * users. */
    if (l->sick_ms >= LEASE_RECOVERY_MS) {
        l->recovered_ms = now_ms + LEASE_RECOVERY_MS;
    }
    l->ticked_ms = now_ms;
    if (now_ms >= l->ordered_ms + HOST_RENEW_MS) {
        l->ordered_ms = now_ms;
        l->unanswered += !is_guard_silent(l);
        tell_guard(l);
    }
    if (!l->call.waits && now_ms >= l->asked_ms + pause_ms(l) &&
        (l->homes->mode >= MODE_MANUAL || is_armed(l)) && uplink_ready(l->homes->uplink)) {
        ask_quorum(l, now_ms);
    }
    bool asks_moves = guard_has(l, GUARD_AWAITS_MAP) && !l->partner_agrees;
    if (!is_wanted(l) && !asks_moves) {
        dialer_close(&l->promise.dialer);
    } else if (now_ms >= l->promise_ms + HOST_RENEW_MS) {
        l->promise_ms = now_ms;
        l->promise.moves = asks_moves ? homes_moves(l->homes) : 0;
        promise_ask(&l->promise);
    }
    say_problems(l);
}

void lease_start(struct lease *l)
{
    l->state.place = l->homes->place;
    l->promise.dialer.config = l->config;
    l->promise.answered = on_promise;
    promise_start(&l->promise);
    l->guard = -1;
    l->heard_ms = l->partner_ms = l->ticked_ms = clock_boot_ms();
}

/* A lost host is not disarmed, and stays fenced. */
bool lease_stop(struct lease *l)
{
    uint64_t now_ms = clock_boot_ms();
    l->stop_ms = l->stop_ms != 0 ? l->stop_ms : now_ms + LEASE_STOP_MS;
    enum pair_stage stage = l->state.place.stage;
    bool waits = l->config->routes_n > 0 && is_wanted(l) && stage < PAIR_TAKEN &&
                 (l->call.waits || l->asked_ms + LEASE_STOP_MS < l->stop_ms || is_armed(l));
    return !waits || now_ms >= l->stop_ms;
}

void lease_close(struct lease *l)
{
    if (guard_has(l, GUARD_ARMED) && !l->state.place.lost) {
        log_warn(
            "event=lease.still_armed message=MQ-GUARD-FENCED then=\"Dovecot stops within ten "
            "seconds, unless the feed starts again\"");
    }
    dialer_close(&l->promise.dialer);
    hang_up(l);
}
