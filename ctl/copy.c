/* The commands about two mail stores. clusterctl copy check compares what their feeds say of their
 * Dovecots (ctl/copy_check.h). copy pair and copy off change the setting copy.to, which the feeds
 * get with the answer to their status. */
#include "ctl/copy_check.h"

#include <inttypes.h>
#include <string.h>

#include "base/cluster_settings.h"
#include "base/sentence.h"
#include "ctl/commands.h"
#include "ctl/config.h"
#include "ctl/home.h"
#include "ctl/status.h"
#include "ctl/store.h"

#define SETTING_KEY "copy.to"

struct pair {
    char names[2][NAME_SIZE];
    const char *addresses[2];         /* that the operator has named, or NULL */
    const struct feed_view *feeds[2]; /* also silent ones; NULL: none is known */
    struct store_sum sums[2];
    struct copy_store of[2];
    unsigned at; /* whose users are being read */
};

/* store: STORE or STORE@host:port. */
static void name_store(struct pair *p, unsigned i, const struct cluster_view *v, const char *store)
{
    char shown[TEXT_NAME_SIZE];
    size_t n = strcspn(store, "@");
    snprintf(p->names[i], sizeof(p->names[i]), "%.*s", (int)n, store);
    snprintf(p->of[i].name, sizeof(p->of[i].name), "%s", text_name(p->names[i], shown));
    p->addresses[i] = store[n] == '@' ? store + n + 1 : NULL;
    const struct feed_view *f = p->feeds[i] = cluster_view_feed(v, p->names[i]);
    p->of[i].feed = f != NULL && !feed_view_silent(f) && f->facts.version != 0 ? f : NULL;
}

/* Adds the stores that are not named yet. unpaired: only those without a partner. Returns how many
 * there are in all. */
static unsigned propose(struct pair *p, unsigned named, const struct cluster_view *v, bool unpaired)
{
    unsigned n = named;
    for (unsigned i = 0; named < 2 && i < v->feeds_n; i++) {
        const struct feed_view *f = &v->feeds[i];
        bool same_site =
            named > 0 && p->feeds[0] != NULL && strcmp(p->feeds[0]->site, f->site) == 0;
        if (cluster_view_feed(v, f->store) == f && !same_site &&
            (!unpaired || f->copy_to[0] == '\0') && n++ < 2) {
            name_store(p, n - 1, v, f->store);
        }
    }
    return n;
}

/* The two stores that the operator means. false: there is no choice, or more than one. */
static bool choose(struct pair *p, const struct arguments *a, const struct cluster_view *v)
{
    unsigned named = 0;
    for (; named < a->args_n; named++) {
        name_store(p, named, v, a->args[named]);
    }
    if (named == 1 && p->feeds[0] != NULL && p->feeds[0]->copy_to[0] != '\0') {
        name_store(p, named++, v, p->feeds[0]->copy_to);
    }
    return (propose(p, named, v, false) == 2 || propose(p, named, v, true) == 2) &&
           strcmp(p->names[0], p->names[1]) != 0;
}

static void take_user(void *arg, const Mq__Home *h, const Mq__FoundingShard *shard)
{
    struct pair *p = arg;
    struct copy_store *home = &p->of[p->at], *copy = &p->of[1 - p->at];
    (void)shard;
    if (strcmp(h->store, p->names[p->at]) != 0) {
        return; /* it is the user's next home only */
    }
    home->homes++;
    if (store_facts_lacks(&home->feed->facts, &copy->feed->facts, h->user)) {
        home->unknown++;
        snprintf(home->unknown_user, sizeof(home->unknown_user), "%s", h->user);
    }
}

static enum status read_record(struct ctl *c, struct pair *p, struct call_answer *a,
                               enum exit_code *out_code)
{
    struct store_sums sums;
    enum status s = store_sums_fetch(c, false, a, &sums, out_code);
    bool known = p->of[0].feed != NULL && p->of[1].feed != NULL;
    for (unsigned i = 0; s == OK && i < 2; i++) {
        p->sums[i] = store_sums_of(&sums, p->names[i]);
        p->of[i].sole_bytes = p->sums[i].sole_bytes;
    }
    store_sums_free(&sums);
    for (p->at = 0; s == OK && known && p->at < 2; p->at++) {
        s = homes_each(c, p->names[p->at], a, take_user, p, out_code);
    }
    return s;
}

