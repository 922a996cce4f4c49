/* clusterctl home list, show: the store where a user's mail is delivered and read. */
#include "ctl/home.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/commands.h"
#include "ctl/page.h"
#include "proto/words.h"

static struct share *share_of(struct subject *u, const char *store)
{
    for (unsigned i = 0; i < u->stores; i++) {
        if (strcmp(u->of[i].store, store) == 0) {
            return &u->of[i];
        }
    }
    if (u->stores == STORES_SHOWN) {
        return NULL;
    }
    struct share *s = &u->of[u->stores++];
    *s = (struct share){0};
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
        struct share *s = share_of(u, c->store);
        if (s == NULL) {
            return;
        }
        s->mailboxes++;
        s->messages += c->messages;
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
        u->mend = h->mend;
    }
}

enum status home_look(struct ctl *c, const char *user, struct call_answer *a, struct subject *out_u,
                      enum exit_code *out_code)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryMailboxes body = MQ__QUERY_MAILBOXES__INIT;
    struct pages p = {.c = c, .user = user, .query = &query, .answer = a};
    *out_u = (struct subject){.user = user};
    body.user = (char *)(uintptr_t)user;
    query.body_case = MQ__QUERY__BODY_MAILBOXES;
    query.mailboxes = &body;
    snprintf(c->doing, sizeof(c->doing), "user %.200s", user);
    while (pages_next(&p, out_code)) {
        take_home(out_u, p.page->home);
        for (size_t i = 0; i < p.page->n_mailboxes; i++) {
            take_mailbox(out_u, p.page->mailboxes[i]);
        }
    }
    return pages_end(&p);
}

struct share home_share(const struct subject *u, const char *store)
{
    for (unsigned i = 0; i < u->stores; i++) {
        if (strcmp(u->of[i].store, store) == 0) {
            return u->of[i];
        }
    }
    return (struct share){0};
}

/* ---- show ---- */

static void show_share(struct screen *s, const struct subject *u, const struct share *x,
                       uint64_t now_ms, json_t *rows)
{
    char span[SPAN_TEXT_SIZE];
    uint64_t behind_ms = now_ms > x->missing_ms ? now_ms - x->missing_ms : 0;
    screen_cell(s, "%s", x->store);
    screen_cell(s, "%" PRIu64, x->mailboxes);
    screen_cell(s, "%" PRIu64, x->messages);
    screen_cell(s, "%" PRIu64, u->messages - x->messages);
    screen_cell(s, "%s", x->missing_ms == 0 ? "-" : span_format(behind_ms, span));
    screen_cell(s, "%" PRIu64, x->diverged);
    json_array_append_new(
        rows, json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "store", json_text(x->store), "mailboxes",
                        json_count(x->mailboxes), "messages", json_count(x->messages),
                        "messages_missing", json_count(u->messages - x->messages), "missing_since",
                        json_time(x->missing_ms), "messages_diverged", json_count(x->diverged)));
}

static void fill(struct screen *s, const struct subject *u)
{
    json_object_set_new(s->data, "user", json_text(u->user));
    json_object_set_new(s->data, "home", u->home[0] != '\0' ? json_text(u->home) : json_null());
    json_object_set_new(s->data, "next", u->next[0] != '\0' ? json_text(u->next) : json_null());
    json_object_set_new(s->data, "generation", json_count(u->generation));
    json_object_set_new(s->data, "mend",
                        u->mend != 0 ? json_text(words_mend(u->mend)) : json_null());
    json_object_set_new(s->data, "since", json_time(u->since_ms));
    json_object_set_new(s->data, "messages", json_count(u->messages));
    json_object_set_new(s->data, "messages_held", json_count(u->held));
}

