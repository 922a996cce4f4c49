#include "mailhost/routes.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/log_line.h"
#include "mailhost/dovecot/doveadm.h"
#include "mailhost/helper/map.h"

static bool has_map(const struct routes *r)
{
    return feed_config_route(r->config, r->config->store) != NULL;
}

static bool is_routing(const struct routes *r)
{
    return has_map(r) && r->homes->mode >= MODE_MANUAL;
}

static bool lacks_settings(const struct routes *r)
{
    return r->facts->version != 0 && (r->facts->traits & STORE_ROUTING) == 0;
}

/* A store that [routing] hosts should name, and does not; or NULL. */
static const char *missing_store(const struct routes *r)
{
    const struct feed_config *c = r->config;
    if (c->routes_n == 0 && (r->homes->mode < MODE_MANUAL || c->copies[0].store[0] == '\0')) {
        return NULL;
    }
    for (unsigned to = 0; has_map(r) && to < COPIES; to++) {
        const char *store = c->copies[to].store;
        if (store[0] != '\0' && feed_config_route(c, store) == NULL) {
            return store;
        }
    }
    return has_map(r) ? NULL : c->store;
}

static const char *route_of(const struct home_user *u)
{
    return u->home.generation == 0       ? MAP_UNKNOWN
           : u->home.closed || u->paused ? MAP_MOVING
           : u->home.unraised            ? MAP_UNKNOWN
                                         : u->home.store;
}

/* A user with an unknown home keeps all sessions, because after `recover` no home is known. */
static bool is_kept_out(const struct routes *r, const struct home_user *u)
{
    return u->home.generation != 0 && strcmp(route_of(u), r->config->store) != 0 &&
           map_takes_user(r->config, u->name);
}

static void raise_problem(struct routes *r, enum problem_kind kind, struct problem_facts facts)
{
    if (problem_find(r->problems, kind, "") == NULL) {
        struct words words;
        problem_words(kind, &facts, &words);
        log_warn("event=routes.problem message=%s why=\"%s\"", words.id, words.text);
    }
    problem_raise(r->problems, kind, "", clock_wall_ms(&clock_system), &facts);
}

/* ---- what the owner says and asks ---- */

void routes_touch(struct routes *r, struct home_user *u)
{
    u->route.changed_ms = uv_now(r->loop);
    if (!has_map(r)) {
        return;
    }
    u->route.version = ++r->version;
    u->route.in_force_ms = UINT64_MAX;
    r->line = u->line > r->line ? u->line : r->line;
    list_remove(&u->route.changed);
    list_push_back(&r->changed, &u->route.changed);
    if (!u->route.kept_out || !is_kept_out(r, u)) {
        routes_drain(r, u);
    }
    if (!u->home.closed && !u->paused && (u->route.kept_out || u->home.generation > 1)) {
        r->opened_ms = uv_now(r->loop);
    }
    u->route.kept_out = is_kept_out(r, u);
    if (is_routing(r) && u->fails_over && strcmp(u->home.store, r->config->store) != 0) {
        r->lost_user = u;
        r->lost_host = feed_config_route(r->config, u->home.store);
    }
}

bool routes_in_force(const struct routes *r, const struct home_user *u)
{
    return !is_routing(r) ||
           (r->small_version >= r->mode_version && r->mode == MODE_MANUAL &&
            uv_now(r->loop) >= u->route.in_force_ms && uv_now(r->loop) >= r->mode_ms);
}

void routes_drain(struct routes *r, struct home_user *u)
{
    list_remove(&u->route.drain);
    if (is_routing(r) && is_kept_out(r, u)) {
        list_push_back(&r->draining, &u->route.drain);
    }
}

bool routes_drained(const struct routes *r, const struct home_user *u)
{
    return routes_in_force(r, u) && !list_linked(&u->route.drain);
}

bool routes_can_deny(const struct routes *r)
{
    return is_routing(r) && r->tried >= TRIAL_ALONE;
}

