/* Joins the copier, the gate and the homes (mailhost/copy/) with the feed. A delivered message is
 * copied at once, and any other change when a visit has reported it. While the record does not
 * answer, no visit ends. Then hints and sweeps mark the users for the copier themselves. */
#include "mailhost/feed.h"

#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/cluster_settings.h"
#include "base/log_line.h"
#include "proto/level.h"

static bool copies_to(const struct feed *f, unsigned to)
{
    return to < COPIES && f->config.copies[to].store[0] != '\0' && f->copiers[to].lanes_n > 0 &&
           f->state == FEED_RUNS;
}

static bool copies(const struct feed *f)
{
    return copies_to(f, COPY_PARTNER);
}

static struct feed_user *user_of(const struct copier *c, struct copy_user *copy)
{
    return container_of(copy - c->to, struct feed_user, copy);
}

/* The watch needs a moment to see a new user. The other gate asks the record meanwhile. */
static bool is_at_home(const struct feed *f, const struct feed_user *u)
{
    const struct home_user *known = homes_find(&f->homes, u->name);
    return known != NULL ? strcmp(known->home.store, f->config.store) == 0 : u->leads;
}

/* New mail goes to the partner first. The third store waits as it does for flags. */
static enum copy_reason reason_for(unsigned to, enum copy_reason why)
{
    return to == COPY_THIRD && why == COPY_CHANGED ? COPY_FLAGS : why;
}

static void mark_for(struct feed *f, unsigned to, struct feed_user *u, enum copy_reason why)
{
    u->copy[to].important = feed_config_is_important(&f->config, u->name);
    copier_mark(&f->copiers[to], &u->copy[to], reason_for(to, why));
}

static void mark(struct feed *f, struct feed_user *u, enum copy_reason why)
{
    for (unsigned to = 0; copies_to(f, to); to++) {
        mark_for(f, to, u, why);
    }
}

static void forget(struct feed *f, struct feed_user *u)
{
    u->resumes = 0;
    for (unsigned to = 0; to < COPIES; to++) {
        copier_forget(&f->copiers[to], &u->copy[to]);
    }
}

/* ---- visits, hints and sweeps ---- */

/* This store may still have the copy of an ended account under this name. */
static bool has_ended_copy(const struct feed *f, const char *user)
{
    const struct home_user *u = homes_find(&f->homes, user);
    return u != NULL && !homes_settled(u, u->account.ended_ms) &&
           strcmp(u->home.store, f->config.store) != 0;
}

/* Without its cursors nothing reads the user's mail back. */
static bool is_clear(struct accounts *a, const char *user)
{
    struct feed *f = container_of(a, struct feed, accounts);
    struct feed_user *u = roster_find(&f->roster, user);
    bool is_idle = u == NULL || (u->state != USER_RUNNING && !u->readback.busy);
    if (u != NULL && is_idle) {
        feed_user_unload(u);
    }
    return is_idle && !gate_has_run(&f->gate, user);
}

bool feed_copy_may_visit(const struct feed *f, const struct feed_user *u)
{
    return !has_ended_copy(f, u->name);
}

void feed_copy_visits(struct feed *f, struct feed_user *u)
{
    u->home_elsewhere = homes_find(&f->homes, u->name) != NULL && !is_at_home(f, u);
    u->visits_first = !u->loaded || u->forgotten;
    const struct home_user *known = homes_find(&f->homes, u->name);
    u->has_account = copies(f) && (f->level == 0 || f->level >= FEATURE_LEVEL_ACCOUNTS) &&
                     known != NULL && !known->homeless;
}

/* resumed: this was the first visit of a user of resume.h. */
static void tell_copier(struct copier *c, struct feed_user *u, const struct visit *v, bool resumed)
{
    struct copy_user *copy = &u->copy[c->to];
    bool anchored = v->anchored && (c->to == COPY_PARTNER || u->resumes_third);
    if (anchored) {
        copier_resumed(c, copy);
    } else if (resumed && copy->state != COPY_RUNS) {
        schedule_forget_state(copy);
    }
    if ((v->first || resumed) && !anchored) {
        copier_mark(c, copy, COPY_UNKNOWN);
    } else if (v->reported) {
        copier_reported(c, copy, reason_for(c->to, v->gained ? COPY_CHANGED : COPY_FLAGS),
                        v->digest);
    }
}

