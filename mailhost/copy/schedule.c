#include "mailhost/copy/schedule.h"

#include <string.h>

#include "base/backoff.h"
#include "mailhost/base/dsync_state.h"

#define PRUNE_MS      300u /* from a loss to its check; a client often deletes more meanwhile */
#define VAIN_RUNS_MAX 20u  /* in a row; the gate repeats itself while the record lags */

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t patience_ms(unsigned tries)
{
    return backoff_ms(SCHEDULE_PATIENCE_MIN_MS, tries, SCHEDULE_PATIENCE_MAX_MS);
}

void schedule_init(struct schedule *s)
{
    *s = (struct schedule){0};
    for (int i = 0; i < COPY_QUEUES; i++) {
        list_init(&s->waiting[i]);
    }
    list_init(&s->resting);
    list_init(&s->in_turn);
    list_init(&s->timed);
}

/* ---- who waits for a run ---- */

static enum copy_queue queue_of(const struct copy_user *u)
{
    if (u->dsync.size > 0 && !u->slow && u->repair.kind == REPAIR_NONE) {
        return u->why != COPY_CHANGED ? COPY_SHORT_FLAGS
               : u->important         ? COPY_SHORT_FIRST
                                      : COPY_SHORT;
    }
    return u->important ? COPY_LONG_FIRST : u->why != COPY_UNKNOWN ? COPY_LONG : COPY_UNSURE;
}

static void wait_until(struct schedule *s, struct copy_user *u, uint64_t at_ms, uint64_t now_ms)
{
    list_remove(&u->queue);
    u->state = COPY_WAITS;
    u->due_ms = at_ms;
    list_push_back(at_ms > now_ms ? &s->resting : &s->waiting[queue_of(u)], &u->queue);
}

/* The user gets a run at this time at the latest, or when its rest ends. */
static void want_run(struct schedule *s, struct copy_user *u, enum copy_reason why, uint64_t at_ms,
                     uint64_t now_ms)
{
    bool waits = u->state == COPY_WAITS, known = waits || u->again, urgent = !known || why < u->why;
    u->why = urgent ? why : u->why;
    if (!list_linked(&u->checks)) {
        list_push_back(&s->in_turn, &u->checks);
    }
    if (u->state == COPY_RUNS) {
        u->again = true;
        return;
    }
    at_ms = at_ms > u->rest_until_ms ? at_ms : u->rest_until_ms;
    if (!waits || urgent || (at_ms < u->due_ms && u->due_ms > now_ms)) {
        wait_until(s, u, waits ? least(at_ms, u->due_ms) : at_ms, now_ms);
    }
}

static void mark(struct schedule *s, struct copy_user *u, enum copy_reason why, uint64_t now_ms)
{
    u->repeats = 0;
    u->behind_ms = u->behind_ms != 0 ? u->behind_ms : now_ms;
    if (why == COPY_CHANGED && u->failures > 0) {
        u->rest_until_ms = least(u->rest_until_ms, u->ended_ms + SCHEDULE_PATIENCE_MAIL_MS);
    }
    want_run(s, u, why, now_ms + (why == COPY_FLAGS ? SCHEDULE_FLAGS_MS : 0), now_ms);
}

void schedule_mark(struct schedule *s, struct copy_user *u, enum copy_reason why, uint64_t now_ms)
{
    u->mail_waits |= why == COPY_CHANGED;
    mark(s, u, why, now_ms);
}

void schedule_wake(struct schedule *s, struct copy_user *u, uint64_t now_ms)
{
    u->rest_until_ms = 0;
    mark(s, u, COPY_CHANGED, now_ms);
}

static bool has_seen(const struct copy_user *u, uint64_t digest)
{
    return dsync_state_digest((struct bytes){u->dsync.data, u->dsync.size}) == digest;
}

void schedule_reported(struct schedule *s, struct copy_user *u, enum copy_reason why,
                       uint64_t digest, uint64_t now_ms)
{
    if (u->state == COPY_RUNS && digest != 0) {
        u->digest = digest;
    } else if (digest == 0 || !has_seen(u, digest)) {
        schedule_mark(s, u, why, now_ms);
    }
}

