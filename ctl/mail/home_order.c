/* The commands that give the feeds an order for some users: clusterctl home set, repair and
 * copy seed. All have the same steps:
 *
 *   choose the users -> look at each in the record -> show the plan with a hash, or submit HomeSet
 *
 * They only write the order into the record. The feeds carry it out (mailhost/takeover.h,
 * mailhost/copy/repair.h). */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/suggestion.h"
#include "base/text.h"
#include "ctl/client/page.h"
#include "ctl/client/plan.h"
#include "ctl/mail/home.h"
#include "ctl/mail/mailbox.h"
#include "ctl/mail/store_age.h"
#include "proto/words.h"

#define USERS_SHOWN 20u /* of more, `home set` shows those who would leave mail behind */

struct move {
    struct ctl *c;
    const char *to;     /* the new home; NULL for a repair */
    enum repair repair; /* REPAIR_NONE: the command is `home set` */
    const char *store;  /* whose users are meant; NULL: they are named */
    bool known;         /* some user has a copy */
    struct plan *plan;
    json_t *rows;
    struct subject user; /* the one at hand */
    struct mover {
        char *name;
        char home[NAME_SIZE]; /* of a repair; empty: this user needs none */
        uint64_t generation;
        uint64_t disputed; /* messages, for which --good decides */
    } * users;
    unsigned users_n;
    uint64_t lacks, messages;
    unsigned emptied;   /* users whose INBOX at home is gone */
    unsigned stay;      /* users for whom nothing changes */
    char left_out[256]; /* the last of them who would need a repair, and why; or empty */
    struct store_ages ages;
    json_t *stores; /* the keys are the stores that the counts rest on; true: users leave it */
    bool old;       /* some count is not known now */
};

static enum status add_user(struct move *m, const char *name)
{
    struct mover *users = realloc(m->users, (m->users_n + 1) * sizeof(*users));
    m->users = users != NULL ? users : m->users;
    char *own = users != NULL ? strdup(name) : NULL;
    if (own == NULL) {
        return ctl_refuse(m->c, STATUS_NO_MEMORY, "out of memory");
    }
    m->users[m->users_n++] = (struct mover){.name = own};
    return OK;
}

/* A store is left as a home, seeded as a copy, and repaired as both. */
static enum status add_home(void *arg, const Mq__Home *h, const Mq__LayoutShard *shard)
{
    struct move *m = arg;
    (void)shard;
    bool home = strcmp(h->store, m->store) == 0;
    return m->repair == REPAIR_RESTORE || home == (m->repair == REPAIR_NONE) ? add_user(m, h->user)
                                                                             : OK;
}

/* ---- messages on whose text the stores disagree ---- */

/* Counts them in one mailbox. decides: also tells the record that --good is right. */
static enum status each_dispute_in(struct move *m, struct mover *u, const Mq__Mailbox *box,
                                   char *store, bool decides)
{
    Mq__QueryMessages asked = MQ__QUERY_MESSAGES__INIT;
    Mq__Query query = QUERY_OF(MESSAGES, messages, &asked);
    Mq__MessageRead row = MQ__MESSAGE_READ__INIT, *rows = &row;
    Mq__ReadBack body = MQ__READ_BACK__INIT;
    Mq__Command command = COMMAND_OF(READ_BACK, read_back, &body);
    struct pages p = {.c = m->c, .user = u->name, .query = &query};
    asked.user = body.user = u->name;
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
            u->disputed += disputed;
            p.status = disputed && decides ? ctl_submit(m->c, u->name, 0, &command) : OK;
        }
    }
    return pages_end(&p);
}

static enum status each_dispute(struct move *m, struct mover *u, bool decides)
{
    Mq__QueryMailboxes asked = MQ__QUERY_MAILBOXES__INIT;
    Mq__Query query = QUERY_OF(MAILBOXES, mailboxes, &asked);
    struct pages p = {.c = m->c, .user = u->name, .query = &query};
    asked.user = u->name;
    while (pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_mailboxes; i++) {
            const Mq__Mailbox *box = p.page->mailboxes[i];
            for (size_t k = 0; k < box->n_stores && p.status == OK; k++) {
                p.status = box->stores[k]->damaged == 0
                               ? OK
                               : each_dispute_in(m, u, box, box->stores[k]->store, decides);
            }
        }
    }
    return pages_end(&p);
}

