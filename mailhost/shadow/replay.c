#include "mailhost/shadow/replay.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "mailhost/helper/received.h"
#include "mailhost/shadow/ownerless.h"
#include "mailhost/shadow/queue_file.h"
#include "mailhost/shadow/spool_file.h"

#define LOOK_IDS_MAX 2000u
#define TURN_MAX     64u /* shadows that one turn considers */

static uint64_t now_ms(const struct replay *r)
{
    return uv_now(r->spool->loop);
}

/* ---- the user of an address ---- */

static bool is_own_domain(struct replay *r, const char *domain, bool learns)
{
    unsigned i = 0;
    while (i < REPLAY_DOMAINS && r->domains[i][0] != '\0' &&
           strcasecmp(r->domains[i], domain) != 0) {
        i++;
    }
    if (learns && i < REPLAY_DOMAINS) {
        snprintf(r->domains[i], sizeof(r->domains[i]), "%s", domain);
    }
    return i < REPLAY_DOMAINS && r->domains[i][0] != '\0';
}

/* Dovecot's usual rules: lower case, without the detail, and perhaps without the domain. The
 * mailbox of a namesake must not answer for a foreign address, so the domain must be our own. */
static struct home_user *find_user(struct replay *r, const char *address)
{
    char name[SHADOW_ADDRESS_SIZE];
    struct home_user *u = homes_find(r->homes, address);
    const char *domain = strrchr(address, '@');
    size_t n = strcspn(address, "+@");
    snprintf(name, sizeof(name), "%.*s%s", (int)n, address, domain != NULL ? domain : "");
    for (char *c = name; *c != '\0'; c++) {
        *c = (char)tolower((unsigned char)*c);
    }
    u = u != NULL ? u : homes_find(r->homes, name);
    name[n] = '\0';
    if (u == NULL && domain != NULL && is_own_domain(r, domain + 1, false)) {
        u = homes_find(r->homes, name);
    }
    /* An excluded user may have had a home. No takeover opens it, and no helper searches it. */
    return u != NULL && feed_config_follows(r->spool->config, u->name) ? u : NULL;
}

/* A stored message follows each rename of its account, as far as the new names are enabled.
 * The note of a replay no longer has the time of the first delivery. So after a restart the checks
 * follow the renames from the time of arrival. */
static void find_owner(struct replay *r, const struct shadow *shadow, struct note *n)
{
    if (n->keeps_user) {
        return;
    }
    struct home_user *u = n->named = n->named != NULL ? n->named : find_user(r, n->address);
    const struct rename *x = NULL;
    if (u != NULL && (n->outcome == OUTCOME_STORED || n->outcome == OUTCOME_REPLAYED)) {
        x = replay_find_rename(
            shadow, n->outcome == OUTCOME_STORED ? n->at_ms : shadow->since_ms, &u->account.renames,
            u->account.unsure_ms,
            u->account.recorded == ACCOUNT_ENDED ? u->account.ended_ms : UINT64_MAX);
    }
    n->renamed_ms = 0;
    n->awaits_name = false;
    while (x != NULL) {
        struct home_user *heir = homes_find_heir(r->homes, x->heir);
        n->renamed_ms = x->ended_ms;
        n->awaits_name =
            heir == NULL ||
            (heir->account.recorded == ACCOUNT_ENDED && heir->account.ended_ms <= x->ended_ms) ||
            (x->waits && heir->account.recorded != ACCOUNT_OPEN);
        if (n->awaits_name) {
            break;
        }
        u = heir;
        /* A former owner of the new name may have ended only after the rename. */
        if ((x->waits || uuid_equal(&u->account.found.inbox, &x->inbox)) &&
            u->account.ended_ms > x->ended_ms) {
            n->renamed_ms = u->account.ended_ms;
        }
        const struct rename *next = renames_find(&u->account.renames, &x->inbox);
        x = next != NULL && next->ended_ms > x->ended_ms ? next : NULL;
    }
    n->user = u;
}

static bool is_absent(const struct note *n, const struct home_user *u)
{
    return u != NULL && !u->homeless && (u->account.recorded == ACCOUNT_ABSENT || n->awaits_name);
}

static void learn_domains(struct replay *r, const struct shadow *x)
{
    for (uint32_t i = 0; i < x->notes_n; i++) {
        const char *domain = strrchr(x->notes[i].address, '@');
        if (x->notes[i].outcome == OUTCOME_STORED && domain != NULL && domain[1] != '\0') {
            (void)is_own_domain(r, domain + 1, true);
        }
    }
}