void routes_confirm(struct routes *r)
{
    if (r->first_version == 0) {
        r->first_version = ++r->version;
    }
}

bool routes_current(const struct routes *r)
{
    return r->first_version != 0 && r->small_version >= r->first_version;
}

bool routes_ready(const struct routes *r)
{
    return r->tried == TRIAL_PASSED && r->writer.failures == 0 && r->count_ms != 0 &&
           r->unrouted == 0 && missing_store(r) == NULL;
}

/* The version is noted once, so that further moves do not delay the answer for ever. */
bool routes_written(struct routes *r, uint64_t after_ms)
{
    if (r->homes->watch.whole_ms > after_ms && r->noted_ms != after_ms) {
        r->noted_ms = after_ms;
        r->noted_version = ++r->version;
    }
    return r->noted_ms == after_ms && r->small_version >= r->noted_version;
}

void routes_served(struct routes *r, const char *user)
{
    const struct home_user *u = homes_find(r->homes, user);
    uint64_t now_ms = uv_now(r->loop);
    if (r->homes->mode < MODE_MANUAL || u == NULL || u->home.closed ||
        strcmp(u->home.store, r->config->store) == 0 || now_ms < r->mode_ms + ROUTES_LATE_MS ||
        now_ms < u->route.changed_ms + ROUTES_LATE_MS) {
        return;
    }
    r->split_ms = now_ms;
    raise_problem(r, PROBLEM_SPLIT, (struct problem_facts){.names = {u->name, u->home.store}});
}

/* ---- questions to the helper ---- */

struct lines {
    const struct routes *routes;
    FILE *out; /* NULL: there is no memory file */
};

