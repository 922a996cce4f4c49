/* Each event goes to the schedule, and carry_out() does what that says. */
#include "mailhost/copy/copier.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "base/random.h"
#include "proto/net/loop.h"

static uint64_t now_ms(const struct copier *c)
{
    return c->loop->now_ms;
}

static const struct copy_target *target(const struct copier *c)
{
    return &c->config->copies[c->to];
}

/* Both copiers share one entry for each problem. The partner's problem matters more. */
static void raise_problem(struct copier *c, enum problem_kind kind, const char *object,
                          const struct problem_facts *facts)
{
    if (c->to == COPY_PARTNER ||
        !problem_names_other(c->problems, kind, object, target(c)->store)) {
        problem_raise(c->problems, kind, object, clock_wall_ms(&clock_system), facts);
    }
}

static void clear_problem(struct copier *c, enum problem_kind kind, const char *object)
{
    if (!problem_names_other(c->problems, kind, object, target(c)->store)) {
        problem_clear(c->problems, kind, object);
    }
}

static void on_ordered(struct call *call)
{
    struct copier *c = call->arg;
    struct copy_user *u = container_of(call, struct copier_order, call)->user;
    u->ordered_ms = call->status == OK ? now_ms(c) : 0;
    if (call->status == OK && list_linked(&u->checks)) {
        log_info("event=copy.repair_ordered user=%s with=%s", u->name, target(c)->store);
        copier_touch(c, u);
    }
}

/* If this fails, a later check comes here again. */
static void order_repair(struct copier *c, struct copy_user *u)
{
    Mq__HomeConfirm m = MQ__HOME_CONFIRM__INIT;
    m.user = (char *)(uintptr_t)u->name;
    m.store = (char *)c->config->store;
    m.word = HOME_REPAIRS;
    if (c->config->copies[COPY_THIRD].store[0] != '\0') {
        m.repair_store = (char *)target(c)->store;
    }
    for (struct copier_order *o = c->orders; o < c->orders + COPIER_CHECKS; o++) {
        if (!o->call.waits) {
            *o = (struct copier_order){{.done = on_ordered, .arg = c}, u};
            (void)user_record_confirm(&o->call, c->uplink, &m);
            return;
        }
    }
}

/* why: the reason that the gate gave, or "". */
static void carry_out(struct copier *c, struct copy_user *u, struct schedule_step step,
                      const char *why)
{
    if (step.problem == PROBLEM_ENDS) {
        clear_problem(c, PROBLEM_COPY, u->name);
    } else if (step.problem == PROBLEM_BEGINS) {
        raise_problem(c, PROBLEM_COPY, u->name,
                      &(struct problem_facts){.cause = CAUSE_OF_COPY(step.cause),
                                              .names = {target(c)->store, why},
                                              .numbers = {u->failures}});
    }
    if (step.undelete && c->errand.phase == DSYNC_IDLE) {
        c->errand.undelete = u->repair.undelete;
        c->undeleted =
            dsync_start(&c->errand, DSYNC_UNDELETE_HERE, u->name, NULL, NULL) == OK ? u : NULL;
        c->undeleted_ms = u->repair.ordered_ms;
    }
    if (step.order && c->orders_repairs) {
        order_repair(c, u);
    }
    if (step.read) {
        c->read(c, u);
    }
    if (step.look) {
        c->look(c, u);
    }
}

/* ---- events of the feed ---- */

void copier_mark(struct copier *c, struct copy_user *u, enum copy_reason why)
{
    schedule_mark(&c->schedule, u, why, now_ms(c));
}

void copier_wake(struct copier *c, struct copy_user *u)
{
    schedule_wake(&c->schedule, u, now_ms(c));
}

void copier_reported(struct copier *c, struct copy_user *u, enum copy_reason why, uint64_t digest)
{
    schedule_reported(&c->schedule, u, why, digest, now_ms(c));
}

void copier_resumed(struct copier *c, struct copy_user *u)
{
    schedule_resumed(&c->schedule, u, now_ms(c));
}

void copier_looked(struct copier *c, struct copy_user *u, uint64_t clean_ms, bool lost)
{
    carry_out(c, u, schedule_looked(&c->schedule, u, clean_ms, lost, now_ms(c)), "");
}