/* ---- check ---- */

static enum exit_code check(struct ctl *c, const struct pair *p, struct call_answer *a)
{
    struct screen s;
    screen_init(&s, "copy_check");
    ctl_source(c, &s, a);
    copy_check_pair(&p->of[0], &p->of[1], &s);
    size_t n = json_array_size(s.messages);
    s.verdict = true;
    s.severity = n > 0 ? SEVERITY_YELLOW : SEVERITY_OK;
    if (n > 0) {
        snprintf(s.summary, sizeof(s.summary), "stores %s and %s differ: %s", p->of[0].name,
                 p->of[1].name, COUNT(n, "finding", "findings"));
    } else {
        snprintf(s.summary, sizeof(s.summary),
                 "stores %s and %s can have copies of each other's mail", p->of[0].name,
                 p->of[1].name);
    }
    screen_note(&s,
                "never copied: passwords, the user database, the configuration of Dovecot and "
                "Postfix, and mail that waits in a queue");
    return ctl_finish(c, &s, n > 0 ? EXIT_DEGRADED : EXIT_HEALTHY);
}

/* ---- pair and off ---- */

/* Gives each store of the pair its item `to`. The items of other stores stay. */
static enum status change_setting(struct ctl *c, const struct pair *p, const char *const to[2],
                                  struct call_answer *a, struct screen *s, enum exit_code *out_code)
{
    const struct options *o = &c->arguments.options;
    struct error e = {0};
    const struct cluster_setting *row = cluster_setting_find(SETTING_KEY, &e);
    struct cluster_settings now = {0};
    char value[2 * SETTING_TEXT_MAX]; /* a text that is too long is refused, never cut */
    struct sentence items;
    struct config_change w = {.key = SETTING_KEY, .value = value};
    enum status status = config_read(c, &w, a, out_code);
    if (status != OK) {
        return status;
    }
    (void)cluster_setting_check(row, w.before, &now, &e); /* the nodes have checked it */
    sentence_init(&items, value, sizeof(value));
    sentence_add(&items, "%s=%s %s=%s", p->names[0], to[0], p->names[1], to[1]);
    for (unsigned i = 0; i < now.copy_to.n; i++) {
        char *its = now.copy_to.items[i], *store = strsep(&its, "=");
        if (its != NULL && strcmp(store, p->names[0]) != 0 && strcmp(store, p->names[1]) != 0) {
            sentence_add(&items, " %s=%s", store, its);
        }
    }
    if (cluster_setting_check(row, value, NULL, &e) != OK) {
        *out_code = ctl_usage(c, "%s", e.text);
        return STATUS_INVALID;
    }
    status = config_plan(c, &w, out_code);
    json_object_set_new(s->data, "hash", json_text(w.hash));
    json_object_set_new(s->data, "setting", json_text(value));
    return status == OK && (o->apply != NULL || o->confirm != NULL)
               ? config_write(c, &w, a, out_code)
               : status;
}

/* s: has the lines of the plan. */
static enum exit_code switch_copying(struct ctl *c, const struct pair *p, const char *const to[2],
                                     struct call_answer *a, struct screen *s)
{
    const struct options *o = &c->arguments.options;
    bool off = strcmp(to[0], COPY_OFF) == 0, done = o->apply != NULL || o->confirm != NULL;
    enum exit_code code;
    if (change_setting(c, p, to, a, s, &code) != OK) {
        screen_deinit(s);
        return code;
    }
    const char *hash = json_string_value(json_object_get(s->data, "hash"));
    ctl_source(c, s, a);
    text_format(s->summary, sizeof(s->summary),
                "%s%s  stores %s and %s %scopy their mail to each other", done ? "DONE" : "PLAN ",
                done ? "" : hash, p->of[0].name, p->of[1].name, off ? "no longer " : "");
    screen_note(s, "undo: clusterctl copy %s %s %s --plan", off ? "pair" : "off",
                text_word(p->names[0], "STORE"), text_word(p->names[1], "STORE"));
    if (done) {
        screen_note(s, "the feeds follow within seconds: clusterctl copy status");
        return ctl_finish(c, s, EXIT_HEALTHY);
    }
    return ctl_finish_plan(c, s, p->of[0].name, hash);
}

