#include "node/health/homes.h"

#include <string.h>

#include "base/text.h"
#include "proto/record_age.h"
#include "proto/words.h"

#define LAST_WORD_MS 1000u /* a feed that ends with its nodes may seem to speak so much later */

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* A feed may know only the nodes of its own site. */
static bool nodes_were_stopped(const struct observation *o, const char *site)
{
    bool stopped = false;
    for (const struct observed_node *n = o->nodes; n < o->nodes + o->nodes_n; n++) {
        if (strcmp(n->site, site) == 0) {
            if (n->state != NODE_STOPPING) {
                return false;
            }
            stopped = true;
        }
    }
    return stopped;
}

static const struct finding *find_site_down(const struct findings *f, const char *site)
{
    for (const struct finding *at = f->items; at < f->items + f->n; at++) {
        if (at->kind == FINDING_SITE_DOWN && strcmp(at->object, site) == 0) {
            return at;
        }
    }
    return NULL;
}

/* 0: the feed reports, or an operator has caused its silence. A feed that has stopped with all
 * nodes of its site is no such case: a UPS shuts a site down in that way. */
static uint64_t silence_ms(const struct observation *o, const Mq__StatusView *v,
                           const struct mail_sum *x, const Mq__FeedView *feed,
                           const struct findings *f)
{
    bool meant = feed != NULL && feed->status->stopping ? find_site_down(f, x->site) == NULL
                                                        : nodes_were_stopped(o, x->site);
    if ((feed != NULL && !feed->silent) || meant) {
        return 0;
    }
    /* This node may have just started, or only its own link to that site is cut. */
    return least(feed != NULL ? feed->age_ms : o->nodes[o->self].up_ms,
                 record_ms_since(v, x->heard_ms));
}

static void advise(const Mq__StatusView *v, const struct mail_sum *x, bool dovecot,
                   struct finding *at)
{
    const Mq__FeedView *feed = record_feed(v, x->store);
    struct sentence s;
    const char *host = text_word(feed != NULL ? feed->status->host : "", "its host");
    finding_next(at, &s);
    sentence_add(&s, dovecot ? "start Dovecot on %s" : "if %s runs, start mailfeed there", host);
    if (feed != NULL && feed->status->copy_to[0] == '\0') {
        return;
    }
    sentence_add(&s,
                 ". To serve this mail from its copy, keep that host off, and: clusterctl "
                 "failover %s --to %s --plan",
                 text_word(x->store, "STORE"), text_word(record_partner(v, x->store), "STORE"));
}

static void judge_store(const struct observation *o, const Mq__StatusView *v,
                        const struct mail_sum *x, struct findings *f)
{
    char name[TEXT_NAME_SIZE], span[SPAN_TEXT_SIZE];
    struct sentence s;
    const Mq__FeedView *feed = record_feed(v, x->store);
    const Mq__FeedProblem *dovecot =
        feed != NULL ? record_feed_problem(feed->status, PROBLEM_DOVECOT) : NULL;
    uint64_t ms =
        dovecot != NULL ? record_ms_since(v, dovecot->since_ms) : silence_ms(o, v, x, feed, f);
    if (ms <= v->delay_max_ms || findings_have(f, FINDING_FAILING_OVER)) {
        return;
    }
    bool sure = dovecot != NULL && !feed->silent;
    struct finding *at = findings_add(f, FINDING_HOME_DOWN, SEVERITY_RED, x->store);
    at->since_ms = ms;
    at->users = x->homes;
    finding_text(at, &s);
    sentence_add(&s, "%s %s%s no mail. Store %s is %s home, and %s for %s",
                 COUNT(x->homes, "user", "users"), sure ? "" : "probably ",
                 x->homes == 1 ? "has" : "have", text_name(x->store, name),
                 x->homes == 1 ? "the" : "their",
                 dovecot != NULL ? "its Dovecot has not answered" : "its host has been silent",
                 span_format(ms, span));
    advise(v, x, sure, at);
}

/* When a site is lost, its feed counts as silent some seconds later than its nodes. */
static bool unheard_since_its_site(const Mq__FeedView *feed, const struct findings *f)
{
    const struct finding *down = find_site_down(f, feed->status->site);
    return down != NULL && feed->age_ms + LAST_WORD_MS > down->since_ms;
}

static enum mail_service service_of(const Mq__FeedView *feed, const struct findings *f)
{
    const Mq__FeedStatus *s = feed->status;
    if (feed->silent || unheard_since_its_site(feed, f)) {
        return SERVICE_UNKNOWN;
    }
    if (record_feed_problem(s, PROBLEM_DOVECOT) != NULL ||
        record_feed_problem(s, PROBLEM_PROBE) != NULL ||
        record_feed_problem(s, PROBLEM_FENCED) != NULL) {
        return SERVICE_DOWN;
    }
    return s->sweep_end_ms != 0 || s->facts != NULL ? SERVICE_UP : SERVICE_UNKNOWN;
}

struct homes_count homes_count(const Mq__StatusView *v, const struct mail_sums *sums)
{
    struct homes_count n = {0};
    for (const struct mail_sum *x = sums->stores; x < sums->stores + sums->stores_n; x++) {
        uint32_t service = record_service(v, x->store);
        n.all += x->homes;
        n.down += service == SERVICE_DOWN ? x->homes : 0;
        n.unknown += service == SERVICE_UNKNOWN ? x->homes : 0;
    }
    return n;
}

void homes_judge(const struct observation *o, Mq__StatusView *v, const struct mail_sums *sums,
                 struct findings *f)
{
    for (size_t i = 0; i < v->n_feeds; i++) {
        v->feeds[i]->service = service_of(v->feeds[i], f);
    }
    for (unsigned i = 0; v->quorum && i < sums->stores_n; i++) {
        if (sums->stores[i].homes > 0 && sums->stores[i].store[0] != '\0') {
            judge_store(o, v, &sums->stores[i], f);
        }
    }
}
