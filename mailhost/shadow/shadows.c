#include "mailhost/shadow/shadows.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "mailhost/shadow/ownerless.h"
#include "proto/net/loop.h"

#define DEFERRAL  "451 4.3.0 The message cannot be stored at two sites now, try again later"
#define EMERGENCY "451 4.3.2 Emergency mode, try again later"

#define ASKED_MS      1000u /* a question that was open so recently is still under way */
#define ROOM_BYTES    (64u * 1024u)
#define LOSS_AGAIN_MS 10000u
#define UNTAKEN_MS    30000u /* an automatic failover has taken over the queue by then */
#define LATE_SAID_MS  30000u /* so long a late message is a problem, unless the next one passes */
#define COMPLAINT_MS  10000u /* a message may lack its shadow so long before that is a problem */

static uint64_t now_ms(const struct shadows *s)
{
    return uv_now(&s->loop->uv);
}

static uint64_t wall_ms(void)
{
    return clock_wall_ms(&clock_system);
}

static uint64_t earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* ---- the 250 ---- */

/* A spool that takes nothing, or a helper that does not answer, counts as a silent partner. A file
 * that we cannot read never does. */
enum shadows_verdict shadows_verdict(const struct verdict_facts *f)
{
    bool lonely =
        f->failed == STATUS_NO_SPACE || f->failed == STATUS_CLOSED || (f->synced && f->silent);
    if ((f->synced && f->mirrored) || (lonely && (f->may_be_alone || !f->requires))) {
        return SHADOWS_ACCEPT;
    }
    if (f->late || (f->failed != OK && !lonely) || (lonely && f->refused)) {
        return f->requires ? SHADOWS_DEFER : SHADOWS_ACCEPT;
    }
    return SHADOWS_WAIT;
}

static bool may_be_alone(const struct shadows *s)
{
    return s->granted || s->spool.head.excused;
}

static bool wants_to_be_alone(const struct shadows *s)
{
    return mirror_is_silent(&s->mirror) || s->unable_ms != 0;
}

static bool is_refused(const struct shadows *s)
{
    return s->config->shadow == SHADOWS_REQUIRE && !may_be_alone(s) &&
           (s->mirror.silent_ms >= MIRROR_SILENT_MS + SHADOWS_QUORUM_MS ||
            (s->unable_ms != 0 && now_ms(s) >= s->unable_ms + SHADOWS_QUORUM_MS));
}

/* A message that is deferred here was never accepted, so nobody may replay it. */
static enum shadows_verdict judge_message(struct shadows *s, const char *id, uint64_t waited_ms)
{
    struct shadow *x = queue_id_valid(id) ? spool_add(&s->spool, SIDE_OWN, id) : NULL;
    struct verdict_facts f = {.requires = s->config->shadow == SHADOWS_REQUIRE,
                              .failed = queue_id_valid(id) ? STATUS_NO_SPACE : STATUS_INVALID,
                              .silent = mirror_is_silent(&s->mirror),
                              .may_be_alone = may_be_alone(s),
                              .refused = is_refused(s),
                              .late = waited_ms >= SHADOWS_ANSWER_MS};
    if (x != NULL) {
        x->asked_ms = now_ms(s);
        x->seen = s->capture.listings;
        x->seen_ms = wall_ms();
        f.failed = x->size == 0 && capture_is_mute(&s->capture) ? STATUS_CLOSED : x->failed;
        if (f.failed == OK) {
            capture_message(&s->capture, x);
            f.failed = x->failed;
        }
        f.synced = x->size > 0;
        f.mirrored = (x->flags & SHADOW_MIRRORED) != 0;
        f.late &= !f.requires || waited_ms >= SHADOWS_WAIT_MS ||
                  now_ms(s) >= x->progress_ms + SHADOWS_ANSWER_MS;
    }
    enum shadows_verdict v = shadows_verdict(&f);
    if (v != SHADOWS_WAIT) {
        s->late_ms = v == SHADOWS_DEFER && f.late ? now_ms(s) : 0;
    }
    if (x != NULL && v != SHADOWS_WAIT) {
        x->asked_ms = 0;
        s->unsent += v == SHADOWS_ACCEPT && !(f.synced && f.mirrored);
    }
    if (x != NULL && v == SHADOWS_DEFER) {
        spool_set_state(&s->spool, x, SHADOW_DELETED, wall_ms());
    }
    return v;
}