enum exit_code run_home_show(struct ctl *c)
{
    struct subject u;
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code;
    if (home_look(c, c->arguments.args[0], &a, &u, &code) != OK) {
        return code;
    }
    screen_init(&s, "home");
    ctl_source(c, &s, &a);
    screen_columns(&s, "STORE", "MAILBOXES", "MESSAGES", "LACKS", "BEHIND", "DIFFER", NULL);
    json_t *rows = json_array();
    for (unsigned i = 0; i < u.stores; i++) {
        show_share(&s, &u, &u.of[i], clock_wall_ms(&clock_system), rows);
    }
    fill(&s, &u);
    json_object_set_new(s.data, "stores", rows);
    snprintf(s.summary, sizeof(s.summary),
             u.home[0] != '\0' ? "%.200s has the home %.250s"
                               : "%.200s has no home yet: no store at the user's site has reported "
                                 "any mail",
             u.user, u.home);
    if (u.mend != 0) {
        screen_line(&s, "clusterctl copy %s is under way for this user", words_mend(u.mend));
        screen_note(&s, "to stop it: clusterctl home set %s --to %s --plan",
                    text_word(u.user, "USER"), text_word(u.home, "STORE"));
    }
    if (u.next[0] != '\0') {
        screen_line(&s, "the next home is %s. It becomes the home when its feed is ready", u.next);
        screen_note(&s, "undo: clusterctl home set %s --to %s --plan", text_word(u.user, "USER"),
                    u.home[0] != '\0' ? text_word(u.home, "STORE") : "STORE");
    }
    return ctl_finish(c, &s, EXIT_HEALTHY);
}

/* ---- list ---- */

struct home_rows {
    struct screen s;
    json_t *rows;
};

static void show_home(void *arg, const Mq__Home *h, const Mq__FoundingShard *of)
{
    struct home_rows *r = arg;
    struct screen *s = &r->s;
    const char *shard = of->name;
    screen_cell(s, "%s", h->user);
    screen_cell(s, "%s", h->store[0] != '\0' ? h->store : "-");
    screen_cell(s, "%s", h->next[0] != '\0' ? h->next : "-");
    screen_cell(s, "%" PRIu64, h->generation);
    screen_cell(s, "%s", shard);
    json_array_append_new(
        r->rows, json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "user", json_text(h->user), "home",
                           json_text(h->store), "next", json_text(h->next), "generation",
                           json_count(h->generation), "since", json_time(h->since_ms), "shard",
                           json_text(shard)));
}

static enum status list_shard(struct ctl *c, const Mq__FoundingShard *shard, const char *store,
                              struct call_answer *a, each_home *each, void *arg,
                              enum exit_code *out_code)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryHomes body = MQ__QUERY_HOMES__INIT;
    struct pages p = {.c = c, .shard = shard->shard, .query = &query, .answer = a};
    body.store = (char *)(uintptr_t)(store != NULL ? store : "");
    query.body_case = MQ__QUERY__BODY_HOMES;
    query.homes = &body;
    while (pages_next(&p, out_code)) {
        for (size_t i = 0; i < p.page->n_homes; i++) {
            each(arg, p.page->homes[i], shard);
        }
    }
    return pages_end(&p);
}

enum status homes_each(struct ctl *c, const char *store, struct call_answer *a, each_home *each,
                       void *arg, enum exit_code *out_code)
{
    const Mq__Founding *f;
    enum status s = ctl_founding(c, &f, out_code);
    for (size_t i = 0; s == OK && i < f->n_shards; i++) {
        if (f->shards[i]->shard != SHARD_DIRECTORY) {
            s = list_shard(c, f->shards[i], store, a, each, arg, out_code);
        }
    }
    return s;
}

enum exit_code run_home_list(struct ctl *c)
{
    struct call_answer a = {0};
    struct home_rows r = {.rows = json_array()};
    enum exit_code code;
    screen_init(&r.s, "homes");
    screen_columns(&r.s, "USER", "HOME", "NEXT", "GENERATION", "SHARD", NULL);
    json_object_set_new(r.s.data, "homes", r.rows);
    if (homes_each(c, c->arguments.options.store, &a, show_home, &r, &code) != OK) {
        screen_deinit(&r.s);
        return code;
    }
    ctl_source(c, &r.s, &a);
    snprintf(r.s.summary, sizeof(r.s.summary), "%s",
             COUNT(json_array_size(r.rows), "user", "users"));
    return ctl_finish(c, &r.s, EXIT_HEALTHY);
}
