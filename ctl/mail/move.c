/* clusterctl switchover, failover, failback and drill. All have the same steps:
 *
 *   find the users, and for each the next home -> show the plan with a hash
 *   -> submit one HomeMove for each store and shard, or a HomeSet for each named user
 *   -> watch the record until they have moved
 *
 * The feeds do the work (mailhost/handover.h, mailhost/takeover.h), also if the command ends. */
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/client/burst.h"
#include "ctl/client/journal.h"
#include "ctl/client/plan.h"
#include "ctl/cluster/queue_takeover.h"
#include "ctl/mail/home.h"
#include "ctl/mail/store.h"
#include "proto/home_move.h"
#include "proto/mail_sums.h"
#include "proto/words.h"

#define LEGS_MAX    64u
#define USERS_SHOWN 20u   /* above this, a plan lists only those who leave mail behind */
#define LIVES_MS    7000u /* a feed that has missed two reports no longer speaks for its Dovecot */
#define WATCH_MS    500
#define SHOWN_MS    2000u
#define STALL_MS    120000u
#define GOAL_MS     (45 * 60000u) /* of a drill: until the other site serves */

enum move_kind { SWITCHOVER, FAILOVER, FAILBACK };

/* The users who go from one store to another one. Both may be the same: that ends an order. */
struct leg {
    char from[NAME_SIZE], to[NAME_SIZE]; /* from: empty for users without a home */
    uint64_t users;
    struct {
        unsigned users;
        uint64_t seen;
    } shards[SHARDS_MAX]; /* what each HomeMove changes */
};

struct named {
    const char *user;
    unsigned leg;
    uint64_t generation;
};

struct move {
    struct ctl *c;
    enum move_kind kind;
    struct plan *plan;
    struct store_ages ages;
    const char *site; /* of a failback: only its users go; else "" */
    bool is_site;     /* the argument names one */
    bool drills;
    struct leg legs[LEGS_MAX];
    unsigned legs_n;
    struct leg *leg;     /* at hand */
    struct buffer named; /* of struct named; empty: the users of whole stores are meant */
    json_t *rows;
    uint64_t users, absent, uncopied, stay, lacks;
    uint64_t guests;        /* those of the users who belong to another site than their home has */
    bool few;               /* the plan shows each user */
    bool old;               /* some count is not known now */
    uint64_t left, ordered; /* at the last look: not moved yet, and those of them with an order */
};

static const Mq__FeedStatus *feed_of(const struct move *m, const char *store)
{
    const Mq__FeedView *view = store_age(&m->ages, store).feed;
    return view != NULL ? view->status : NULL;
}

static bool routes(const struct move *m, const char *store)
{
    return feed_of(m, store) != NULL && feed_of(m, store)->mode >= MODE_MANUAL;
}

static bool is_move(const struct leg *l)
{
    return l->from[0] != '\0' && strcmp(l->from, l->to) != 0;
}

static const struct named *named_users(const struct move *m, size_t *out_n)
{
    *out_n = m->named.size / sizeof(struct named);
    return (const struct named *)m->named.data;
}

/* ---- who goes where ---- */

/* Sets m->leg. to: NULL for the partner. */
static enum status add_leg(struct move *m, const char *from, const char *to)
{
    const Mq__StatusView *v = m->ages.feeds->status;
    to = to != NULL ? to : v != NULL ? record_partner(v, from) : "";
    if (to[0] == '\0') {
        return ctl_refuse(m->c, STATUS_INVALID, "it is not known which store has the copy. %s",
                          m->drills ? "See clusterctl doctor partners" : "Name it: --to STORE");
    }
    for (m->leg = m->legs; m->leg < m->legs + m->legs_n; m->leg++) {
        if (strcmp(m->leg->from, from) == 0 && strcmp(m->leg->to, to) == 0) {
            return OK;
        }
    }
    if (m->legs_n == LEGS_MAX) {
        return ctl_refuse(m->c, STATUS_TOO_BIG, "these are too many stores. Name one of them");
    }
    m->legs_n++;
    snprintf(m->leg->from, NAME_SIZE, "%s", from);
    snprintf(m->leg->to, NAME_SIZE, "%s", to);
    return OK;
}

/* A failback also ends the orders that would take users away from the store. */
static enum status add_way_back(struct move *m, const char *store)
{
    const Mq__FeedStatus *feed = feed_of(m, store);
    if (feed == NULL || feed->copy_to[0] == '\0') {
        return OK;
    }
    enum status s = add_leg(m, feed->copy_to, store);
    s = s == OK && mail_sums_third(feed) != NULL ? add_leg(m, mail_sums_third(feed), store) : s;
    return s == OK ? add_leg(m, store, store) : s;
}