void feed_copy_visited(struct feed *f, struct feed_user *u, const struct visit *v)
{
    bool has_folders = v->end == VISIT_OK;
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        has_folders &= !u->mailboxes[i].present || !u->mailboxes[i].missed;
    }
    for (struct copy_user *copy = u->copy; copy < u->copy + COPIES; copy++) {
        copy->important = feed_config_is_important(&f->config, u->name);
        copy->has_folders = has_folders;
        if (!copies(f) && v->reported) { /* the feed stops, and resume.h must not count it */
            copy->copied_ms = 0;
        }
    }
    struct home_user *known = homes_find(&f->homes, u->name);
    if (known != NULL && f->accounts.is_on) {
        /* The next visit may accept the INBOX before the look has begun. */
        bool is_new = v->inbox_held && !known->account.was_replaced;
        (is_new ? accounts_doubt : accounts_touch)(&f->accounts, known);
    }
    handover_visited(&f->handover, u, v);
    takeover_visited(&f->takeover, u->name);
    if (v->inbox_held && f->shadows != NULL && is_at_home(f, u)) { /* a repair may follow */
        (void)shadows_lose(f->shadows, u->name, f->homes.times[TIMES_OWN].safe_ms, 0);
    }
    if (v->homeless) {
        homes_forgotten(&f->homes, u->name);
    }
    if (!copies(f) || (v->end == VISIT_UNANSWERED && !v->reported)) {
        return;
    }
    readback_wake(&f->readback, u);
    if (u->mailboxes_n > 0 && homes_find(&f->homes, u->name) == NULL) {
        homes_ask(&f->homes, u->name); /* the watch may have passed before we knew the name */
    }
    u->misled = v->reported ? 0 : u->misled + v->delivered;
    bool resumed = u->resumes != 0;
    u->resumes = 0;
    if (v->end == VISIT_UNKNOWN_USER || !is_at_home(f, u)) {
        forget(f, u);
        return;
    }
    for (unsigned to = 0; copies_to(f, to); to++) {
        tell_copier(&f->copiers[to], u, v, resumed);
    }
    if (v->reported && v->digest == 0) { /* folders may have changed */
        resume_withdraw(&f->resume, &f->config, &f->roster, u);
    }
    /* A visit that has failed without a report is repeated later, so the copier ignores it. */
    for (unsigned to = 0; (v->end == VISIT_OK || v->reported) && copies_to(f, to); to++) {
        copier_looked(&f->copiers[to], &u->copy[to], u->clean_ms, v->shrunk);
    }
}

static void visit_quickly(struct feed *f, struct feed_user *u)
{
    u->quick = true;
    feed_enqueue(f, u, FEED_QUICK_MS);
}

/* Anyone on this host may send hints. After FEED_MISLED_MAX false ones, the hints of a user wait
 * for the budget again (budget.h). */
bool feed_copy_hinted(struct feed *f, struct feed_user *u, enum user_hint hint)
{
    if (hint == HINT_MAIL || hint == HINT_MESSAGES) {
        routes_served(&f->routes, u->name);
    }
    for (unsigned to = 0; hint == HINT_TOUCH && copies_to(f, to); to++) {
        copier_touch(&f->copiers[to], &u->copy[to]);
    }
    if (feed_copy_alone(f) && is_at_home(f, u)) {
        mark(f, u, COPY_CHANGED);
        return false;
    }
    if (!copies(f) || hint != HINT_MAIL || !is_at_home(f, u) || u->failures > 0 ||
        u->misled >= FEED_MISLED_MAX) {
        return false;
    }
    mark(f, u, COPY_CHANGED);
    u->delivered = true;
    visit_quickly(f, u);
    return true;
}

bool feed_copy_alone(const struct feed *f)
{
    return copies(f) && homes_alone(&f->homes);
}

/* While the record does not answer, a changed user keeps differing from it. So only a listing that
 * differs from the last copied one counts as a change. */
static void mark_unreported(void *arg, struct feed_user *u)
{
    struct feed *f = arg;
    if (u->seen == f->sweep.number && u->pending_since_ms != 0 && u->listed != 0 &&
        u->listed != u->listed_copied && is_at_home(f, u)) {
        mark(f, u, u->loaded || u->listed_copied != 0 ? COPY_CHANGED : COPY_UNKNOWN);
        u->listed_copied = u->listed;
    }
}

static void count_messages(void *arg, struct feed_user *u)
{
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        *(uint64_t *)arg += u->mailboxes[i].messages;
    }
}

void feed_copy_swept(struct feed *f)
{
    if (f->accounts.is_on) {
        accounts_swept(&f->accounts);
    }
    f->readback.messages = 0;
    roster_each(&f->roster, count_messages, &f->readback.messages);
    if (feed_copy_alone(f)) {
        roster_each(&f->roster, mark_unreported, f);
    }
}

