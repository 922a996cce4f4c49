/* clusterctl home list, show: the store where a user's mail is delivered and read. */
#include "ctl/mail/home.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/cli/commands.h"
#include "ctl/client/page.h"
#include "ctl/mail/store.h"
#include "proto/undelete.h"
#include "proto/words.h"

/* With three stores, both copies may have a message that the home lacks. */
static void count_shared_stranded(struct subject *u)
{
    struct holding home = home_holding(u, u->home);
    uint64_t known = home.messages;
    for (unsigned i = 0; i < u->stores; i++) {
        known += strcmp(u->of[i].store, u->home) != 0 ? u->of[i].stranded - u->of[i].diverged : 0;
    }
    if (u->stores - (home.mailboxes > 0) < 2 || u->messages <= known) {
        return;
    }
    for (struct holding *x = u->of; x < u->of + u->stores; x++) {
        uint64_t shared = u->messages - known < x->messages ? u->messages - known : x->messages;
        x->stranded += strcmp(x->store, u->home) != 0 ? shared : 0;
    }
}

/* *out_u borrows the name from `from`. */
static void take_user(const Mq__UserHoldings *from, struct subject *out_u)
{
    static const Mq__Home none = MQ__HOME__INIT;
    const Mq__Home *h = from->home != NULL ? from->home : &none;
    struct subject *u = out_u;
    u->user = from->user;
    snprintf(u->home, sizeof(u->home), "%s", h->store);
    snprintf(u->next, sizeof(u->next), "%s", h->next);
    snprintf(u->repair_store, sizeof(u->repair_store), "%s", h->repair_store);
    snprintf(u->site, sizeof(u->site), "%s", from->site);
    u->stage = h->stage;
    u->generation = h->generation;
    u->since_ms = h->since_ms;
    u->repair = h->repair;
    u->account = h->account;
    u->uncopied = h->account == ACCOUNT_ABSENT && h->uncopied != UNCOPIED_NONE;
    u->has_former_inbox = h->doubted;
    u->repair_ms = h->repair_ms;
    u->undeletes = h->repair != REPAIR_NONE && undelete_decode(h->undelete).since_ms != 0;
    u->mailboxes = from->mailboxes;
    u->messages = from->messages;
    u->held = from->held_messages;
    u->damaged = 0;
    for (u->stores = 0; u->stores < from->n_stores && u->stores < STORES_SHOWN; u->stores++) {
        const Mq__StoreHolding *x = from->stores[u->stores];
        u->of[u->stores] = (struct holding){.mailboxes = x->mailboxes,
                                            .messages = x->messages - x->damaged,
                                            .diverged = x->diverged,
                                            .damaged = x->damaged,
                                            .stranded = x->sole_messages + x->diverged,
                                            .missing_ms = x->missing_ms};
        snprintf(u->of[u->stores].store, NAME_SIZE, "%s", x->store);
        u->damaged += x->damaged;
    }
    count_shared_stranded(u);
}

enum status home_look(struct ctl *c, const char *user, struct subject *out_u)
{
    Mq__QueryHoldings body = MQ__QUERY_HOLDINGS__INIT;
    Mq__Query query = QUERY_OF(HOLDINGS, holdings, &body);
    Mq__QueryResult *result;
    body.user = (char *)(uintptr_t)user;
    ctl_doing(c, "user %.200s", user);
    if (user[0] == '\0') {
        return ctl_refuse(c, STATUS_INVALID, "the name of a user cannot be empty");
    }
    if (ctl_query(c, user, 0, &query, &result) != OK) {
        return c->error.status;
    }
    bool found = result->n_holdings == 1;
    if (found) {
        take_user(result->holdings[0], out_u);
        out_u->user = user;
    }
    mq__query_result__free_unpacked(result, NULL);
    return found ? OK : ctl_refuse(c, STATUS_INTERNAL, "the node's answer cannot be read");
}

struct look {
    Mq__QueryHoldings asked;
    each_subject *each;
    void *arg;
};