static struct lines open_lines(const struct routes *r)
{
    int fd = memfd_create("users", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    struct lines l = {r, fd >= 0 ? fdopen(fd, "w") : NULL};
    if (l.out == NULL) {
        close(fd);
    }
    return l;
}

static void failed(struct routes *r, struct routes_errand *x)
{
    x->again_ms = uv_now(r->loop) + backoff_ms(ROUTES_AGAIN_MS, x->failures++, ROUTES_ROUND_MS);
}

/* Starts the question with the lines as its file, and closes that file. */
static void ask(struct routes *r, struct routes_errand *x, enum doveadm_ask question,
                struct lines l)
{
    struct doveadm_question q = {.ask = question, .mode = r->mode, .silent = r->silent};
    if (r->lost_asked != NULL && r->lost_host != NULL) {
        q.lost = (uint32_t)(r->lost_host - r->config->routes) + 1;
    }
    x->version = r->version;
    if (l.out == NULL || fflush(l.out) != 0 || ferror(l.out) ||
        doveadm_start_map(&x->child, r->loop, r->config, &q, fileno(l.out)) != OK) {
        failed(r, x);
    }
    if (l.out != NULL) {
        fclose(l.out);
    }
}

static bool is_idle(const struct routes *r, const struct routes_errand *x)
{
    return !child_active(&x->child) && uv_now(r->loop) >= x->again_ms;
}

/* ---- the files ---- */

static void add_pair(void *arg, struct home_user *u)
{
    const struct lines *l = arg;
    if (l->out != NULL && (u->home.generation != 0 || list_linked(&u->route.changed))) {
        fprintf(l->out, "%s %s\n", route_of(u), u->name);
    }
}

static bool is_crowded(const struct routes *r)
{
    return r->version > r->large_version + ROUTES_SMALL_MAX;
}

static void write_large(struct routes *r)
{
    struct lines l = open_lines(r);
    homes_each(r->homes, add_pair, &l);
    ask(r, &r->writer, DOVEADM_MAP_HOMES, l);
}

/* A user leaves the small file only when Dovecot follows the same route in the large one. */
static void write_small(struct routes *r)
{
    struct lines l = open_lines(r);
    r->covered_version = uv_now(r->loop) >= r->large_ms ? r->large_version : r->covered_version;
    list_each(at, &r->changed)
    {
        struct home_user *u = container_of(at, struct home_user, route.changed);
        if (u->route.version > r->covered_version) {
            add_pair(&l, u);
        }
    }
    ask(r, &r->writer, DOVEADM_MAP_MOVES, l);
}

static void drain_each(void *arg, struct home_user *u)
{
    if (!list_linked(&u->route.drain)) {
        routes_drain(arg, u);
    }
}

static void small_written(struct routes *r, uint64_t in_force_ms)
{
    list_each_safe(at, &r->changed)
    {
        struct home_user *u = container_of(at, struct home_user, route.changed);
        if (u->route.version <= r->writer.version && u->route.in_force_ms == UINT64_MAX) {
            u->route.in_force_ms = in_force_ms;
        }
        if (u->route.version <= r->covered_version) {
            list_remove(at);
        }
    }
    if (r->small_version < r->mode_version && r->writer.version >= r->mode_version) {
        log_info("event=routes.mode mode=%s", words_mode(r->homes->mode));
        r->mode_ms = in_force_ms;
    }
    r->small_version = r->writer.version;
}

/* Dovecot looks at a file once in each second of the wall clock. */
static void on_written(struct child *c)
{
    struct routes *r = c->arg;
    uv_update_time(r->loop);
    uint64_t now_ms = uv_now(r->loop);
    uint64_t in_force_ms = now_ms + 1000 - clock_wall_ms(&clock_system) % 1000 + ROUTES_MARGIN_MS;
    if (!child_succeeded(c)) {
        log_warn("event=routes.not_written why=\"%s\"", c->error);
        failed(r, &r->writer);
        return;
    }
    r->writer.failures = 0;
    if (c->asked == DOVEADM_MAP_MOVES) {
        small_written(r, in_force_ms);
        return;
    }
    r->small_ms = r->large_version == 0 || is_crowded(r) ? in_force_ms : r->small_ms;
    r->large_version = r->writer.version;
    r->large_ms = in_force_ms;
    r->round_ms = now_ms + ROUTES_ROUND_MS;
    r->version++; /* the small file may shrink, and `routes` may be missing */
    homes_each(r->homes, drain_each, r);
}

/* The map gets a route only when the file of the homes has synced it. Otherwise a crash could take
 * the host back to an older route. If that file cannot be written, a right map matters more. The
 * small file of an earlier feed may override the large one. So it stays until Dovecot has read our
 * first large file. */
static void write_map(struct routes *r)
{
    const struct state_file *file = &r->homes->file;
    uint64_t now_ms = uv_now(r->loop);
    if (!is_idle(r, &r->writer) || (file->synced < r->line && file->failed == OK)) {
        return;
    }
    bool small_is_due = r->small_version <= r->large_version && r->large_version != 0;
    if (!small_is_due && (now_ms >= r->round_ms || is_crowded(r))) {
        write_large(r);
    } else if (r->small_version < r->version && now_ms >= r->small_ms) {
        write_small(r);
    }
}

static void watch_hosts(struct routes *r)
{
    for (unsigned i = 0; i < r->config->routes_n; i++) {
        const struct route_host *host = &r->config->routes[i];
        bool was_silent = r->silences[i].lasts;
        if (strcmp(host->store, r->config->store) != 0 &&
            silence_tick(&r->silences[i], host->address, uv_now(r->loop)) != was_silent) {
            log_info("event=routes.silence store=%s lasts=%d", host->store, !was_silent);
            r->silent ^= 1u << i;
            r->version++;
            r->opened_ms = was_silent ? uv_now(r->loop) : r->opened_ms;
        }
    }
}

/* ---- sessions ---- */

static void on_busy(struct child *c, const uint8_t *data, size_t size)
{
    struct routes *r = c->arg;
    if (buffer_append(&r->busy, data, size) != OK) {
        child_kill(c);
    }
}

static void on_drained(struct child *c)
{
    struct routes *r = c->arg;
    bool known = child_succeeded(c) && buffer_append(&r->busy, "", 1) == OK;
    char *rest = known ? (char *)r->busy.data : NULL;
    for (const char *name; (name = strsep(&rest, "\n")) != NULL;) {
        struct home_user *u = homes_find(r->homes, name);
        if (u != NULL) {
            u->route.sessions++;
            routes_drain(r, u);
        }
    }
    list_each_safe(at, &r->asked)
    {
        list_remove(at);
        if (!known) {
            list_push_back(&r->draining, at);
        }
    }
    r->lost_user = known && r->lost_user == r->lost_asked ? NULL : r->lost_user;
    buffer_deinit(&r->busy);
    r->drainer.again_ms = uv_now(r->loop) + (known ? ROUTES_DRAIN_MS : ROUTES_AGAIN_MS);
}

static void drain(struct routes *r)
{
    if (!is_idle(r, &r->drainer)) {
        return;
    }
    list_each_safe(at, &r->draining)
    {
        struct home_user *u = container_of(at, struct home_user, route.drain);
        if (routes_in_force(r, u)) {
            list_remove(at);
            if (is_routing(r)) {
                list_push_back(&r->asked, at);
            }
        }
    }
    r->lost_asked = r->lost_user != NULL && routes_in_force(r, r->lost_user) ? r->lost_user : NULL;
    if (list_empty(&r->asked) && r->lost_asked == NULL) {
        return;
    }
    struct lines l = open_lines(r);
    list_each(at, &r->asked)
    {
        if (l.out != NULL) {
            fprintf(l.out, "%s\n", container_of(at, struct home_user, route.drain)->name);
        }
    }
    ask(r, &r->drainer, DOVEADM_DRAIN, l);
}

/* ---- the trial ---- */

static void run_trial(uv_work_t *w)
{
    (void)trial_all(&container_of(w, struct routes, work)->trial);
}

static void on_tried(uv_work_t *w, int status)
{
    struct routes *r = container_of(w, struct routes, work);
    enum problem_kind fault = r->trial.outcome.fault;
    (void)status;
    r->tries = false;
    r->tried = fault == 0 ? TRIAL_PASSED : fault == PROBLEM_PROXY ? TRIAL_ALONE : TRIAL_FAILED;
    r->trial_ms = uv_now(r->loop) +
                  (fault == 0 ? ROUTES_ROUND_MS
                              : backoff_ms(ROUTES_AGAIN_MS, r->trial_failures, ROUTES_FAILED_MS));
    bool explained = problem_find(r->problems, PROBLEM_DOVECOT, "") != NULL;
    r->trial_failures = fault == 0 || explained ? 0 : r->trial_failures + 1;
    r->outcome = r->trial.outcome;
}

static void try_routes(struct routes *r)
{
    uint64_t now_ms = uv_now(r->loop);
    if (lacks_settings(r)) {
        r->tried = TRIAL_FAILED;
        r->trial_ms = 0;
    } else if (!r->tries && r->facts->version != 0 && r->small_version != 0 &&
               now_ms >= r->mode_ms && now_ms >= r->trial_ms) {
        r->trial.version = r->facts->version;
        r->tries = uv_queue_work(r->loop, &r->work, run_trial, on_tried) == 0;
    }
}

/* ---- users without a line ---- */

static bool has_mail(const struct feed_user *u)
{
    return u->mailboxes_n > 0 || u->listed != 0;
}

static bool is_alone(const struct routes *r)
{
    return r->has_claims && problem_find(r->problems, PROBLEM_COPY_FEED, "") != NULL;
}

/* The line of this name points to a silent partner, and no failover moves a name without a row. */
static bool is_left_behind(const struct routes *r, const struct home_user *known)
{
    return known->homeless && !known->home.closed && is_alone(r) &&
           strcmp(known->home.store, r->config->copies[COPY_PARTNER].store) == 0;
}

/* The next position of this store goes to the user's shard, which then knows the store. */
static void on_claimed(struct call *c)
{
    struct routes *r = c->arg;
    struct feed_user *u = container_of(c, struct routes_claim, call)->user;
    if (c->status == OK && c->request.response != NULL) {
        u->shard = c->request.response->shard;
        homes_ask(r->homes, u->name);
    }
}

/* The watch may have passed a user before a sweep named it. A user without mail is never reported,
 * and so gets no home by itself. The record chooses its store (storage/apply_home.c). */
static void search_home(struct routes *r, struct feed_user *u)
{
    Mq__HomeConfirm m = MQ__HOME_CONFIRM__INIT;
    Mq__Claim facts = MQ__CLAIM__INIT;
    if (r->searches == HOMES_QUESTIONS_MAX || uv_now(r->loop) < u->search_ms) {
        return;
    }
    struct routes_claim *claim = &r->claims[r->searches++];
    uint64_t waited_ms = uv_now(r->loop) - u->unrouted_ms;
    facts.is_alone = is_alone(r);
    facts.has_no_mail = !has_mail(u) && u->clean_ms != 0 && u->pending_since_ms == 0;
    const struct home_user *former = homes_find_former(r->homes, u->name, &(struct uuid){0});
    if (former != NULL) {
        facts.former =
            strcmp(former->home.store, r->config->store) == 0 ? FORMER_HERE : FORMER_ELSEWHERE;
    }
    if (waited_ms < ROUTES_CLAIM_MS && !facts.is_alone) {
        facts.named_ms = clock_wall_ms(&clock_system) - waited_ms;
    }
    const struct home_user *known = homes_find(r->homes, u->name);
    if (r->mode != MODE_MANUAL || (has_mail(u) && !facts.is_alone) ||
        (known != NULL && !(is_left_behind(r, known) && facts.has_no_mail))) {
        homes_ask(r->homes, u->name);
    } else if (!claim->call.waits) {
        m.user = u->name;
        m.store = (char *)r->config->store;
        m.word = HOME_BEGINS;
        m.claim = r->has_claims ? &facts : NULL;
        *claim = (struct routes_claim){{.done = on_claimed, .arg = r}, u};
        (void)user_record_confirm(&claim->call, r->homes->uplink, &m);
    }
    uint64_t pause_ms = ROUTES_SEARCH_MS + waited_ms / 4;
    u->search_ms = uv_now(r->loop) + (pause_ms < ROUTES_ROUND_MS ? pause_ms : ROUTES_ROUND_MS);
}

struct count {
    struct routes *routes;
    const char *name; /* of a user who has waited too long */
    uint64_t closed;  /* users whom the record has lost during a move; the others can still move */
};

static void count_unrouted(void *arg, struct feed_user *u)
{
    struct count *n = arg;
    struct routes *r = n->routes;
    if (u->seen == 0 || (int32_t)(u->seen - *r->sweep) < 0 || u->unknown != 0) {
        return;
    }
    const struct home_user *known = homes_find(r->homes, u->name);
    bool is_cut_off = known != NULL && (known->home.closed || is_left_behind(r, known));
    if (is_cut_off || (known != NULL && known->read_ms == 0)) {
        search_home(r, u); /* the watch has no row of a first home that copies elsewhere */
    }
    bool closed = is_cut_off && known->homeless && is_routing(r);
    if (!closed && map_takes_user(r->config, u->name) &&
        (known != NULL ? feed_config_route(r->config, known->home.store) != NULL
                       : !has_mail(u) && r->mode != MODE_MANUAL)) {
        u->unrouted_ms = 0;
        return;
    }
    if (u->unrouted_ms == 0) { /* a search for a user with a line pauses for a whole round */
        u->unrouted_ms = u->search_ms = uv_now(r->loop);
    }
    n->name = uv_now(r->loop) >= u->unrouted_ms + ROUTES_NEW_MS ? u->name : n->name;
    n->closed += closed;
    r->unrouted += !closed;
    if (known == NULL) {
        search_home(r, u);
    }
}

static void say_unrouted(struct routes *r)
{
    struct count n = {.routes = r};
    if (*r->sweep == 0 || uv_now(r->loop) < r->count_ms) {
        return;
    }
    r->unrouted = r->searches = 0;
    roster_each(r->roster, count_unrouted, &n);
    r->count_ms = uv_now(r->loop) + (r->searches > 0 ? ROUTES_SEARCH_MS : ROUTES_COUNT_MS);
    if (n.name == NULL) {
        problem_clear(r->problems, PROBLEM_UNROUTED, "");
    } else {
        raise_problem(
            r, PROBLEM_UNROUTED,
            (struct problem_facts){.names = {n.name}, .numbers = {r->unrouted + n.closed}});
    }
}

/* ---- problems ---- */

/* A Dovecot or a partner that does not answer has a problem of its own. */
static void say_problem(struct routes *r)
{
    const struct trial_outcome *o = &r->outcome;
    bool lasts = r->trial_failures >= ROUTES_FAILURES &&
                 problem_find(r->problems, PROBLEM_DOVECOT, "") == NULL;
    struct problem_facts facts = {.names = {missing_store(r)}};
    enum problem_kind kind = PROBLEM_ROUTING;
    if (facts.names[0] != NULL) {
        facts.cause = CAUSE_UNSET;
    } else if (has_map(r) && lacks_settings(r)) {
        facts.cause = CAUSE_NONE;
    } else if (r->writer.failures >= ROUTES_FAILURES) {
        facts = (struct problem_facts){.cause = CAUSE_NO_MAP, .names = {r->config->map_directory}};
    } else {
        bool explained =
            o->fault == PROBLEM_PROXY && problem_find(r->problems, PROBLEM_COPY_FEED, "") != NULL;
        facts = trial_facts(o);
        kind = lasts && !explained ? o->fault : 0;
    }
    for (enum problem_kind each = PROBLEM_ROUTING; each <= PROBLEM_PROXY; each++) {
        if (each == kind) {
            raise_problem(r, each, facts);
        } else {
            problem_clear(r->problems, each, "");
        }
    }
    if (uv_now(r->loop) >= r->split_ms + ROUTES_ROUND_MS) {
        problem_clear(r->problems, PROBLEM_SPLIT, "");
    }
}

/* ---- the owner ---- */

void routes_tick(struct routes *r)
{
    if (r->stopping || !r->config->dovecot) {
        return;
    }
    enum failover_mode mode = r->homes->mode == MODE_AUTO ? MODE_MANUAL : r->homes->mode;
    if (r->mode != mode) {
        r->mode = mode;
        r->mode_version = ++r->version;
        r->mode_ms = uv_now(r->loop);
        r->line = r->homes->file.added;
        r->round_ms = r->count_ms = 0;
    }
    if (has_map(r) && r->mode != MODE_UNKNOWN) {
        if (r->homes->watch.whole_ms != 0) {
            routes_confirm(r);
        }
        watch_hosts(r);
        write_map(r);
        drain(r);
        try_routes(r);
        say_unrouted(r);
    }
    say_problem(r);
}

void routes_start(struct routes *r)
{
    list_init(&r->changed);
    list_init(&r->draining);
    list_init(&r->asked);
    r->trial.config = r->config;
    r->writer.child.ended = on_written;
    r->drainer.child.ended = on_drained;
    r->writer.child.output = r->drainer.child.output = on_busy;
    r->writer.child.arg = r->drainer.child.arg = r;
}

void routes_stop(struct routes *r)
{
    r->stopping = true;
    r->trial.canceled = true;
    for (unsigned i = 0; i < ROUTE_HOSTS_MAX; i++) {
        silence_close(&r->silences[i]);
    }
    if (child_active(&r->drainer.child)) {
        child_kill(&r->drainer.child);
    }
}

void routes_deinit(struct routes *r)
{
    buffer_deinit(&r->busy);
}