/* ---- what copier and gate ask ---- */

static void name_here(struct copier *c, char *name)
{
    const struct feed *f = c->arg;
    mailbox_name_swap_separator(name, f->world.separator);
}

static void gate_name_here(struct gate *g, char *name)
{
    struct feed *f = g->arg;
    name_here(&f->copiers[COPY_PARTNER], name);
}

/* Repaired mailboxes have another history, so their MODSEQs do not tell what has changed. */
static void compare_in_full(struct feed_user *u)
{
    for (uint32_t i = 0; u != NULL && i < u->mailboxes_n; i++) {
        u->mailboxes[i].cursor.resync = true;
    }
}

static void look(struct copier *c, struct copy_user *copy)
{
    struct feed *f = c->arg;
    struct feed_user *u = user_of(c, copy);
    if (copy->repair.kind == REPAIR_NONE) {
        u->quick = true;
        feed_enqueue(f, u, backoff_ms(FEED_QUICK_MS, u->left_over_n, FEED_AGAIN_MAX_MS));
    } else if (copy->verify_ms == 0) { /* mail has come home */
        feed_take_hint(f, u->name, HINT_TOUCH);
    } else {
        if (copy->repair.kind == REPAIR_RESTORE) {
            compare_in_full(u);
        }
        u->patient_until_ms = 0;
        feed_enqueue(f, u, SCHEDULE_REPORT_MS);
    }
}

static void read_mail(struct copier *c, struct copy_user *copy)
{
    struct feed *f = c->arg;
    uint64_t before_ms = copy->repair.kind == REPAIR_NONE           ? 1
                         : copy->failures == SCHEDULE_READ_FAILURES ? UINT64_MAX
                                                                    : copy->repair.ordered_ms;
    readback_now(&f->readback, user_of(c, copy), before_ms);
}

static void on_unreadable(struct readback *r, struct feed_user *u)
{
    struct feed *f = r->arg;
    if (copies(f) && is_at_home(f, u)) {
        mark(f, u, COPY_CHANGED);
    }
}

static struct bytes unreadable(struct gate *g, const char *user)
{
    const struct feed_user *u = roster_find(&((struct feed *)g->arg)->roster, user);
    const struct buffer *list = u != NULL ? &u->copy[COPY_PARTNER].unreadable : NULL;
    return list != NULL ? (struct bytes){list->data, list->size} : (struct bytes){0};
}

static void on_copied(struct gate *g, const char *user, enum gate_change change)
{
    struct feed *f = g->arg;
    struct feed_user *u = copies(f) ? roster_find(&f->roster, user) : NULL;
    if (u != NULL && change == GATE_REPAIRED) {
        compare_in_full(u);
        u->patient_until_ms = 0;
        feed_enqueue(f, u, 0);
        readback_again(&f->readback, u);
    } else if (u != NULL && change == GATE_NOT_SENT) {
        readback_now(&f->readback, u, UINT64_MAX);
    } else if (u != NULL) {
        visit_quickly(f, u);
    }
}

static void on_refilled(struct gate *g, const char *user, const struct uuid *mailbox)
{
    struct feed *f = g->arg;
    struct feed_user *u = roster_find(&f->roster, user);
    if (u != NULL) {
        readback_mailbox(&f->readback, u, mailbox);
    }
}

/* An unfinished first sweep knows nothing. Later changes may be unreported for a moment. */
static bool is_reported(struct gate *g, const char *user)
{
    struct feed *f = g->arg;
    const struct feed_user *u = roster_find(&f->roster, user);
    return f->swept && (u == NULL || u->clean_ms != 0 || u->pending_since_ms == 0);
}

static bool is_settled(struct gate *g, const char *user, uint64_t ended_ms)
{
    const struct home_user *u = homes_find(&((struct feed *)g->arg)->homes, user);
    return ended_ms == 0 || (u != NULL && homes_settled(u, ended_ms));
}

static void name_inbox(struct copier *c, struct run *r)
{
    struct feed *f = c->arg;
    const struct home_user *u = homes_find(&f->homes, r->user);
    const struct feed_user *listed = roster_find(&f->roster, r->user);
    struct uuid found = u != NULL ? u->account.found.inbox : (struct uuid){0};
    r->inbox = listed != NULL && listed->loaded ? feed_user_inbox(listed) : found;
    r->has_twin = u != NULL && u->account.found.has_twin && uuid_equal(&found, &r->inbox);
}