static enum exit_code pair(struct ctl *c, const struct pair *p, struct call_answer *a)
{
    char to[2][3 * NAME_SIZE], size[SPAN_TEXT_SIZE];
    struct screen s;
    for (unsigned i = 0; i < 2; i++) {
        const struct feed_view *f = p->of[i].feed;
        if (f == NULL) {
            return ctl_refuse(c, STATUS_NOT_FOUND,
                              "no feed of store %s has looked at its Dovecot. Start mailfeed "
                              "there; clusterctl feed list shows it",
                              p->of[i].name);
        }
        if (p->addresses[i] != NULL) {
            text_format(to[1 - i], sizeof(*to), "%s@%s", f->store, p->addresses[i]);
        } else {
            text_format(to[1 - i], sizeof(*to), "%s@%s:%u", f->store, f->host, f->copy_port);
        }
    }
    if (strcmp(p->feeds[0]->site, p->feeds[1]->site) == 0) {
        return ctl_refuse(c, STATUS_INVALID,
                          "both stores are at one site, so one fire would take the mail and its "
                          "copy. Name a store of another site");
    }
    screen_init(&s, "copy_pair");
    for (unsigned i = 0; i < 2; i++) {
        screen_line(&s, "  %s sends %s (%s) to %s", p->of[i].name,
                    COUNT(p->sums[i].sole_messages, "message", "messages"),
                    size_format(p->sums[i].sole_bytes, size), to[i]);
    }
    copy_check_pair(&p->of[0], &p->of[1], &s);
    return switch_copying(c, p, (const char *[]){to[0], to[1]}, a, &s);
}

static enum exit_code off(struct ctl *c, const struct pair *p, struct call_answer *a)
{
    struct screen s;
    screen_init(&s, "copy_off");
    for (unsigned i = 0; i < 2; i++) {
        screen_line(&s, "  %s keeps all its %" PRIu64 " messages; %s at no other site",
                    p->of[i].name, p->sums[i].messages,
                    COUNT(p->sums[i].sole_messages, "of them is", "of them are"));
    }
    screen_line(&s, "  The copies stay as they are, and get old. New mail exists only at its home");
    return switch_copying(c, p, (const char *[]){COPY_OFF, COPY_OFF}, a, &s);
}

/* ---- the commands ---- */

typedef enum exit_code pair_command(struct ctl *c, const struct pair *p, struct call_answer *a);

/* A store of the pair that copies to a third one; NULL: there is none. */
static const struct feed_view *bound_elsewhere(const struct pair *p)
{
    for (unsigned i = 0; i < 2; i++) {
        const struct feed_view *f = p->feeds[i];
        if (f != NULL && f->copy_to[0] != '\0' && strcmp(f->copy_to, p->names[1 - i]) != 0) {
            return f;
        }
    }
    return NULL;
}

static enum exit_code run_with_pair(struct ctl *c, pair_command *command)
{
    const char *confirm = c->arguments.options.confirm;
    const struct feed_view *bound;
    struct cluster_view *v;
    struct call_answer a = {0};
    struct pair p = {0};
    enum exit_code code;
    if (status_fetch(c, STATUS_EXPLAIN_NOTHING, &v, &a, &code) != OK) {
        return code;
    }
    if (!choose(&p, &c->arguments, v)) {
        code = ctl_refuse(
            c, STATUS_INVALID,
            "name two mail stores. clusterctl feed list shows those whose feeds have started");
    } else if (confirm != NULL && strcmp(confirm, p.names[0]) != 0 &&
               strcmp(confirm, p.names[1]) != 0) {
        code = ctl_refuse(c, STATUS_NOT_CONFIRMED, "--confirm %s is not the name of store %s or %s",
                          confirm, p.of[0].name, p.of[1].name);
    } else if (command != check && (bound = bound_elsewhere(&p)) != NULL) {
        const char *store = text_word(bound->store, "STORE");
        code =
            ctl_refuse(c, STATUS_CONFLICT,
                       "store %s has another partner. To end that: clusterctl copy off %s --plan",
                       store, store);
    } else if (read_record(c, &p, &a, &code) == OK) {
        code = command(c, &p, &a);
    }
    cluster_view_free(v);
    return code;
}

enum exit_code run_copy_check(struct ctl *c)
{
    return run_with_pair(c, check);
}

enum exit_code run_copy_pair(struct ctl *c)
{
    return run_with_pair(c, pair);
}

enum exit_code run_copy_off(struct ctl *c)
{
    return run_with_pair(c, off);
}