/* ---- the plan ---- */

static bool searches(enum replay_step step)
{
    return step == REPLAY_LOOK || step == REPLAY_CHECK;
}

/* The record forgets the mailboxes of an account that leaves, and the safe time then passes their
 * uncopied mail. So older mail is searched for, unless the row says that all had its copy. */
static bool is_forgotten(const struct note *n, const struct home_user *u)
{
    return u != NULL && u->account.forgot_ms != 0 &&
           n->at_ms < u->account.forgot_ms + REPLAY_CLOCKS_MS &&
           (u->account.uncopied != UNCOPIED_NONE ||
            (u->account.recorded != ACCOUNT_ABSENT && !renames_wait(&u->account.renames)));
}

static uint64_t safe_ms_of(const struct note *n, const struct spool_user *loss)
{
    uint64_t since_ms = !is_forgotten(n, n->named) && !is_forgotten(n, n->user) ? UINT64_MAX
                        : n->renamed_ms != 0                                    ? 0
                                             : n->named->account.ended_ms;
    return since_ms < loss->safe_ms ? since_ms : loss->safe_ms;
}

static uint64_t counted_ms_of(struct replay *r, const struct note *n, const struct home_user *u)
{
    if (!is_forgotten(n, u) || u->homeless) {
        return 0;
    }
    if (u->account.uncopied != UNCOPIED_NONE && now_ms(r) >= u->asked_ms + REPLAY_ASK_MS) {
        homes_ask(r->homes, u->name); /* the watch has no row of a removed user */
    }
    return u->account.uncopied != UNCOPIED_NONE ? UINT64_MAX : u->account.forgot_ms;
}

/* A feed that has just started does not know yet which accounts are absent. */
uint64_t replay_counted_ms(struct replay *r, struct shadow *x)
{
    uint64_t ms = x->state_ms;
    if (r->homes->watch.whole_ms == 0) {
        return clock_wall_ms(&clock_system);
    }
    learn_domains(r, x);
    for (struct note *n = x->notes; n < x->notes + x->notes_n; n++) {
        if (n->outcome != OUTCOME_SENT && n->outcome != OUTCOME_BOUNCED) {
            find_owner(r, x, n);
            uint64_t named_ms = counted_ms_of(r, n, n->named),
                     user_ms = counted_ms_of(r, n, n->user);
            ms = named_ms > ms ? named_ms : ms;
            ms = user_ms > ms ? user_ms : ms;
        }
    }
    return ms;
}

/* u: NULL if the address has no known user. loser: whose loss counts, as in struct spool_user. */
static enum replay_step plan_for(struct replay *r, const struct shadow *x, const struct note *n,
                                 const struct home_user *u, const char *loser)
{
    const struct spool_user *loss = spool_user(r->spool, loser, false);
    const struct shadow *next =
        x->state == SHADOW_REQUEUED ? spool_find(r->spool, x->side, x->successor) : NULL;
    bool restored = u != NULL && loss != NULL && loss->lost_ms != 0 && loss->generation == 0;
    bool left = u != NULL && loss != NULL && !u->home.closed &&
                u->home.generation >= loss->generation &&
                strcmp(u->home.store, r->spool->config->store) != 0;
    /* The old home has taken the user back, or an absent account has returned there. A look here
     * must wait until its mail is copied. */
    bool lags =
        left && (u->home.generation == loss->generation || n->at_ms < u->account.forgot_ms) &&
        n->outcome >= OUTCOME_MARKED && r->homes->times[TIMES_PARTNER].safe_ms < u->home.changed_ms;
    bool is_closed = u != NULL && !r->takes_mail(r, u, restored);
    /* The takeover of a renamed account must first show whether the new name has its INBOX. */
    bool has_ended = u != NULL && !n->awaits_name && u->account.ended_ms > n->renamed_ms &&
                     !(is_closed && n->renamed_ms != 0);
    struct replay_facts f = {
        .successor = next != NULL && next->size > 0,
        .has_user = u != NULL,
        .absent = is_absent(n, u),
        .expands = n->in_file && local_domains_have(&r->local, n->address),
        .knows_renames = r->homes->watch.whole_ms != 0,
        .unsettled = r->homes->watch.whole_ms < r->ordered_ms || lags || is_closed,
        .lost_ms = loss != NULL ? loss->lost_ms : 0,
        .safe_ms = loss != NULL ? safe_ms_of(n, loss) : 0,
        .left_ms = left ? u->home.changed_ms : 0,
        .former_ms = has_ended ? u->account.ended_ms : 0,
        .was_open = loss != NULL && loss->was_open,
        .vacant = u != NULL && u->account.recorded != ACCOUNT_OPEN,
        .restored = restored,
        .heard_ms = r->homes->times[TIMES_PARTNER].complete_ms,
        .now_ms = clock_wall_ms(&clock_system)};
    return replay_plan(x, n, &f);
}