static enum status look_in_shard(struct ctl *c, const Mq__LayoutShard *shard, void *arg)
{
    const struct look *l = arg;
    Mq__QueryHoldings body = l->asked;
    Mq__Query query = QUERY_OF(HOLDINGS, holdings, &body);
    struct pages p = {.c = c, .shard = shard->shard, .query = &query};
    struct subject u;
    while (pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_holdings && p.status == OK; i++) {
            take_user(p.page->holdings[i], &u);
            p.status = l->each(l->arg, &u, shard);
        }
    }
    return pages_end(&p);
}

enum status home_look_each(struct ctl *c, const char *store, bool repairs, each_subject *each,
                           void *arg)
{
    struct look l = {MQ__QUERY_HOLDINGS__INIT, each, arg};
    l.asked.store = (char *)(store != NULL ? store : "");
    l.asked.repairs = repairs;
    return ctl_each_shard(c, look_in_shard, &l);
}

struct holding home_holding(const struct subject *u, const char *store)
{
    for (unsigned i = 0; i < u->stores; i++) {
        if (strcmp(u->of[i].store, store) == 0) {
            return u->of[i];
        }
    }
    return (struct holding){0};
}

bool home_counts_are_old(const struct store_ages *ages, const struct subject *u, const char *store)
{
    return store_age(ages, store).state != RECORD_FRESH ||
           (u->home[0] != '\0' && store_age(ages, u->home).state != RECORD_FRESH);
}

/* ---- show ---- */

static const struct column show_columns[] = {{"STORE", "store", AS_IS},
                                             {"MAILBOXES", "mailboxes", AS_IS},
                                             {"MESSAGES", "messages", AS_IS},
                                             {"LACKS", "messages_missing", AS_IS},
                                             {"BEHIND", NULL, OR_DASH},
                                             {"DIFFER", "messages_diverged", AS_IS},
                                             {0}};

static void show_holding(struct screen *s, const struct store_ages *ages, const struct subject *u,
                         const struct holding *x)
{
    char span[SPAN_TEXT_SIZE];
    uint64_t lacks = u->messages - x->messages;
    bool old = home_counts_are_old(ages, u, x->store);
    store_age_show(ages, x->store, s);
    screen_row(
        s,
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "store", json_text(x->store), "mailboxes",
                  json_count(x->mailboxes), "messages", json_count(x->messages), "messages_missing",
                  json_count_or_null(!old || lacks > 0, lacks), "missing_since",
                  json_time(x->missing_ms), "messages_diverged", json_count(x->diverged)));
    screen_cell(s, "LACKS", "%s", COUNT_IF_KNOWN(lacks, old));
    if (x->missing_ms != 0) {
        screen_cell(s, "BEHIND", "%s",
                    age_format(clock_wall_ms(&clock_system), x->missing_ms, span));
    }
}

static void fill(struct screen *s, const struct subject *u)
{
    screen_set(s, "user", json_text(u->user));
    screen_set(s, "home", json_text_or_null(u->home));
    screen_set(s, "next", json_text_or_null(u->next));
    screen_set(s, "generation", json_count(u->generation));
    screen_set(s, "repair", u->repair != 0 ? json_text(words_repair(u->repair)) : json_null());
    screen_set(s, "account", json_text(words_account(u->account)));
    screen_set(s, "since", json_time(u->since_ms));
    screen_set(s, "messages", json_count(u->messages));
    screen_set(s, "messages_held", json_count(u->held));
}