static enum status note_user(void *found, const struct subject *u, const Mq__LayoutShard *shard)
{
    (void)u;
    (void)shard;
    *(bool *)found = true;
    return OK;
}

/* The sums of a store leave out absent users, who move, too. */
static enum status add_leg_with_users(struct move *m, const struct store_sum *x, const char *to)
{
    bool found = x->homes > 0;
    enum status s = found ? OK : home_look_each(m->c, x->store, false, note_user, &found);
    return s == OK && found ? add_leg(m, x->store, to) : s;
}

/* A store often has the name of its site. With --to, that name means the store. */
static enum status add_stores(struct move *m, const char *name)
{
    const struct store_sums *sums = &m->ages.sums;
    const char *to = m->c->arguments.options.to;
    bool is_store = store_sums_have(sums, name);
    enum status s = OK;
    for (const struct store_sum *x = sums->of; s == OK && x < sums->of + sums->n; x++) {
        if (strcmp(x->site, name) != 0 || (is_store && to != NULL)) {
            continue;
        }
        s = m->kind == FAILBACK ? add_way_back(m, x->store) : add_leg_with_users(m, x, to);
        m->is_site = true;
    }
    return s == OK && !m->is_site && is_store && m->kind != FAILBACK ? add_leg(m, name, to) : s;
}

/* ---- the plan ---- */

static bool is_meant(const struct move *m, const struct subject *u)
{
    return (m->site[0] == '\0' || strcmp(u->site, m->site) == 0) &&
           (m->kind != FAILBACK || is_move(m->leg) || u->next[0] != '\0');
}

static void show_user(struct move *m, const struct subject *u, const struct holding *x, bool old)
{
    uint64_t lacks = u->messages - x->messages;
    json_array_append_new(m->rows, json_pack("{s:o, s:o, s:o, s:o}", "user", json_text(u->user),
                                             "home", json_text(u->home), "messages_missing",
                                             json_count_or_null(!old || lacks > 0, lacks),
                                             "messages_diverged", json_count(x->diverged)));
    if (m->few && u->account != ACCOUNT_OPEN) {
        screen_line(m->plan->s, "  %s: home %s. The account %s, and its mail is not counted",
                    u->user, u->home, u->account == ACCOUNT_ENDED ? "has ended" : "is absent");
    } else if (m->few || (m->kind == FAILOVER && lacks + x->diverged > 0)) {
        screen_line(m->plan->s,
                    "  %s: home %s. %s lacks %s of %" PRIu64 " messages and %" PRIu64 " of %" PRIu64
                    " mailboxes, and %s",
                    u->user, u->home[0] != '\0' ? u->home : "none", m->leg->to,
                    COUNT_IF_KNOWN(lacks, old), u->messages, u->mailboxes - x->mailboxes,
                    u->mailboxes, COUNT(x->diverged, "message differs", "messages differ"));
    }
    if (m->kind == FAILOVER && m->named.size > 0 && u->has_former_inbox) {
        home_warn_of_former(m->plan->s, u->user);
    } else if (m->kind != FAILOVER && u->uncopied) {
        screen_note(m->plan->s, "%s will stay at the home while the copy lacks mail", u->user);
    }
}

/* shard: NULL for a named user. A switchover loses no mail, so new mail keeps its hash. */
static enum status plan_user(void *arg, const struct subject *u, const Mq__LayoutShard *shard)
{
    struct move *m = arg;
    struct leg *l = m->leg;
    const struct holding x = home_holding(u, l->to);
    bool old = home_counts_are_old(&m->ages, u, l->to);
    if (shard != NULL && shard->shard >= SHARDS_MAX) {
        return ctl_refuse(m->c, STATUS_INTERNAL, "the node's answer cannot be read");
    }
    if (!is_meant(m, u)) {
        return OK;
    }
    l->users++;
    m->users++;
    m->guests += feed_of(m, u->home) != NULL && strcmp(feed_of(m, u->home)->site, u->site) != 0;
    m->absent += u->account != ACCOUNT_OPEN;
    m->stay += strcmp(u->home, l->to) == 0;
    m->lacks += u->messages - x.messages;
    m->old = m->old || old;
    plan_add_text(m->plan, u->user);
    plan_add_text(m->plan, l->to);
    plan_add_number(m->plan, u->generation);
    plan_add_number(m->plan, m->kind == FAILOVER ? u->messages - x.messages : 0);
    show_user(m, u, &x, old);
    bool is_aim = strcmp(u->next[0] != '\0' ? u->next : u->home, l->to) == 0;
    if (shard != NULL &&
        !home_move_is_ordered(is_aim, u->stage, u->repair != REPAIR_NONE, m->kind != FAILOVER)) {
        struct bytes name = {(const uint8_t *)u->user, strlen(u->user)};
        uint64_t *seen = &l->shards[shard->shard].seen;
        *seen = home_move_sum(*seen, name, u->generation);
        l->shards[shard->shard].users++;
    }
    return OK;
}