void schedule_resumed(struct schedule *s, struct copy_user *u, uint64_t now_ms)
{
    u->copied_ms = u->copied_ms != 0 ? u->copied_ms : now_ms;
    schedule_check_at(s, u, now_ms + SCHEDULE_REPORT_MS); /* for deletions from before our start */
}

bool schedule_is_copied(const struct copy_user *u)
{
    return u->state == COPY_IDLE && u->copied_ms != 0 && u->repair.kind == REPAIR_NONE &&
           u->repeats < SCHEDULE_REPEATS_MAX && u->comparisons == 0;
}

void schedule_forget_state(struct copy_user *u)
{
    buffer_deinit(&u->dsync);
}

void schedule_forget(struct copy_user *u)
{
    list_remove(&u->queue);
    list_remove(&u->checks);
    schedule_forget_state(u);
    *u = (struct copy_user){.name = u->name,
                            .partner = u->partner,
                            .important = u->important,
                            .unreadable = u->unreadable,
                            .state = u->state == COPY_RUNS ? COPY_RUNS : COPY_IDLE};
}

/* ---- the next run ---- */

void schedule_tick(struct schedule *s, uint64_t now_ms)
{
    list_each_safe(n, &s->resting)
    {
        struct copy_user *u = container_of(n, struct copy_user, queue);
        if (u->due_ms <= now_ms) {
            wait_until(s, u, u->due_ms, now_ms);
        }
    }
}

static enum copy_queue first_waiting(const struct schedule *s, enum copy_queue from)
{
    while (from < COPY_QUEUES && list_empty(&s->waiting[from])) {
        from++;
    }
    return from;
}

/* COPY_QUEUES: no run may begin now. Until the stores are known to be apart, one runs at a time. */
static enum copy_queue next_queue(const struct schedule *s, unsigned runs_max)
{
    enum copy_queue any = first_waiting(s, 0), slow = first_waiting(s, COPY_LONG_FIRST);
    runs_max = s->apart || runs_max == 0 ? runs_max : 1;
    if (s->runs >= runs_max) {
        return COPY_QUEUES;
    }
    if (s->long_runs == 0 && slow < COPY_QUEUES &&
        (runs_max > 1 || any == slow || s->runs_total % 2)) {
        return slow;
    }
    bool has_lane = s->long_runs + 1 < runs_max &&
                    (s->long_runs < SCHEDULE_LONG_MIN || s->long_runs < runs_max / 4);
    return any < COPY_LONG_FIRST || has_lane ? any : COPY_QUEUES;
}

static bool undeletes_here(const struct copy_user *u)
{
    return u->repair.undelete.since_ms != 0 && u->undeleted_ms != u->repair.ordered_ms;
}

bool schedule_has_run(const struct schedule *s, unsigned runs_max)
{
    return next_queue(s, runs_max) < COPY_QUEUES;
}

struct copy_user *schedule_next_run(struct schedule *s, unsigned runs_max, uint64_t now_ms,
                                    struct run *out_run)
{
    enum copy_queue from = next_queue(s, runs_max);
    struct copy_user *u = container_of(list_pop(&s->waiting[from]), struct copy_user, queue);
    bool repairs = u->repair.kind != REPAIR_NONE;
    *out_run =
        (struct run){.user = u->name,
                     .state = &u->dsync,
                     .unreadable = u->partner != NULL ? &u->partner->unreadable : &u->unreadable,
                     .must_gain = u->vain_runs >= VAIN_RUNS_MAX,
                     .lacks_folders = !u->has_folders,
                     .is_long = from >= COPY_LONG_FIRST,
                     .probes = !s->apart || u->storage == STORAGE_SAME ||
                               (repairs && u->storage != STORAGE_APART),
                     .started_ms = now_ms};
    if (!undeletes_here(u) && now_ms >= u->repair_ms &&
        (u->verify_ms == 0 || u->repair.step != REPAIR_TIDY)) {
        out_run->repair = u->repair;
    }
    if (u->deletions == DELETIONS_DUE && now_ms >= u->prune_ms && !repairs) {
        out_run->prune = u->bounds;
    }
    u->state = COPY_RUNS;
    u->agreed_ms = 0;
    u->again = false;
    u->mail_waits &= out_run->repair.kind != REPAIR_NONE;
    u->digest = 0;
    s->runs++;
    s->long_runs += out_run->is_long;
    return u;
}