void copier_touch(struct copier *c, struct copy_user *u)
{
    schedule_check_at(&c->schedule, u, now_ms(c));
}

void copier_forget(struct copier *c, struct copy_user *u)
{
    for (struct copier_check *k = c->checks; k < c->checks + COPIER_CHECKS; k++) {
        k->user = k->user == u ? NULL : k->user;
    }
    c->undeleted = c->undeleted == u ? NULL : c->undeleted;
    schedule_forget(u);
    problem_clear(c->problems, PROBLEM_COPY, u->name);
}

void copy_user_deinit(struct copy_user *u)
{
    buffer_deinit(&u->dsync);
    buffer_deinit(&u->unreadable);
}

/* ---- repairing ---- */

static void on_errand_ended(struct dsync *d)
{
    struct copier *c = container_of(d, struct copier, errand);
    struct copy_user *u = c->undeleted;
    c->undeleted = NULL;
    if (u != NULL && d->end != DSYNC_OK) {
        log_warn("event=copy.failed user=%s end=undelete why=\"%s\"", u->name, d->why);
    }
    if (u != NULL && !c->stopping) {
        carry_out(
            c, u,
            schedule_undeleted(&c->schedule, u, c->undeleted_ms, d->end == DSYNC_OK, now_ms(c)),
            d->why);
    }
}

static void on_confirmed(struct call *call)
{
    struct copier_lane *l = call->arg;
    if (list_linked(&l->confirmed->checks)) {
        copier_touch(l->copier, l->confirmed); /* the record says whether it counts */
    }
    l->confirmed = NULL;
}

/* If this fails, a later check finds the order still there, and the last step is repeated. */
static void confirm_repair(struct copier_lane *l, struct copy_user *u)
{
    Mq__HomeConfirm m = MQ__HOME_CONFIRM__INIT;
    m.user = (char *)(uintptr_t)u->name;
    m.store = (char *)l->copier->config->store;
    m.generation = u->repair.generation;
    m.repair_ms = u->repair.ordered_ms;
    log_info("event=copy.repaired user=%s kind=%s", u->name, words_repair(u->repair.kind));
    if (l->confirmed == NULL) {
        l->confirm = (struct call){.done = on_confirmed, .arg = l};
        l->confirmed = user_record_confirm(&l->confirm, l->copier->uplink, &m) == OK ? u : NULL;
    }
}

/* ---- lanes ---- */

static void on_agreed(struct sender *sender)
{
    struct copier_lane *l = container_of(sender, struct copier_lane, sender);
    l->user->agreed_ms = now_ms(l->copier);
    if (sender->run.probes) {
        schedule_apart(&l->copier->schedule, l->user);
    }
    if (sender->run.way == MAIL_LOST && strcmp(sender->run.mailbox.name, "INBOX") == 0) {
        l->user->restored = sender->run.mailbox.guid;
    }
    if (sender->run.way != MAIL_KEPT) { /* the worker does that for kept mail */
        l->copier->name_here(l->copier, sender->run.mailbox.name);
    }
}

static void on_sent(struct sender *sender, size_t bytes)
{
    struct copier *c = container_of(sender, struct copier_lane, sender)->copier;
    throttle_charge(&c->throttle, now_ms(c), bytes, dsync_take_cpu_us(&sender->relay.dsync));
    relay_throttle(&sender->relay, throttle_pauses(&c->throttle, now_ms(c)));
}