/* The log does not say which recipient has led to an address that the file lacks. So if the message
 * may be missing there, each recipient that stayed on this host gets it again. An alias may lead to
 * any name, so its mail is held if any has got another owner since. */
static enum replay_step step_of(struct replay *r, const struct shadow *x, struct note *n)
{
    if (!n->in_file) {
        return REPLAY_SKIP;
    }
    find_owner(r, x, n);
    const struct home_user *u = n->user;
    bool is_delivered = n->outcome > OUTCOME_DEFERRED || !shadow_waits(x);
    enum replay_step again =
        is_delivered && x->since_ms < r->homes->reused_ms ? REPLAY_HOLD : REPLAY_SEND;
    if (x->alias_lacks && n->outcome != OUTCOME_SENT && n->outcome <= OUTCOME_STORED &&
        (is_delivered || (x->flags & SHADOW_TAKEN) != 0)) {
        return again;
    }
    enum replay_step step = plan_for(r, x, n, u, u != NULL ? n->named->name : "");
    step = step == REPLAY_SKIP && n->outcome == OUTCOME_MARKED ? plan_for(r, x, n, u, "") : step;
    return step == REPLAY_SEND && (u == NULL || n->outcome == OUTCOME_MARKED) ? again : step;
}

struct verdict {
    enum replay_step step; /* the highest one */
    bool important;
    const struct home_user *user; /* of a look */
};

static struct verdict judge(struct replay *r, struct shadow *x)
{
    struct verdict v = {REPLAY_SKIP, false, NULL};
    x->alias_lacks = false;
    for (const struct note *n = x->notes; n < x->notes + x->notes_n; n++) {
        x->alias_lacks |= !n->in_file && plan_for(r, x, n, NULL, "") == REPLAY_SEND;
    }
    for (uint32_t i = 0; i < x->notes_n; i++) {
        struct note *n = &x->notes[i];
        enum replay_step step = step_of(r, x, n);
        struct spool_user *u = step != REPLAY_SKIP && n->user != NULL
                                   ? spool_user(r->spool, n->user->name, true)
                                   : NULL;
        if (u != NULL && step == REPLAY_PARK) {
            n->user->account.awaited_ms = now_ms(r);
        }
        if (u != NULL) {
            u->waits = r->passes;
            v.important |=
                step >= REPLAY_SEND && feed_config_is_important(r->spool->config, u->name);
        }
        v.user = searches(step) && step >= v.step ? n->user : v.user;
        v.step = step > v.step ? step : v.step;
    }
    return v;
}

/* ---- loads ---- */

static void load_files(uv_work_t *w)
{
    struct replay *r = container_of(w, struct replay, load.work);
    char address[SHADOW_ADDRESS_SIZE];
    for (unsigned i = 0; i < r->load.n; i++) {
        struct block *raw = NULL;
        struct queue_file f = {0};
        enum status s =
            spool_file_load(r->spool->directory, spool_name(r->load.shadows[i]).text, &raw);
        s = s == OK ? queue_file_read((struct bytes){raw->data, raw->size}, &f, NULL) : s;
        for (size_t k = 0; s == OK && k < f.recipients_n; k++) {
            shadow_address(f.recipients[k].address, false, address);
            s = buffer_append(&r->load.addresses[i], address, strlen(address) + 1);
        }
        r->load.status[i] = s;
        queue_file_deinit(&f);
        block_unref(raw);
    }
}

static void say_failure(struct replay *r, struct shadow *x, const char *why)
{
    if (strcmp(r->failed_why, why) != 0) {
        log_error("event=replay.failed message=MQ-SHADOW-REPLAY id=%s why=\"%s\"", x->id, why);
    }
    snprintf(r->failed_id, sizeof(r->failed_id), "%s", x->id);
    snprintf(r->failed_why, sizeof(r->failed_why), "%.*s", (int)sizeof(r->failed_why) - 1, why);
    x->again_ms = now_ms(r) + REPLAY_AGAIN_MS;
}