static enum status plan_named(struct move *m, const char *name)
{
    struct subject u;
    size_t known_n;
    for (const struct named *known = named_users(m, &known_n); known_n > 0; known_n--) {
        if (strcmp(known[known_n - 1].user, name) == 0) {
            return OK;
        }
    }
    if (home_look(m->c, name, &u) != OK) {
        return m->c->error.status != STATUS_NOT_FOUND && m->c->error.status != STATUS_NO_SHARD
                   ? m->c->error.status
               : m->c->arguments.args_n > 1
                   ? ctl_refuse(m->c, STATUS_NOT_FOUND,
                                "there is no user %.100s. To move a site or store, name only that "
                                "one%s",
                                name, m->drills ? "" : ", and the target behind --to")
                   : store_sums_refuse(m->c, &m->ages.sums, "site, mail store or user", name);
    }
    if (add_leg(m, u.home, m->c->arguments.options.to) != OK) {
        return m->c->error.status;
    }
    struct named n = {name, (unsigned)(m->leg - m->legs), u.generation};
    return buffer_append(&m->named, &n, sizeof(n)) == OK
               ? plan_user(m, &u, NULL)
               : ctl_refuse(m->c, STATUS_NO_MEMORY, "out of memory");
}

static enum status each_of_stores(struct move *m, each_subject *each)
{
    enum status s = OK;
    for (m->leg = m->legs; s == OK && m->leg < m->legs + m->legs_n; m->leg++) {
        s = home_look_each(m->c, m->leg->from, false, each, m);
    }
    return s;
}

static enum status find_users(struct move *m)
{
    const struct arguments *a = &m->c->arguments;
    bool whole = a->args_n == 1 && a->options.user == NULL;
    enum status s = whole ? add_stores(m, a->args[0]) : OK;
    uint64_t users = 0;
    for (unsigned i = 0; i < m->legs_n; i++) {
        users += store_sums_of(&m->ages.sums, m->legs[i].from).homes;
    }
    m->few = users + a->args_n <= USERS_SHOWN + 1;
    if (s != OK || m->legs_n > 0 || (m->is_site && m->kind != FAILBACK)) {
        return s == OK ? each_of_stores(m, plan_user) : s;
    }
    if (m->kind == FAILBACK) {
        return ctl_refuse(m->c, STATUS_NOT_FOUND,
                          "no feed at the site %.100s says that it has a partner. Does its mail "
                          "host run? clusterctl feed "
                          "list names the sites",
                          a->args[0]);
    }
    s = a->options.user != NULL ? plan_named(m, a->options.user) : OK;
    for (unsigned i = 0; s == OK && i < a->args_n; i++) {
        s = plan_named(m, a->args[i]);
    }
    return s;
}

/* wrong: what is wrong with the store otherwise, and what to do. */
static void demand(struct move *m, const char *name, bool holds, const char *store,
                   const char *wrong)
{
    char text[400];
    if (!holds) {
        text_format(text, sizeof(text), "store %s %s", text_word(store, "STORE"), wrong);
        plan_check(m->plan, name, false, text);
        screen_line(m->plan->s, "  NOT MET: %s", text);
    }
}

/* Demands --old-host-is-off. With --plan, a note only says that the flag will be needed. */
static void demand_word(struct move *m, const char *store, const char *wrong)
{
    const struct options *o = &m->c->arguments.options;
    if (o->old_host == NULL && o->plan) {
        m->plan->lacks = "--old-host-is-off TEXT";
        screen_note(m->plan->s, "store %s %s", text_word(store, "STORE"), wrong);
    } else {
        demand(m, "old_host", o->old_host != NULL, store, wrong);
    }
}