/* The home may begin a run before it has read the INBOX that has taken over the name. */
static struct uuid inbox_at_home(struct gate *g, const char *user, struct uuid said)
{
    const struct home_user *u = homes_find(&((struct feed *)g->arg)->homes, user);
    return u == NULL || u->account.doubted || uuid_zero(&u->account.successor)
               ? said
               : u->account.successor;
}

/* A run can come before the watch has brought the rename. */
static struct formers formers(struct gate *g, const char *user, struct uuid inbox)
{
    struct homes *h = &((struct feed *)g->arg)->homes;
    struct home_user *u = homes_find(h, user);
    struct formers f = homes_formers(h, user, inbox);
    if (u != NULL && !uuid_equal(&u->account.offered, &inbox)) {
        u->account.offered = inbox;
        u->account.offered_ms = uv_now(h->loop);
    }
    f.is_early = u != NULL && h->watch.whole_ms <= u->account.offered_ms;
    return f;
}

/* The other site may see a new user some seconds before we do. So the next sweep begins early. A
 * partner that names strangers gets one such sweep in an interval. */
static bool reads_users(struct feed *f)
{
    uint64_t now_ms = uv_now(f->loop);
    bool reads = f->sweep.step != SWEEP_IDLE && f->sweep.step <= SWEEP_USERS;
    if (!reads && (f->roster.users_n != f->early_sweep_users ||
                   now_ms >= f->early_sweep_ms + f->status.interval_ms + f->status.sweep_took_ms)) {
        f->early_sweep_ms = now_ms;
        f->early_sweep_users = f->roster.users_n;
        f->sweep_wanted = true; /* a sweep that is under way may have an old list */
        feed_sweep_now(f);
    }
    return f->sweep_wanted || (f->sweep.step != SWEEP_IDLE && f->sweep.step <= SWEEP_USERS);
}

static bool is_our_cluster(struct feed *f, const char *store, ProtobufCBinaryData id)
{
    const struct feed_config *c = &f->config;
    if (id.len == sizeof(c->cluster) && memcmp(id.data, c->cluster.bytes, id.len) == 0) {
        if (!problem_names_other(&f->problems, PROBLEM_CLUSTER, "", store)) {
            problem_clear(&f->problems, PROBLEM_CLUSTER, "");
        }
        return true;
    }
    if (problem_find(&f->problems, PROBLEM_CLUSTER, "") == NULL) {
        log_error("event=gate.other_cluster message=MQ-FEED-CLUSTER store=%s", store);
    }
    problem_raise(&f->problems, PROBLEM_CLUSTER, "", clock_wall_ms(&clock_system),
                  &(struct problem_facts){.cause = CAUSE_PARTNER, .names = {store}});
    return false;
}

/* Dovecot may take another spelling for one of our own users. So the name must be in our list, byte
 * for byte. The roster also has former users, whom the last sweep did not name. */
static enum mail_end admit(struct gate *g, const char *from, const Mq__MailBegin *m,
                           uint64_t since_ms, uint64_t *out_changed_ms)
{
    struct feed *f = g->arg;
    const struct feed_user *u = roster_find(&f->roster, m->user);
    if (uuid_zero(&f->config.cluster)) {
        return MAIL_END_AGAIN; /* this feed has never met a node */
    }
    if (!is_our_cluster(f, from, m->cluster)) {
        return MAIL_END_OTHER_CLUSTER;
    }
    if (u == NULL || u->seen == 0 || (int32_t)(u->seen - f->positions.sweep) < 0) {
        bool has_list = f->positions.sweep != 0;
        return reads_users(f) ? MAIL_END_AGAIN : has_list ? MAIL_END_NO_USER : MAIL_END_FAILED;
    }
    if (has_ended_copy(f, m->user)) {
        return MAIL_END_AGAIN;
    }
    /* A repair may bring mail home. The gate asks the record whether one was ordered. */
    if (g->disk_full && repair_decode(m->repair).kind == REPAIR_NONE) {
        return MAIL_END_DISK_FULL;
    }
    /* Each step of a repair reads the record. So the step before should be reported first. */
    if (m->repair != NULL && m->repair->kind != REPAIR_NONE &&
        (u->state != USER_IDLE || u->readback.busy) &&
        uv_now(f->loop) < since_ms + GATE_ADMIT_MS_MAX / 2) {
        return MAIL_END_AGAIN;
    }
    struct home_user *known = homes_find(&f->homes, m->user);
    if (m->repair != NULL && m->repair->kind != REPAIR_NONE && known != NULL &&
        f->level >= FEATURE_LEVEL_ACCOUNTS && !homes_checked(known)) {
        accounts_doubt(&f->accounts, known); /* the mail here may be a former owner's */
        return MAIL_END_AGAIN;
    }
    *out_changed_ms = known != NULL ? known->home.changed_ms : 0;
    return homes_admit(&f->homes, m->user, from, since_ms);
}