void schedule_apart(struct schedule *s, struct copy_user *u)
{
    if (u->repair.kind != REPAIR_NONE) { /* a run with a probe repairs nothing */
        u->again = true;
        u->why = COPY_CHANGED;
    }
    u->storage = STORAGE_APART;
    s->apart = true;
}

/* Two probes of one user would replace each other. A long run would probably have to yield
 * later. */
bool schedule_must_yield(const struct copy_user *u, const struct run *r, uint64_t now_ms)
{
    const struct copy_user *first = u->partner;
    if (first == NULL || first->state != COPY_RUNS || u->repair.kind != REPAIR_NONE) {
        return false;
    }
    return r->probes || (first->agreed_ms != 0 && ((r->is_long && !r->began) ||
                                                   now_ms >= first->agreed_ms + SCHEDULE_YIELD_MS));
}

/* ---- the end of a run ---- */

static bool is_stuck(const struct copy_user *u)
{
    return u->repair_failures >= SCHEDULE_PROBLEM_FAILURES;
}

static struct schedule_step failed(struct schedule *s, struct copy_user *u, const struct run *r,
                                   uint64_t now_ms)
{
    u->mail_waits |= is_stuck(u) && r->repair.kind == REPAIR_NONE; /* this run was for that mail */
    bool has_mail = u->mail_waits || (u->again && u->why == COPY_CHANGED);
    if (r->began || r->probes) { /* a run without a state removes a probe that is left over */
        schedule_forget_state(u);
    }
    u->failed_ms = u->failures == 0 ? now_ms : u->failed_ms;
    u->rest_until_ms = now_ms + least(patience_ms(u->failures++),
                                      has_mail ? SCHEDULE_PATIENCE_MAIL_MS : UINT32_MAX);
    u->again = false;
    wait_until(s, u, u->rest_until_ms, now_ms);
    bool reads =
        r->repair.kind != REPAIR_NONE || (r->began && u->failures == SCHEDULE_READ_FAILURES);
    /* The run may only have come before the visit that reports a deleted or a new user. */
    bool early =
        (r->end == MAIL_END_NO_USER || r->end == MAIL_END_NO_HOME) && u->looked_ms < u->failed_ms;
    /* The first report of the other store may make that one the home. */
    bool unsettled = r->end == MAIL_END_NO_HOME && now_ms < u->failed_ms + SCHEDULE_SETTLE_MS;
    bool lasts = u->failures >= SCHEDULE_PROBLEM_FAILURES && !early && !unsettled &&
                 (!is_stuck(u) || r->end == MAIL_END_DISK_FULL);
    struct schedule_step step = {.read = reads && r->end == MAIL_END_FAILED,
                                 .look = early,
                                 .problem = lasts ? PROBLEM_BEGINS : PROBLEM_STAYS,
                                 .cause = r->end};
    if (r->repair.kind != REPAIR_NONE && (r->end == MAIL_END_FAILED || r->end == MAIL_END_UNSURE) &&
        ++u->repair_failures >= SCHEDULE_PROBLEM_FAILURES) {
        u->repair_ms = now_ms + patience_ms(u->repair_failures - 1);
        step.problem = PROBLEM_BEGINS;
        step.cause = MAIL_END_NOT_REPAIRED;
    }
    return step;
}

