/* clusterctl repair and copy seed. Both have the same steps:
 *
 *   read the users in the record -> show the plan with a hash, or submit a HomeSet for each user
 *
 * They only write the order into the record. The feeds carry it out (mailhost/copy/repair.h). */
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "ctl/client/burst.h"
#include "ctl/client/page.h"
#include "ctl/client/plan.h"
#include "ctl/mail/home.h"
#include "ctl/mail/store.h"
#include "proto/mail_sums.h"
#include "proto/words.h"

#define USERS_SHOWN 20u

struct order { /* for one user */
    char user[NAME_SIZE], store[NAME_SIZE];
    char copy[NAME_SIZE]; /* HomeSet.repair_store */
    uint64_t generation;
    bool disputes; /* --good decides about some messages */
};

struct repairs {
    struct ctl *c;
    enum repair repair;
    const char *store; /* whose users are meant; NULL: they are named */
    bool known;        /* some user has a copy */
    struct plan *plan;
    json_t *rows;
    const struct subject *user; /* the one at hand */
    uint64_t disputed;          /* its messages for which --good decides */
    struct buffer orders;       /* of struct order */
    unsigned users_n;           /* read so far */
    uint64_t lacks, messages;
    unsigned emptied;   /* users whose INBOX at home is gone */
    unsigned stay;      /* users for whom nothing changes */
    char left_out[256]; /* the last of them who would need a repair, and why; or empty */
    struct store_ages ages;
    json_t *stores; /* the keys are the stores that the counts rest on */
    bool old;       /* some count is not known now */
};

static enum status add_order(struct repairs *m, const char *store, const char *copy)
{
    struct order o = {.generation = m->user->generation, .disputes = m->disputed > 0};
    snprintf(o.user, sizeof(o.user), "%s", m->user->user);
    snprintf(o.store, sizeof(o.store), "%s", store);
    snprintf(o.copy, sizeof(o.copy), "%s", copy);
    return buffer_append(&m->orders, &o, sizeof(o)) == OK
               ? OK
               : ctl_refuse(m->c, STATUS_NO_MEMORY, "out of memory");
}

/* ---- messages on whose text the stores disagree ---- */

/* Counts them in one mailbox. With `decides` it also tells the record that --good is right. */
static enum status each_dispute_in(struct repairs *m, char *user, const Mq__Mailbox *box,
                                   char *store, struct burst *decides)
{
    Mq__QueryMessages asked = MQ__QUERY_MESSAGES__INIT;
    Mq__Query query = QUERY_OF(MESSAGES, messages, &asked);
    Mq__MessageRead row = MQ__MESSAGE_READ__INIT, *rows = &row;
    Mq__ReadBack body = MQ__READ_BACK__INIT;
    Mq__Command command = COMMAND_OF(READ_BACK, read_back, &body);
    struct pages p = {.c = m->c, .user = user, .query = &query};
    asked.user = body.user = user;
    asked.mailbox = body.mailbox = box->guid;
    asked.damaged = store;
    body.store = (char *)(uintptr_t)m->c->arguments.options.good;
    body.uidvalidity = box->uidvalidity;
    body.messages = &rows;
    body.n_messages = 1;
    body.decides = true;
    while (pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_messages && p.status == OK; i++) {
            bool disputed = p.page->messages[i]->disputed;
            row.uid = p.page->messages[i]->message->uid;
            m->disputed += disputed;
            p.status = disputed && decides != NULL
                           ? burst_add(decides, user, BURST_BY_USER, &command.base)
                           : OK;
        }
    }
    return pages_end(&p);
}

static enum status each_dispute(struct repairs *m, const char *name, struct burst *decides)
{
    char *user = (char *)(uintptr_t)name;
    Mq__QueryMailboxes asked = MQ__QUERY_MAILBOXES__INIT;
    Mq__Query query = QUERY_OF(MAILBOXES, mailboxes, &asked);
    struct pages p = {.c = m->c, .user = user, .query = &query};
    asked.user = user;
    ctl_progress(m->c);
    while (pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_mailboxes; i++) {
            const Mq__Mailbox *box = p.page->mailboxes[i];
            for (size_t k = 0; k < box->n_stores && p.status == OK; k++) {
                p.status = box->stores[k]->damaged == 0
                               ? OK
                               : each_dispute_in(m, user, box, box->stores[k]->store, decides);
            }
        }
    }
    return pages_end(&p);
}

/* ---- the plan ---- */

/* Notes that the plan compares this store with the home of the user at hand. True: what the record
 * knows of them is old. */
