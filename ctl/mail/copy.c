/* The commands about two mail stores. clusterctl copy check compares what their feeds say of their
 * Dovecots (ctl/model/copy_check.h). copy pair and copy off change the setting copy.to, which the
 * feeds get with the answer to their status. */
#include "ctl/model/copy_check.h"

#include <inttypes.h>
#include <string.h>

#include "base/cluster_settings.h"
#include "base/sentence.h"
#include "ctl/cli/commands.h"
#include "ctl/cluster/config.h"
#include "ctl/mail/home.h"
#include "ctl/cluster/status.h"
#include "ctl/mail/store.h"
#include "proto/record_age.h"

#define SETTING_KEY "copy.to"

struct pair {
    char names[2][NAME_SIZE];
    const char *addresses[2];       /* that the operator has named, or NULL */
    const Mq__FeedStatus *feeds[2]; /* also silent ones; NULL: none is known */
    struct store_sum sums[2];
    struct copy_store of[2];
    unsigned at;                        /* whose users are being read */
    char setting[2 * SETTING_TEXT_MAX]; /* a text that is too long is refused, never cut */
    struct config_change change;
};

/* store: STORE or STORE@host:port. */
static void name_store(struct pair *p, unsigned i, const struct cluster_view *v, const char *store)
{
    char shown[TEXT_NAME_SIZE];
    size_t n = strcspn(store, "@");
    snprintf(p->names[i], sizeof(p->names[i]), "%.*s", (int)n, store);
    snprintf(p->of[i].name, sizeof(p->of[i].name), "%s", text_name(p->names[i], shown));
    p->addresses[i] = store[n] == '@' ? store + n + 1 : NULL;
    const Mq__FeedView *f = record_feed(v->said, p->names[i]);
    p->feeds[i] = f != NULL ? f->status : NULL;
    bool known = f != NULL && !f->silent && f->status->facts != NULL &&
                 store_facts_decode(f->status->facts, &p->of[i].facts) &&
                 p->of[i].facts.version != 0;
    p->of[i].feed = known ? f->status : NULL;
}

/* Adds the stores that are not named yet. unpaired: only those without a partner. Returns how many
 * there are in all. */