/* ---- the plan ---- */

/* Notes that the plan compares this store with the home of the user at hand. True: what the record
 * knows of them is old. */
static bool rests_on(struct move *m, const char *store)
{
    const char *home = m->user.home;
    bool old = home_counts_are_old(&m->ages, &m->user, store);
    if (home[0] != '\0') {
        json_object_set_new(m->stores, home,
                            json_boolean(m->to != NULL && strcmp(home, m->to) != 0));
    }
    json_object_set_new(m->stores, store, json_false());
    m->old = m->old || old;
    return old;
}

static void show_user(struct move *m, const struct holding *x, uint64_t lacks, bool old)
{
    const struct subject *u = &m->user;
    screen_line(m->plan->s,
                "  %s: home %s. %s lacks %s of %" PRIu64 " messages and %" PRIu64 " of %" PRIu64
                " mailboxes, and %s",
                u->user, u->home[0] != '\0' ? u->home : "none", m->to, COUNT_IF_KNOWN(lacks, old),
                u->messages, u->mailboxes - x->mailboxes, u->mailboxes,
                COUNT(x->diverged, "message differs", "messages differ"));
}

/* What the new home lacks of this user. */
static void plan_user(struct move *m, unsigned i)
{
    const struct subject *u = &m->user;
    const struct holding to = home_holding(u, m->to), *x = &to;
    uint64_t lacks = u->messages - x->messages;
    bool old = rests_on(m, m->to);
    m->users[i].generation = u->generation;
    m->stay += strcmp(u->home, m->to) == 0;
    m->lacks += lacks;
    plan_add_text(m->plan, u->user);
    plan_add_number(m->plan, u->generation);
    plan_add_number(m->plan, lacks);
    if (lacks > 0 || x->diverged > 0 || m->users_n <= USERS_SHOWN) {
        show_user(m, x, lacks, old);
    }
    json_t *row =
        json_pack("{s:o, s:o, s:o, s:o}", "user", json_text(u->user), "home", json_text(u->home),
                  "messages_missing", json_count_or_null(!old || lacks > 0, lacks),
                  "messages_diverged", json_count(x->diverged));
    json_array_append_new(m->rows, row);
}

/* Of several copies, the fullest. */
static struct holding copy_of(const struct move *m)
{
    const struct subject *u = &m->user;
    struct holding best = {0};
    for (unsigned k = 0; k < u->stores; k++) {
        if (strcmp(u->of[k].store, u->home) != 0 && u->of[k].messages >= best.messages) {
            best = u->of[k];
        }
    }
    return m->store != NULL && strcmp(m->store, u->home) != 0 ? home_holding(u, m->store) : best;
}

/* Why a user cannot be repaired; NULL: there is no such reason. */
static const char *obstacle(const struct move *m, const struct holding *copy, uint64_t disputed)
{
    const struct subject *u = &m->user;
    const char *good = m->c->arguments.options.good;
    if (u->home[0] == '\0' || u->next[0] != '\0') {
        return "the user has no home, or is getting another one";
    }
    if (copy->mailboxes == 0) {
        return "the user has no copy";
    }
    if (u->undeletes) {
        return "an undelete is under way. Wait until clusterctl copy status no longer shows it";
    }
    if (disputed > 0 && (good == NULL || home_holding(u, good).mailboxes == 0)) {
        return "the stores have different texts of a message. Name the right one: --good STORE";
    }
    if (m->repair == REPAIR_SEED && (u->generation > 1 || u->held > 0)) {
        return "the copy may have mail that the home has lost. Use clusterctl repair";
    }
    return NULL;
}