/* ---- disks ---- */

static void set_disk_problem(struct feed *f, enum problem_kind kind, const struct facts_disk *d)
{
    if (d == NULL) {
        problem_clear(&f->problems, kind, "");
        return;
    }
    problem_raise(&f->problems, kind, "", clock_wall_ms(&clock_system),
                  &(struct problem_facts){.names = {d->path},
                                          .numbers = {d->free_bytes, f->config.reserve_bytes}});
}

/* A full disk never shortens the retention. Otherwise a thief at the home could flood the copy, and
 * so push out the mail that it has kept. */
static void judge_disks(struct feed *f)
{
    const struct facts_disk *low = NULL, *full = NULL;
    uint64_t reserve = f->config.reserve_bytes;
    for (unsigned i = 0; copies(f) && i < FACTS_DISKS; i++) {
        const struct facts_disk *d = &f->facts.disks[i];
        if (d->total_bytes != 0 && d->free_bytes < reserve) {
            full = d;
        } else if (d->total_bytes != 0 && d->free_bytes - reserve < d->total_bytes / 10) {
            low = d;
        }
    }
    f->gate.disk_full = full != NULL;
    set_disk_problem(f, PROBLEM_DISK_FULL, full);
    set_disk_problem(f, PROBLEM_DISK_LOW, full == NULL ? low : NULL);
}

/* ---- homes ---- */

static bool has_shard(void *arg, shard_id shard)
{
    return ((struct feed *)arg)->positions.shards[shard].known;
}

static bool has_user(void *arg, const char *user)
{
    return roster_find(&((struct feed *)arg)->roster, user) != NULL;
}

static void on_home_changed(void *arg, struct home_user *home)
{
    struct feed *f = arg;
    struct feed_user *u = roster_find(&f->roster, home->name);
    routes_touch(&f->routes, home);
    (void)gate_clear(&f->gate, home->name); /* any such run is one of the old home */
    if (u == NULL || !copies(f)) {
        return;
    }
    if (!is_at_home(f, u) || home->home.unraised) {
        forget(f, u);
        return;
    }
    /* The first visit marks the user at its end. A run before that could not name the INBOX. */
    bool is_new = u->state == USER_RUNNING && u->visits_first;
    for (unsigned to = 0; u->loaded && !is_new && u->resumes == 0 && copies_to(f, to); to++) {
        if (u->copy[to].state == COPY_IDLE && u->copy[to].copied_ms == 0) {
            mark_for(f, to, u, COPY_UNKNOWN);
        }
    }
}

static void on_told(void *arg, struct home_user *home, bool forgot)
{
    struct feed *f = arg;
    struct feed_user *u = roster_find(&f->roster, home->name);
    accounts_touch(&f->accounts, home);
    if (forgot && u != NULL && (u->loaded || u->state == USER_RUNNING) && f->state == FEED_RUNS) {
        u->forgotten = true;
        u->patient_until_ms = 0;
        feed_enqueue(f, u, 0);
    }
}

/* The record counts losses in this store as deletions only after the next report. So the feed
 * reports the user at once. */
static void on_taken(struct takeover *t, const char *user)
{
    struct feed *f = t->arg;
    struct feed_user *u = roster_find(&f->roster, user);
    if (u != NULL && f->state == FEED_RUNS) {
        u->leads = true;
        compare_in_full(u);
        feed_enqueue(f, u, 0);
    }
}

static void look_at_leaver(struct handover *h, struct feed_user *u)
{
    u->patient_until_ms = 0;
    u->quick = true;
    feed_enqueue(h->arg, u, 0);
}