static unsigned propose(struct pair *p, unsigned named, const struct cluster_view *v, bool unpaired)
{
    unsigned n = named;
    for (size_t i = 0; named < 2 && i < v->said->n_feeds; i++) {
        const Mq__FeedStatus *f = v->said->feeds[i]->status;
        bool same_site =
            named > 0 && p->feeds[0] != NULL && strcmp(p->feeds[0]->site, f->site) == 0;
        if (record_feed(v->said, f->store)->status == f && !same_site &&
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
    bool two = propose(p, named, v, false) == 2 || propose(p, named, v, true) == 2;
    if (two && named == 0 && strcmp(p->names[0], p->names[1]) > 0) {
        /* The name to confirm must not depend on the order in which the feeds have started. */
        const char *first = p->feeds[1]->store;
        name_store(p, 1, v, p->feeds[0]->store);
        name_store(p, 0, v, first);
    }
    return two && strcmp(p->names[0], p->names[1]) != 0;
}

static enum status take_user(void *arg, const Mq__Home *h, const Mq__LayoutShard *shard)
{
    struct pair *p = arg;
    struct copy_store *home = &p->of[p->at], *copy = &p->of[1 - p->at];
    (void)shard;
    if (strcmp(h->store, p->names[p->at]) != 0) {
        return OK; /* it is the user's next home only */
    }
    home->homes++;
    if (store_facts_lacks(&home->facts, &copy->facts, h->user)) {
        home->unknown++;
        snprintf(home->unknown_user, sizeof(home->unknown_user), "%s", h->user);
    }
    return OK;
}

static enum status read_record(struct ctl *c, struct pair *p)
{
    struct store_sums sums;
    enum status s = store_sums_fetch(c, false, &sums);
    bool known = p->of[0].feed != NULL && p->of[1].feed != NULL;
    for (unsigned i = 0; s == OK && i < 2; i++) {
        p->sums[i] = store_sums_of(&sums, p->names[i]);
        p->of[i].sole_bytes = p->sums[i].sole_bytes;
    }
    store_sums_free(&sums);
    for (p->at = 0; s == OK && known && p->at < 2; p->at++) {
        s = homes_each(c, p->names[p->at], take_user, p);
    }
    return s;
}

/* A store of the pair that copies to a third one; NULL: there is none. */
static const Mq__FeedStatus *bound_elsewhere(const struct pair *p)
{
    for (unsigned i = 0; i < 2; i++) {
        const Mq__FeedStatus *f = p->feeds[i];
        if (f != NULL && f->copy_to[0] != '\0' && strcmp(f->copy_to, p->names[1 - i]) != 0) {
            return f;
        }
    }
    return NULL;
}

/* changes: the command will change the pair, so neither store may have another partner. */
static enum status pair_read(struct ctl *c, struct pair *p, bool changes)
{
    if (status_fetch(c, STATUS_EXPLAIN_NOTHING) != OK) {
        return c->error.status;
    }
    if (!choose(p, &c->arguments, c->view)) {
        return ctl_refuse(
            c, STATUS_INVALID,
            "name two mail stores. clusterctl feed list shows those whose feeds have started");
    }
    const Mq__FeedStatus *bound = changes ? bound_elsewhere(p) : NULL;
    if (bound != NULL) {
        const char *store = text_word(bound->store, "STORE");
        return ctl_refuse(
            c, STATUS_CONFLICT,
            "store %s has another partner. To end that: clusterctl copy off %s --plan", store,
            store);
    }
    return read_record(c, p);
}

/* ---- check ---- */

enum status run_copy_check(struct ctl *c)
{
    struct pair p = {0};
    if (pair_read(c, &p, false) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "copy_check");
    (void)copy_check_pair(&p.of[0], &p.of[1], s);
    size_t n = json_array_size(s->messages);
    s->verdict = true;
    s->severity = n > 0 ? SEVERITY_YELLOW : SEVERITY_OK;
    if (n > 0) {
        screen_summary(s, "stores %s and %s differ: %s", p.of[0].name, p.of[1].name,
                       COUNT(n, "finding", "findings"));
    } else {
        screen_summary(s, "stores %s and %s can have copies of each other's mail", p.of[0].name,
                       p.of[1].name);
    }
    screen_note(s,
                "never copied: passwords, the user database, the configuration of Dovecot and "
                "Postfix, and mail that waits in a queue");
    s->code = n > 0 ? EXIT_DEGRADED : EXIT_HEALTHY;
    return OK;
}

/* ---- pair and off ---- */

/* Gives each store of the pair its item `to`. The items of other stores stay. */
static enum status plan_setting(struct plan *plan, struct pair *p, const char *const to[2])
{
    struct error e = {0};
    const struct cluster_setting *row = cluster_setting_find(SETTING_KEY, &e);
    struct cluster_settings now = {0};
    struct sentence items;
    bool off = strcmp(to[0], COPY_OFF) == 0;
    p->change = (struct config_change){.key = SETTING_KEY, .value = p->setting};
    if (config_read(plan->c, &p->change) != OK) {
        return plan->c->error.status;
    }
    (void)cluster_setting_check(row, p->change.before, &now, &e); /* the nodes have checked it */
    sentence_init(&items, p->setting, sizeof(p->setting));
    sentence_add(&items, "%s=%s %s=%s", p->names[0], to[0], p->names[1], to[1]);
    for (unsigned i = 0; i < now.copy_to.n; i++) {
        char *its = now.copy_to.items[i], *store = strsep(&its, "=");
        if (its != NULL && strcmp(store, p->names[0]) != 0 && strcmp(store, p->names[1]) != 0) {
            sentence_add(&items, " %s=%s", store, its);
        }
    }
    if (cluster_setting_check(row, p->setting, NULL, &e) != OK) {
        return ctl_usage(plan->c, "%s", e.text);
    }
    config_plan(plan, &p->change);
    plan->name = p->names[0]; /* without its address */
    screen_set(plan->s, "setting", json_text(p->setting));
    screen_summary(plan->s, "stores %s and %s %scopy their mail to each other", p->of[0].name,
                   p->of[1].name, off ? "no longer " : "");
    text_format(plan->undo, sizeof(plan->undo), "clusterctl copy %s %s %s --plan",
                off ? "pair" : "off", text_word(p->names[0], "STORE"),
                text_word(p->names[1], "STORE"));
    return OK;
}

static enum status apply(struct plan *plan, void *arg)
{
    const struct pair *p = arg;
    char effect[sizeof(plan->s->summary)];
    memcpy(effect, plan->s->summary, sizeof(effect));
    screen_summary(plan->s, "DONE  %s", effect);
    screen_note(plan->s, "the feeds follow within seconds: clusterctl copy status");
    return config_write(plan->c, &p->change);
}

static enum status pair_make(struct plan *plan, void *arg)
{
    struct ctl *c = plan->c;
    struct pair *p = arg;
    char to[2][3 * NAME_SIZE], size[SPAN_TEXT_SIZE];
    for (unsigned i = 0; i < 2; i++) {
        const Mq__FeedStatus *f = p->of[i].feed;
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
    for (unsigned i = 0; i < 2; i++) {
        const struct store_sum *x = &p->sums[i];
        bool old =
            record_age_of(plan->c->view->said, p->names[i], x->complete_ms).state != RECORD_FRESH;
        screen_line(plan->s, "  %s sends %s message%s (%s) to %s", p->of[i].name,
                    COUNT_IF_KNOWN(x->sole_messages, old), x->sole_messages == 1 ? "" : "s",
                    old && x->sole_messages == 0 ? "?" : size_format(x->sole_bytes, size), to[i]);
    }
    bool safe = copy_check_pair(&p->of[0], &p->of[1], plan->s) == 0;
    plan_check(plan, "copy_check", safe, "no finding of copy check forbids the pair");
    return plan_setting(plan, p, (const char *[]){to[0], to[1]});
}

static enum status off_make(struct plan *plan, void *arg)
{
    struct pair *p = arg;
    for (unsigned i = 0; i < 2; i++) {
        screen_line(plan->s, "  %s keeps all its %" PRIu64 " messages; %s at no other site",
                    p->of[i].name, p->sums[i].messages,
                    COUNT(p->sums[i].sole_messages, "of them is", "of them are"));
    }
    screen_line(plan->s,
                "  The copies stay as they are, and get old. New mail exists only at its home");
    return plan_setting(plan, p, (const char *[]){COPY_OFF, COPY_OFF});
}

enum status run_copy_pair(struct ctl *c)
{
    static const struct plan_ops ops = {"copy_pair", pair_make, apply};
    struct pair p = {0};
    return pair_read(c, &p, true) == OK ? plan_run(c, &ops, &p) : c->error.status;
}

enum status run_copy_off(struct ctl *c)
{
    static const struct plan_ops ops = {"copy_off", off_make, apply};
    struct pair p = {0};
    return pair_read(c, &p, true) == OK ? plan_run(c, &ops, &p) : c->error.status;
}