static bool judge(struct milter_port *p, const struct milter *m, uint64_t waited_ms,
                  const char **out_refusal)
{
    struct shadows *s = container_of(p, struct shadows, port);
    *out_refusal = NULL;
    if (m->question == MILTER_MAY_START) {
        return shadows_are_cleared(s, now_ms(s) - waited_ms);
    }
    if (m->question == MILTER_SENDER) {
        bool stranger = wall_ms() < s->emergency_until_ms && !milter_is_allowed(m, s->allowed);
        *out_refusal = stranger ? EMERGENCY : is_refused(s) ? DEFERRAL : NULL;
        s->status.deferrals += *out_refusal != NULL;
        return true;
    }
    enum shadows_verdict v = judge_message(s, m->id, waited_ms);
    *out_refusal = v == SHADOWS_DEFER ? DEFERRAL : NULL;
    s->status.deferrals += *out_refusal != NULL;
    return v != SHADOWS_WAIT;
}

static void on_packed(struct capture *c, struct shadow *x)
{
    mirror_send(&container_of(c, struct shadows, capture)->mirror, x);
}

/* ---- alone ---- */

static void on_alone(struct call *c)
{
    struct shadows *s = c->arg;
    if (c->status == OK) {
        s->recorded = s->granted = !s->ends;
        log_info("event=shadow.%s", s->ends ? "paired" : "alone");
    }
}

/* The host stops to accept alone before the record says so. */
static void ask_quorum(struct shadows *s)
{
    Mq__AdminAlone m = MQ__ADMIN_ALONE__INIT;
    Mq__Admin admin = MQ__ADMIN__INIT;
    bool wants = wants_to_be_alone(s);
    bool caught_up = !wants && s->unsent == 0 && mirror_has_told(&s->mirror, s->mirror.whole_word);
    if (s->call.waits || now_ms(s) < s->ask_ms || !(wants ? !s->granted : caught_up)) {
        return;
    }
    s->granted = false;
    if (!wants && !s->recorded) {
        return;
    }
    m.store = (char *)s->config->store;
    m.ends = s->ends = !wants;
    m.settings_version = s->settings_version;
    admin.body_case = MQ__ADMIN__BODY_ALONE;
    admin.alone = &m;
    s->ask_ms = now_ms(s) + SHADOWS_ASK_MS;
    s->call = (struct call){.deadline_ms = SHADOWS_QUORUM_MS, .done = on_alone, .arg = s};
    (void)call_start(&s->call, s->homes->uplink, &admin.base);
}

/* ---- orders ---- */

static struct queue_order order_for(const Mq__FeedAnswer *a, const char *store)
{
    size_t n = strlen(store);
    for (size_t i = 0; i < a->n_takeovers; i++) {
        if (n > 0 && strncmp(a->takeovers[i], store, n) == 0 && a->takeovers[i][n] == '=') {
            return queue_order_decode(a->takeovers[i] + n + 1);
        }
    }
    return (struct queue_order){0};
}

void shadows_settings(struct shadows *s, const Mq__FeedAnswer *a, uint64_t sent_ms)
{
    char *list;
    if (a->settings_version == 0) {
        return; /* the node has not read them yet */
    }
    s->settings_ms = sent_ms;
    s->settings_version = a->settings_version;
    s->own_order = order_for(a, s->config->store);
    s->partner_order = order_for(a, s->config->copies[COPY_PARTNER].store);
    s->recorded = alone_time_lasts(alone_time_decode(a->alone));
    s->emergency_until_ms = strtoull(a->emergency, &list, 10);
    snprintf(s->allowed, sizeof(s->allowed), "%s", list);
}

