/* Each tick asks handover_plan() for the step of each user, and drives that step on. */
#include "mailhost/handover.h"

#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/log_line.h"

static uint64_t now_ms(const struct handover_user *u)
{
    return uv_now(u->handover->loop);
}

static struct copier *copier_of(const struct handover_user *u)
{
    return &u->handover->copiers[u->to];
}

/* Returns COPIES if this store copies no mail to the next home. */
static unsigned copy_of(const struct handover *h, const struct home_user *home)
{
    unsigned to = 0;
    while (to < COPIES && (strcmp(h->config->copies[to].store, home->leaves_to) != 0 ||
                           h->copiers[to].lanes_n == 0)) {
        to++;
    }
    return to;
}

static bool can_keep_out(const struct handover *h, const struct home_user *home)
{
    return routes_can_deny(h->routes) || (h->homes->mode == MODE_OBSERVE && home->vouched);
}

static bool is_absent(const struct home_user *home)
{
    return home->account.recorded != ACCOUNT_OPEN || home->home.unraised;
}

static void name_user(struct handover *h, const struct home_user *home, enum problem_cause cause)
{
    if (h->named == NULL || h->named == home) {
        h->named = home;
        h->cause = cause;
    }
}

static void pause_user(struct handover_user *u, bool paused)
{
    if (u->home->paused != paused) {
        u->home->paused = paused;
        routes_touch(u->handover->routes, u->home);
    }
}

/* ---- the record ---- */

static bool is_asking(const struct handover_user *u)
{
    return u->record.call.waits || u->command.waits;
}

static bool on_page(struct user_record *r, const Mq__QueryResult *page)
{
    struct handover_user *u = r->arg;
    const struct feed_config *c = u->handover->config;
    enum handover_match match = handover_match(page, c->store, c->copies[u->to].store);
    u->match = match > u->match ? match : u->match;
    return true;
}

static void on_record(struct user_record *r, enum status status)
{
    struct handover_user *u = r->arg;
    enum handover_step step = u->facts.step;
    u->ask_ms = now_ms(u) + HANDOVER_ASK_MS;
    if (status == OK && (step == HANDOVER_JUDGES || step == HANDOVER_COMPARES)) {
        u->facts.done = u->match <= (step == HANDOVER_JUDGES ? MATCH_LAGS : MATCH_EQUAL);
    }
}

static void compare(struct handover_user *u)
{
    u->match = MATCH_EQUAL;
    u->record = (struct user_record){.uplink = u->handover->uplink,
                                     .user = u->home->name,
                                     .page = on_page,
                                     .done = on_record,
                                     .arg = u};
    user_record_ask(&u->record);
}

/* The answer is not enough. The feed reads the user's home again to learn the result. */
static void on_answer(struct call *c)
{
    struct handover_user *u = c->arg;
    u->ask_ms = now_ms(u) + (c->status == OK ? HOMES_WATCH_MS : HANDOVER_ASK_MS);
    if (u->facts.step == HANDOVER_RELEASES) {
        u->facts.done = c->status == OK;
    }
    if (u->home != NULL) {
        homes_ask(u->handover->homes, u->home->name);
    }
}

static void submit(struct handover_user *u, enum home_word word)
{
    Mq__HomeConfirm m = MQ__HOME_CONFIRM__INIT;
    m.user = u->home->name;
    m.store = (char *)u->handover->config->store;
    m.generation = u->generation;
    m.known_generation = (uint32_t)u->home->home.generation;
    m.word = word;
    u->command = (struct call){.done = on_answer, .arg = u};
    (void)user_record_confirm(&u->command, u->handover->uplink, &m); /* the next tick tries again */
}

/* ---- the steps ---- */

static void fail(struct handover_user *u)
{
    static const enum problem_cause causes[HANDOVER_OVER] = {[HANDOVER_JUDGES] = CAUSE_PARTNER,
                                                             [HANDOVER_DRAINS] = CAUSE_LOCKED,
                                                             [HANDOVER_RELEASES] = CAUSE_SILENT,
                                                             [HANDOVER_WAITS] = CAUSE_SILENT};
    struct handover *h = u->handover;
    log_warn("event=home.not_released user=%s step=%d match=%d", u->home->name, u->facts.step,
             u->match);
    u->home->not_before_ms =
        now_ms(u) + backoff_ms(HANDOVER_AGAIN_MS, u->home->failures++, HANDOVER_AGAIN_MAX_MS);
    name_user(h, u->home, causes[u->facts.step]);
    homes_ask(h->homes, u->home->name); /* the user may have been removed */
}