/* The record does not follow such a loss. Only the feed of the home knows of it. */
static bool may_be_emptied(const struct move *m)
{
    const Mq__FeedView *view = store_age(&m->ages, m->user.home).feed;
    const Mq__FeedStatus *feed = view != NULL ? view->status : NULL;
    bool named = false;
    for (size_t i = 0; feed != NULL && i < feed->n_problems; i++) {
        named |= feed->problems[i]->kind == PROBLEM_INBOX_REPLACED &&
                 strcmp(feed->problems[i]->object, m->user.user) == 0;
    }
    return m->repair == REPAIR_RESTORE &&
           (named || (feed != NULL && feed->more_problems && feed->inboxes_replaced > 0));
}

static void plan_repair(struct move *m, unsigned i)
{
    const struct subject *u = &m->user;
    const struct holding copy = copy_of(m);
    const char *why_not = obstacle(m, &copy, m->users[i].disputed);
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
        return;
    }
    snprintf(m->users[i].home, sizeof(m->users[i].home), "%s", u->home);
    m->users[i].generation = u->generation;
    m->messages += messages;
    m->lacks += lacks;
    m->emptied += emptied;
    if (messages + m->users[i].disputed > 0) { /* new mail must not change the hash */
        plan_add_text(m->plan, u->user);
        plan_add_number(m->plan, u->generation);
        plan_add_number(m->plan, m->repair == REPAIR_SEED ? messages : m->users[i].disputed);
    }
    if (i - m->stay < USERS_SHOWN) {
        screen_line(m->plan->s, "  %s: the home %s lacks %s%s, and the copy in %s lacks %s",
                    u->user, u->home, emptied ? "up to " : "",
                    COUNT(messages, "message", "messages"), copy.store, COUNT_IF_KNOWN(lacks, old));
    }
    if (m->users[i].disputed > 0) {
        screen_line(m->plan->s, "  %s: the text in %s replaces the other one of %s", u->user,
                    m->c->arguments.options.good,
                    COUNT(m->users[i].disputed, "message", "messages"));
    }
    json_array_append_new(
        m->rows,
        json_pack("{s:o, s:o, s:o, s:o}", "user", json_text(u->user), "home", json_text(u->home),
                  "messages", json_count(messages), "messages_missing", json_count(lacks)));
}

/* prefix: what stands before the summary. */
static void repair_summary(const struct move *m, const char *prefix)
{
    screen_summary(m->plan->s,
                   m->repair == REPAIR_SEED ? "%sfor %s the seed gives up %s, and gets %s"
                                            : "%sfor %s the home gets %s, and the copy gets %s",
                   prefix, COUNT(m->users_n - m->stay, "user", "users"),
                   COUNT(m->messages, "message", "messages"), COUNT_IF_KNOWN(m->lacks, m->old));
}

/* In a planned move Dovecot runs, and only takes no logins and deliveries. So this only warns. */
static void warn_of_living_home(const struct record_age *age, const char *store, struct screen *s)
{
    char text[600], hint[400], names[2][TEXT_NAME_SIZE], span[SPAN_TEXT_SIZE];
    text_format(text, sizeof(text),
                "the old host may still run: the feed on %s reported %s ago, and its Dovecot "
                "answered. Mail that reaches store %s after its last report is not counted "
                "here, and may stay behind",
                text_name(age->feed->status->host, names[0]), span_format(age->feed->age_ms, span),
                text_name(store, names[1]));
    text_format(hint, sizeof(hint),
                "end logins and deliveries there, and wait for a plan with a later report. After "
                "the move, clusterctl repair %s --plan brings home what stayed behind",
                text_word(store, "STORE"));
    screen_message(s, "OLD_HOST_RUNS", SEVERITY_YELLOW, store, text, hint);
}

/* A store that has just returned reports its users one after the other. The order leaves out those
 * whose mail the record does not have yet, so the operator must know how old the facts are. Returns
 * the highest age. */