/* The partner may remove mail here only after an order of the nodes, and only mail that this order
 * can cover. */
static void remove_taken(struct shadows *s)
{
    struct intake *in = &s->intake;
    uint64_t number = s->own_order.number;
    if (number == 0 || in->takeover != number) {
        return;
    }
    for (; in->taken.size > 0; in->taken.size -= QUEUE_ID_SIZE) {
        const char *id = (const char *)in->taken.data + in->taken.size - QUEUE_ID_SIZE;
        uint64_t made_ms = queue_id_us(id) / 1000;
        if (made_ms != 0 && made_ms <= number + REPLAY_ORDER_MS &&
            capture_remove(&s->capture, id) != OK) {
            return;
        }
    }
    if (s->spool.head.obeyed != number && !capture_removes(&s->capture)) {
        s->spool.head.obeyed = number;
        (void)spool_save_head(&s->spool);
        log_info("event=shadow.cleared number=%llu", (unsigned long long)number);
    }
}

/* If the nodes or the partner stay away, doubled mail is better than none. */
bool shadows_are_cleared(const struct shadows *s, uint64_t since_ms)
{
    return now_ms(s) >= since_ms + SHADOWS_CLEAR_MS ||
           (s->settings_ms >= since_ms && s->spool.head.obeyed >= s->own_order.number &&
            !capture_removes(&s->capture));
}

/* This loss is for the addresses whose user is not known. No look protects them from a second
 * delivery, so it is noted once, and only for the mail of the partner's last moments. */
static void lose_others(struct shadows *s, uint64_t safe_ms)
{
    struct spool_user *u = spool_user(&s->spool, "", true);
    uint64_t heard_ms = s->intake.heard_ms;
    if (u == NULL || (u->lost_ms > safe_ms && heard_ms < u->changed_ms)) {
        return;
    }
    spool_lose(&s->spool, u,
               heard_ms != 0 ? earlier(wall_ms(), heard_ms + REPLAY_LATE_MS) : wall_ms(),
               u->lost_ms > safe_ms ? earlier(safe_ms, u->safe_ms) : safe_ms, 1);
}

/* A new host, or one that was down for long, must not replay for a fire of the past. */
static void follow_order(struct shadows *s)
{
    struct queue_order o = s->partner_order;
    bool knows_safe_times = s->homes->watch.whole_ms != 0;
    if (knows_safe_times && replay_order(&s->replay, o, s->intake.protected_ms) &&
        (o.takes & TAKES_WAITING) != 0 && wall_ms() < o.number + REPLAY_ORDER_MS) {
        lose_others(s, s->homes->times[TIMES_PARTNER].safe_ms);
    }
}

/* What this host has given away is safe when the partner's Postfix has it. */
static void release_given(struct shadows *s)
{
    if (s->intake.replayed && s->intake.whole && s->intake.takeover >= s->spool.head.obeyed &&
        s->intake.takeover == s->own_order.number) {
        list_each(at, &s->spool.all)
        {
            spool_flag(&s->spool, container_of(at, struct shadow, link), SHADOW_GIVEN, false);
        }
    }
}

