/* The commands about two or three mail stores. copy pair compares what their feeds say of their
 * Dovecots (ctl/model/copy_check.h), as the doctor does. copy pair and copy off change the setting
 * copy.to, which the feeds get with the answer to their status. */
#include "ctl/mail/copy.h"

#include <inttypes.h>
#include <string.h>

#include "base/address.h"
#include "base/cluster_settings.h"
#include "base/sentence.h"
#include "ctl/cli/commands.h"
#include "ctl/client/config.h"
#include "ctl/mail/home.h"
#include "ctl/cluster/status.h"
#include "ctl/mail/store.h"
#include "ctl/model/copy_check.h"
#include "proto/mail_sums.h"
#include "proto/record_age.h"

#define SETTING_KEY "copy.to"

#define STORES (COPIES + 1)

struct pair { /* and perhaps a third store */
    unsigned n;
    char names[STORES][NAME_SIZE];
    const char *addresses[STORES];       /* that the operator has named, or NULL */
    const Mq__FeedStatus *feeds[STORES]; /* also silent ones; NULL: none is known */
    struct store_sum sums[STORES];
    struct copy_store of[STORES];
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
        if (record_feed(v->said, f->store) == v->said->feeds[i] && !same_site &&
            (!unpaired || f->copy_to[0] == '\0') && n++ < 2) {
            name_store(p, n - 1, v, f->store);
        }
    }
    return n;
}