static uint64_t show_ages(struct move *m, struct screen *s)
{
    const char *store;
    json_t *left;
    uint64_t ms = 0;
    if (m->store != NULL && m->repair != REPAIR_NONE) {
        screen_set(s, "reported_up_to",
                   json_time(store_sums_of(&m->ages.sums, m->store).complete_ms));
        json_object_set_new(m->stores, m->store, json_false());
    }
    json_object_foreach(m->stores, store, left)
    {
        struct record_age age = store_age(&m->ages, store);
        store_age_show(&m->ages, store, s);
        ms = age.ms > ms ? age.ms : ms;
        if (json_is_true(left) && age.state <= RECORD_LATE && age.feed != NULL) {
            warn_of_living_home(&age, store, s);
        }
    }
    return ms;
}

static enum status describe_repair(struct move *m, struct screen *s)
{
    if (!m->known) {
        return ctl_refuse(
            m->c, STATUS_NOT_FOUND,
            "none of these users has a copy. clusterctl home list names the users of each store");
    }
    if (m->stay == m->users_n && m->left_out[0] != '\0') {
        return ctl_refuse(m->c, STATUS_CONFLICT, "%s", m->left_out);
    }
    (void)show_ages(m, s);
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
                         "clusterctl undelete brings that back");
    if (m->emptied > 0) {
        screen_note(s,
                    "the INBOX of %s may be gone at home, and all mail of the copy comes back. Do "
                    "not repair a name that a new person has got: see docs/copying.md",
                    COUNT(m->emptied, "user", "users"));
    }
    return OK;
}

static enum status describe_move(struct move *m, struct screen *s)
{
    char span[SPAN_TEXT_SIZE];
    uint64_t age_ms = show_ages(m, s);
    screen_set(s, "to", json_text(m->to));
    screen_set(s, "messages_missing", json_count_or_null(!m->old || m->lacks > 0, m->lacks));
    m->plan->needless = m->users_n == 0;
    if (m->plan->needless) {
        screen_summary(s, "no user has the home %s, so there is nothing to move", m->store);
        return OK;
    }
    screen_summary(s, "%s becomes the home of %s, and lacks %s of their messages%s%s%s", m->to,
                   COUNT(m->users_n, "user", "users"), COUNT_IF_KNOWN(m->lacks, m->old),
                   m->old ? "" : " as of ", m->old ? "" : span_format(age_ms, span),
                   m->old ? "" : " ago");
    screen_note(s, "undo: the same command with the old home behind --to");
    if (m->c->arguments.options.old_host == NULL) {
        screen_note(s,
                    "first switch off the mail server of the old home, and say how: "
                    "--old-host-is-off TEXT");
    }
    return OK;
}

/* store: may be NULL. */
static enum status check_store(const struct move *m, const char *store)
{
    struct suggestion near;
    if (store == NULL || store_sums_have(&m->ages.sums, store)) {
        return OK;
    }
    suggestion_init(&near, store);
    for (unsigned i = 0; i < m->ages.sums.n; i++) {
        suggestion_offer(&near, m->ages.sums.of[i].store);
    }
    return ctl_refuse(m->c, STATUS_NOT_FOUND, "there is no mail store %s%s", store,
                      suggestion_text(&near, "; clusterctl store list names them"));
}

static enum status make(struct plan *p, void *arg)
{
    struct move *m = arg;
    struct ctl *c = m->c;
    enum status s = store_ages_fetch(c, false, &m->ages);
    if (s == OK && m->repair == REPAIR_RESTORE && c->arguments.args_n == 1 &&
        store_sums_have(&m->ages.sums, c->arguments.args[0])) {
        m->store = c->arguments.args[0];
    }
    s = s == OK ? check_store(m, m->store) : s;
    s = s == OK ? check_store(m, c->arguments.options.good) : s;
    s = s == OK ? check_store(m, m->to) : s;
    m->plan = p;
    m->rows = json_array();
    screen_set(p->s, "users", m->rows);
    plan_add_text(p, m->to != NULL ? m->to : p->name);
    plan_add_text(p, c->arguments.options.good != NULL ? c->arguments.options.good : "");
    for (unsigned i = 0; s == OK && m->store == NULL && i < c->arguments.args_n; i++) {
        s = add_user(m, c->arguments.args[i]);
        plan_add_text(p, c->arguments.args[i]);
    }
    if (s == OK && m->store != NULL) {
        s = homes_each(c, m->repair != REPAIR_NONE ? NULL : m->store, add_home, m);
    }
    for (unsigned i = 0; s == OK && i < m->users_n; i++) {
        s = home_look(c, m->users[i].name, &m->user);
        if (s == OK && m->repair != REPAIR_NONE && m->user.damaged > 0) {
            s = each_dispute(m, &m->users[i], false);
        }
        if (s == OK) {
            (m->repair != REPAIR_NONE ? plan_repair : plan_user)(m, i);
        }
    }
    return s != OK ? s : (m->repair != REPAIR_NONE ? describe_repair : describe_move)(m, p->s);
}