static void check_switchover(struct move *m, const struct leg *l)
{
    const Mq__FeedStatus *feed = feed_of(m, l->from);
    const char *third = feed != NULL ? mail_sums_third(feed) : NULL;
    demand(m, "old_home", store_age_answers(&m->ages, l->from), l->from,
           "does not answer. Start Dovecot and mailfeed there. If its host is lost, use clusterctl "
           "failover");
    demand(m, "new_home", store_age_answers(&m->ages, l->to), l->to,
           "does not answer. Start Dovecot and mailfeed there");
    demand(m, "copy",
           feed == NULL || strcmp(feed->copy_to, l->to) == 0 ||
               (third != NULL && strcmp(third, l->to) == 0),
           l->to, "gets no copy of this mail. See clusterctl copy pair");
    if (!routes(m, l->from)) {
        demand_word(m, l->from,
                    "keeps nobody out while failover.mode is observe. First end these users' "
                    "logins and deliveries there, and say how: --old-host-is-off TEXT");
    }
}

/* Single users may need a failover while their old host serves all others. */
static void check_failover(struct move *m, const struct leg *l)
{
    char text[400], names[2][TEXT_NAME_SIZE], span[SPAN_TEXT_SIZE];
    struct record_age age = store_age(&m->ages, l->from);
    demand_word(m, l->from,
                "must take no more mail for these users. First switch its mail server off, and say "
                "how: --old-host-is-off TEXT");
    if (age.state > RECORD_LATE || age.feed == NULL || age.feed->age_ms > LIVES_MS) {
        return;
    }
    text_format(text, sizeof(text),
                "the old host still runs: the feed on %s reported %s ago, and its Dovecot "
                "answered. Mail that reaches store %s after its last report is not counted "
                "here, and may stay behind",
                text_name(age.feed->status->host, names[0]), span_format(age.feed->age_ms, span),
                text_name(l->from, names[1]));
    screen_message(m->plan->s, "OLD_HOST_RUNS", SEVERITY_YELLOW, l->from, text,
                   "clusterctl switchover loses nothing");
    demand(m, "old_home", m->named.size > 0, l->from,
           "still serves its users. Stop its Dovecot, or use clusterctl switchover");
}

static const char *new_home(const struct move *m)
{
    for (unsigned i = 1; i < m->legs_n; i++) {
        if (strcmp(m->legs[i].to, m->legs[0].to) != 0) {
            return "the store with the copy";
        }
    }
    return m->legs[0].to;
}

static void show_age(const struct move *m, const char *store, uint64_t *oldest_ms)
{
    uint64_t ms = store_age(&m->ages, store).ms;
    *oldest_ms = ms > *oldest_ms ? ms : *oldest_ms;
    store_age_show(&m->ages, store, m->plan->s);
}

/* A failover orders nothing for a store without users, but its host may have accepted mail. */
static void advise_queues(const struct move *m, struct screen *s)
{
    const struct store_sums *all = &m->ages.sums;
    for (const struct store_sum *x = all->of; x < all->of + all->n; x++) {
        const struct store_sum *first = all->of; /* a store has a row for each shard */
        while (strcmp(first->store, x->store) != 0) {
            first++;
        }
        if (x == first && strcmp(m->is_site ? x->site : x->store, m->plan->name) == 0 &&
            store_sums_of(all, x->store).homes == 0) {
            queue_takeover_advise(m->ages.feeds->status, x->store, s);
        }
    }
}

static void describe(struct move *m, struct screen *s)
{
    char span[SPAN_TEXT_SIZE];
    uint64_t age_ms = 0;
    for (const struct leg *l = m->legs; l < m->legs + m->legs_n; l++) {
        if (l->users > 0 && l->from[0] != '\0') {
            show_age(m, l->from, &age_ms);
        }
        if (l->users > 0) {
            show_age(m, l->to, &age_ms);
        }
        if (l->users > 0 && is_move(l)) {
            (m->kind == FAILOVER ? check_failover : check_switchover)(m, l);
        }
    }
    screen_set(s, "to", json_text_or_null(m->legs_n > 0 ? new_home(m) : NULL));
    screen_set(s, "messages_missing", json_count_or_null(!m->old || m->lacks > 0, m->lacks));
    m->plan->needless = m->users == 0;
    if (m->absent > 0) {
        screen_line(s, "%s absent or ended, and so in no count of status",
                    COUNT(m->absent, "of these accounts is", "of these accounts are"));
    }
    if (m->kind == FAILOVER && m->named.size == 0 && m->ages.feeds->status != NULL) {
        advise_queues(m, s);
    }
    if (m->plan->needless) {
        screen_summary(s,
                       m->kind == FAILBACK ? "all users of %s are at home there"
                                           : "no user has the home %s, so there is nothing to move",
                       m->plan->name);
    } else if (m->stay == m->users) {
        screen_summary(s, "%s stays the home of %s. Each order for them ends", new_home(m),
                       COUNT(m->users, "user", "users"));
    } else if (m->kind == FAILOVER) {
        screen_summary(s, "%s becomes the home of %s, and lacks %s of their messages%s%s%s",
                       new_home(m), COUNT(m->users - m->stay, "user", "users"),
                       COUNT_IF_KNOWN(m->lacks, m->old), m->old ? "" : " as of ",
                       m->old ? "" : span_format(age_ms, span), m->old ? "" : " ago");
    } else {
        screen_summary(s,
                       "%s becomes the home of %s. Each of them has no mail for some seconds, and "
                       "loses none. Messages to copy first: %s",
                       new_home(m), COUNT(m->users - m->stay, "user", "users"),
                       COUNT_IF_KNOWN(m->lacks, m->old));
    }
}