static bool rests_on(struct repairs *m, const char *store)
{
    const char *home = m->user->home;
    bool old = home_counts_are_old(&m->ages, m->user, store);
    if (home[0] != '\0') {
        json_object_set_new(m->stores, home, json_null());
    }
    json_object_set_new(m->stores, store, json_null());
    m->old = m->old || old;
    return old;
}

/* The record does not follow such a loss. Only the feed of the home knows of it. */
static bool may_be_emptied(const struct repairs *m)
{
    const Mq__FeedView *view = store_age(&m->ages, m->user->home).feed;
    const Mq__FeedStatus *feed = view != NULL ? view->status : NULL;
    bool named = false;
    for (size_t i = 0; feed != NULL && i < feed->n_problems; i++) {
        named |= feed->problems[i]->kind == PROBLEM_INBOX_REPLACED &&
                 strcmp(feed->problems[i]->object, m->user->user) == 0;
    }
    return m->repair == REPAIR_RESTORE &&
           (named || (feed != NULL && feed->more_problems && feed->inboxes_replaced > 0));
}

/* NULL: the home of the user at hand copies to no third store. */
static const Mq__FeedStatus *feed_with_third(const struct repairs *m)
{
    const Mq__FeedView *view = store_age(&m->ages, m->user->home).feed;
    return view != NULL && mail_sums_third(view->status) != NULL ? view->status : NULL;
}

/* A repair is for one copy. That is the partner, unless the third store can do more now. A third
 * store that only lags needs no repair. */
static struct holding partner_or_third(const struct repairs *m, const Mq__FeedStatus *feed)
{
    const struct subject *u = m->user;
    struct holding partner = home_holding(u, feed->copy_to),
                   third = home_holding(u, mail_sums_third(feed));
    bool lacks = third.messages < partner.messages &&
                 (third.damaged > 0 || record_feed_problem(feed, PROBLEM_COPY) != NULL);
    bool better = may_be_emptied(m) ? third.messages > partner.messages
                                    : third.stranded > partner.stranded ||
                                          (lacks && partner.stranded == 0 &&
                                           partner.messages >= home_holding(u, u->home).messages);
    return third.mailboxes > 0 && store_age_answers(&m->ages, third.store) &&
                   (better || !store_age_answers(&m->ages, feed->copy_to))
               ? third
               : partner;
}

/* Chooses the copy for the repair. If several stores have one, it takes the fullest. */
static struct holding copy_of(const struct repairs *m)
{
    const struct subject *u = m->user;
    struct holding best = {0};
    if (m->store != NULL && strcmp(m->store, u->home) != 0) {
        return home_holding(u, m->store);
    }
    if (feed_with_third(m) != NULL) {
        return partner_or_third(m, feed_with_third(m));
    }
    for (unsigned k = 0; k < u->stores; k++) {
        if (strcmp(u->of[k].store, u->home) != 0 && u->of[k].messages >= best.messages) {
            best = u->of[k];
        }
    }
    return best;
}

/* Why a user cannot be repaired; NULL: there is no such reason. */
static const char *obstacle(const struct repairs *m, const struct holding *copy, uint64_t disputed)
{
    const struct subject *u = m->user;
    const char *good = m->c->arguments.options.good;
    if (u->home[0] == '\0' || (u->next[0] != '\0' && u->stage != MOVE_WAITS)) {
        return "the user has no home, or is getting another one";
    }
    if (copy->mailboxes == 0) {
        return "the user has no copy";
    }
    if (u->has_former_inbox && m->store != NULL) {
        return "a new person may have this name. If it is the same one, repair this user by name";
    }
    if (u->undeletes) {
        return "an undelete is under way. Wait until clusterctl copy status no longer shows it";
    }
    if (u->repair_store[0] != '\0' && strcmp(u->repair_store, copy->store) != 0 &&
        store_age_answers(&m->ages, u->repair_store)) {
        return "a repair with another store is under way. Repeat this when clusterctl copy status "
               "no longer shows it";
    }
    if (disputed > 0 && (good == NULL || home_holding(u, good).mailboxes == 0)) {
        return "the stores have different texts of a message. Name the right one: --good STORE";
    }
    if (m->repair == REPAIR_SEED && (u->generation > 1 || u->held > 0)) {
        return "the copy may have mail that the home has lost. Use clusterctl repair";
    }
    return NULL;
}