/* A shadow that cannot be read is not taken over, so that the old host still sends its message. */
static void take_load(struct replay *r, struct shadow *x, const struct buffer *b, enum status s)
{
    for (size_t at = 0; s == OK && at < b->size; at += strlen((const char *)b->data + at) + 1) {
        struct note *n = shadow_note(x, (const char *)b->data + at, true);
        s = n != NULL ? OK : STATUS_NO_MEMORY;
        if (n != NULL) {
            n->in_file = true;
            n->checks_left = n->outcome == OUTCOME_REPLAYED ? REPLAY_CHECKS : 0; /* a restart */
        }
    }
    x->loaded = s == OK;
    if (s != OK) {
        say_failure(r, x, status_text(s));
    }
    if (s == STATUS_CORRUPT || s == STATUS_NOT_FOUND || s == STATUS_WRONG_FORMAT) {
        spool_flag(r->spool, x, SHADOW_TAKEN, false);
    }
    if (s == STATUS_CORRUPT || s == STATUS_NOT_FOUND) {
        spool_drop_file(r->spool, x);
    }
}

static void on_loaded(uv_work_t *w, int canceled)
{
    struct replay *r = container_of(w, struct replay, load.work);
    (void)canceled;
    for (unsigned i = 0; i < r->load.n; i++) {
        take_load(r, r->load.shadows[i], &r->load.addresses[i], r->load.status[i]);
        r->load.shadows[i]->users--;
        buffer_deinit(&r->load.addresses[i]);
    }
    r->load.n = 0;
    replay_pass(r);
}

/* ---- passes ---- */

static bool is_candidate(const struct spool *s, const struct shadow *x)
{
    return x->size > 0 && x->judged != s->version &&
           ((x->flags & SHADOW_TAKEN) != 0 || x->since_ms <= s->lost_ms + REPLAY_LATE_MS);
}

static void consider(struct replay *r, struct shadow *x)
{
    struct verdict v = judge(r, x);
    x->replays = v.step != REPLAY_SKIP;
    r->left += v.step > REPLAY_PARK;
    if (v.step == REPLAY_CHECK) {
        list_push_back(&r->checks, &x->due);
    } else if (v.step >= REPLAY_SEND && now_ms(r) >= x->again_ms) {
        list_push_back(v.important ? &r->first : &r->rest, &x->due);
    } else if (v.step == REPLAY_SKIP && r->homes->watch.whole_ms >= r->ordered_ms) {
        if ((x->flags & SHADOW_TAKEN) != 0 && x->state < SHADOW_ENDED) {
            spool_set_state(r->spool, x, SHADOW_ENDED, clock_wall_ms(&clock_system));
        }
        x->judged = r->spool->version;
    }
}

/* Nothing is judged before all is loaded, so that the important users are known. */
static void find_unloaded(struct replay *r)
{
    struct spool *s = r->spool;
    bool begins = r->load.n == 0 && !r->stopping, untried = false;
    r->unloaded = 0;
    list_each(at, &s->all)
    {
        struct shadow *x = container_of(at, struct shadow, link);
        list_remove(&x->due);
        x->replays = is_candidate(s, x);
        if (x->side == SIDE_OWN || x->replays) {
            learn_domains(r, x);
        }
        if (!x->replays || x->loaded) {
            continue;
        }
        untried |= (x->flags & SHADOW_TAKEN) != 0;
        r->unloaded += now_ms(r) >= x->again_ms;
        if (begins && r->load.n < REPLAY_LOADS_MAX && now_ms(r) >= x->again_ms) {
            r->load.shadows[r->load.n++] = x;
            x->users++;
        }
    }
    if (begins && r->load.n > 0) {
        must(uv_queue_work(s->loop, &r->load.work, load_files, on_loaded) == 0);
    }
    if (!untried && s->file.synced >= r->line) {
        r->announced = s->head.followed;
    }
}