/* Finds the stores that the operator means. Returns false unless there is exactly one choice. */
static bool choose(struct pair *p, const struct arguments *a, const struct cluster_view *v)
{
    unsigned named = 0;
    for (; named < a->args_n; named++) {
        name_store(p, named, v, a->args[named]);
    }
    p->n = named == STORES ? STORES : 2;
    if (named == STORES) {
        return strcmp(p->names[0], p->names[1]) != 0 && strcmp(p->names[0], p->names[2]) != 0 &&
               strcmp(p->names[1], p->names[2]) != 0;
    }
    if (named == 1 && p->feeds[0] != NULL && p->feeds[0]->copy_to[0] != '\0') {
        name_store(p, named++, v, p->feeds[0]->copy_to);
    }
    for (size_t i = 0; named == 1 && p->feeds[0] == NULL && i < v->said->n_feeds; i++) {
        const Mq__FeedStatus *f = v->said->feeds[i]->status; /* the nodes forget a silent feed */
        if (mail_sums_third(f) != NULL && strcmp(mail_sums_third(f), p->names[0]) == 0) {
            name_store(p, named++, v, f->store);
        }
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

static bool is_named(const struct pair *p, const char *store)
{
    bool named = false;
    for (unsigned i = 0; i < p->n; i++) {
        named |= strcmp(p->names[i], store) == 0;
    }
    return named;
}

static enum status read_sums(struct ctl *c, struct pair *p)
{
    struct store_sums sums;
    enum status s = store_sums_fetch(c, false, &sums);
    for (unsigned i = 0; s == OK && i < p->n; i++) {
        p->sums[i] = store_sums_of(&sums, p->names[i]);
    }
    store_sums_free(&sums);
    return s;
}

/* Finds a named store that copies only to stores which are not named. NULL: there is none. */
static const Mq__FeedStatus *bound_elsewhere(const struct pair *p)
{
    for (unsigned i = 0; i < p->n; i++) {
        const Mq__FeedStatus *f = p->feeds[i];
        const char *third = f != NULL ? mail_sums_third(f) : NULL;
        if (f != NULL && f->copy_to[0] != '\0' && !is_named(p, f->copy_to) &&
            (third == NULL || !is_named(p, third))) {
            return f;
        }
    }
    return NULL;
}

/* Neither store may have another partner. */
static enum status pair_read(struct ctl *c, struct pair *p)
{
    if (status_fetch_patiently(c) != OK) {
        return c->error.status;
    }
    if (!choose(p, &c->arguments, c->view)) {
        return ctl_refuse(
            c, STATUS_INVALID,
            "name two mail stores, and perhaps a third one. clusterctl feed list shows those whose "
            "feeds have started");
    }
    const Mq__FeedStatus *bound = bound_elsewhere(p);
    if (bound != NULL) {
        const char *store = text_word(bound->store, "STORE");
        return ctl_refuse(
            c, STATUS_CONFLICT,
            "store %s has another partner. To end that: clusterctl copy off %s --plan", store,
            store);
    }
    return read_sums(c, p);
}

/* ---- check ---- */

struct one_way {
    const char *store; /* of the home */
    struct copy_store *home;
    const struct copy_store *copy;
};

static enum status take_user(void *arg, const Mq__Home *h, const Mq__LayoutShard *shard)
{
    const struct one_way *w = arg;
    (void)shard;
    if (strcmp(h->store, w->store) != 0) {
        return OK; /* it is the user's next home only */
    }
    w->home->homes++;
    if (store_facts_lacks(&w->home->facts, &w->copy->facts, h->user)) {
        w->home->unknown++;
        snprintf(w->home->unknown_user, sizeof(w->home->unknown_user), "%s", h->user);
    }
    return OK;
}

/* An empty store also needs room for the mail that has a copy at the other one already. */
static uint64_t bytes_to_send(const struct pair *p, unsigned from, unsigned to)
{
    const struct store_sum *x = &p->sums[from], *y = &p->sums[to];
    bool more = p->n == STORES && x->bytes > y->bytes + x->sole_bytes;
    return more ? x->bytes - y->bytes : x->sole_bytes;
}

/* Compares each two of the stores. */
static enum status check_all(struct ctl *c, const struct pair *p, struct screen *s,
                             size_t *out_refusals)
{
    static const unsigned pairs[STORES][2] = {{0, 1}, {0, 2}, {1, 2}};
    enum status status = OK;
    for (unsigned k = 0; status == OK && k < (p->n == STORES ? STORES : 1); k++) {
        const unsigned *at = pairs[k];
        struct copy_store of[2] = {p->of[at[0]], p->of[at[1]]};
        for (unsigned i = 0; status == OK && of[0].feed != NULL && of[1].feed != NULL && i < 2;
             i++) {
            struct one_way w = {p->names[at[i]], &of[i], &of[1 - i]};
            of[i].sole_bytes = bytes_to_send(p, at[i], at[1 - i]);
            status = homes_each(c, w.store, take_user, &w);
        }
        *out_refusals += status == OK ? copy_check_pair(&of[0], &of[1], s) : 0;
    }
    return status;
}

static void list_names(const struct pair *p, char *text, size_t size)
{
    struct sentence s;
    sentence_init(&s, text, size);
    for (unsigned i = 0; i < p->n; i++) {
        sentence_add(&s, "%s%s", i == 0 ? "" : i + 1 < p->n ? ", " : " and ", p->of[i].name);
    }
}

static bool copies_to(const Mq__FeedStatus *from, const Mq__FeedStatus *to)
{
    const char *third = mail_sums_third(from);
    return strcmp(from->copy_to, to->store) == 0 ||
           (third != NULL && strcmp(third, to->store) == 0);
}

static bool belong_together(const Mq__FeedStatus *a, const Mq__FeedStatus *b)
{
    bool free = a->copy_to[0] == '\0' || b->copy_to[0] == '\0';
    return copies_to(a, b) || copies_to(b, a) || (free && strcmp(a->site, b->site) != 0);
}

enum status copy_compare(struct ctl *c, struct screen *s, unsigned *out_pairs)
{
    const Mq__StatusView *v = c->view->said;
    enum status status = OK;
    for (size_t i = 0; i < v->n_feeds; i++) {
        for (size_t k = 0; status == OK && k < v->n_feeds; k++) {
            const Mq__FeedStatus *a = v->feeds[i]->status, *b = v->feeds[k]->status;
            if (strcmp(a->store, b->store) >= 0 || record_feed(v, a->store) != v->feeds[i] ||
                record_feed(v, b->store) != v->feeds[k] || !belong_together(a, b)) {
                continue;
            }
            struct pair p = {.n = 2};
            name_store(&p, 0, c->view, a->store);
            name_store(&p, 1, c->view, b->store);
            status = read_sums(c, &p);
            status = status == OK ? check_all(c, &p, s, &(size_t){0}) : status;
            ++*out_pairs;
        }
    }
    return status;
}

/* ---- pair and off ---- */

/* A store that the command does not name no longer copies to those that it names. */
static void keep_item(struct plan *plan, const struct pair *p, char *item, struct sentence *items)
{
    struct copy_target to[COPIES];
    const char *store = strsep(&item, "=");
    unsigned kept = 0;
    if (item == NULL || is_named(p, store)) {
        return;
    }
    (void)copy_targets_parse(item, to);
    sentence_add(items, " %s=", store);
    for (const struct copy_target *t = to; t < to + COPIES && t->store[0] != '\0'; t++) {
        if (is_named(p, t->store)) {
            screen_line(plan->s, "ALSO: %s and %s no longer copy to each other", store, t->store);
        } else {
            sentence_add(items, "%s%s@%s", kept++ > 0 ? "+" : "", t->store, t->address);
        }
    }
    sentence_add(items, "%s", kept == 0 ? COPY_OFF : "");
}

static void plan_undo(struct plan *plan, const struct pair *p, bool off)
{
    const Mq__FeedStatus *f = p->feeds[p->n == 1]; /* of a store of the pair */
    const char *third = f != NULL ? mail_sums_third(f) : NULL;
    if (third != NULL) {
        text_format(plan->undo, sizeof(plan->undo), "clusterctl copy pair %s %s %s --plan",
                    text_word(f->store, "STORE"), text_word(f->copy_to, "STORE"),
                    text_word(third, "STORE"));
    } else if (p->n == STORES && f != NULL && f->copy_to[0] != '\0') {
        text_format(plan->undo, sizeof(plan->undo), "clusterctl copy off %s --plan",
                    text_word(p->names[2], "STORE"));
    } else {
        text_format(plan->undo, sizeof(plan->undo), "clusterctl copy %s %s %s --plan",
                    off ? "pair" : "off", text_word(p->names[0], "STORE"),
                    text_word(p->names[1], "STORE"));
    }
}

/* Gives each named store its item. at: STORE@host:port of each; NULL: they copy nothing. */
static enum status plan_setting(struct plan *plan, struct pair *p, char (*at)[3 * NAME_SIZE])
{
    struct error e = {0};
    const struct cluster_setting *row = cluster_setting_find(SETTING_KEY, &e);
    struct cluster_settings now = {0};
    struct sentence items;
    char names[3 * NAME_SIZE];
    p->change = (struct config_change){.key = SETTING_KEY, .value = p->setting};
    if (config_read(plan->c, &p->change) != OK) {
        return plan->c->error.status;
    }
    (void)cluster_setting_check(row, p->change.before, &now, &e); /* the nodes have checked it */
    sentence_init(&items, p->setting, sizeof(p->setting));
    for (unsigned i = 0; i < p->n; i++) {
        sentence_add(&items, "%s%s=%s", i > 0 ? " " : "", p->names[i],
                     at == NULL ? COPY_OFF : at[i == 0]);
        if (at != NULL && p->n == STORES) {
            sentence_add(&items, "+%s", at[i == 2 ? 1 : 2]);
        }
    }
    for (unsigned i = 0; i < now.copy_to.n; i++) {
        keep_item(plan, p, now.copy_to.items[i], &items);
    }
    if (cluster_setting_check(row, p->setting, NULL, &e) != OK) {
        return ctl_usage(plan->c, "%s", e.text);
    }
    config_plan(plan, &p->change);
    plan->name = p->names[0]; /* without its address */
    screen_set(plan->s, "setting", json_text(p->setting));
    list_names(p, names, sizeof(names));
    screen_summary(plan->s,
                   p->n == 1    ? "store %s no longer copies mail, and gets none"
                   : at == NULL ? "stores %s no longer copy their mail to each other"
                                : "stores %s copy their mail to each other",
                   names);
    plan_undo(plan, p, at == NULL);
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

/* Shows how much mail store i sends to the address `to`. */
static void show_way(struct plan *plan, const struct pair *p, unsigned i, const char *to)
{
    char size[SPAN_TEXT_SIZE];
    const struct store_sum *x = &p->sums[i];
    bool old =
        record_age_of(plan->c->view->said, p->names[i], x->complete_ms).state != RECORD_FRESH;
    screen_line(plan->s, "  %s sends %s message%s (%s) to %s", p->of[i].name,
                COUNT_IF_KNOWN(x->sole_messages, old), x->sole_messages == 1 ? "" : "s",
                old && x->sole_messages == 0 ? "?" : size_format(x->sole_bytes, size), to);
    if (x->homes == 0 && x->sole_messages > 0) {
        screen_note(plan->s,
                    "%s has no users, but it has mail that their home lacks. If that is an old "
                    "copy, deleted mail would come back. To prevent that, first apply: clusterctl "
                    "copy seed %s --plan",
                    p->of[i].name, text_word(p->names[i], "STORE"));
    }
}

static enum status pair_make(struct plan *plan, void *arg)
{
    struct ctl *c = plan->c;
    struct pair *p = arg;
    char at[STORES][3 * NAME_SIZE];
    size_t refusals = 0;
    for (unsigned i = 0; i < p->n; i++) {
        const Mq__FeedStatus *f = p->of[i].feed;
        if (f == NULL) {
            return ctl_refuse(c, STATUS_NOT_FOUND,
                              "no feed of store %s has looked at its Dovecot. Start mailfeed "
                              "there; clusterctl feed list shows it",
                              p->of[i].name);
        }
        bool has_address = address_is_host_name(f->copy_address); /* a mail host has sent it */
        if (p->addresses[i] != NULL) {
            text_format(at[i], sizeof(*at), "%s@%s", f->store, p->addresses[i]);
        } else {
            text_format(at[i], sizeof(*at), "%s@%s:%u", f->store,
                        has_address ? f->copy_address : f->host, f->copy_port);
        }
    }
    for (unsigned i = 0; i < p->n; i++) {
        if (strcmp(p->feeds[i]->site, p->feeds[(i + 1) % p->n]->site) == 0) {
            return ctl_refuse(c, STATUS_INVALID,
                              "%s stores are at one site, so one fire would take the mail and its "
                              "copy. Name a store of another site",
                              p->n == 2 ? "both" : "two");
        }
    }
    show_way(plan, p, 0, at[1]);
    show_way(plan, p, 1, at[0]);
    if (p->n == STORES) {
        screen_line(plan->s, "  both also send all their mail to %s", at[2]);
    }
    if (check_all(c, p, plan->s, &refusals) != OK) {
        return c->error.status;
    }
    plan_check(plan, "copy_check", refusals == 0, "no finding about the stores forbids the pair");
    return plan_setting(plan, p, at);
}

static enum status off_make(struct plan *plan, void *arg)
{
    struct pair *p = arg;
    const char *third = p->feeds[1] != NULL ? mail_sums_third(p->feeds[1]) : NULL;
    if (plan->c->arguments.args_n == 1 && third != NULL && strcmp(third, p->names[0]) == 0) {
        p->n = 1; /* the other two go on */
    }
    for (unsigned i = 0; i < p->n; i++) {
        screen_line(plan->s, "  %s keeps all its %" PRIu64 " messages; %s at no other site",
                    p->of[i].name, p->sums[i].messages,
                    COUNT(p->sums[i].sole_messages, "of them is", "of them are"));
    }
    screen_line(
        plan->s,
        p->n == 1 ? "  Its copies stay as they are, and get old"
                  : "  The copies stay as they are, and get old. New mail exists only at its home");
    return plan_setting(plan, p, NULL);
}

enum status run_copy_pair(struct ctl *c)
{
    static const struct plan_ops ops = {"copy_pair", pair_make, apply};
    struct pair p = {0};
    return pair_read(c, &p) == OK ? plan_run(c, &ops, &p) : c->error.status;
}

enum status run_copy_off(struct ctl *c)
{
    static const struct plan_ops ops = {"copy_off", off_make, apply};
    struct pair p = {0};
    return pair_read(c, &p) == OK ? plan_run(c, &ops, &p) : c->error.status;
}