static void begin_step(struct handover_user *u, enum handover_step step)
{
    struct handover *h = u->handover;
    if (step == HANDOVER_RECLAIMS && u->facts.step != HANDOVER_IDLE) {
        fail(u);
    }
    u->facts.step = step;
    u->facts.done = false;
    u->step_ms = now_ms(u);
    u->ask_ms = 0;
    if (step == HANDOVER_PREPARES || step == HANDOVER_COPIES) {
        u->facts.changed = step == HANDOVER_PREPARES;
        u->sessions = u->home->route.sessions;
        u->copied_ms = u->user->copy[u->to].copied_ms;
        copier_wake(copier_of(u), &u->user->copy[u->to]);
    } else if (step == HANDOVER_DRAINS && !u->home->paused) {
        u->paused_ms = now_ms(u);
        u->late_ms = now_ms(u) + HANDOVER_PAUSE_MS;
        pause_user(u, true);
    } else if (step == HANDOVER_DRAINS) {
        routes_drain(h->routes, u->home);
    } else if (step == HANDOVER_CLOSES) {
        homes_close(h->homes, u->home);
    } else if (step == HANDOVER_WAITS) {
        u->late_ms = now_ms(u) + HANDOVER_WAIT_MS;
    }
}

/* Looks whether the step is done, or asks what it needs. */
static void drive_step(struct handover_user *u)
{
    struct handover *h = u->handover;
    bool asks = !is_asking(u) && now_ms(u) >= u->ask_ms;
    switch (u->facts.step) {
        case HANDOVER_PREPARES:
            u->facts.done = u->user->copy[u->to].copied_ms > u->copied_ms;
            break;
        case HANDOVER_JUDGES:
        case HANDOVER_COMPARES:
            if (asks && !u->facts.done) {
                compare(u);
            }
            break;
        case HANDOVER_DRAINS:
            u->facts.done = routes_drained(h->routes, u->home);
            break;
        case HANDOVER_LOOKS:
            if (asks && !u->facts.done && now_ms(u) > u->step_ms) {
                u->ask_ms = UINT64_MAX;
                h->look(h, u->user);
            }
            break;
        case HANDOVER_COPIES:
            u->facts.done = schedule_is_copied(&u->user->copy[u->to]);
            break;
        case HANDOVER_CLOSES:
            u->facts.done = homes_synced(h->homes, u->home);
            break;
        case HANDOVER_RELEASES:
        case HANDOVER_RECLAIMS:
            if (asks && !u->facts.done) {
                submit(u, u->facts.step == HANDOVER_RELEASES ? HOME_RELEASES : HOME_RECLAIMS);
            }
            break;
        default:
            break;
    }
}

static void end(struct handover_user *u, enum handover_step how)
{
    if (how == HANDOVER_FAILED) {
        fail(u);
    } else if (u->home->paused && u->facts.step == HANDOVER_WAITS) {
        handover_pace_note(&u->handover->pace, now_ms(u) - u->paused_ms);
        log_info("event=home.released user=%s pause_ms=%llu", u->home->name,
                 (unsigned long long)(now_ms(u) - u->paused_ms));
    }
    pause_user(u, false);
    u->home = NULL;
    u->facts = (struct handover_facts){0};
}

static void advance(struct handover_user *u)
{
    for (;;) {
        bool may = copy_of(u->handover, u->home) == u->to && can_keep_out(u->handover, u->home);
        u->facts.late = now_ms(u) >= u->late_ms || (!may && u->facts.step < HANDOVER_RELEASES);
        u->facts.done = u->facts.done && (may || u->facts.step >= HANDOVER_RELEASES);
        u->facts.changed |= u->home->route.sessions != u->sessions;
        u->facts.closed = u->home->home.closed;
        u->facts.absent = is_absent(u->home);
        u->facts.over = !list_linked(&u->home->leave) || u->home->move_generation != u->generation;
        enum handover_step next = handover_plan(&u->facts);
        if (next >= HANDOVER_OVER) {
            end(u, next);
            return;
        }
        if (next != u->facts.step) {
            begin_step(u, next);
        }
        drive_step(u);
        if (!u->facts.done) {
            return;
        }
    }
}