static void start_moves(struct feed *f)
{
    f->routes.loop = f->loop;
    f->routes.config = &f->config;
    f->routes.homes = &f->homes;
    f->routes.roster = &f->roster;
    f->routes.sweep = &f->positions.sweep;
    f->routes.facts = &f->facts.known;
    f->routes.problems = &f->problems;
    routes_start(&f->routes);
    f->accounts.homes = &f->homes;
    f->accounts.roster = &f->roster;
    f->accounts.world = &f->world;
    f->accounts.sweep = &f->positions.sweep;
    f->accounts.is_clear = is_clear;
    accounts_start(&f->accounts);
    f->takeover = (struct takeover){.loop = f->loop,
                                    .config = &f->config,
                                    .uplink = &f->uplink,
                                    .gate = &f->gate,
                                    .accounts = &f->accounts,
                                    .homes = &f->homes,
                                    .routes = &f->routes,
                                    .roster = &f->roster,
                                    .problems = &f->problems,
                                    .taken = on_taken,
                                    .arg = f};
    f->handover = (struct handover){.loop = f->loop,
                                    .config = &f->config,
                                    .uplink = &f->uplink,
                                    .homes = &f->homes,
                                    .routes = &f->routes,
                                    .roster = &f->roster,
                                    .copiers = f->copiers,
                                    .problems = &f->problems,
                                    .look = look_at_leaver,
                                    .arg = f};
    f->reclaim = (struct reclaim){.homes = &f->homes, .roster = &f->roster};
    f->retry.routes = &f->routes;
    f->retry.queues = &f->queues;
}

/* ---- the lease ---- */

static struct relay_promise promises(struct gate *g, const char *to, struct relay_promise asked)
{
    struct feed *f = g->arg;
    return (struct relay_promise){.granted = lease_promises(&f->lease, to),
                                  .moves = asked.moves != 0 ? homes_moves(&f->homes) : 0};
}

static void start_lease(struct feed *f)
{
    f->lease = (struct lease){.config = &f->config,
                              .homes = &f->homes,
                              .problems = &f->problems,
                              .promise.dialer = {.loop = f->connections, .tls = &f->tls}};
    lease_start(&f->lease);
    f->probes = (struct probes){.loop = f->loop, .config = &f->config, .problems = &f->problems};
    f->serving = (struct serving){.loop = f->loop, .config = &f->config, .problems = &f->problems};
}

static void tick_probes(struct feed *f)
{
    bool is_silent =
        f->homes.mode == MODE_AUTO && clock_boot_ms() >= f->lease.partner_ms + LEASE_SILENT_MS;
    probes_tick(&f->probes, (struct probes_moment){.fenced = lease_is_withheld(&f->lease),
                                                   .partner_is_silent = is_silent,
                                                   .routes = f->homes.mode >= MODE_MANUAL,
                                                   .users = {f->facts.user, f->facts.other_user}});
}

static void tick_lease(struct feed *f)
{
    struct lease *l = &f->lease;
    l->host.routes = routes_ready(&f->routes) && probes_pass(&f->probes);
    l->host.probed = probes_have_passed(&f->probes);
    l->host.takes_users = !f->gate.disk_full && probes_prove(&f->probes);
    l->host.denies = routes_can_deny(&f->routes);
    if (l->partner_agrees) {
        routes_confirm(&f->routes);
    }
    l->host.confirmed = routes_current(&f->routes);
    l->host.mapped = l->state.place.lost && l->state.place.stage == PAIR_MOVED &&
                     l->seen_loop_ms != 0 && routes_written(&f->routes, l->seen_loop_ms) &&
                     (f->shadows == NULL || shadows_are_cleared(f->shadows, l->seen_loop_ms));
    l->host.sick =
        problem_find(&f->problems, PROBLEM_DOVECOT, "") != NULL || probes_fail(&f->probes);
    lease_tick(l);
}

static enum serving_state serving_state(const struct feed *f)
{
    return lease_is_withheld(&f->lease)  ? SERVING_FENCED
           : f->lease.host.sick          ? SERVING_SICK
           : !f->lease.host.denies       ? SERVING_NO_MAP
           : !routes_current(&f->routes) ? SERVING_OLD_MAP
           : !f->lease.host.probed       ? SERVING_SICK
                                         : SERVING_YES;
}

/* ---- the partner ---- */

static bool has_changed(const struct feed *f, unsigned to)
{
    return memcmp(&f->dialled[to], &f->config.copies[to], sizeof(f->dialled[to])) != 0;
}

static void begin_again(void *arg, struct feed_user *u)
{
    struct feed *f = arg;
    u->resumes = 0;
    readback_wake(&f->readback, u);
    for (unsigned to = 0; to < COPIES; to++) {
        if (has_changed(f, to)) {
            copier_forget(&f->copiers[to], &u->copy[to]);
        }
        if (has_changed(f, to) && copies_to(f, to) && u->mailboxes_n > 0 && is_at_home(f, u)) {
            mark_for(f, to, u, COPY_UNKNOWN);
        }
    }
}

