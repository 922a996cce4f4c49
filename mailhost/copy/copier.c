/* Who is copied next, and what follows from the end of a run. */
#include "mailhost/copy/copier.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "base/random.h"
#include "mailhost/dovecot/dsync_state.h"
#include "proto/net/loop.h"

static uint64_t now_ms(const struct copier *c)
{
    return c->loop->now_ms;
}

/* ---- who waits ---- */

static enum copy_queue queue_of(const struct copy_user *u)
{
    if (u->dsync.size > 0 && !u->slow && u->repair.kind == REPAIR_NONE) {
        return u->important ? COPY_SHORT_FIRST : COPY_SHORT;
    }
    return u->important ? COPY_LONG_FIRST : u->why == COPY_CHANGED ? COPY_LONG : COPY_UNSURE;
}

static void wait_until(struct copier *c, struct copy_user *u, uint64_t at_ms)
{
    u->state = COPY_WAITS;
    u->not_before_ms = at_ms;
    list_push_back(at_ms > now_ms(c) ? &c->resting : &c->waiting[queue_of(u)], &u->queue);
}

void copier_mark(struct copier *c, struct copy_user *u, enum copy_reason why)
{
    if (!list_linked(&u->all)) {
        list_push_back(&c->all, &u->all);
    }
    if (u->since_ms == 0) {
        u->since_ms = now_ms(c);
    }
    u->repeats = 0;
    if (u->state == COPY_RUNS) {
        u->again = true;
    } else if (u->state == COPY_IDLE) {
        u->why = why;
        wait_until(c, u, u->not_before_ms);
    } else if (u->why != why && why == COPY_CHANGED) {
        list_remove(&u->queue);
        u->why = why;
        wait_until(c, u, u->not_before_ms);
    }
}

/* The user's rest or patience ends. */
static void wake(struct copier *c, struct copy_user *u)
{
    u->not_before_ms = 0;
    if (u->state == COPY_WAITS) {
        list_remove(&u->queue);
        u->state = COPY_IDLE;
    }
    copier_mark(c, u, COPY_CHANGED);
}

static bool has_seen(const struct copy_user *u, uint64_t digest)
{
    return dsync_state_digest((struct bytes){u->dsync.data, u->dsync.size}) == digest;
}

void copier_reported(struct copier *c, struct copy_user *u, uint64_t digest)
{
    if (u->awaits_report) {
        wake(c, u);
    } else if (u->state == COPY_RUNS && digest != 0) {
        u->digest = digest;
    } else if (digest == 0 || !has_seen(u, digest)) {
        copier_mark(c, u, COPY_CHANGED);
    }
}

void copier_verified(struct copier *c, struct copy_user *u, uint64_t at_ms)
{
    if (u->verify_ms != 0 && at_ms >= u->verify_ms) {
        u->verify_ms = 0;
        wake(c, u);
    }
}

void copier_touch(struct copier *c, struct copy_user *u)
{
    list_remove(&u->all);
    list_push_back(&c->touched, &u->all);
}

static void forget_state(struct copier *c, struct copy_user *u)
{
    c->states_bytes -= u->dsync.size;
    buffer_deinit(&u->dsync);
}

void copier_forget(struct copier *c, struct copy_user *u)
{
    if (u->state == COPY_WAITS) {
        list_remove(&u->queue);
        u->state = COPY_IDLE;
    }
    list_remove(&u->all);
    c->checked = c->checked == u ? NULL : c->checked;
    u->again = u->missing = u->held = false;
    u->since_ms = u->copied_ms = u->verify_ms = 0;
    u->failures = 0;
    u->storage = STORAGE_UNKNOWN;
    repair_follow(&u->repair, NULL);
    forget_state(c, u);
    problem_clear(c->problems, PROBLEM_COPY, u->name);
}

void copy_user_deinit(struct copy_user *u)
{
    buffer_deinit(&u->dsync);
}

static void wake_rested(struct copier *c)
{
    list_each_safe(n, &c->resting)
    {
        struct copy_user *u = container_of(n, struct copy_user, queue);
        if (u->not_before_ms <= now_ms(c)) {
            list_remove(n);
            list_push_back(&c->waiting[queue_of(u)], n);
        }
    }
}

static enum copy_queue first_waiting(const struct copier *c, enum copy_queue from)
{
    while (from < COPY_QUEUES && list_empty(&c->waiting[from])) {
        from++;
    }
    return from;
}