bool shadows_lose(struct shadows *s, const char *user, uint64_t safe_ms, uint64_t generation)
{
    struct spool *spool = &s->spool;
    struct spool_user *u = spool_user(spool, user, true);
    if (u == NULL) {
        return false;
    }
    bool same = u->lost_ms != 0 && u->generation == generation;
    if (generation == 0 && same && wall_ms() < u->lost_ms + SHADOW_KEPT_MS) {
        safe_ms = earlier(safe_ms, u->safe_ms); /* Dovecot may have lost more since then */
        same = wall_ms() < u->lost_ms + LOSS_AGAIN_MS;
    } else {
        same &= generation != 0;
    }
    if (!same && generation != 0 && mirror_is_silent(&s->mirror)) {
        lose_others(s, safe_ms); /* before the move can change the safe time */
    }
    if (!same) {
        const struct home_user *h = homes_find(s->homes, user);
        bool unfinished = u->lost_ms != 0 && u->waits == s->replay.passes;
        u->was_open = generation != 0 && h != NULL && !h->homeless && h->account.absences == 0 &&
                      h->account.ended_ms == 0 && !h->account.doubted;
        spool_lose(spool, u, wall_ms(), unfinished ? earlier(safe_ms, u->safe_ms) : safe_ms,
                   generation);
        u->line = spool->file.added;
    }
    return spool->file.synced >= u->line || spool->file.failed != OK;
}

void shadows_raise(struct shadows *s, const char *user, uint64_t safe_ms)
{
    struct spool_user *u = spool_user(&s->spool, user, false);
    if (u != NULL && safe_ms > u->safe_ms) {
        spool_lose(&s->spool, u, u->lost_ms, safe_ms, u->generation);
    }
}

/* ---- the settings of Postfix ---- */

static void check_postfix(uv_work_t *w)
{
    struct shadows *s = container_of(w, struct shadows, check);
    s->plan = (struct postfix_plan){0};
    s->planned = postfix_plan_here(s->config, (enum shadow_mode)s->config->shadow,
                                   &s->replay.canceled, &s->plan);
    local_domains_read(s->config, &s->replay.canceled, &s->local);
}

static void on_checked(uv_work_t *w, int canceled)
{
    struct shadows *s = container_of(w, struct shadows, check);
    (void)canceled;
    s->checks = false;
    s->setup = s->planned == OK && s->plan.changes.size > 0 ? STATUS_CONFLICT : s->planned;
    s->check_ms = now_ms(s) + (s->setup == OK ? SHADOWS_CHECK_MS : SHADOWS_RECHECK_MS);
    memcpy(s->unfit, s->plan.first, sizeof(s->unfit));
    buffer_deinit(&s->plan.changes);
    s->replay.local = s->local;
}

/* An edit of Postfix's settings may end the protection. So they are checked at once, and not a
 * minute later. */
static void look_for_edits(struct shadows *s)
{
    uint64_t ns = 0;
    for (unsigned i = 0; s->queues->n > 0 && i < 2; i++) {
        char path[SETTING_ITEM_MAX + 16];
        struct stat st;
        snprintf(path, sizeof(path), "%s/%s.cf", s->queues->feeds[0]->directory,
                 i == 0 ? "main" : "master");
        ns += stat(path, &st) == 0
                  ? (uint64_t)st.st_ctim.tv_sec * 1000000000 + (uint64_t)st.st_ctim.tv_nsec
                  : 0;
    }
    if (!s->checks && ns != s->changed_ns) {
        s->changed_ns = ns;
        s->check_ms = 0;
    }
}

/* ---- what is not protected ---- */

struct count {
    uint64_t n;
    const struct shadow *oldest;
};

struct counts {
    struct count unprotected, vanished[SIDES];
    uint64_t unshadowed, unsent, ownerless;
    uint64_t untaken;    /* mail that waits at the partner */
    enum status listing; /* of the ownerless mail */
};

static void count(struct count *c, const struct shadow *x)
{
    c->n++;
    c->oldest = c->oldest == NULL || x->since_ms < c->oldest->since_ms ? x : c->oldest;
}