/* Once a copier has started, it stays, even if its store goes away. */
static bool start_copier(struct feed *f, unsigned to)
{
    if (f->config.copies[to].store[0] == '\0' || f->copiers[to].lanes_n > 0) {
        return true;
    }
    if (copier_start(&f->copiers[to]) != OK) {
        log_error("event=copy.not_started why=\"out of memory\" then=\"it is tried again\"");
        return false;
    }
    if (to == COPY_PARTNER) {
        for (uint64_t i = 0; i < f->config.imap_children_max; i++) {
            dsync_init(&f->slots[i].dovecot, f->loop, &f->config);
        }
        dsync_init(&f->stamper, f->loop, &f->config);
        f->sweep.stamper = &f->stamper;
        f->world.quick = true;
        readback_start(&f->readback);
    }
    return true;
}

/* The cluster may switch copying off, but it cannot change the stores that the file names. */
static void follow_partner(struct feed *f, const char *text)
{
    text = strcmp(text, COPY_OFF) == 0    ? ""
           : f->config.copy_to[0] != '\0' ? f->config.copy_to
                                          : text;
    if (f->state != FEED_RUNS) {
        return;
    }
    (void)copy_targets_parse(text, f->config.copies);
    if (!start_copier(f, COPY_PARTNER) || !start_copier(f, COPY_THIRD) ||
        (!has_changed(f, COPY_PARTNER) && !has_changed(f, COPY_THIRD))) {
        return;
    }
    log_info("event=copy.partner to=\"%s\"", text);
    problem_clear(&f->problems, PROBLEM_CLUSTER, "");
    gate_hang_up(&f->gate);
    for (unsigned to = 0; to < COPIES; to++) {
        if (has_changed(f, to)) {
            copier_redial(&f->copiers[to]);
        }
    }
    roster_each(&f->roster, begin_again, f);
    memcpy(f->dialled, f->config.copies, sizeof(f->dialled));
}

static void on_settings(void *arg, const Mq__FeedAnswer *a)
{
    struct feed *f = arg;
    homes_keep_partner(&f->homes, a->copy_to, f->status.settings_version);
    homes_keep_mode(&f->homes, a->mode);
    f->level = a->level != 0 ? a->level : 1;
    follow_partner(f, a->copy_to);
    if (f->shadows != NULL) {
        shadows_settings(f->shadows, a, f->status.sent_ms);
    }
}

/* Any user of this host can take the port first. The feed does all its other work meanwhile. */
static void open_gate(struct feed *f)
{
    struct error e = {0};
    f->listen_again_ms = uv_now(f->loop) + FEED_LISTEN_MS;
    if (!copies(f) || gate_start(&f->gate, &e) == OK) {
        f->listen_again_ms = 0;
        problem_clear(&f->problems, PROBLEM_COPY_PORT, "");
        return;
    }
    if (problem_find(&f->problems, PROBLEM_COPY_PORT, "") == NULL) {
        log_error("event=gate.not_started message=MQ-COPY-PORT why=\"%s\"", e.text);
    }
    problem_raise(&f->problems, PROBLEM_COPY_PORT, "", clock_wall_ms(&clock_system),
                  &(struct problem_facts){.names = {f->config.copy_listen}});
}

/* ---- begin and end ---- */

enum status feed_copy_open(struct feed *f, struct error *e)
{
    f->homes.loop = f->loop;
    f->homes.config = &f->config;
    f->homes.uplink = &f->uplink;
    f->homes.problems = &f->problems;
    f->homes.has_shard = has_shard;
    f->homes.has_user = has_user;
    f->homes.changed = on_home_changed;
    f->homes.told = on_told;
    f->homes.arg = f;
    return homes_open(&f->homes, e);
}

void feed_copy_start(struct feed *f)
{
    for (unsigned to = 0; to < COPIES; to++) {
        f->copiers[to] =
            (struct copier){.loop = f->connections,
                            .config = &f->config,
                            .to = to,
                            .partner = to == COPY_THIRD ? &f->copiers[COPY_PARTNER] : NULL,
                            .tls = &f->tls,
                            .problems = &f->problems,
                            .uplink = &f->uplink,
                            .look = look,
                            .read = read_mail,
                            .name_here = name_here,
                            .name_inbox = name_inbox,
                            .arg = f};
    }
    f->readback.world = &f->world;
    f->readback.found = on_unreadable;
    f->gate.loop = f->connections;
    f->gate.config = &f->config;
    f->gate.tls = &f->tls;
    f->gate.unreadable = unreadable;
    f->gate.name_here = gate_name_here;
    f->gate.uplink = &f->uplink;
    f->gate.admit = admit;
    f->gate.copied = on_copied;
    f->gate.refilled = on_refilled;
    f->gate.reported = is_reported;
    f->gate.settled = is_settled;
    f->gate.inbox_at_home = inbox_at_home;
    f->gate.formers = formers;
    f->gate.arg = f->readback.arg = f;
    f->gate.promises = promises;
    start_moves(f);
    start_lease(f);
    f->status.probes = &f->probes;
    if (f->once || !f->config.dovecot) {
        return;
    }
    f->status.throttle = &f->copiers[COPY_PARTNER].throttle;
    f->status.kept_total = &f->gate.kept_total;
    f->status.routes = &f->routes;
    f->status.lease = &f->lease;
    f->status.accounts = &f->accounts;
    f->status.settings = on_settings;
    f->status.settings_version = f->homes.partner_version;
    follow_partner(f, f->homes.partner);
    open_gate(f);
}

