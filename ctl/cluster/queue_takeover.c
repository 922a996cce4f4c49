#include "ctl/cluster/queue_takeover.h"

#include <string.h>

#include "base/suggestion.h"
#include "ctl/client/config.h"
#include "ctl/cluster/status.h"
#include "proto/queue_order.h"
#include "proto/record_age.h"
#include "proto/words.h"

#define HEARD_MS 5000u /* a feed with shadows reports each second */

struct order {
    const char *store;
    const Mq__FeedView *host, *partner; /* borrowed from the view. host NULL: it was not heard */
    unsigned takes;
};

static bool may_send_itself(const Mq__FeedView *host)
{
    return host != NULL && host->age_ms < HEARD_MS && !host->status->stopping &&
           record_feed_problem(host->status, PROBLEM_QUEUE_DOWN) == NULL;
}

static bool has_shadows(const Mq__FeedView *feed)
{
    return feed != NULL && feed->status->shadows != NULL;
}

/* A node that has just started may have heard neither host. */
static bool may_have_shadows(const Mq__StatusView *v, const char *store)
{
    const Mq__FeedView *feed = record_feed(v, store);
    feed = feed != NULL ? feed : record_feed(v, record_partner(v, store));
    return feed == NULL || has_shadows(feed);
}

/* The setting is read only now, because a host that is alone changes the version. */
static enum status write_order(struct ctl *c, const char *store, unsigned takes, uint64_t now_ms)
{
    char value[SETTING_TEXT_MAX];
    struct cluster_settings now = {0};
    struct config_change w = {.key = TAKEOVER_SETTING, .value = value};
    if (config_read(c, &w) != OK || config_values(c, &now) != OK) {
        return c->error.status;
    }
    return queue_order_put(&now.takeovers, store, takes, now_ms, value)
               ? config_write(c, &w)
               : ctl_refuse(c, STATUS_TOO_BIG, "the setting %s is full", w.key);
}

void queue_takeover_with_users(struct ctl *c, const Mq__StatusView *v, const char *store,
                               struct screen *s)
{
    const Mq__FeedView *host = record_feed(v, store);
    if (!may_have_shadows(v, store)) {
        return;
    }
    const char *name = text_word(host != NULL ? host->status->host : store, "HOST");
    if (may_send_itself(host)) {
        screen_note(s,
                    "%s still sends its queued mail itself. If it stops: clusterctl queue "
                    "takeover %s --plan",
                    name, name);
    } else if (write_order(c, store, TAKES_WAITING, v->as_of_ms) != OK) {
        screen_note(s,
                    "the queue of %s is not taken over: %s. What to do: clusterctl queue "
                    "takeover %s --plan",
                    name, c->error.text, name);
        c->error = (struct error){0};
    } else {
        screen_note(s, "%s takes over the queue of %s%s",
                    text_word(record_partner(v, store), "its partner"), name,
                    host != NULL ? "" : ", if it has shadows");
    }
}

void queue_takeover_advise(const Mq__StatusView *v, const char *store, struct screen *s)
{
    if (may_have_shadows(v, store)) {
        screen_note(s, "mail may wait in its queue: clusterctl queue takeover %s --plan",
                    text_word(store, "STORE"));
    }
}

static enum status find_hosts(struct ctl *c, const char *name, struct order *o)
{
    const Mq__StatusView *v = c->view->said;
    struct suggestion near;
    suggestion_init(&near, name);
    for (size_t i = 0; i < v->n_feeds; i++) {
        suggestion_offer(&near, v->feeds[i]->status->host);
        o->host = strcmp(v->feeds[i]->status->host, name) == 0 ? v->feeds[i] : o->host;
    }
    o->host = o->host != NULL ? o->host : record_feed(v, name); /* people also name its store */
    o->store = o->host != NULL ? o->host->status->store : name;
    o->partner = record_feed(v, record_partner(v, o->store));
    if (o->host == NULL && o->partner == NULL) {
        return ctl_refuse(c, STATUS_NOT_FOUND, "this node has heard no feed on %s%s", name,
                          suggestion_text(&near, ". If that host is lost, name its store"));
    }
    return has_shadows(o->partner)
               ? OK
               : ctl_refuse(c, STATUS_CONFLICT,
                            "no other host has shadows of %s. See [postfix] shadow in shadows.md",
                            name);
}

static uint64_t vanished_at(const Mq__FeedView *feed)
{
    const Mq__FeedProblem *t =
        feed != NULL ? record_feed_problem(feed->status, PROBLEM_VANISHED) : NULL;
    return t != NULL && t->n_numbers > 0 ? t->numbers[0] : 0;
}

static enum status show_facts(struct plan *p, const struct order *o)
{
    struct cluster_settings now = {0};
    char time[TIME_TEXT_SIZE];
    if (config_values(p->c, &now) != OK) {
        return p->c->error.status;
    }
    uint64_t last_ms = queue_order_decode(cluster_setting_item(&now.takeovers, o->store)).number;
    plan_add_number(p, last_ms);
    if (o->host != NULL && o->host->status->queue != NULL) {
        screen_line(p->s, "its queue had %s at its last report",
                    COUNT(o->host->status->queue->messages, "message", "messages"));
    }
    screen_line(
        p->s, "%s known to have vanished",
        COUNT(vanished_at(o->host) + vanished_at(o->partner), "message is", "messages are"));
    if (last_ms != 0) {
        screen_line(p->s, "it was taken over before, at %s. No shadow is replayed twice",
                    time_format(last_ms, time));
    }
    return OK;
}

static enum status make(struct plan *p, void *arg)
{
    struct order *o = arg;
    if (status_fetch_patiently(p->c) != OK || find_hosts(p->c, p->name, o) != OK) {
        return p->c->error.status;
    }
    const char *partner = o->partner->status->host;
    bool vanished = vanished_at(o->host) > 0;
    o->takes = !may_send_itself(o->host) ? TAKES_WAITING | (vanished ? TAKES_VANISHED : 0)
                                         : TAKES_VANISHED;
    plan_add_text(p, p->name);
    plan_add_number(p, o->takes);
    screen_set(p->s, "host", json_text(p->name));
    screen_set(p->s, "partner", json_text(partner));
    screen_set(p->s, "takes_waiting", json_boolean(o->takes & TAKES_WAITING));
    if ((o->takes & TAKES_WAITING) != 0) {
        screen_summary(p->s, "%s will replay the mail that waits in the queue of %s", partner,
                       p->name);
        screen_note(p->s, "if Postfix still runs on %s, this mail may arrive twice", p->name);
    } else {
        screen_summary(p->s,
                       "%s will replay the mail that has vanished from the queue of %s in the last "
                       "two days. That host runs, and keeps the mail that waits",
                       partner, p->name);
    }
    if ((o->takes & TAKES_VANISHED) != 0) {
        screen_note(p->s, "mail that postsuper -d ALL has removed comes back, too");
    }
    return show_facts(p, o);
}

static enum status apply(struct plan *p, void *arg)
{
    const struct order *o = arg;
    const char *partner = o->partner->status->host;
    screen_summary(p->s, "STARTED  %s replays the shadows of %s", partner, p->name);
    screen_note(p->s, "to see what is left: clusterctl feed show %s", text_word(partner, "HOST"));
    return write_order(p->c, o->store, o->takes, p->c->view->as_of_ms);
}

enum status run_queue_takeover(struct ctl *c)
{
    static const struct plan_ops ops = {"queue_takeover", make, apply};
    return plan_run(c, &ops, &(struct order){0});
}