static enum status make(struct plan *p, void *arg)
{
    struct move *m = arg;
    const struct options *o = &m->c->arguments.options;
    m->plan = p;
    p->name = p->name[0] != '\0' ? p->name : o->user;
    enum status s = store_ages_fetch(m->c, false, &m->ages);
    if (s == OK && o->to != NULL && !store_sums_have(&m->ages.sums, o->to)) {
        s = store_sums_refuse(m->c, &m->ages.sums, "mail store", o->to);
    }
    m->rows = json_array();
    screen_set(p->s, "users", m->rows);
    s = s == OK ? find_users(m) : s;
    if (s == OK) {
        describe(m, p->s);
    }
    return s;
}

/* ---- the order ---- */

static char *text_of(const char *option)
{
    return (char *)(uintptr_t)(option != NULL ? option : "");
}

static enum status submit_leg(struct ctl *c, const Mq__LayoutShard *shard, void *arg)
{
    const struct move *m = arg;
    Mq__HomeMove body = MQ__HOME_MOVE__INIT;
    Mq__Command command = COMMAND_OF(HOME_MOVE, home_move, &body);
    if (shard->shard >= SHARDS_MAX || m->leg->shards[shard->shard].users == 0) {
        return OK;
    }
    body.store = m->leg->from;
    body.to = m->leg->to;
    body.site = text_of(m->site);
    body.seen = m->leg->shards[shard->shard].seen;
    body.planned = m->kind != FAILOVER;
    body.old_host = text_of(c->arguments.options.old_host);
    body.reason = text_of(c->arguments.options.reason);
    if (c->changed) {
        ctl_progress(c);
    }
    enum status s = ctl_submit(c, NULL, shard->shard, &command);
    c->changed = c->changed || s == OK;
    return s;
}

static enum status submit(struct move *m)
{
    size_t n;
    const struct named *named = named_users(m, &n);
    Mq__HomeSet body = MQ__HOME_SET__INIT;
    Mq__Command command = COMMAND_OF(HOME_SET, home_set, &body);
    struct burst b = {.c = m->c};
    body.planned = m->kind != FAILOVER;
    body.old_host = text_of(m->c->arguments.options.old_host);
    body.reason = text_of(m->c->arguments.options.reason);
    for (size_t i = 0; b.status == OK && i < n; i++) {
        body.user = text_of(named[i].user);
        body.store = m->legs[named[i].leg].to;
        body.generation = named[i].generation;
        (void)burst_add(&b, body.user, BURST_BY_USER, &command.base);
    }
    enum status s = burst_end(&b);
    for (m->leg = m->legs; s == OK && n == 0 && m->leg < m->legs + m->legs_n; m->leg++) {
        s = ctl_each_shard(m->c, submit_leg, m);
    }
    return s;
}

/* ---- progress ---- */

static void count(struct move *m, const struct subject *u, const char *to)
{
    bool is_left = strcmp(u->home, to) != 0;
    bool lacks_copy = is_left && u->account == ACCOUNT_ABSENT && u->next[0] == '\0';
    m->left += is_left && !lacks_copy;
    m->uncopied += lacks_copy;
    m->ordered += strcmp(u->next, to) == 0;
}

static enum status count_of_store(void *arg, const struct subject *u, const Mq__LayoutShard *shard)
{
    struct move *m = arg;
    (void)shard;
    if (is_meant(m, u)) {
        count(m, u, m->leg->to);
    }
    return OK;
}