/* COPY_QUEUES: no run may begin now. */
static enum copy_queue next_queue(const struct copier *c)
{
    unsigned runs = 0, long_runs = 0;
    for (unsigned i = 0; i < c->lanes_n; i++) {
        runs += c->lanes[i].user != NULL;
        long_runs += c->lanes[i].user != NULL && c->lanes[i].from >= COPY_LONG_FIRST;
    }
    /* Until the two stores are known to be apart, there is one run at a time. */
    uint64_t runs_max = c->apart ? c->throttle.limits.runs : c->errand.phase == DSYNC_IDLE;
    enum copy_queue any = first_waiting(c, 0), slow = first_waiting(c, COPY_LONG_FIRST);
    if (runs >= runs_max || throttle_pauses(&c->throttle, now_ms(c))) {
        return COPY_QUEUES;
    }
    if (long_runs == 0 && slow < COPY_QUEUES &&
        (runs_max > 1 || any == slow || c->runs_total % 2)) {
        return slow;
    }
    return any < COPY_LONG_FIRST || long_runs + 1 < runs_max ? any : COPY_QUEUES;
}

/* ---- the end of a run ---- */

static void keep_state(struct copier *c, struct copy_user *u, struct buffer *state)
{
    forget_state(c, u);
    if (c->states_bytes + state->size <= COPIER_STATES_BYTES_MAX) {
        u->dsync = *state;
        memset(state, 0, sizeof(*state));
        c->states_bytes += u->dsync.size;
    }
}

/* MAIL_END_DONE: a run says that all is well, and the record does not. */
static void say_not_copied(struct copier *c, const struct copy_user *u, enum mail_end end)
{
    problem_raise(c->problems, PROBLEM_COPY, u->name, clock_wall_ms(&clock_system),
                  &(struct problem_facts){.cause = (enum problem_cause)(CAUSE_COPY + end),
                                          .names = {c->config->copy_store},
                                          .numbers = {u->failures}});
}

static void user_copied(struct copier *c, struct copy_user *u, uint64_t took_ms, enum mail_end end)
{
    uint64_t rest_ms = took_ms > COPIER_SHORT_MS ? (took_ms - COPIER_SHORT_MS) * COPIER_REST : 0;
    bool held = end == MAIL_END_HELD;
    u->not_before_ms = now_ms(c) + (rest_ms < COPIER_REST_MAX_MS ? rest_ms : COPIER_REST_MAX_MS);
    u->failures = 0;
    u->since_ms = 0;
    u->copied_ms = now_ms(c);
    if (u->held != held) {
        u->held = held;
        copier_touch(c, u); /* the check puts it on the right list */
    }
    if (end == MAIL_END_DIVERGED) {
        forget_state(c, u); /* it would hide the deletions that were left out */
        say_not_copied(c, u, end);
    } else if (!u->missing) {
        problem_clear(c->problems, PROBLEM_COPY, u->name);
    }
    unsigned repeats = u->repeats;
    if (u->again || (u->digest != 0 && !has_seen(u, u->digest))) {
        u->again = false;
        copier_mark(c, u, COPY_CHANGED);
    } else if (end == MAIL_END_AGAIN && repeats < COPIER_REPEATS_MAX) {
        copier_mark(c, u, COPY_CHANGED);
        u->repeats = repeats + 1;
    }
}

static void user_failed(struct copier *c, struct copy_user *u, enum mail_end end, const char *why)
{
    u->failures++;
    forget_state(c, u);
    log_warn("event=copy.failed user=%s failures=%u end=%s why=\"%s\"", u->name, u->failures,
             words_mail_end(end), why);
    if (u->failures >= COPIER_PROBLEM_FAILURES) {
        say_not_copied(c, u, end);
    }
    u->awaits_report = end == MAIL_END_HOME_LOST;
    if (u->awaits_report) {
        c->suspect(c, u);
    }
    u->again = false;
    wait_until(
        c, u,
        now_ms(c) + backoff_ms(COPIER_PATIENCE_MIN_MS, u->failures - 1, COPIER_PATIENCE_MAX_MS));
}

/* ---- repairing ---- */