/* A hold may be logged long before its message is accepted. */
static struct counts count_all(const struct shadows *s)
{
    struct counts c = {0};
    c.listing = ownerless_count(s->config->state, &c.ownerless);
    list_each(at, &s->spool.all)
    {
        const struct shadow *x = container_of(at, struct shadow, link);
        bool accepted = (x->asked_ms == 0 || now_ms(s) > x->asked_ms + ASKED_MS) &&
                        (x->size > 0 || x->notes_n > 0 || x->failed != OK || x->seen != 0);
        if ((x->flags & (SHADOW_ALARMS | SHADOW_TAKEN)) == SHADOW_ALARMS) {
            count(&c.vanished[x->side], x);
        }
        c.untaken += x->side == SIDE_PARTNER && shadow_waits(x) && x->size > 0 &&
                     (x->flags & SHADOW_TAKEN) == 0;
        if (x->side != SIDE_OWN || !accepted || !shadow_at_risk(x, s->spool.safe_ms)) {
            continue;
        }
        if ((x->flags & SHADOW_MIRRORED) == 0 || x->size == 0) {
            count(&c.unprotected, x);
            c.unshadowed += x->size == 0 && x->in_store;
            c.unsent += x->size > 0;
        }
    }
    return c;
}

static void set_problem(struct shadows *s, enum problem_kind kind, const char *object, bool has,
                        struct problem_facts f)
{
    if (has) {
        problem_raise(s->problems, kind, object, wall_ms(), &f);
    } else {
        problem_clear(s->problems, kind, object);
    }
}

static void say_setup(struct shadows *s)
{
    enum status queue = s->capture.failed;
    struct problem_facts f = {.names = {s->unfit}};
    if (queue != OK) {
        f = (struct problem_facts){.cause = CAUSE_SILENT, .numbers = {queue}};
    } else if (s->setup != OK && s->setup != STATUS_CONFLICT) {
        f.cause = CAUSE_INSTANCES;
    } else if (s->setup == OK) {
        f = (struct problem_facts){.cause = CAUSE_SEVERAL, .numbers = {s->queues->n}};
    }
    s->status.captures = queue == OK && s->setup == OK && s->queues->n <= 1;
    set_problem(s, PROBLEM_SHADOW_SETUP, "", !s->status.captures && s->setup != STATUS_BUSY, f);
}

static void say_problems(struct shadows *s, const struct counts *c)
{
    const struct replay *r = &s->replay;
    const char *directory = s->config->state_directory;
    const char *partner = s->config->copies[COPY_PARTNER].store;
    const struct shadow *oldest = c->unprotected.oldest;
    enum status disk = s->full ? STATUS_NO_SPACE : s->spool.file.failed;
    bool silent = mirror_is_silent(&s->mirror);
    set_problem(s, PROBLEM_SHADOW_SPOOL, "", disk != OK || s->spool.evicted_ms > s->spool.safe_ms,
                (struct problem_facts){disk != OK ? CAUSE_NONE : CAUSE_FULL, {directory}, {disk}});
    bool stalls = s->late_ms != 0 && now_ms(s) < s->late_ms + LATE_SAID_MS;
    set_problem(s, PROBLEM_DEFERS, "", is_refused(s) || stalls,
                (struct problem_facts){.cause = is_refused(s) ? CAUSE_NONE : CAUSE_SILENT});
    set_problem(s, PROBLEM_ALONE, "", silent && !is_refused(s),
                (struct problem_facts){
                    .cause = partner[0] != '\0' ? CAUSE_NONE : CAUSE_UNSET,
                    .names = {partner},
                    .numbers = {s->mirror.refusal != OK ? s->mirror.refusal : STATUS_UNREACHABLE}});
    set_problem(s, PROBLEM_PARTNER_QUEUE, "",
                c->untaken > 0 && s->mirror.refusal == OK && s->mirror.silent_ms >= UNTAKEN_MS,
                (struct problem_facts){.names = {partner, partner}, .numbers = {c->untaken}});
    const char *id = oldest != NULL ? oldest->id : "";
    set_problem(s, PROBLEM_UNPROTECTED, "",
                !silent && oldest != NULL && wall_ms() > oldest->since_ms + COMPLAINT_MS,
                (struct problem_facts){.names = {id, id}, .numbers = {c->unprotected.n}});
    const struct count *gone = &c->vanished[c->vanished[SIDE_PARTNER].n > 0];
    set_problem(s, PROBLEM_VANISHED, "", gone->n > 0,
                (struct problem_facts){gone == c->vanished ? CAUSE_NONE : CAUSE_PARTNER,
                                       {gone->n > 0 ? gone->oldest->id : ""},
                                       {gone->n}});
    set_problem(s, PROBLEM_REPLAY, "", r->left > 0,
                (struct problem_facts){r->failed_id[0] != '\0' ? CAUSE_REFUSED : CAUSE_NONE,
                                       {r->failed_id, r->failed_why},
                                       {r->left}});
    set_problem(s, PROBLEM_REPLAY, "held", c->ownerless > 0 || c->listing != OK,
                c->listing == OK ? (struct problem_facts){CAUSE_FORMER, {directory}, {c->ownerless}}
                                 : (struct problem_facts){CAUSE_UNREAD, {directory}, {c->listing}});
    set_problem(s, PROBLEM_EMERGENCY, "", wall_ms() < s->emergency_until_ms,
                (struct problem_facts){.numbers = {s->emergency_until_ms}});
}