static void on_over(struct sender *sender)
{
    struct copier_lane *l = container_of(sender, struct copier_lane, sender);
    struct copier *c = l->copier;
    struct copy_user *u = l->user;
    const struct run *r = &sender->run;
    /* A run to the partner may have put its own probe in the place of ours. */
    bool shared = r->yielded && u->partner->state == COPY_RUNS;
    if (r->end >= MAIL_END_FAILED && r->probes && !shared && c->errand.phase == DSYNC_IDLE) {
        (void)dsync_start(&c->errand, DSYNC_PROBE, u->name, NULL, NULL); /* removes it */
    }
    l->user = NULL;
    if (r->end < MAIL_END_FAILED && r->way == MAIL_TO_COPY && sender->relay.dsync.state.size == 0) {
        log_warn("event=copy.no_state user=%s then=\"each run compares all its folders\"", u->name);
    }
    struct schedule_step step =
        schedule_ended(&c->schedule, u, r, &sender->relay.dsync.state, now_ms(c));
    if (r->end >= MAIL_END_FAILED ? u->failures > 0 && !r->yielded : r->end == MAIL_END_NOT_KEPT) {
        log_warn("event=copy.failed user=%s failures=%u end=%s to=%s why=\"%s\"", u->name,
                 u->failures, words_mail_end(r->end), target(c)->store, r->why);
    } else if (r->end < MAIL_END_FAILED && r->way > MAIL_REFILL) {
        log_info("event=copy.at_home user=%s mailbox=\"%s\" messages=%llu", u->name,
                 r->mailbox.name,
                 (unsigned long long)(r->way == MAIL_STRANDED ? sender->stranded.uids.n
                                                              : r->mailbox.messages));
    }
    if (step.confirm) {
        confirm_repair(l, u);
    }
    carry_out(c, u, step, r->why);
}

/* Reports an unreachable gate once, and not for each user. */
static void say_unreachable(struct copier *c, const char *why)
{
    c->dial_after_ms = now_ms(c) + COPIER_DIAL_MS;
    if (strcmp(c->unreachable, why) != 0) {
        snprintf(c->unreachable, sizeof(c->unreachable), "%s", why);
        log_warn("event=copy.unreachable to=%s address=%s why=\"%s\"", target(c)->store,
                 target(c)->address, why);
    }
    raise_problem(c, PROBLEM_COPY_FEED, "",
                  &(struct problem_facts){.names = {target(c)->store, target(c)->address}});
}

static void on_found(struct lookup *l, const char *problem)
{
    if (problem != NULL && l->addresses.n == 0) {
        say_unreachable(container_of(l, struct copier, lookup), problem);
    }
}

static void dial(struct copier_lane *l)
{
    struct copier *c = l->copier;
    uint64_t wait_ms;
    if (now_ms(c) >= c->lookup_after_ms) { /* the last addresses serve until the answer comes */
        c->lookup_after_ms = now_ms(c) + COPIER_DIAL_MS;
        (void)lookup_start(&c->lookup, &c->loop->uv);
    }
    c->tried = c->tried < c->lookup.addresses.n ? c->tried : 0; /* the name may have lost some */
    l->tried = c->tried;
    const struct sockaddr *address =
        addresses_next(&c->lookup.addresses, c->tried, HANDSHAKE_MS_MAX, &wait_ms);
    if (address != NULL) {
        sender_dial(&l->sender, address, *c->tls);
    }
}

/* The next address has its turn at once. After the last one there is a pause. Several lanes may
 * dial one address, and only the first of their failures counts. */
static void on_dialled(struct sender *sender, const char *why)
{
    struct copier_lane *l = container_of(sender, struct copier_lane, sender);
    struct copier *c = l->copier;
    uint64_t wait_ms;
    if (why == NULL) {
        lookup_answered(&c->lookup, &sender->relay.connection.tcp);
        c->tried = 0;
        c->unreachable[0] = '\0';
        clear_problem(c, PROBLEM_COPY_FEED, "");
    } else if (!c->stopping && target(c)->store[0] != '\0' && l->tried == c->tried &&
               addresses_next(&c->lookup.addresses, ++c->tried, 0, &wait_ms) == NULL) {
        c->tried = 0;
        say_unreachable(c, why);
    }
}

/* ---- is the mail there? ---- */

/* Raises HIGHESTMODSEQ at home (see copier.h), for one mailbox at a time. The next check finds the
 * others. */
static void level_modseq(struct copier *c, struct copy_user *u, const Mq__Mailbox *m)
{
    const Mq__StoreCursor *here = user_record_store(m, c->config->store);
    const Mq__StoreCursor *there = user_record_store(m, target(c)->store);
    char name[DSYNC_MAILBOX_MAX + 1];
    bool settled = u->state == COPY_IDLE && u->copied_ms != 0 &&
                   now_ms(c) >= u->copied_ms + SCHEDULE_SETTLE_MS;
    if (!settled || here == NULL || there == NULL || c->errand.phase != DSYNC_IDLE ||
        there->modseq <= here->modseq + COPIER_MODSEQ_GAP) {
        return;
    }
    snprintf(name, sizeof(name), "%s", m->name);
    c->name_here(c, name);
    if (dsync_start_raise(&c->errand, u->name, name, here->uidnext, there->modseq) == OK) {
        schedule_forget_state(u); /* it has the old number */
    }
}