static void on_confirmed(struct call *call)
{
    struct copier_lane *l = call->arg;
    if (list_linked(&l->confirmed->all)) {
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

/* A run of a repair has succeeded. */
static void user_repaired(struct copier_lane *l, struct copy_user *u)
{
    struct copier *c = l->copier;
    const struct run *r = &l->sender.run;
    bool same_order =
        u->repair.kind == r->repair.kind && u->repair.ordered_ms == r->repair.ordered_ms;
    forget_state(c, u);
    if (same_order && r->repair.step == REPAIR_TIDY && r->way == MAIL_TO_COPY) {
        u->missing = false;
        user_copied(c, u, 0, r->end == MAIL_END_DIVERGED ? MAIL_END_DONE : r->end);
        confirm_repair(l, u);
        return;
    }
    if (same_order) {
        u->repair.step = r->reached.step;
        u->repair.after = r->reached.after;
    }
    u->failures = 0;
    if (r->way == MAIL_TO_COPY) {
        u->verify_ms = now_ms(c);
        c->verify(c, u);
        return;
    }
    log_info(
        "event=copy.at_home user=%s mailbox=\"%s\" messages=%llu", u->name, r->mailbox.name,
        (unsigned long long)(r->way == MAIL_STRANDED ? l->sender.stranded.n : r->mailbox.messages));
    c->suspect(c, u);
    wait_until(c, u, now_ms(c) + (r->way == MAIL_LOST ? 0 : COPIER_REPORT_MS));
}

/* ---- lanes ---- */

/* The run with the probe is a normal one. In a seed, dsync may give new UIDs to messages that the
 * home has deleted, and then they look like new mail. So this run ends when the gate has agreed. */
static bool only_probes(const struct run *r)
{
    return !uuid_zero(&r->probe) && r->repair.kind == REPAIR_SEED;
}

/* Deletions may have begun to wait since the gate was asked. It would let them pass. */
static bool on_agreed(struct sender *sender)
{
    struct copier_lane *l = container_of(sender, struct copier_lane, sender);
    if (!uuid_zero(&sender->run.probe)) {
        l->user->again |=
            l->user->repair.kind != REPAIR_NONE; /* a run with a probe repairs nothing */
        l->user->storage = STORAGE_APART;
        l->copier->apart = true;
    }
    l->copier->name_here(l->copier, sender->run.mailbox.name);
    return !only_probes(&sender->run) &&
           (sender->run.keeps || now_ms(l->copier) >= l->user->keeps_until_ms);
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
    if (r->end >= MAIL_END_FAILED && !uuid_zero(&r->probe) && c->errand.phase == DSYNC_IDLE) {
        (void)dsync_start(&c->errand, DSYNC_PROBE, u->name, NULL, NULL); /* removes it */
    }
    u->storage = r->end == MAIL_END_SAME_STORAGE ? STORAGE_SAME : u->storage;
    l->user = NULL;
    u->state = COPY_IDLE;
    c->runs_total++;
    if (r->end == MAIL_END_NOT_HOME || c->config->copy_store[0] == '\0') {
        copier_forget(c, u); /* its home copies it */
    } else if (only_probes(r) && u->storage == STORAGE_APART && c->apart) {
        wait_until(c, u, now_ms(c));
    } else if (r->end >= MAIL_END_FAILED) {
        user_failed(c, u, r->end, r->why);
    } else if (r->reached.kind != REPAIR_NONE) {
        user_repaired(l, u);
    } else if (u->held && r->end < MAIL_END_HELD && u->dsync.size > 0) {
        forget_state(c, u); /* it hides the deletions that earlier runs have left out */
        user_copied(c, u, now_ms(c) - r->started_ms, MAIL_END_AGAIN);
    } else {
        u->slow = u->dsync.size > 0 && now_ms(c) - r->started_ms > COPIER_SLOW_MS;
        keep_state(c, u, &sender->relay.dsync.state);
        user_copied(c, u, now_ms(c) - r->started_ms, r->end);
    }
}

/* No gate can be reached: that is said once, and not for each user. */
static void say_unreachable(struct copier *c, const char *why)
{
    c->dial_after_ms = now_ms(c) + COPIER_DIAL_MS;
    if (strcmp(c->unreachable, why) != 0) {
        snprintf(c->unreachable, sizeof(c->unreachable), "%s", why);
        log_warn("event=copy.unreachable to=%s address=%s why=\"%s\"", c->config->copy_store,
                 c->config->copy_address, why);
    }
    problem_raise(
        c->problems, PROBLEM_COPY_FEED, "", clock_wall_ms(&clock_system),
        &(struct problem_facts){.names = {c->config->copy_store, c->config->copy_address}});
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
    const struct sockaddr *address =
        addresses_next(&c->lookup.addresses, c->tried, HANDSHAKE_MS_MAX, &wait_ms);
    if (address != NULL) {
        sender_dial(&l->sender, address, *c->tls);
    }
}

/* The next address has its turn at once. After the last one there is a pause. */
static void on_dialled(struct sender *sender, const char *why)
{
    struct copier *c = container_of(sender, struct copier_lane, sender)->copier;
    uint64_t wait_ms;
    if (why == NULL) {
        lookup_answered(&c->lookup, &sender->relay.connection.tcp);
        c->tried = 0;
        c->unreachable[0] = '\0';
        problem_clear(c->problems, PROBLEM_COPY_FEED, "");
    } else if (!c->stopping && c->config->copy_store[0] != '\0' &&
               addresses_next(&c->lookup.addresses, ++c->tried, 0, &wait_ms) == NULL) {
        c->tried = 0;
        say_unreachable(c, why);
    }
}

/* ---- is the mail there? ---- */

/* One mailbox at a time. The next check finds the others. */
static void level_modseq(struct copier *c, const Mq__Mailbox *m, const Mq__StoreCursor *here)
{
    const Mq__StoreCursor *there = user_record_store(m, c->config->copy_store);
    char name[DSYNC_MAILBOX_MAX + 1];
    if (!c->settled || here == NULL || there == NULL || c->errand.phase != DSYNC_IDLE ||
        there->modseq <= here->modseq + COPIER_MODSEQ_GAP) {
        return;
    }
    snprintf(name, sizeof(name), "%s", m->name);
    c->name_here(c, name);
    if (dsync_start_raise(&c->errand, c->checked->name, name, here->uidnext, there->modseq) == OK) {
        forget_state(c, c->checked); /* it has the old number */
    }
}

static bool on_page(struct user_record *r, const Mq__QueryResult *result)
{
    struct copier *c = r->arg;
    struct copy_user *u = c->checked;
    if (u != NULL && result->home != NULL && strcmp(result->home->store, c->config->store) != 0) {
        copier_forget(c, u);
    }
    if (c->checked == NULL) {
        return false;
    }
    if (repair_follow(&u->repair, result->home)) {
        forget_state(c, u);
        wake(c, u);
    }
    c->held_messages += user_record_is_new(result);
    c->settled = u->state == COPY_IDLE && u->copied_ms != 0 &&
                 (u->held || now_ms(c) >= u->copied_ms + COPIER_SETTLE_MS);
    for (size_t i = 0; i < result->n_mailboxes; i++) {
        const Mq__StoreCursor *here = user_record_store(result->mailboxes[i], c->config->store);
        level_modseq(c, result->mailboxes[i], here);
        c->only_here += here != NULL ? here->sole_messages : 0;
        const Mq__StoreCursor *there =
            user_record_store(result->mailboxes[i], c->config->copy_store);
        c->only_there += there != NULL ? there->sole_messages + there->diverged : 0;
        c->held_messages += result->mailboxes[i]->held_messages;
    }
    return c->settled;
}

static void on_record(struct user_record *r, enum status status)
{
    struct copier *c = r->arg;
    struct copy_user *u = c->checked;
    if (u == NULL || status != OK || !c->settled || u->state != COPY_IDLE) {
        return;
    }
    bool released = u->held && c->held_messages == 0 && now_ms(c) >= u->keeps_until_ms;
    bool unconfirmed =
        u->repair.kind != REPAIR_NONE && now_ms(c) >= u->copied_ms + COPIER_SETTLE_MS;
    if (unconfirmed || (released && u->repair.kind != REPAIR_RESTORE)) {
        forget_state(c, u);
        copier_mark(c, u, COPY_CHANGED);
        return;
    }
    if (c->only_here == 0) {
        u->missing = false;
        if (c->only_there > 0 && !u->held) {
            say_not_copied(c, u, MAIL_END_DIVERGED);
        } else {
            problem_clear(c->problems, PROBLEM_COPY, u->name);
        }
        return;
    }
    if (now_ms(c) < u->copied_ms + COPIER_SETTLE_MS) {
        return;
    }
    if (u->missing) {
        say_not_copied(c, u, MAIL_END_DONE);
    }
    u->missing = true;
    forget_state(c, u);
    copier_mark(c, u, COPY_UNKNOWN);
}

/* One user after the other, however many there are. */
static struct copy_user *next_to_check(struct copier *c)
{
    struct list *from = &c->all, *n;
    if (!list_empty(&c->touched)) {
        from = &c->touched;
    } else if (now_ms(c) >= c->held_after_ms && !list_empty(&c->held)) {
        from = &c->held;
        c->held_after_ms = now_ms(c) + COPIER_HELD_MS;
    } else if (now_ms(c) < c->check_after_ms) {
        return NULL;
    }
    c->check_after_ms = now_ms(c) + COPIER_CHECK_MS;
    n = list_pop(from);
    return n == NULL ? NULL : container_of(n, struct copy_user, all);
}

static void check_next(struct copier *c)
{
    struct copy_user *u = c->check.call.waits ? NULL : next_to_check(c);
    if (u != NULL) {
        list_push_back(u->held ? &c->held : &c->all, &u->all);
        c->checked = u;
        c->only_here = c->only_there = c->held_messages = 0;
        c->check.user = u->name;
        user_record_ask(&c->check);
    }
}

/* ---- turns ---- */

static void begin_run(struct copier_lane *l, struct copy_user *u)
{
    struct run run = {
        .user = u->name, .state = &u->dsync, .keeps = now_ms(l->copier) < u->keeps_until_ms};
    if (u->verify_ms == 0 || u->repair.step != REPAIR_TIDY) {
        run.repair = u->repair;
    }
    /* Until a restore is done, the copy may be the only one that has what the home has lost. */
    run.keeps = run.keeps || u->repair.kind == REPAIR_RESTORE;
    if (!l->copier->apart || u->storage == STORAGE_SAME ||
        (u->repair.kind != REPAIR_NONE && u->storage != STORAGE_APART)) {
        struct random r;
        random_init_system(&r);
        random_fill(&r, &run.probe, sizeof(run.probe));
    }
    l->user = u;
    u->state = COPY_RUNS;
    u->again = u->awaits_report = false;
    u->digest = 0;
    sender_start(&l->sender, &run);
}

static bool is_on(const struct copier *c)
{
    return c->lanes_n > 0 && !c->stopping && c->config->copy_store[0] != '\0' &&
           c->config->names.separator != '\0';
}

/* The lanes take turns, so that the copy's Dovecot has the time to prepare each one. */
void copier_turn(struct copier *c)
{
    enum copy_queue from;
    for (unsigned i = 0; is_on(c) && i < c->lanes_n && (from = next_queue(c)) < COPY_QUEUES; i++) {
        struct copier_lane *l = &c->lanes[c->next_lane++ % c->lanes_n];
        if (l->sender.state == SENDER_READY) {
            l->from = from;
            begin_run(l, container_of(list_pop(&c->waiting[from]), struct copy_user, queue));
        } else if (l->sender.state == SENDER_CLOSED && now_ms(c) >= c->dial_after_ms) {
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
    wake_rested(c);
    check_next(c);
    for (unsigned i = 0; i < c->lanes_n; i++) {
        struct sender *r = &c->lanes[i].sender;
        sender_tick(r);
        if (r->relay.throttled && !throttle_pauses(&c->throttle, now_ms(c))) {
            relay_throttle(&r->relay, false);
        }
    }
}

void copier_redial(struct copier *c)
{
    lookup_forget(&c->lookup);
    must(lookup_init(&c->lookup, c->config->copy_address, on_found) == OK);
    c->apart = false;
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
    must(lookup_init(&c->lookup, c->config->copy_address, on_found) == OK);
    for (int i = 0; i < COPY_QUEUES; i++) {
        list_init(&c->waiting[i]);
    }
    list_init(&c->resting);
    list_init(&c->all);
    list_init(&c->held);
    list_init(&c->touched);
    c->check.uplink = c->uplink;
    c->check.page = on_page;
    c->check.done = on_record;
    c->check.arg = c;
    c->lanes = calloc(c->config->copy_limits.runs, sizeof(*c->lanes));
    if (c->lanes == NULL) {
        return STATUS_NO_MEMORY;
    }
    c->errand.ended = dsync_ignore;
    dsync_init(&c->errand, &c->loop->uv, c->config);
    for (; c->lanes_n < c->config->copy_limits.runs; c->lanes_n++) {
        c->lanes[c->lanes_n].copier = c;
        sender_init(&c->lanes[c->lanes_n].sender, c->loop, c->config, c->uplink, &ops);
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
    for (unsigned i = 0; i < c->lanes_n; i++) {
        sender_deinit(&c->lanes[i].sender);
    }
    free(c->lanes);
}