void replay_pass(struct replay *r)
{
    uint64_t before = r->left;
    find_unloaded(r);
    if (r->unloaded > 0 && r->left == 0) {
        return;
    }
    r->passes++;
    r->passed_version = r->unloaded == 0 ? r->spool->version : 0;
    r->left = 0;
    list_each(at, &r->spool->all)
    {
        struct shadow *x = container_of(at, struct shadow, link);
        if (x->replays && x->loaded) {
            consider(r, x);
        } else {
            r->left += x->replays && ((x->flags & SHADOW_TAKEN) != 0 || now_ms(r) < x->again_ms);
        }
    }
    r->total = before == 0 && r->left > 0 ? r->left : r->total > r->left ? r->total : r->left;
    if (before > 0 && r->left == 0) {
        r->failed_id[0] = r->failed_why[0] = '\0';
        log_info("event=replay.ended");
    }
}

bool replay_order(struct replay *r, struct queue_order order, uint64_t protected_ms)
{
    struct spool *s = r->spool;
    uint64_t safe_ms = r->homes->times[TIMES_PARTNER].safe_ms, taken = 0;
    if (order.number <= s->head.followed) {
        return false;
    }
    list_each(at, &s->all)
    {
        struct shadow *x = container_of(at, struct shadow, link);
        if ((x->flags & SHADOW_TAKEN) == 0 &&
            replay_takes(x, order, protected_ms != 0 ? protected_ms : safe_ms)) {
            if (x->side == SIDE_OWN) {
                spool_set_state(s, x, SHADOW_VANISHED, clock_wall_ms(&clock_system));
                spool_flag(s, x, SHADOW_GIVEN, false);
            }
            spool_flag(s, x, SHADOW_TAKEN, true);
            spool_trace(s, x, TRACE_TAKEN, "", "");
            taken++;
        }
    }
    s->head.followed = order.number;
    r->line = spool_save_head(s);
    r->ordered_ms = now_ms(r);
    r->passed_version = 0;
    log_info("event=replay.ordered number=%llu taken=%llu", (unsigned long long)order.number,
             (unsigned long long)taken);
    return true;
}

bool replay_has_ended(const struct replay *r)
{
    return r->left == 0 && r->passed_version == r->spool->version;
}

bool replay_is_due(struct replay *r, const char *user)
{
    const struct spool_user *u = spool_user(r->spool, user, false);
    return u != NULL && (u->lost_ms == 0 || u->generation != 0) &&
           (u->waits == r->passes || r->passed_version != r->spool->version);
}

/* ---- looks ---- */

static enum received find_id(struct bytes ids, const char *id)
{
    size_t n = strlen(id);
    const uint8_t *end = ids.data + ids.size, *at = ids.data;
    while (ids.size > 0 && (at = memmem(at, (size_t)(end - at), id, n)) != NULL) {
        if (at > ids.data && !isalnum(at[-1]) && (at + n == end || !isalnum(at[n]))) {
            return at[-1] == RECEIVED_REPLAY ? RECEIVED_REPLAY : RECEIVED_ORIGINAL;
        }
        at += n;
    }
    return RECEIVED_NEVER;
}

/* A look before a replay can find one: a crash has then cost the note of that replay. */
static void end_look(struct replay_looker *l, bool whole, struct bytes found)
{
    struct replay *r = l->replay;
    struct shadow **all = (void *)l->shadows.data;
    /* The name has gone, or a new person has it. The record learns that within a sweep. */
    bool is_stale = !l->user->homeless && (l->user->account.recorded == ACCOUNT_ENDED
                                               ? whole
                                               : !whole && l->dsync.end == DSYNC_NO_USER);
    for (size_t i = 0; i < l->shadows.size / sizeof(struct shadow *); i++) {
        struct shadow *x = all[i];
        enum received as = whole ? find_id(found, x->id) : RECEIVED_NEVER;
        bool has = as != RECEIVED_NEVER;
        x->users--;
        for (struct note *n = x->notes; n < x->notes + x->notes_n && !r->canceled; n++) {
            enum replay_step step = n->user == l->user ? step_of(r, x, n) : REPLAY_SKIP;
            if (step == REPLAY_LOOK && is_stale) {
                x->again_ms = now_ms(r) + REPLAY_REST_MS; /* the other users go on */
            }
            if (step == REPLAY_LOOK && !(is_stale && n->outcome == OUTCOME_STORED)) {
                n->looks = (uint8_t)(whole ? REPLAY_LOOKS : n->looks + 1u);
            } else if (step == REPLAY_CHECK) {
                n->checks_left = (uint8_t)(has ? 0 : n->checks_left - 1u);
            }
            if ((has && step == REPLAY_CHECK) || (as == RECEIVED_REPLAY && step == REPLAY_LOOK)) {
                spool_replayed(r->spool, l->user->name, x->id);
            }
            if (has && step == REPLAY_LOOK) {
                spool_note(r->spool, x, n->address, OUTCOME_FOUND, clock_wall_ms(&clock_system),
                           "");
            }
        }
    }
    buffer_clear(&l->shadows);
    l->again_ms = whole || is_stale ? 0 : now_ms(r) + REPLAY_REST_MS;
    l->user = NULL;
}