/* Mail that has come and gone shows only in the log. While the log cannot be trusted, or the
 * settings of Postfix are not checked yet, nothing counts as protected. */
static void sum_up(struct shadows *s, const struct counts *c)
{
    Mq__HostShadows *m = &s->status;
    struct spool *spool = &s->spool;
    uint64_t known_ms = earlier(s->capture.listed_ms, s->capture.logged_ms);
    if (s->queues->n > 0 &&
        problem_find(s->problems, PROBLEM_QUEUE_WORDLESS, s->queues->feeds[0]->instance) != NULL) {
        spool->head.gap_ms = wall_ms();
    }
    bool known = spool->head.gap_ms < spool->safe_ms && s->setup != STATUS_BUSY &&
                 wall_ms() < known_ms + 3 * s->config->queue_interval_ms + COMPLAINT_MS;
    known_ms = c->unprotected.n > 0 ? earlier(known_ms, c->unprotected.oldest->since_ms) : known_ms;
    m->mode = (uint32_t)s->config->shadow;
    m->paired = !wants_to_be_alone(s) && mirror_has_told(&s->mirror, s->mirror.whole_word);
    m->trusts_partner = s->intake.complete;
    m->unprotected = c->unprotected.n + c->vanished[SIDE_PARTNER].n + s->replay.left + c->ownerless;
    m->unshadowed = c->unshadowed;
    s->mirror.protected_ms = known ? known_ms : 0;
    m->protected_ms = c->listing == OK ? s->mirror.protected_ms : 0;
    m->own = spool->files[SIDE_OWN];
    m->of_partner = spool->files[SIDE_PARTNER];
    m->bytes = spool->bytes;
    m->raw_bytes = spool->raw_bytes;
    m->replays_left = s->replay.left;
    m->replays_total = s->replay.total;
    s->unsent = c->unsent;
}

static uint64_t counted_ms(struct spool *spool, struct shadow *x)
{
    return replay_counted_ms(&container_of(spool, struct shadows, spool)->replay, x);
}

static void pass(struct shadows *s)
{
    const struct store_times *times = s->homes->times;
    s->spool.safe_ms = earlier(times[TIMES_OWN].safe_ms, times[TIMES_PARTNER].safe_ms);
    replay_pass(&s->replay);
    release_given(s);
    spool_sweep(&s->spool);
    s->full = now_ms(s) < s->capture.full_until_ms || spool_room(&s->spool, ROOM_BYTES) != OK;
    bool is_able = !s->full && !capture_is_mute(&s->capture);
    s->unable_ms = is_able ? 0 : s->unable_ms != 0 ? s->unable_ms : now_ms(s);
    struct counts c = count_all(s);
    look_for_edits(s);
    say_setup(s);
    sum_up(s, &c);
    say_problems(s, &c);
}