static bool on_page(struct user_record *r, const Mq__QueryResult *result)
{
    struct copier_check *k = container_of(r, struct copier_check, record);
    schedule_take_page(&k->facts, result);
    bool goes_on = k->user != NULL && !k->facts.elsewhere;
    for (size_t i = 0; goes_on && i < result->n_mailboxes; i++) {
        level_modseq(r->arg, k->user, result->mailboxes[i]);
    }
    return goes_on;
}

static void on_record(struct user_record *r, enum status status)
{
    struct copier *c = r->arg;
    struct copier_check *k = container_of(r, struct copier_check, record);
    struct copy_user *u = k->user;
    bool answered = status == OK || status == STATUS_NOT_FOUND;
    k->user = NULL;
    if (u != NULL && !c->stopping) {
        carry_out(c, u, schedule_checked(&c->schedule, u, answered ? &k->facts : NULL, now_ms(c)),
                  "");
    }
}

static bool is_checked(const struct copier *c, const struct copy_user *u)
{
    const struct copier_check *k = c->checks;
    while (k < c->checks + COPIER_CHECKS && k->user != u) {
        k++;
    }
    return k < c->checks + COPIER_CHECKS;
}

/* A user has one check at a time. Otherwise an old answer could follow a newer one. */
static void begin_checks(struct copier *c)
{
    bool may = c->errand.phase == DSYNC_IDLE && uplink_ready(c->uplink);
    for (struct copier_check *k = c->checks; may && k < c->checks + COPIER_CHECKS; k++) {
        struct copy_user *u =
            k->record.call.waits ? NULL : schedule_next_check(&c->schedule, now_ms(c));
        if (u != NULL && is_checked(c, u)) {
            schedule_check_at(&c->schedule, u, now_ms(c) + SCHEDULE_CHECK_MS);
        } else if (u != NULL) {
            *k = (struct copier_check){{.uplink = c->uplink,
                                        .user = u->name,
                                        .page = on_page,
                                        .done = on_record,
                                        .arg = c},
                                       u,
                                       {.home = c->config->store,
                                        .copy = target(c)->store,
                                        .third = c->config->copies[COPY_THIRD].store,
                                        .to = c->to,
                                        .began_ms = now_ms(c)}};
            user_record_ask(&k->record);
        }
    }
}

/* ---- turns ---- */

static bool is_probing(const struct copier *c)
{
    return c != NULL && !c->schedule.apart &&
           (c->schedule.runs > 0 ||
            (c->unreachable[0] == '\0' && schedule_has_run(&c->schedule, 1)));
}

/* The probe of a failed run is removed before the next one is made. The partner probes first. */
static unsigned runs_max(const struct copier *c)
{
    bool waits = !c->schedule.apart && (c->errand.phase != DSYNC_IDLE || is_probing(c->partner));
    return waits || throttle_pauses(&c->throttle, now_ms(c)) ? 0
                                                             : (unsigned)c->throttle.limits.runs;
}

static void begin_run(struct copier_lane *l)
{
    struct copier *c = l->copier;
    struct run run;
    l->user = schedule_next_run(&c->schedule, runs_max(c), now_ms(c), &run);
    if (schedule_must_yield(l->user, &run, now_ms(c))) {
        run = (struct run){.is_long = run.is_long, .yielded = true, .end = MAIL_END_FAILED};
        (void)schedule_ended(&c->schedule, l->user, &run, NULL, now_ms(c));
        l->user = NULL;
        return;
    }
    if (run.repair.kind != REPAIR_NONE && c->replayed != NULL &&
        !c->replayed(c, run.user, &run.replayed)) {
        run.repair = (struct repair_progress){0};
    }
    c->name_inbox(c, &run);
    if (run.probes) {
        struct random r;
        random_init_system(&r);
        random_fill(&r, &run.probe, sizeof(run.probe));
    }
    sender_start(&l->sender, &run);
}