void handover_visited(struct handover *h, const struct feed_user *user, const struct visit *v)
{
    for (struct handover_user *u = h->users; u < h->users + HANDOVER_USERS; u++) {
        if (u->home == NULL || u->user != user) {
            continue;
        }
        u->facts.changed |= v->reported;
        if (u->facts.step == HANDOVER_LOOKS && !u->facts.done) {
            u->facts.unserved =
                u->home->home.unraised || (u->facts.absent && v->end == VISIT_UNKNOWN_USER);
            u->facts.done = v->started_ms > u->step_ms &&
                            (u->facts.unserved || (v->end == VISIT_OK && !v->left_over));
            u->facts.changed |= u->facts.absent;
            u->ask_ms = now_ms(u) + (v->end == VISIT_OK ? 0 : HANDOVER_ASK_MS);
        }
    }
}

/* ---- who leaves ---- */

/* home: NULL asks for a free slot. */
static struct handover_user *slot_of(struct handover *h, const struct home_user *home)
{
    for (struct handover_user *u = h->users; u < h->users + HANDOVER_USERS; u++) {
        if (u->home == home && (home != NULL || !is_asking(u))) {
            return u;
        }
    }
    return NULL;
}

/* A user who waits long in the first steps is still served, and so does not count. */
static bool has_room(const struct handover *h)
{
    unsigned n = 0;
    for (const struct handover_user *u = h->users; u < h->users + HANDOVER_USERS; u++) {
        n += u->home != NULL && (u->home->paused || now_ms(u) < u->step_ms + HANDOVER_GOOD_MS);
    }
    return n < HANDOVER_USERS_MIN + h->pace.more;
}

/* A closed user is not served anywhere. To open the user again, the feed needs only the record. */
static bool may_begin(struct handover *h, const struct home_user *home, const struct feed_user *u)
{
    if (home->home.closed) {
        return true;
    }
    if (copy_of(h, home) == COPIES) {
        name_user(h, home, CAUSE_NO_COPY);
    } else if (h->homes->mode == MODE_OBSERVE && !home->vouched) {
        name_user(h, home, CAUSE_UNSET);
    }
    return home->not_before_ms <= uv_now(h->loop) && u != NULL && (u->loaded || is_absent(home)) &&
           copy_of(h, home) < COPIES && can_keep_out(h, home) && has_room(h);
}

/* Each user that was looked at moves to the end of the list, so that all get a turn. */
static void begin_users(struct handover *h)
{
    struct handover_user *u;
    for (unsigned i = 0;
         i < HANDOVER_LOOKS_MAX && i < h->homes->leaving_n && (u = slot_of(h, NULL)) != NULL; i++) {
        struct home_user *home =
            container_of(list_pop(&h->homes->leaving), struct home_user, leave);
        struct feed_user *user = roster_find(h->roster, home->name);
        if (user == NULL && is_absent(home)) { /* no sweep has named it */
            (void)roster_get(h->roster, home->name, &user);
        }
        list_push_back(&h->homes->leaving, &home->leave);
        if (slot_of(h, home) == NULL && may_begin(h, home, user)) {
            *u = (struct handover_user){.handover = h,
                                        .home = home,
                                        .user = user,
                                        .generation = home->move_generation,
                                        .to = copy_of(h, home),
                                        .step_ms = uv_now(h->loop),
                                        .late_ms = uv_now(h->loop) + HANDOVER_PREPARE_MS};
        }
    }
}

void handover_tick(struct handover *h)
{
    if (uplink_ready(h->uplink)) {
        begin_users(h);
    }
    for (struct handover_user *u = h->users; u < h->users + HANDOVER_USERS; u++) {
        if (u->home != NULL) {
            advance(u);
        }
    }
    h->named = h->named != NULL && list_linked(&h->named->leave) ? h->named : NULL;
    if (h->named == NULL) {
        problem_clear(h->problems, PROBLEM_HANDOVER, "");
        return;
    }
    problem_raise(
        h->problems, PROBLEM_HANDOVER, "", clock_wall_ms(&clock_system),
        &(struct problem_facts){
            .cause = h->cause, .names = {h->named->name}, .numbers = {h->homes->leaving_n}});
}