static enum status plan_repair(struct repairs *m)
{
    const struct subject *u = m->user;
    const struct holding copy = copy_of(m);
    const char *why_not = obstacle(m, &copy, m->disputed);
    bool emptied = may_be_emptied(m);
    uint64_t lacks = u->messages - copy.messages;
    uint64_t messages = emptied ? copy.messages : copy.stranded;
    bool needless = m->store != NULL && (copy.mailboxes == 0 || messages + lacks == 0);
    bool old = copy.mailboxes > 0 && rests_on(m, copy.store);
    m->known = m->known || copy.mailboxes > 0;
    if (why_not != NULL && !needless) {
        screen_line(m->plan->s, "  %s is left out: %s", u->user, why_not);
        text_format(m->left_out, sizeof(m->left_out), "%.100s is left out: %s", u->user, why_not);
    }
    if (why_not != NULL || needless) {
        m->stay++;
        return OK;
    }
    m->messages += messages;
    m->lacks += lacks;
    m->emptied += emptied;
    if (messages + m->disputed > 0) { /* new mail must not change the hash */
        plan_add_text(m->plan, u->user);
        plan_add_number(m->plan, u->generation);
        plan_add_number(m->plan, m->repair == REPAIR_SEED ? messages : m->disputed);
    }
    if (m->users_n - m->stay <= USERS_SHOWN) {
        screen_line(m->plan->s, "  %s: the home %s lacks %s%s, and the copy in %s lacks %s",
                    u->user, u->home, emptied ? "up to " : "",
                    COUNT(messages, "message", "messages"), copy.store, COUNT_IF_KNOWN(lacks, old));
    }
    if (u->has_former_inbox) {
        home_warn_of_former(m->plan->s, u->user);
    }
    if (m->disputed > 0) {
        screen_line(m->plan->s, "  %s: the text in %s replaces the other one of %s", u->user,
                    m->c->arguments.options.good, COUNT(m->disputed, "message", "messages"));
    }
    json_array_append_new(
        m->rows,
        json_pack("{s:o, s:o, s:o, s:o}", "user", json_text(u->user), "home", json_text(u->home),
                  "messages", json_count(messages), "messages_missing", json_count(lacks)));
    return add_order(m, u->home, feed_with_third(m) != NULL ? copy.store : "");
}

/* A store is seeded as a copy, and repaired as home and copy. */
static enum status plan_subject(void *arg, const struct subject *u, const Mq__LayoutShard *shard)
{
    struct repairs *m = arg;
    (void)shard;
    if (m->repair == REPAIR_SEED && strcmp(u->home, m->store) == 0) {
        return OK;
    }
    m->user = u;
    m->users_n++;
    m->disputed = 0;
    enum status s = u->damaged > 0 ? each_dispute(m, u->user, NULL) : OK;
    return s == OK ? plan_repair(m) : s;
}

/* prefix: what stands before the summary. */
static void repair_summary(const struct repairs *m, const char *prefix)
{
    screen_summary(m->plan->s,
                   m->repair == REPAIR_SEED ? "%sfor %s the seed gives up %s, and gets %s"
                                            : "%sfor %s the home gets %s, and the copy gets %s",
                   prefix, COUNT(m->users_n - m->stay, "user", "users"),
                   COUNT(m->messages, "message", "messages"), COUNT_IF_KNOWN(m->lacks, m->old));
}

/* A store that has just returned reports its users one after the other. The order leaves out those
 * whose mail the record does not have yet, so the operator must know how old the facts are. */
static void show_ages(struct repairs *m, struct screen *s)
{
    const char *store;
    json_t *unused;
    if (m->store != NULL) {
        screen_set(s, "reported_up_to",
                   json_time(store_sums_of(&m->ages.sums, m->store).complete_ms));
        json_object_set_new(m->stores, m->store, json_null());
    }
    json_object_foreach(m->stores, store, unused)
    {
        store_age_show(&m->ages, store, s);
    }
}

static enum status describe_repair(struct repairs *m, struct screen *s)
{
    if (!m->known) {
        return ctl_refuse(m->c, STATUS_NOT_FOUND,
                          "none of these users has an open account with a copy. clusterctl home "
                          "show USER says more");
    }
    if (m->stay == m->users_n && m->left_out[0] != '\0') {
        return ctl_refuse(m->c, STATUS_CONFLICT, "%s", m->left_out);
    }
    show_ages(m, s);
    screen_set(s, "messages", json_count(m->messages));
    screen_set(s, "messages_missing", json_count(m->lacks));
    m->plan->needless = m->stay == m->users_n;
    if (m->plan->needless) {
        screen_summary(s,
                       m->old ? "the record knows of nothing to %s, but its facts are old"
                              : "there is nothing to %s",
                       words_repair(m->repair));
        return OK;
    }
    repair_summary(m, "");
    screen_note(s, m->repair == REPAIR_SEED
                       ? "to bring the mail of the seed home instead: clusterctl repair"
                       : "deliveries may go on. Mail that a user has deleted stays deleted: "
                         "clusterctl undelete brings that back. But if the copy began as an old "
                         "image, its deleted mail returns. Then use clusterctl copy seed");
    if (m->emptied > 0) {
        screen_note(s,
                    "the INBOX of %s may be gone at home, and all mail of the copy comes back. If "
                    "a new person has such a name, use clusterctl held release USER instead",
                    COUNT(m->emptied, "user", "users"));
    }
    return OK;
}