static bool is_on(const struct copier *c)
{
    return c->lanes_n > 0 && !c->stopping && target(c)->store[0] != '\0' &&
           c->config->names.separator != '\0';
}

/* Each lane costs both hosts two processes. So the first free lane takes a run, and more lanes
 * connect only while runs wait. After a failed dial one lane tries again without a run, because
 * only a connection ends that problem. */
void copier_turn(struct copier *c)
{
    if (!is_on(c)) {
        return;
    }
    unsigned dials = 0;
    begin_checks(c);
    for (struct copier_lane *l = c->lanes; l < c->lanes + c->lanes_n; l++) {
        dials += l->sender.state == SENDER_CONNECTS;
        if (l->sender.state == SENDER_READY && schedule_has_run(&c->schedule, runs_max(c))) {
            begin_run(l);
        }
    }
    bool waits = schedule_has_run(&c->schedule, runs_max(c));
    bool is_due = now_ms(c) >= c->dial_after_ms && (waits || c->unreachable[0] != '\0');
    unsigned dials_max = waits && c->schedule.apart ? COPIER_DIALS_MAX : 1;
    for (struct copier_lane *l = c->lanes; is_due && l < c->lanes + c->lanes_n; l++) {
        if (l->sender.state == SENDER_CLOSED && dials++ < dials_max) {
            dial(l);
        }
    }
}

static void follow_time_of_day(struct copier *c)
{
    time_t now = (time_t)(clock_wall_ms(&clock_system) / 1000);
    struct tm local = {0};
    localtime_r(&now, &local);
    c->throttle.limits = throttle_limits(c->config, (unsigned)(local.tm_hour * 60 + local.tm_min));
}

void copier_tick(struct copier *c)
{
    if (!is_on(c)) {
        return;
    }
    follow_time_of_day(c);
    schedule_tick(&c->schedule, now_ms(c));
    for (unsigned i = 0; i < c->lanes_n; i++) {
        struct sender *r = &c->lanes[i].sender;
        bool disturbs = r->state == SENDER_RUNS || (r->state > SENDER_READY && r->run.probes);
        if (disturbs && schedule_must_yield(c->lanes[i].user, &r->run, now_ms(c))) {
            r->run.yielded = true;
            sender_hang_up(r, "the run to the partner goes first");
        }
        sender_tick(r);
        if (r->relay.throttled && !throttle_pauses(&c->throttle, now_ms(c))) {
            relay_throttle(&r->relay, false);
        }
    }
}

void copier_redial(struct copier *c)
{
    lookup_forget(&c->lookup);
    must(target(c)->store[0] == '\0' ||
         lookup_init(&c->lookup, target(c)->address, on_found) == OK);
    c->schedule.apart = false;
    c->tried = 0;
    problem_clear(c->problems, PROBLEM_COPY_FEED, "");
    for (unsigned i = 0; i < c->lanes_n; i++) {
        sender_hang_up(&c->lanes[i].sender, "the store has another partner");
    }
}

/* ---- begin and end ---- */

enum status copier_start(struct copier *c)
{
    static const struct sender_ops ops = {
        .dialled = on_dialled, .agreed = on_agreed, .sent = on_sent, .over = on_over};
    must(lookup_init(&c->lookup, target(c)->address, on_found) == OK);
    schedule_init(&c->schedule);
    c->lanes = calloc(c->config->copy_limits.runs, sizeof(*c->lanes));
    if (c->lanes == NULL) {
        return STATUS_NO_MEMORY;
    }
    c->errand.ended = on_errand_ended;
    dsync_init(&c->errand, &c->loop->uv, c->config);
    for (; c->lanes_n < c->config->copy_limits.runs; c->lanes_n++) {
        c->lanes[c->lanes_n].copier = c;
        sender_init(&c->lanes[c->lanes_n].sender, c->loop, c->config, target(c), c->uplink, &ops);
    }
    return OK;
}

void copier_stop(struct copier *c)
{
    c->stopping = true;
    lookup_forget(&c->lookup);
    if (c->lanes_n > 0) {
        dsync_close(&c->errand, dsync_ignore);
    }
    for (unsigned i = 0; i < c->lanes_n; i++) {
        sender_close(&c->lanes[i].sender);
    }
}

void copier_deinit(struct copier *c)
{
    free(c->lanes);
}