/* The copy was asked to follow deletions. Only the record knows whether it has. */
static struct schedule_step pruned(struct schedule *s, struct copy_user *u, const struct run *r,
                                   uint64_t now_ms)
{
    u->prune_ms = now_ms + patience_ms(u->prunes++);
    u->deletions = r->end == MAIL_END_WAITS ? DELETIONS_DUE : DELETIONS_NONE;
    u->not_kept = r->end == MAIL_END_NOT_KEPT && u->prunes >= SCHEDULE_PROBLEM_FAILURES;
    schedule_check_at(s, u, u->prune_ms);
    return (struct schedule_step){.problem = u->not_kept ? PROBLEM_BEGINS : PROBLEM_STAYS,
                                  .cause = r->end};
}

static struct schedule_step copied(struct schedule *s, struct copy_user *u, const struct run *r,
                                   uint64_t took_ms, uint64_t now_ms)
{
    uint64_t rest_ms =
        took_ms > SCHEDULE_SHORT_MS ? (took_ms - SCHEDULE_SHORT_MS) * SCHEDULE_REST : 0;
    struct schedule_step step = {.problem = u->failures >= SCHEDULE_PROBLEM_FAILURES && !is_stuck(u)
                                                ? PROBLEM_ENDS
                                                : PROBLEM_STAYS};
    bool again = u->again, unseen = u->digest != 0 && !has_seen(u, u->digest);
    bool first =
        u->copied_ms == 0; /* the copy may have deletions to follow from before our start */
    unsigned repeats = u->repeats;
    u->rest_until_ms = now_ms + least(rest_ms, SCHEDULE_REST_MAX_MS);
    u->failures = 0;
    u->copied_ms = now_ms;
    u->behind_ms = again || unseen ? r->started_ms : 0;
    u->again = false;
    schedule_check_at(s, u, now_ms + (first ? SCHEDULE_REPORT_MS : SCHEDULE_SETTLE_MS));
    if (again || unseen) {
        schedule_mark(s, u, unseen ? COPY_CHANGED : u->why, now_ms);
    } else if (r->end == MAIL_END_AGAIN && repeats < SCHEDULE_REPEATS_MAX) {
        schedule_mark(s, u, COPY_CHANGED, now_ms);
        u->repeats = repeats + 1;
    } else if (is_stuck(u) && u->repair_ms > now_ms) {
        want_run(s, u, COPY_CHANGED, u->repair_ms, now_ms);
    }
    if (r->prune.deleted_ms != 0 && u->deletions == DELETIONS_DUE) {
        struct schedule_step more = pruned(s, u, r, now_ms);
        step = more.problem != PROBLEM_STAYS ? more : step;
    }
    return step;
}

static struct schedule_step repaired(struct schedule *s, struct copy_user *u, const struct run *r,
                                     uint64_t now_ms)
{
    bool same_order =
        u->repair.kind == r->repair.kind && u->repair.ordered_ms == r->repair.ordered_ms;
    bool was_stuck = is_stuck(u);
    schedule_forget_state(u);
    u->repair_failures = 0;
    bool last = same_order && r->repair.step == REPAIR_TIDY && r->way == MAIL_TO_COPY;
    bool again = last && r->end == MAIL_END_AGAIN && !r->must_gain;
    u->vain_runs = r->in_vain || again ? u->vain_runs + 1 : 0;
    if (last && !again) {
        u->comparisons = u->prunes = 0;
        (void)copied(s, u, r, 0, now_ms);
        return (struct schedule_step){.confirm = true, .problem = PROBLEM_ENDS};
    }
    if (same_order) {
        u->repair.step = r->reached.step;
        u->repair.after = r->reached.after;
        u->repair.after_uid = r->reached.after_uid;
        u->repair.gained_ms = r->reached.gained_ms;
    }
    if (same_order && r->way == MAIL_REFILL && r->end == MAIL_END_AGAIN) {
        u->repair.step = REPAIR_MESSAGES; /* the swap waits for the run at the end of this step */
    }
    u->failures = 0;
    u->again = false;
    if (r->way == MAIL_TO_COPY) {
        u->verify_ms = now_ms;
    } else {
        u->rest_until_ms = now_ms + (r->way == MAIL_STRANDED ? SCHEDULE_REPORT_MS : 0);
        wait_until(s, u, u->rest_until_ms, now_ms);
    }
    return (struct schedule_step){.look = true,
                                  .problem = was_stuck ? PROBLEM_ENDS : PROBLEM_STAYS};
}