/* store: may be NULL. */
static enum status check_store(const struct repairs *m, const char *store)
{
    return store == NULL || store_sums_have(&m->ages.sums, store)
               ? OK
               : store_sums_refuse(m->c, &m->ages.sums, "mail store", store);
}

static enum status make(struct plan *p, void *arg)
{
    struct repairs *m = arg;
    struct ctl *c = m->c;
    enum status s = store_ages_fetch(c, false, &m->ages);
    if (s == OK && m->repair == REPAIR_RESTORE && c->arguments.args_n == 1 &&
        store_sums_have(&m->ages.sums, c->arguments.args[0])) {
        m->store = c->arguments.args[0];
    }
    s = s == OK ? check_store(m, m->store) : s;
    s = s == OK ? check_store(m, c->arguments.options.good) : s;
    m->plan = p;
    m->rows = json_array();
    screen_set(p->s, "users", m->rows);
    plan_add_text(p, p->name);
    plan_add_text(p, c->arguments.options.good != NULL ? c->arguments.options.good : "");
    for (unsigned i = 0; s == OK && m->store == NULL && i < c->arguments.args_n; i++) {
        struct subject u;
        if (i > 0) {
            ctl_progress(c);
        }
        plan_add_text(p, c->arguments.args[i]);
        s = home_look(c, c->arguments.args[i], &u);
        s = s == OK ? plan_subject(m, &u, NULL) : s;
    }
    if (s == OK && m->store != NULL) {
        s = home_look_each(c, NULL, false, plan_subject, m);
    }
    m->user = NULL;
    return s != OK ? s : describe_repair(m, p->s);
}

/* ---- the order ---- */

/* The record must have the decisions of --good before a feed begins the repair. */
static enum status submit_orders(struct repairs *m)
{
    struct order *orders = (struct order *)m->orders.data;
    size_t n = m->orders.size / sizeof(*orders);
    Mq__HomeSet body = MQ__HOME_SET__INIT;
    Mq__Command command = COMMAND_OF(HOME_SET, home_set, &body);
    struct burst decisions = {.c = m->c};
    struct burst b = {.c = m->c, .hint = BURST_HINT_ORDERED};
    for (size_t i = 0; decisions.status == OK && i < n; i++) {
        decisions.status = orders[i].disputes ? each_dispute(m, orders[i].user, &decisions) : OK;
    }
    b.status = burst_end(&decisions);
    body.repair = m->repair;
    body.reason = (char *)(uintptr_t)m->c->arguments.options.reason;
    for (size_t i = 0; b.status == OK && i < n; i++) {
        body.user = orders[i].user;
        body.store = orders[i].store;
        body.repair_store = orders[i].copy;
        body.generation = orders[i].generation;
        (void)burst_add(&b, body.user, BURST_BY_USER, &command.base);
    }
    return burst_end(&b);
}

static enum status apply(struct plan *p, void *arg)
{
    struct repairs *m = arg;
    if (submit_orders(m) != OK) {
        return m->c->error.status;
    }
    repair_summary(m, "STARTED  ");
    screen_note(p->s, "to see what is left: clusterctl copy status");
    return OK;
}

/* ---- the commands ---- */

static enum status run(struct ctl *c, enum repair repair, const char *store, const char *kind)
{
    struct repairs m = {.c = c, .repair = repair, .store = store};
    m.stores = json_object();
    enum status s = plan_run(c, &(struct plan_ops){kind, make, apply}, &m);
    buffer_deinit(&m.orders);
    json_decref(m.stores);
    store_ages_free(&m.ages);
    return s;
}

enum status run_repair(struct ctl *c)
{
    return run(c, REPAIR_RESTORE, NULL, "repair");
}

enum status run_copy_seed(struct ctl *c)
{
    return run(c, REPAIR_SEED, c->arguments.args[0], "copy_seed");
}