static enum status look(struct move *m)
{
    size_t n;
    const struct named *named = named_users(m, &n);
    struct subject u;
    m->left = m->ordered = m->uncopied = 0;
    m->c->deadline_at_ms = caller_now_ms() + STALL_MS;
    for (size_t i = 0; i < n; i++) {
        if (home_look(m->c, named[i].user, &u) != OK) {
            return m->c->error.status;
        }
        count(m, &u, m->legs[named[i].leg].to);
    }
    return n > 0 ? OK : each_of_stores(m, count_of_store);
}

static void show_progress(const struct move *m, uint64_t took_ms)
{
    char span[SPAN_TEXT_SIZE];
    uint64_t all = m->users - m->stay, moved = all > m->left ? all - m->left : 0;
    fprintf(m->c->err, "%" PRIu64 " of %s moved, %.1f a second. Time left: %s\n", moved,
            COUNT(all, "user", "users"), 1000.0 * (double)moved / (double)took_ms,
            moved > 0 ? span_format(took_ms * m->ordered / moved, span) : "?");
}

/* A look at a large store takes seconds, so the nodes get as long a rest. */
static enum status watch(struct move *m, uint64_t began_ms)
{
    const struct options *o = &m->c->arguments.options;
    uint64_t moved_ms = began_ms, shown_ms = began_ms, fewest = UINT64_MAX, look_ms = 0;
    ctl_endless(m->c);
    do {
        (void)poll(NULL, 0, WATCH_MS + (int)look_ms);
        uint64_t before_ms = caller_now_ms();
        if (look(m) != OK) {
            return error_prefix(&m->c->error, "the move goes on without this command");
        }
        uint64_t now_ms = caller_now_ms();
        look_ms = now_ms - before_ms;
        moved_ms = m->ordered < fewest ? now_ms : moved_ms;
        fewest = m->ordered < fewest ? m->ordered : fewest;
        if (m->ordered > 0 && now_ms >= shown_ms + SHOWN_MS && !o->quiet) {
            show_progress(m, now_ms - began_ms);
            shown_ms = now_ms;
        }
    } while (m->ordered > 0 &&
             caller_now_ms() < moved_ms + (o->timeout_ms != 0 ? o->timeout_ms : STALL_MS));
    return OK;
}

/* ---- the end ---- */

static void advise(const struct move *m, const struct leg *l, struct screen *s)
{
    const Mq__FeedStatus *old = feed_of(m, l->from);
    const char *host = text_word(old != NULL ? old->host : "", "the old host");
    const char *site = text_word(old != NULL ? old->site : "", "SITE");
    if (!routes(m, l->to)) {
        screen_note(s, "next: send the logins and the mail of these users to store %s", l->to);
    }
    if (m->kind == FAILOVER && routes(m, l->to)) {
        screen_note(s, "when %s is back, its last mail comes home by itself", host);
    } else if (m->kind == FAILOVER) {
        screen_note(s, "when %s is back, bring its last mail home: clusterctl repair %s --plan",
                    host, text_word(l->from, "STORE"));
    } else if (m->kind == SWITCHOVER && m->named.size == 0) {
        screen_note(s,
                    "you may switch %s off, when no client and no sender goes there any more, and "
                    "its mail queue is empty",
                    host);
    }
    if (m->kind != FAILBACK) {
        screen_note(s, "to bring the users of %s back there: clusterctl failback %s", site, site);
    }
}

static void conclude(const struct move *m, uint64_t took_ms, struct screen *s)
{
    char span[SPAN_TEXT_SIZE];
    uint64_t all = m->users - m->stay, moved = all > m->uncopied ? all - m->uncopied : 0;
    buffer_clear(&s->lines); /* they were true before the move */
    screen_set(s, "users_left", json_count(m->left));
    if (m->uncopied > 0) {
        screen_line(
            s, "%s no whole copy at the other store, and did not move. See clusterctl home list",
            COUNT(m->uncopied, "absent account has", "absent accounts have"));
    }
    if (m->left > 0) {
        s->severity = SEVERITY_YELLOW;
        s->code = m->ordered > 0 ? EXIT_TIMED_OUT : EXIT_DEGRADED;
        screen_summary(s, "%s not moved yet", COUNT(m->left, "user has", "users have"));
        screen_note(s, m->ordered > 0 ? "the feeds go on trying. clusterctl status -v says what "
                                        "they wait for, and clusterctl home list who is left"
                                      : "they are new, or have got another order. To move them, "
                                        "repeat this command");
        return;
    }
    screen_summary(s, "DONE  %s has become the home of %s, in %s", new_home(m),
                   COUNT(moved, "user", "users"), span_format(took_ms, span));
    for (const struct leg *l = m->legs; l < m->legs + m->legs_n; l++) {
        if (l->users > 0 && is_move(l)) {
            advise(m, l, s);
        }
    }
}