struct schedule_step schedule_ended(struct schedule *s, struct copy_user *u, const struct run *r,
                                    struct buffer *state, uint64_t now_ms)
{
    s->runs--;
    s->long_runs -= r->is_long;
    s->runs_total++;
    u->state = COPY_IDLE;
    u->ended_ms = now_ms;
    if (r->end == MAIL_END_NOT_HOME || !list_linked(&u->checks)) {
        schedule_forget(u); /* its home copies it */
        return (struct schedule_step){.problem = PROBLEM_ENDS};
    }
    u->storage = r->end == MAIL_END_SAME_STORAGE ? STORAGE_SAME : u->storage;
    if (r->yielded && r->end >= MAIL_END_FAILED) {
        if (r->began || r->probes) {
            schedule_forget_state(u);
        }
        u->again = false;
        wait_until(s, u, now_ms + SCHEDULE_YIELD_MS, now_ms);
        return (struct schedule_step){0};
    }
    if (r->end >= MAIL_END_FAILED) {
        return failed(s, u, r, now_ms);
    }
    if (r->reached.kind != REPAIR_NONE) {
        return repaired(s, u, r, now_ms);
    }
    uint64_t took_ms = now_ms - r->started_ms;
    u->slow = u->dsync.size > 0 && r->prune.deleted_ms == 0 && took_ms > SCHEDULE_SLOW_MS;
    schedule_forget_state(u);
    u->dsync = *state;
    *state = (struct buffer){0};
    return copied(s, u, r, r->prune.deleted_ms != 0 ? 0 : took_ms, now_ms);
}

struct schedule_step schedule_undeleted(struct schedule *s, struct copy_user *u,
                                        uint64_t ordered_ms, bool done, uint64_t now_ms)
{
    if (!done) {
        u->undelete_ms = now_ms + SCHEDULE_SETTLE_MS;
        return (struct schedule_step){.problem = PROBLEM_BEGINS, .cause = MAIL_END_FAILED};
    }
    u->undeleted_ms = ordered_ms;
    schedule_wake(s, u, now_ms);
    return (struct schedule_step){.look = true};
}

/* ---- visits ---- */

struct schedule_step schedule_looked(struct schedule *s, struct copy_user *u, uint64_t clean_ms,
                                     bool lost, uint64_t now_ms)
{
    u->looked_ms = clean_ms;
    if (u->verify_ms != 0 && clean_ms >= u->verify_ms) {
        u->verify_ms = 0;
        schedule_wake(s, u, now_ms);
    }
    if (lost) {
        u->prunes = u->not_kept ? u->prunes : 0;
        u->prune_ms = u->deletions == DELETIONS_LOOKS ? now_ms : least(u->prune_ms, now_ms);
        schedule_check_at(s, u, now_ms + PRUNE_MS);
    } else if (u->deletions == DELETIONS_LOOKS && clean_ms >= u->prune_ms) {
        u->deletions = DELETIONS_LOOKED;
        u->prune_ms = now_ms;
        schedule_check_at(s, u, now_ms);
    }
    return (struct schedule_step){.look = u->verify_ms != 0 || u->deletions == DELETIONS_LOOKS};
}

/* ---- checks ---- */

void schedule_check_at(struct schedule *s, struct copy_user *u, uint64_t at_ms)
{
    if (u->check_ms != 0 && u->check_ms <= at_ms) {
        return;
    }
    list_remove(&u->checks);
    u->check_ms = at_ms;
    /* Most times lie SCHEDULE_SETTLE_MS ahead, and so at the end. The others lie near the front. */
    struct list *before = s->timed.next;
    if (!list_empty(&s->timed) &&
        container_of(s->timed.prev, struct copy_user, checks)->check_ms <= at_ms) {
        before = &s->timed;
    }
    while (before != &s->timed &&
           container_of(before, struct copy_user, checks)->check_ms <= at_ms) {
        before = before->next;
    }
    list_push_back(before, &u->checks);
}