enum status run_home_show(struct ctl *c)
{
    struct subject u = {0};
    struct store_ages ages;
    if (store_ages_fetch(c, false, &ages) != OK || home_look(c, c->arguments.args[0], &u) != OK) {
        store_ages_free(&ages);
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "home");
    screen_table(s, "stores", show_columns);
    for (unsigned i = 0; i < u.stores; i++) {
        show_holding(s, &ages, &u, &u.of[i]);
    }
    store_ages_free(&ages);
    fill(s, &u);
    screen_summary(s, u.home[0] != '\0' ? "%.200s has the home %.250s" : "%.200s has no home yet",
                   u.user, u.home);
    if (u.home[0] == '\0' && u.next[0] == '\0') {
        screen_line(s, "a new user gets a home when a store at the user's site reports mail");
        screen_note(s, "if the user has moved before: clusterctl status -v names the home");
        screen_note(s,
                    "if the user's site is lost: clusterctl failover --user %s --to STORE --plan",
                    text_word(u.user, "USER"));
    }
    if (u.account != ACCOUNT_OPEN) {
        screen_line(s, u.account == ACCOUNT_ABSENT
                           ? "the account is absent: Dovecot does not know the name. Its copy stays"
                           : "the account has ended or was renamed: its name and its mail have "
                             "gone at the home");
    }
    if (u.uncopied) {
        screen_line(s, "some of its mail is at one site only, until Dovecot knows the name again");
    }
    bool is_forced = u.next[0] != '\0' && u.stage != MOVE_WAITS;
    if (u.has_former_inbox) {
        screen_line(s, "the home lacks the INBOX that this name had. It may be another person's");
        screen_note(s, "if it is the same person: clusterctl %s %s --plan",
                    is_forced ? "failover --user" : "repair", text_word(u.user, "USER"));
        screen_note(s, "for a new person: clusterctl held release %s --plan",
                    text_word(u.user, "USER"));
    }
    if (u.repair != 0) {
        screen_line(s, "%s %s is under way for this user%s%s", u.undeletes ? "an" : "a",
                    u.undeletes ? "undelete" : words_repair(u.repair),
                    u.repair_store[0] != '\0' ? ", with the store " : "", u.repair_store);
        screen_note(s, "to stop it: clusterctl switchover %s --to %s --plan",
                    text_word(u.user, "USER"), text_word(u.home, "STORE"));
    }
    if (u.next[0] != '\0') {
        screen_line(s, "the next home is %s. It becomes the home when %s", u.next,
                    u.stage == MOVE_WAITS ? "it has all mail" : "its feed is ready");
        screen_note(s, "undo: clusterctl switchover %s --to %s --plan", text_word(u.user, "USER"),
                    u.home[0] != '\0' ? text_word(u.home, "STORE") : "STORE");
    }
    return OK;
}

void home_warn_of_former(struct screen *s, const char *user)
{
    screen_note(s,
                "this opens the old mail of %s. If a new person has this name, use clusterctl "
                "held release USER instead",
                user);
}

/* ---- list ---- */

struct walk {
    const char *store;
    each_home *each;
    void *arg;
};

static enum status read_shard(struct ctl *c, const Mq__LayoutShard *shard, void *arg)
{
    const struct walk *w = arg;
    Mq__QueryHomes body = MQ__QUERY_HOMES__INIT;
    Mq__Query query = QUERY_OF(HOMES, homes, &body);
    struct pages p = {.c = c, .shard = shard->shard, .query = &query};
    body.store = (char *)(w->store != NULL ? w->store : "");
    while (pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_homes && p.status == OK; i++) {
            p.status = w->each(w->arg, p.page->homes[i], shard);
        }
    }
    return pages_end(&p);
}

enum status homes_each(struct ctl *c, const char *store, each_home *each, void *arg)
{
    return ctl_each_shard(c, read_shard, &(struct walk){store, each, arg});
}

static enum status show_home(void *arg, const Mq__Home *h, const Mq__LayoutShard *shard)
{
    screen_row(arg, json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:s}", "user", json_text(h->user),
                              "home", json_text(h->store), "next", json_text(h->next), "generation",
                              json_count(h->generation), "since", json_time(h->since_ms), "shard",
                              json_text(shard->name), "account", words_account(h->account)));
    return OK;
}

enum status run_home_list(struct ctl *c)
{
    static const struct column columns[] = {{"USER", "user", AS_IS},
                                            {"HOME", "home", OR_DASH},
                                            {"NEXT", "next", OR_DASH},
                                            {"GENERATION", "generation", AS_IS},
                                            {"SHARD", "shard", AS_IS},
                                            {"ACCOUNT", "account", AS_IS},
                                            {0}};
    struct screen *s = ctl_screen(c, "homes");
    screen_table(s, "homes", columns);
    enum status status = homes_each(c, c->arguments.options.store, show_home, s);
    size_t i, moving = 0;
    json_t *row;
    json_array_foreach(s->rows, i, row)
    {
        moving += json_string_length(json_object_get(row, "next")) > 0;
    }
    screen_summary(s, moving > 0 ? "%s, %zu of them waiting for the next home" : "%s",
                   COUNT(json_array_size(s->rows), "user", "users"), moving);
    return status;
}