/* ---- the owner ---- */

void shadows_turn(struct shadows *s)
{
    milter_port_turn(&s->port);
    s->mirror.listed = s->capture.listed_ms != 0;
    s->mirror.alone = may_be_alone(s) || s->unsent > 0;
    s->mirror.takeover = s->replay.announced;
    s->mirror.replayed = replay_has_ended(&s->replay);
    mirror_turn(&s->mirror);
    replay_turn(&s->replay);
    spool_turn(&s->spool, s->stop_ms != 0 || s->intake.answers_owed > 0);
}

void shadows_tick(struct shadows *s)
{
    const struct queue_feed *first = s->queues->n > 0 ? s->queues->feeds[0] : NULL;
    capture_tick(&s->capture, first != NULL && first->step > QUEUE_SETTINGS ? first : NULL);
    mirror_tick(&s->mirror);
    intake_tick(&s->intake);
    trace_tick(&s->spool.trace, &s->loop->uv);
    follow_order(s);
    remove_taken(s);
    ask_quorum(s);
    if (!s->checks && now_ms(s) >= s->check_ms) {
        s->checks = true;
        must(uv_queue_work(&s->loop->uv, &s->check, check_postfix, on_checked) == 0);
    }
    if (now_ms(s) >= s->pass_ms) {
        s->pass_ms = now_ms(s) + SHADOWS_PASS_MS;
        pass(s);
    }
}

enum status shadows_open(struct shadows *s, struct error *e)
{
    mq__host_shadows__init(&s->status);
    door_init(&s->door, s->config->helper, DOOR_ANSWER_S);
    door_init(&s->capture.slow_door, s->config->helper, DOOR_LIST_S);
    s->spool.loop = &s->loop->uv;
    s->spool.config = s->config;
    s->spool.counted_ms = counted_ms;
    return spool_open(&s->spool, e);
}

void shadows_start(struct shadows *s)
{
    s->setup = STATUS_BUSY;
    s->status.mode = (uint32_t)s->config->shadow;
    s->port.judge = judge;
    milter_port_init(&s->port);
    s->capture.spool = s->mirror.spool = s->intake.spool = s->replay.spool = &s->spool;
    s->capture.door = s->replay.door = &s->door;
    s->capture.problems = s->problems;
    s->capture.port = &s->port;
    s->capture.packed = on_packed;
    s->mirror.dialer = (struct dialer){.loop = s->loop, .config = s->config, .tls = s->tls};
    mirror_start(&s->mirror);
    s->replay.homes = s->homes;
    replay_start(&s->replay);
}

/* The partner should not need the quorum while this host is away for maintenance. */
bool shadows_stop(struct shadows *s)
{
    const struct state_file *notes = &s->spool.file;
    s->stop_ms = s->stop_ms != 0 ? s->stop_ms : now_ms(s) + SHADOWS_STOP_MS;
    s->mirror.stops = s->replay.stopping = true;
    return now_ms(s) >= s->stop_ms || (s->replay.running == 0 && notes->synced == notes->added &&
                                       (s->mirror.dialer.state != DIALER_READY ||
                                        mirror_has_told(&s->mirror, s->mirror.stop_word)));
}

void shadows_close(struct shadows *s)
{
    milter_port_close(&s->port);
    capture_stop(&s->capture);
    dialer_close(&s->mirror.dialer);
    replay_close(&s->replay);
}

void shadows_deinit(struct shadows *s)
{
    replay_deinit(&s->replay);
    intake_deinit(&s->intake);
    mirror_deinit(&s->mirror);
    capture_deinit(&s->capture);
    door_deinit(&s->door);
    spool_deinit(&s->spool);
}
