/* clusterctl home list, show: the store where a user's mail is delivered and read. */
#include "ctl/mail/home.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/cli/commands.h"
#include "ctl/client/page.h"
#include "ctl/mail/store_age.h"
#include "proto/undelete.h"
#include "proto/words.h"

static struct holding *holding_of(struct subject *u, const char *store)
{
    for (unsigned i = 0; i < u->stores; i++) {
        if (strcmp(u->of[i].store, store) == 0) {
            return &u->of[i];
        }
    }
    if (u->stores == STORES_SHOWN) {
        return NULL;
    }
    struct holding *s = &u->of[u->stores++];
    *s = (struct holding){0};
    snprintf(s->store, sizeof(s->store), "%s", store);
    return s;
}

static void take_mailbox(struct subject *u, const Mq__Mailbox *m)
{
    u->mailboxes++;
    u->messages += m->messages;
    u->held += m->held_messages;
    for (size_t i = 0; i < m->n_stores; i++) {
        const Mq__StoreCursor *c = m->stores[i];
        struct holding *s = holding_of(u, c->store);
        if (s == NULL) {
            return;
        }
        s->mailboxes++;
        s->messages += c->messages - c->damaged;
        u->damaged += c->damaged;
        s->diverged += c->diverged;
        s->stranded += c->sole_messages + c->diverged;
        if (c->missing_ms != 0 && (s->missing_ms == 0 || c->missing_ms < s->missing_ms)) {
            s->missing_ms = c->missing_ms;
        }
    }
}

static void take_home(struct subject *u, const Mq__Home *h)
{
    if (h != NULL) {
        snprintf(u->home, sizeof(u->home), "%s", h->store);
        snprintf(u->next, sizeof(u->next), "%s", h->next);
        u->generation = h->generation;
        u->since_ms = h->since_ms;
        u->repair = h->repair;
        u->undeletes = h->repair != REPAIR_NONE && undelete_decode(h->undelete).since_ms != 0;
    }
}

enum status home_look(struct ctl *c, const char *user, struct subject *out_u)
{
    Mq__QueryMailboxes body = MQ__QUERY_MAILBOXES__INIT;
    Mq__Query query = QUERY_OF(MAILBOXES, mailboxes, &body);
    struct pages p = {.c = c, .user = user, .query = &query};
    *out_u = (struct subject){.user = user};
    body.user = (char *)(uintptr_t)user;
    ctl_doing(c, "user %.200s", user);
    while (pages_next(&p)) {
        take_home(out_u, p.page->home);
        for (size_t i = 0; i < p.page->n_mailboxes; i++) {
            take_mailbox(out_u, p.page->mailboxes[i]);
        }
    }
    return pages_end(&p);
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
    screen_set(s, "since", json_time(u->since_ms));
    screen_set(s, "messages", json_count(u->messages));
    screen_set(s, "messages_held", json_count(u->held));
}

enum status run_home_show(struct ctl *c)
{
    struct subject u;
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
    screen_summary(s,
                   u.home[0] != '\0'
                       ? "%.200s has the home %.250s"
                       : "%.200s has no home yet: no store at the user's site has reported "
                         "any mail",
                   u.user, u.home);
    if (u.repair != 0) {
        screen_line(s, "a %s is under way for this user", words_repair(u.repair));
        screen_note(s, "to stop it: clusterctl home set %s --to %s --plan",
                    text_word(u.user, "USER"), text_word(u.home, "STORE"));
    }
    if (u.next[0] != '\0') {
        screen_line(s, "the next home is %s. It becomes the home when its feed is ready", u.next);
        screen_note(s, "undo: clusterctl home set %s --to %s --plan", text_word(u.user, "USER"),
                    u.home[0] != '\0' ? text_word(u.home, "STORE") : "STORE");
    }
    return OK;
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
    screen_row(arg, json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "user", json_text(h->user), "home",
                              json_text(h->store), "next", json_text(h->next), "generation",
                              json_count(h->generation), "since", json_time(h->since_ms), "shard",
                              json_text(shard->name)));
    return OK;
}

enum status run_home_list(struct ctl *c)
{
    static const struct column columns[] = {
        {"USER", "user", AS_IS},   {"HOME", "home", OR_DASH},
        {"NEXT", "next", OR_DASH}, {"GENERATION", "generation", AS_IS},
        {"SHARD", "shard", AS_IS}, {0}};
    struct screen *s = ctl_screen(c, "homes");
    screen_table(s, "homes", columns);
    enum status status = homes_each(c, c->arguments.options.store, show_home, s);
    screen_summary(s, "%s", COUNT(s->rows_n, "user", "users"));
    return status;
}