static void on_looked(struct dsync *d)
{
    struct replay_looker *l = container_of(d, struct replay_looker, dsync);
    if (d->end != DSYNC_OK) {
        log_warn("event=replay.look_failed user=%s why=\"%s\"", l->user->name, d->why);
    }
    end_look(l, d->end == DSYNC_OK, (struct bytes){d->state.data, d->state.size});
}

static void add_to_look(struct replay_looker *l, struct list *due, struct buffer *ids)
{
    list_each(at, due)
    {
        struct shadow *x = container_of(at, struct shadow, due);
        char word[1 + QUEUE_ID_SIZE];
        bool wanted = false;
        for (struct note *n = x->notes; !wanted && n < x->notes + x->notes_n; n++) {
            wanted = n->user == l->user && searches(step_of(l->replay, x, n));
        }
        if (wanted && l->shadows.size < LOOK_IDS_MAX * sizeof(struct shadow *) &&
            buffer_append(ids, word, (size_t)snprintf(word, sizeof(word), " %s", x->id)) == OK) {
            x->users += buffer_append(&l->shadows, &x, sizeof(struct shadow *)) == OK;
        }
    }
}

/* NULL: all are busy, or one has this user. */
static struct replay_looker *looker_for(struct replay *r, const struct home_user *u)
{
    struct replay_looker *idle = NULL;
    if (r->lookers == NULL && (r->lookers = calloc(REPLAY_LOOKERS, sizeof(*idle))) != NULL) {
        for (struct replay_looker *l = r->lookers; l < r->lookers + REPLAY_LOOKERS; l++) {
            l->replay = r;
            l->dsync.ended = on_looked;
            dsync_init(&l->dsync, r->spool->loop, r->spool->config);
        }
    }
    for (struct replay_looker *l = r->lookers; l != NULL && l < r->lookers + REPLAY_LOOKERS; l++) {
        if (l->user == u || now_ms(r) < l->again_ms) {
            return NULL;
        }
        idle = l->user == NULL && idle == NULL ? l : idle;
    }
    return idle;
}

static void begin_look(struct replay *r, const struct home_user *u)
{
    struct replay_looker *l = looker_for(r, u);
    struct buffer ids = {0};
    if (l == NULL) {
        return;
    }
    l->user = u;
    add_to_look(l, &r->first, &ids);
    add_to_look(l, &r->rest, &ids);
    add_to_look(l, &r->checks, &ids);
    if (buffer_append(&ids, "", 1) != OK ||
        dsync_start(&l->dsync, DSYNC_RECEIVED, u->name, NULL, (const char *)ids.data) != OK) {
        end_look(l, false, (struct bytes){0});
    }
    buffer_deinit(&ids);
}

/* ---- lanes ---- */

static void inject(uv_work_t *w)
{
    inject_run(&container_of(w, struct replay_lane, work)->inject);
}

static void on_injected(uv_work_t *w, int canceled)
{
    struct replay_lane *l = container_of(w, struct replay_lane, work);
    struct replay *r = l->replay;
    struct inject *j = &l->inject;
    struct shadow *x = l->shadow;
    (void)canceled;
    for (size_t i = 0; j->queued && i < j->recipients_n; i++) {
        struct note *n = shadow_note(x, j->recipients[i].address, false);
        if (j->recipients[i].accepted) {
            n->checks_left = REPLAY_CHECKS;
            n->keeps_user = n->user != NULL;
            spool_note(r->spool, x, n->address, OUTCOME_REPLAYED, clock_wall_ms(&clock_system),
                       j->ownerless ? OWNERLESS : j->new_id);
        }
    }
    if (j->queued && j->ownerless) {
        log_warn("event=replay.held message=MQ-SHADOW-REPLAY id=%s", x->id);
    } else if (j->queued) {
        memcpy(r->queued[r->queued_n++], j->new_id, QUEUE_ID_SIZE);
    }
    if (!j->queued || j->why[0] != '\0') {
        say_failure(r, x, j->why);
    }
    r->rest_ms = j->answered ? r->rest_ms : now_ms(r) + REPLAY_REST_MS;
    free(j->recipients);
    l->line = r->spool->file.added;
    l->shadow = NULL;
    x->writes = false;
    x->users--;
    r->spool->sync_ms = 0;
    r->running--;
}