struct copy_user *schedule_next_check(struct schedule *s, uint64_t now_ms)
{
    bool due = !list_empty(&s->timed) &&
               container_of(s->timed.next, struct copy_user, checks)->check_ms <= now_ms;
    struct list *n = due                       ? list_pop(&s->timed)
                     : now_ms >= s->in_turn_ms ? list_pop(&s->in_turn)
                                               : NULL;
    if (n == NULL) {
        return NULL;
    }
    struct copy_user *u = container_of(n, struct copy_user, checks);
    s->in_turn_ms = due ? s->in_turn_ms : now_ms + SCHEDULE_CHECK_MS;
    u->check_ms = 0;
    list_push_back(&s->in_turn, n);
    return u;
}

static bool is_old(uint64_t since_ms, const Mq__QueryResult *page)
{
    return since_ms != 0 && since_ms + SCHEDULE_SETTLE_MS <= page->applied_ms;
}

static void take_mailbox(struct copy_facts *f, const Mq__Mailbox *m, const Mq__QueryResult *page)
{
    const Mq__StoreCursor *home = user_record_store(m, f->home),
                          *copy = user_record_store(m, f->copy);
    f->held |= m->held_messages > 0 && (home != NULL || copy != NULL);
    /* If a message is damaged in one store, the record counts it as only in the other. readback.h
     * reports these messages, so they do not count here. */
    uint64_t home_damaged = home != NULL ? home->damaged : 0;
    if (home != NULL &&
        user_record_beyond(m, home, copy) > home_damaged + (copy != NULL ? copy->damaged : 0)) {
        f->lacks |= is_old(copy != NULL ? copy->missing_ms : home->reported_ms, page);
    }
    if (copy == NULL) {
        return;
    }
    f->surplus |= copy->deleted > 0 || m->deleted_ms != 0;
    bool strays = user_record_beyond(m, copy, home) > home_damaged;
    f->strays |= strays || (home == NULL && strcmp(m->name, "INBOX") != 0);
    f->old_strays |= strays && is_old(home != NULL ? home->missing_ms : copy->reported_ms, page);
    f->diverged |= copy->diverged > 0;
}

void schedule_take_page(struct copy_facts *f, const Mq__QueryResult *page)
{
    f->record_ms = f->record_ms != 0 ? f->record_ms : page->applied_ms;
    f->elsewhere |= page->home != NULL && strcmp(page->home->store, f->home) != 0;
    const Mq__Home *order = repair_order(page->home, f->third, f->to);
    f->held |= order != page->home;
    (void)repair_follow(&f->ordered, order);
    for (size_t i = 0; i < page->n_mailboxes; i++) {
        take_mailbox(f, page->mailboxes[i], page);
    }
}

/* Returns whether the user needs a visit. */
static bool follow_deletions(struct schedule *s, struct copy_user *u, const struct copy_facts *f,
                             uint64_t now_ms)
{
    if (f->held || u->repair.kind != REPAIR_NONE || !(f->surplus || f->strays)) {
        u->deletions = DELETIONS_NONE;
        u->prunes = 0;
        u->prune_ms = 0;
        u->not_kept = false;
        return false;
    }
    if (f->began_ms < u->prune_ms) {
        schedule_check_at(s, u, u->prune_ms);
        return false;
    }
    switch (u->deletions) {
        case DELETIONS_NONE:
            u->deletions = DELETIONS_LOOKS;
            u->bounds.deleted_ms = f->record_ms;
            u->prune_ms = now_ms;
            return true;
        case DELETIONS_LOOKS:
            return false;
        case DELETIONS_LOOKED:
            u->deletions = DELETIONS_DUE;
            u->bounds.gained_ms = f->record_ms;
            /* A gate may forget the expunges that runs have named (prune.h). Only a run without
             * a state names them again. */
            if (f->strays && u->prunes > 0 && u->state != COPY_RUNS) {
                schedule_forget_state(u);
            }
            break;
        case DELETIONS_DUE:
            break;
    }
    want_run(s, u, COPY_FLAGS, now_ms, now_ms);
    return false;
}