static enum status apply(struct plan *p, void *arg)
{
    struct move *m = arg;
    uint64_t began_ms = caller_now_ms();
    if (submit(m) != OK) {
        return m->c->error.status;
    }
    for (unsigned i = 0; m->kind == FAILOVER && m->named.size == 0 && i < m->legs_n; i++) {
        if (m->ages.feeds->status != NULL && strcmp(m->legs[i].from, m->legs[i].to) != 0) {
            queue_takeover_with_users(m->c, m->ages.feeds->status, m->legs[i].from, p->s);
        }
    }
    if (m->stay == m->users) {
        return OK;
    }
    if (m->c->arguments.options.no_wait) {
        screen_summary(p->s, "STARTED  %s is the next home of %s", new_home(m),
                       COUNT(m->users - m->stay, "user", "users"));
        screen_note(p->s, "to see who has moved: clusterctl home list");
        return OK;
    }
    if (watch(m, began_ms) != OK) {
        return m->c->error.status;
    }
    conclude(m, caller_now_ms() - began_ms, p->s);
    return OK;
}

static struct move *move_new(struct ctl *c, enum move_kind kind)
{
    struct move *m = calloc(1, sizeof(*m));
    if (m == NULL) {
        (void)ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
        return NULL;
    }
    m->c = c;
    m->kind = kind;
    m->site = kind == FAILBACK ? c->arguments.args[0] : "";
    return m;
}

static void move_free(struct move *m)
{
    if (m != NULL) {
        buffer_deinit(&m->named);
        store_ages_free(&m->ages);
        free(m);
    }
}

/* ---- a drill: a switchover, and the way back ---- */

/* Plans a failback of the site, or a switchover of the named users. Nobody sees this plan. The
 * caller frees *out_back, also after a failure. */
static enum status plan_way_back(const struct move *m, struct move **out_back, bool *out_refused)
{
    struct screen unseen;
    struct plan p = {.c = m->c, .s = &unseen, .name = m->plan->name};
    struct move *back = *out_back = move_new(m->c, m->is_site ? FAILBACK : SWITCHOVER);
    screen_init(&unseen, "way_back");
    enum status s = back != NULL ? make(&p, back) : m->c->error.status;
    screen_deinit(&unseen);
    *out_refused = p.refused;
    return s;
}

#define USERS_ADVISED_MAX 3u /* more would not fit into the advice */

/* Without --to, a switchover would send those away again who are back already. */
static void advise_way_back(const struct move *m, struct plan *p)
{
    size_t n;
    const struct named *named = named_users(m, &n);
    struct sentence undo;
    sentence_init(&undo, p->undo, sizeof(p->undo));
    sentence_add(&undo, "if the drill stops half-way:");
    if (m->is_site) {
        sentence_add(&undo, " clusterctl failback %s", text_word(p->name, "SITE"));
    }
    for (unsigned leg = 0; !m->is_site && leg < m->legs_n; leg++) {
        sentence_add(&undo, "%s clusterctl switchover", leg > 0 ? ";" : "");
        for (size_t i = 0; i < n; i++) {
            if (named[i].leg == leg && (n <= USERS_ADVISED_MAX || i == 0)) {
                sentence_add(&undo, " %s", text_word(named[i].user, "USER"));
            }
        }
        sentence_add(&undo, "%s --to %s", n > USERS_ADVISED_MAX ? " USER..." : "",
                     text_word(m->legs[leg].from, "STORE"));
    }
}

static enum status drill_make(struct plan *p, void *arg)
{
    struct move *m = arg, *back = NULL;
    bool refused;
    m->drills = true;
    if (make(p, m) != OK || p->needless) {
        return p->needless ? OK : m->c->error.status;
    }
    if (!m->is_site && m->named.size == 0) {
        return ctl_usage(m->c, "%s is a mail store. Name its site, or users", p->name);
    }
    for (const struct leg *l = m->legs; l < m->legs + m->legs_n; l++) {
        const Mq__FeedStatus *to = feed_of(m, l->to);
        demand(m, "routing", routes(m, l->from) && routes(m, l->to), l->from,
               "needs the mode manual or auto for a drill: docs/failover.md");
        demand(m, "way_back", to != NULL && strcmp(to->copy_to, l->from) == 0, l->to,
               "does not copy to the present home");
        demand(m, "probe", to != NULL && to->probe != NULL && to->probe->passed, l->to,
               "has not passed its probe, so it may let nobody in: clusterctl doctor probes");
    }
    enum status s = m->is_site && !p->refused ? plan_way_back(m, &back, &refused) : OK;
    demand(
        m, "at_home", m->guests + (back != NULL ? back->users : 0) == 0, m->legs[0].from,
        "serves other users than those of its site. Run clusterctl failback SITE for both sites");
    move_free(back);
    advise_way_back(m, p);
    screen_summary(
        p->s, "%s to %s and back. Each of them has no mail for some seconds, twice, and loses none",
        COUNT(m->users, "user moves", "users move"), new_home(m));
    return s;
}