bool feed_copy_resumed(struct feed *f)
{
    bool named =
        f->roster.users_n > 0 && (f->sweep.step == SWEEP_IDLE || f->sweep.step > SWEEP_USERS);
    if (!f->resume.read && named) {
        resume_read(&f->resume, &f->config, &f->roster);
    }
    return f->resume.read;
}

void feed_copy_turn(struct feed *f)
{
    if (feed_copy_resumed(f)) {
        copier_turn(&f->copiers[COPY_PARTNER]);
        copier_turn(&f->copiers[COPY_THIRD]);
    }
}

void feed_copy_tick(struct feed *f)
{
    copier_tick(&f->copiers[COPY_PARTNER]);
    copier_tick(&f->copiers[COPY_THIRD]);
    if (f->once || f->state == FEED_CLOSING) {
        return;
    }
    judge_disks(f);
    if (copies(f) && uv_now(f->loop) >= f->resume.write_ms) {
        f->resume.write_ms = uv_now(f->loop) + RESUME_WRITE_MS;
        resume_write(&f->resume, &f->config, &f->roster, false);
    }
    homes_tick(&f->homes);
    f->accounts.is_on = f->routes.has_claims = f->state == FEED_RUNS &&
                                               f->level >= FEATURE_LEVEL_ACCOUNTS &&
                                               f->config.names.separator != '\0';
    f->accounts.copies = copies(f);
    accounts_tick(&f->accounts);
    takeover_tick(&f->takeover);
    if (f->state == FEED_RUNS) {
        handover_tick(&f->handover);
        retry_tick(&f->retry);
    }
    routes_tick(&f->routes);
    tick_probes(f);
    tick_lease(f);
    serving_tick(&f->serving, serving_state(f));
    /* The wait lets a short failover end, and shows that this host is no longer the lost one. */
    if (f->state == FEED_RUNS && serving_state(f) == SERVING_YES &&
        lease_plan_quorum_ms(&f->lease.state, clock_boot_ms()) >= HOST_LEASE_MS) {
        reclaim_tick(&f->reclaim);
    }
    for (unsigned to = 0; to < COPIES; to++) {
        f->copiers[to].orders_repairs = f->homes.mode >= MODE_MANUAL;
    }
    gate_tick(&f->gate);
    readback_tick(&f->readback);
    if (!f->gate.acceptor.open && uv_now(f->loop) >= f->listen_again_ms) {
        open_gate(f);
    }
}

void feed_copy_stop(struct feed *f)
{
    bool started = f->copiers[COPY_PARTNER].lanes_n > 0;
    if (started) {
        resume_write(&f->resume, &f->config, &f->roster, true);
        dsync_close(&f->stamper, dsync_ignore);
    }
    accounts_stop(&f->accounts);
    takeover_stop(&f->takeover);
    routes_stop(&f->routes);
    retry_stop(&f->retry);
    lease_close(&f->lease);
    probes_stop(&f->probes);
    serving_close(&f->serving);
    copier_stop(&f->copiers[COPY_PARTNER]);
    copier_stop(&f->copiers[COPY_THIRD]);
    gate_stop(&f->gate);
    readback_stop(&f->readback);
    for (uint64_t i = 0; started && i < f->config.imap_children_max; i++) {
        dsync_close(&f->slots[i].dovecot, dsync_ignore);
    }
}

void feed_copy_deinit(struct feed *f)
{
    takeover_deinit(&f->takeover);
    routes_deinit(&f->routes);
    retry_deinit(&f->retry);
    copier_deinit(&f->copiers[COPY_PARTNER]);
    copier_deinit(&f->copiers[COPY_THIRD]);
    gate_deinit(&f->gate);
    homes_deinit(&f->homes);
}