/* Returns whether a run that compared everything has not helped. */
static bool fill_copy(struct schedule *s, struct copy_user *u, const struct copy_facts *f,
                      uint64_t now_ms)
{
    if (!f->lacks || u->copied_ms == 0) {
        u->comparisons = 0;
        u->compared_ms = 0;
        return false;
    }
    u->compared_ms = u->compared_ms != 0 ? u->compared_ms : u->copied_ms; /* a report may come */
    unsigned vain = u->comparisons > 0 ? u->comparisons - 1 : 0;
    if (u->state == COPY_IDLE && u->copied_ms >= u->compared_ms &&
        now_ms >= u->compared_ms + backoff_ms(SCHEDULE_SETTLE_MS, vain, SCHEDULE_PATIENCE_MAX_MS)) {
        u->comparisons++;
        u->compared_ms = now_ms;
        schedule_forget_state(u);
        schedule_mark(s, u, COPY_UNKNOWN, now_ms);
    }
    return u->comparisons > 1;
}

struct schedule_step schedule_checked(struct schedule *s, struct copy_user *u,
                                      const struct copy_facts *f, uint64_t now_ms)
{
    if (f == NULL) {
        schedule_check_at(s, u, now_ms + SCHEDULE_HELD_MS);
        return (struct schedule_step){0};
    }
    if (f->elsewhere) { /* the record may be a backup; homes.h decides who is copied */
        u->deletions = DELETIONS_NONE;
        return (struct schedule_step){0};
    }
    bool unconfirmed = u->repair.kind != REPAIR_NONE && u->state == COPY_IDLE &&
                       u->verify_ms == 0 && now_ms >= u->ended_ms + SCHEDULE_SETTLE_MS;
    bool ordered = repair_adopt(&u->repair, &f->ordered);
    if (ordered) {
        u->repair_failures = u->vain_runs = 0;
        u->repair_ms = 0;
    }
    if (ordered || unconfirmed) {
        schedule_forget_state(u);
        schedule_wake(s, u, now_ms);
    }
    bool undeletes = undeletes_here(u);
    struct schedule_step step = {
        .look = follow_deletions(s, u, f, now_ms),
        .undelete = undeletes && u->state != COPY_RUNS && /* it uses the same work folder */
                    now_ms >= u->undelete_ms};
    bool lacks = u->repair.kind == REPAIR_NONE && fill_copy(s, u, f, now_ms);
    if (f->held || undeletes || f->lacks || f->strays ||
        now_ms < u->copied_ms + SCHEDULE_SETTLE_MS) {
        uint64_t settled_ms = u->copied_ms + SCHEDULE_SETTLE_MS;
        schedule_check_at(s, u,
                          f->held || undeletes  ? now_ms + SCHEDULE_HELD_MS
                          : settled_ms > now_ms ? settled_ms
                                                : now_ms + SCHEDULE_SETTLE_MS);
    }
    if (u->failures < SCHEDULE_PROBLEM_FAILURES && !u->not_kept && !undeletes && !is_stuck(u)) {
        /* POP3 may delete a message before the home reports it, and its prune may be late. */
        bool judged = !f->held && u->repair.kind == REPAIR_NONE, strays = judged && f->old_strays;
        bool diverged =
            (judged && f->diverged) || (strays && u->prunes >= SCHEDULE_PROBLEM_FAILURES);
        step.problem = lacks || diverged ? PROBLEM_BEGINS : strays ? PROBLEM_STAYS : PROBLEM_ENDS;
        step.cause = diverged ? MAIL_END_DIVERGED : MAIL_END_DONE;
        /* Runs fail while the home has another INBOX, which may be that of another person. */
        step.order = diverged && u->failures == 0 && u->copied_ms != 0 &&
                     (u->ordered_ms == 0 || now_ms >= u->ordered_ms + SCHEDULE_ORDER_MS);
    }
    return step;
}