static enum status drill_way(struct move *m, uint64_t *out_ms)
{
    uint64_t began_ms = caller_now_ms();
    enum status s = submit(m);
    s = s == OK ? watch(m, began_ms) : s;
    *out_ms = caller_now_ms() - began_ms;
    m->c->error_code = s == OK && m->left > 0 ? EXIT_PARTLY : m->c->error_code;
    return s == OK && m->left > 0
               ? ctl_refuse(m->c, STATUS_TIMEOUT, "%s not moved. clusterctl status -v says why",
                            COUNT(m->left, "user has", "users have"))
               : s;
}

static enum status drill_report(const struct move *m, uint64_t away_ms, uint64_t back_ms,
                                struct screen *s)
{
    char away[SPAN_TEXT_SIZE], back[SPAN_TEXT_SIZE];
    bool met = away_ms <= GOAL_MS;
    json_t *report = json_pack("{s:o, s:b, s:o, s:o, s:o, s:b}", "users", json_count(m->users),
                               "site", m->is_site, "away_seconds", json_seconds(true, away_ms),
                               "back_seconds", json_seconds(true, back_ms), "goal_seconds",
                               json_seconds(true, GOAL_MS), "goal_met", met);
    buffer_clear(&s->lines);
    buffer_clear(&s->notes);
    s->verdict = true;
    s->severity = met ? SEVERITY_OK : SEVERITY_YELLOW;
    s->code = met ? EXIT_HEALTHY : EXIT_DEGRADED;
    screen_summary(s, "the drill has %s its goal of 45 minutes: %s took over %s in %s",
                   met ? "met" : "missed", new_home(m), COUNT(m->users, "user", "users"),
                   span_format(away_ms, away));
    screen_line(s, "The way back took %s, and all of them are where they were",
                span_format(back_ms, back));
    screen_note(s, "A drill tries neither the fence, nor your front end, nor these users' logins%s",
                m->is_site ? "" : ". A whole site takes longer: clusterctl drill SITE");
    screen_set(s, "drill", json_incref(report));
    return journal_put(m->c, "drill", report);
}

static enum status drill_apply(struct plan *p, void *arg)
{
    struct move *m = arg, *back = NULL;
    uint64_t away_ms = 0, back_ms = 0;
    bool refused = false;
    enum status s = drill_way(m, &away_ms);
    s = s == OK ? plan_way_back(m, &back, &refused) : s;
    s = s == OK && refused ? ctl_refuse(m->c, STATUS_CONFLICT, "a store does not answer") : s;
    s = s == OK ? drill_way(back, &back_ms) : s;
    move_free(back);
    if (s != OK) {
        m->c->error_code = EXIT_PARTLY;
        return error_prefix(&m->c->error, "the drill has stopped (%s)", p->undo);
    }
    return drill_report(m, away_ms, back_ms, p->s);
}

/* ---- the commands ---- */

static enum status run(struct ctl *c, enum move_kind kind, bool drills)
{
    const struct arguments *a = &c->arguments;
    if (a->args_n == 0 && a->options.user == NULL) {
        return ctl_usage(c, "name a site, a mail store, or users");
    }
    struct plan_ops ops = {a->command->words, drills ? drill_make : make,
                           drills ? drill_apply : apply};
    struct move *m = move_new(c, kind);
    enum status s = m != NULL ? plan_run(c, &ops, m) : c->error.status;
    move_free(m);
    return s;
}

enum status run_switchover(struct ctl *c)
{
    return run(c, SWITCHOVER, false);
}

enum status run_failover(struct ctl *c)
{
    return run(c, FAILOVER, false);
}

enum status run_failback(struct ctl *c)
{
    return run(c, FAILBACK, false);
}

enum status run_drill(struct ctl *c)
{
    return run(c, SWITCHOVER, true);
}