/* ---- the order ---- */

static enum status submit(struct move *m, unsigned i)
{
    const struct options *o = &m->c->arguments.options;
    Mq__HomeSet body = MQ__HOME_SET__INIT;
    Mq__Command command = COMMAND_OF(HOME_SET, home_set, &body);
    body.user = m->users[i].name;
    body.store = m->repair != REPAIR_NONE ? m->users[i].home : (char *)(uintptr_t)m->to;
    body.repair = m->repair;
    body.generation = m->users[i].generation;
    body.old_host = (char *)(uintptr_t)(o->old_host != NULL ? o->old_host : "");
    body.reason = (char *)(uintptr_t)o->reason;
    ctl_doing(m->c, "user %.100s to store %.100s (%u done before)", body.user, body.store, i);
    enum status s = m->users[i].disputed > 0 ? each_dispute(m, &m->users[i], true) : OK;
    s = s == OK ? ctl_submit(m->c, body.user, 0, &command) : s;
    return s == OK && m->repair != REPAIR_NONE ? mailbox_touch(m->c, body.user, "") : s;
}

static enum status apply(struct plan *p, void *arg)
{
    struct move *m = arg;
    for (unsigned i = 0; i < m->users_n; i++) {
        bool stays = m->repair != REPAIR_NONE && m->users[i].home[0] == '\0';
        if (!stays && submit(m, i) != OK) {
            return m->c->error.status;
        }
    }
    if (m->repair != REPAIR_NONE) {
        repair_summary(m, "STARTED  ");
        screen_note(p->s, "to see what is left: clusterctl copy status");
    } else if (m->stay == m->users_n) {
        screen_summary(p->s, "%s stays the home of %u users", m->to, m->users_n);
    } else {
        screen_summary(
            p->s, "%s is the next home of %u users. It becomes their home when its feed is ready",
            m->to, m->users_n);
        screen_note(p->s, "to see whether it is: clusterctl home list --store %s",
                    text_word(m->to, "STORE"));
    }
    return OK;
}

/* ---- the commands ---- */

static enum status run(struct ctl *c, enum repair repair, const char *store, const char *kind)
{
    struct move m = {.c = c, .repair = repair, .store = store, .to = c->arguments.options.to};
    m.stores = json_object();
    enum status s = plan_run(c, &(struct plan_ops){kind, make, apply}, &m);
    while (m.users_n > 0) {
        free(m.users[--m.users_n].name);
    }
    free(m.users);
    json_decref(m.stores);
    store_ages_free(&m.ages);
    return s;
}

enum status run_home_set(struct ctl *c)
{
    const char *store = c->arguments.options.store;
    if (c->arguments.options.to == NULL) {
        return ctl_refuse(c, STATUS_INVALID, "name the new home: --to STORE");
    }
    if ((c->arguments.args_n == 0) == (store == NULL)) {
        return ctl_refuse(c, STATUS_INVALID,
                          "name either users, or --store STORE for all of a store");
    }
    return run(c, REPAIR_NONE, store, "home_set");
}

enum status run_repair(struct ctl *c)
{
    return run(c, REPAIR_RESTORE, NULL, "repair");
}

enum status run_copy_seed(struct ctl *c)
{
    return run(c, REPAIR_SEED, c->arguments.args[0], "copy_seed");
}