static void begin_lane(struct replay *r, struct replay_lane *l, struct shadow *x,
                       enum replay_step step)
{
    struct inject *j = &l->inject;
    *j = (struct inject){.door = r->door,
                         .directory = r->spool->directory,
                         .state = r->spool->config->state,
                         .name = spool_name(x),
                         .id = x->id,
                         .held = (x->flags & SHADOW_WAS_HELD) != 0,
                         .ownerless = step == REPLAY_HOLD,
                         .recipients = calloc(x->notes_n, sizeof(*j->recipients)),
                         .canceled = &r->canceled};
    if (j->recipients == NULL) {
        return;
    }
    for (struct note *n = x->notes; n < x->notes + x->notes_n; n++) {
        if (step_of(r, x, n) == step) {
            struct inject_recipient *to = &j->recipients[j->recipients_n++];
            snprintf(to->address, sizeof(to->address), "%s", n->address);
            to->heir = n->user != n->named ? n->user->name : NULL;
        }
    }
    l->shadow = x;
    x->writes = true;
    x->users++;
    r->running++;
    must(uv_queue_work(r->spool->loop, &l->work, inject, on_injected) == 0);
}

/* A message leaves the count when Postfix has tried it. */
static struct replay_lane *free_lane(struct replay *r)
{
    for (unsigned i = r->queued_n; i-- > 0;) {
        const struct shadow *x = spool_find(r->spool, SIDE_OWN, r->queued[i]);
        if (x == NULL || x->state != SHADOW_WAITS || x->notes_n > 0) {
            memmove(r->queued[i], r->queued[--r->queued_n], QUEUE_ID_SIZE);
        }
    }
    const struct state_file *notes = &r->spool->file;
    bool may = r->queued_n + r->running < REPLAY_QUEUED_MAX && now_ms(r) >= r->rest_ms;
    for (struct replay_lane *l = r->lanes; may && l < r->lanes + REPLAY_LANES; l++) {
        if (l->shadow == NULL && (notes->synced >= l->line || notes->failed != OK)) {
            return l;
        }
    }
    return NULL;
}

void replay_turn(struct replay *r)
{
    struct list *due = !list_empty(&r->first)  ? &r->first
                       : !list_empty(&r->rest) ? &r->rest
                                               : &r->checks;
    struct replay_lane *l = list_empty(due) || r->stopping ? NULL : free_lane(r);
    unsigned considered = 0;
    list_each_safe(at, due)
    {
        struct shadow *x = container_of(at, struct shadow, due);
        if (l == NULL || considered++ == TURN_MAX) {
            return;
        }
        struct verdict v = x->writes ? (struct verdict){0} : judge(r, x);
        if ((v.step == REPLAY_LOOK && now_ms(r) >= x->again_ms) ||
            (v.step == REPLAY_CHECK && due == &r->checks)) {
            begin_look(r, v.user);
            continue;
        }
        list_remove(at);
        if (v.step >= REPLAY_SEND && now_ms(r) >= x->again_ms) {
            begin_lane(r, l, x, v.step);
            l = free_lane(r);
        }
    }
}

/* ---- begin and end ---- */

void replay_start(struct replay *r)
{
    list_init(&r->first);
    list_init(&r->rest);
    list_init(&r->checks);
    r->ordered_ms = now_ms(r);
    for (unsigned i = 0; i < REPLAY_LANES; i++) {
        r->lanes[i].replay = r;
    }
}

void replay_close(struct replay *r)
{
    r->stopping = true;
    r->canceled = true;
    for (unsigned i = 0; r->lookers != NULL && i < REPLAY_LOOKERS; i++) {
        dsync_close(&r->lookers[i].dsync, dsync_ignore);
    }
}

void replay_deinit(struct replay *r)
{
    for (unsigned i = 0; r->lookers != NULL && i < REPLAY_LOOKERS; i++) {
        buffer_deinit(&r->lookers[i].shadows);
    }
    free(r->lookers);
}
