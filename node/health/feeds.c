#include "node/health/feeds.h"

#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "proto/record_age.h"
#include "proto/store_facts.h"
#include "proto/words.h"

struct judged {
    Mq__StatusView *view;
    const struct mail_sums *sums;
    unsigned i; /* the feed */
    struct findings *findings;
};

static struct finding *add(const struct judged *j, enum finding_kind kind, enum severity severity,
                           uint64_t since_ms)
{
    Mq__FeedView *feed = j->view->feeds[j->i];
    struct finding *at = findings_add(j->findings, kind, severity, feed->status->host);
    feed->severity = severity_higher((enum severity)feed->severity, severity);
    at->feed = j->i + 1;
    at->since_ms = since_ms;
    return at;
}

static void silence(const struct judged *j, const Mq__FeedStatus *s, uint64_t age_ms)
{
    char span[SPAN_TEXT_SIZE], names[3][TEXT_NAME_SIZE];
    struct finding *at = add(j, FINDING_FEED_SILENT, SEVERITY_YELLOW, age_ms);
    struct sentence text;
    finding_text(at, &text);
    sentence_add(&text, "the feed");
    if (s->store[0] != '\0') {
        sentence_add(&text, " of store %s", text_name(s->store, names[0]));
    }
    sentence_add(&text, " on %s (%s) %s %s%s, so changes of its %s are not recorded",
                 text_name(s->host, names[1]), text_name(s->site, names[2]),
                 s->stopping ? "was stopped" : "has been silent for", span_format(age_ms, span),
                 s->stopping ? " ago" : "", s->store[0] != '\0' ? "mailboxes" : "queues");
    bool has_users = !j->sums->whole || mail_sums_store(j->sums, s->store).homes > 0;
    if (s->stopping && s->copy_to[0] != '\0' && has_users) { /* HOME_DOWN is silent then */
        text_format(at->next, sizeof(at->next),
                    "start mailfeed on %s. If that host stays off, move its users: clusterctl "
                    "failover %s --plan",
                    text_word(s->host, "that host"), text_word(s->store, "STORE"));
        return;
    }
    text_format(at->next, sizeof(at->next),
                "check that mailfeed runs on %s and reaches a node. Its log says which nodes it "
                "tries. A retired host disappears here after a day",
                text_word(s->host, "that host"));
}

/* These problems keep the position of a store back, and say why. */
static bool explains_old_record(const Mq__FeedStatus *s)
{
    static const enum problem_kind kinds[] = {
        PROBLEM_USER, PROBLEM_USER_STUCK, PROBLEM_INBOX_REPLACED, PROBLEM_SWEEP, PROBLEM_POSITION};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (record_feed_problem(s, kinds[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* The feed may believe that its sweeps are in time, while their results miss the record. */
static void reports(const struct judged *j, const Mq__FeedStatus *s)
{
    for (unsigned i = 0; i < j->sums->stores_n; i++) {
        const struct mail_sum *x = &j->sums->stores[i];
        if (strcmp(x->store, s->store) != 0) {
            continue;
        }
        struct record_age age = record_age_of(j->view, x->store, x->complete_ms);
        if (age.feed == j->view->feeds[j->i] && age.state == RECORD_LATE &&
            !explains_old_record(s)) {
            struct sentence text;
            struct finding *at =
                add(j, FINDING_FEED_SWEEP_LATE, SEVERITY_YELLOW, age.known ? age.ms : AGE_UNKNOWN);
            finding_text(at, &text);
            record_age_text(&age, x->store, &text);
            sentence_add(&text, ", so the record may lack new mail");
            text_format(at->next, sizeof(at->next),
                        "clusterctl feed show %s says how many users wait for their report",
                        text_word(s->host, "HOST"));
        }
    }
}

static void sweeps(const struct judged *j, const Mq__FeedStatus *s)
{
    char span[SPAN_TEXT_SIZE], host[TEXT_NAME_SIZE];
    uint64_t late_ms =
        record_ms_since(j->view, s->sweep_end_ms != 0 ? s->sweep_end_ms : s->started_ms);
    if (late_ms <= FEED_SWEEP_LATE_MS_MIN ||
        late_ms <= FEED_SWEEPS_LATE * s->sweep_interval_ms + s->sweep_took_ms) {
        reports(j, s);
        return;
    }
    struct finding *at = add(j, FINDING_FEED_SWEEP_LATE, SEVERITY_YELLOW, late_ms);
    text_format(at->text, sizeof(at->text),
                "the feed on %s has not looked at all mailboxes for %s (it should every %llu s)",
                text_name(s->host, host), span_format(late_ms, span),
                (unsigned long long)(s->sweep_interval_ms / 1000));
    text_format(at->next, sizeof(at->next), "look at its log, which names a user that hangs");
}

/* A change without a hint waits for the next sweep, and a fire in that time loses it. */
static void window(const struct judged *j, const Mq__FeedStatus *s)
{
    char span[SPAN_TEXT_SIZE], host[TEXT_NAME_SIZE];
    bool slow = s->sweep_took_ms > s->sweep_interval_ms;
    uint64_t window_ms = slow ? s->sweep_took_ms : s->sweep_interval_ms;
    if (s->copy_to[0] == '\0' || window_ms <= FEED_WINDOW_MS_MAX) {
        return;
    }
    struct finding *at = add(j, FINDING_FEED_WINDOW, SEVERITY_YELLOW, AGE_UNKNOWN);
    text_format(at->text, sizeof(at->text),
                "the feed on %s looks at all mailboxes only every %s, so a change without a hint "
                "may wait that long for its copy",
                text_name(s->host, host), span_format(window_ms, span));
    text_format(at->next, sizeof(at->next),
                slow
                    ? "one look takes that long. Check the mail disk and the user database of %s"
                    : "in mailfeed.conf on %s, keep [dovecot] sweep_interval below a minute. If it "
                      "is, double sweep_cpu. Then restart the feed",
                text_word(s->host, "that host"));
}

static void doveadm_port(const struct judged *j, const Mq__FeedStatus *s)
{
    char host[TEXT_NAME_SIZE];
    if (s->facts == NULL || (s->facts->traits & STORE_DOVEADM_OPEN) == 0) {
        return;
    }
    struct finding *at = add(j, FINDING_DOVEADM_OPEN, SEVERITY_YELLOW, AGE_UNKNOWN);
    text_format(at->text, sizeof(at->text),
                "Dovecot on %s has an open TCP port for doveadm. Whoever learns its password is "
                "root there",
                text_name(s->host, host));
    text_format(at->next, sizeof(at->next),
                "on that host, set port = 0 in the inet_listener of service doveadm, remove "
                "doveadm_password, and reload Dovecot");
}

static bool alike(const Mq__FeedProblem *a, const Mq__FeedProblem *b)
{
    return a->kind == b->kind && a->cause == b->cause;
}

static void count_alike(const Mq__FeedStatus *s, const Mq__FeedProblem *p, struct finding *at)
{
    for (size_t i = 0; i < s->n_problems && at->named_n < FINDING_NAMED_MAX; i++) {
        const char *name = s->problems[i]->object;
        if (alike(s->problems[i], p)) {
            at->named[at->named_n++] = (uint32_t)hash_bytes(HASH_START, name, strlen(name));
        }
    }
    bool counted = p->kind == PROBLEM_INBOX_REPLACED && s->inboxes_replaced > at->named_n;
    at->users = counted ? s->inboxes_replaced : at->named_n;
}

/* Names those of n users who have a problem like p, but not `except`. The newest come first, so
 * that a page names the user who is news. */
static void name_alike(const Mq__FeedStatus *s, const Mq__FeedProblem *p,
                       const Mq__FeedProblem *except, uint64_t n, struct sentence *text)
{
    char name[TEXT_NAME_SIZE];
    unsigned shown = 0;
    for (size_t i = s->n_problems; i > 0 && shown < NAMES_SHOWN_MAX; i--) {
        const Mq__FeedProblem *x = s->problems[i - 1];
        if (alike(x, p) && x != except) {
            sentence_add(text, "%s%s", shown++ > 0 ? " " : "", text_name(x->object, name));
        }
    }
    if (n > shown) {
        sentence_add(text, " and %llu more", (unsigned long long)(n - shown));
    }
}

/* A broken Dovecot keeps nobody from mail once its users have moved. */
static enum severity severity_of(const struct judged *j, const Mq__FeedStatus *s,
                                 const Mq__FeedProblem *p)
{
    for (unsigned i = 0; p->kind == PROBLEM_PROBE && j->sums->whole && i < j->sums->stores_n; i++) {
        if (strcmp(j->sums->stores[i].store, s->store) == 0 && j->sums->stores[i].homes == 0) {
            return SEVERITY_YELLOW;
        }
    }
    return problem_severity(p->kind, s->mode);
}

/* p: the first of the problems that are alike. */
static void problem(const struct judged *j, const Mq__FeedStatus *s, const Mq__FeedProblem *p)
{
    char names[2][TEXT_NAME_SIZE];
    struct words words;
    struct sentence text;
    const char *host = text_name(s->host, names[0]);
    bool named = p->object[0] != '\0';
    struct finding *at =
        add(j, FINDING_FEED_PROBLEM, severity_of(j, s, p),
            p->since_ms != 0 ? record_ms_since(j->view, p->since_ms) : AGE_UNKNOWN);
    words_of_problem(p, &words);
    count_alike(s, p, at);
    at->id = words.id;
    at->problem = p->kind;
    at->cause = p->cause;
    if (named && at->users == 1) {
        text_format(at->object, sizeof(at->object), "%s: %s", s->host, p->object);
    }
    text_format(at->next, sizeof(at->next), "%s", words.hint);
    finding_text(at, &text);
    if (at->severity == SEVERITY_RED && named) {
        sentence_add(&text, "%s lost mail on %s (", COUNT(at->users, "user has", "users have"),
                     host);
        name_alike(s, p, NULL, at->users, &text);
        sentence_add(&text, "): %s", words.text);
        return;
    }
    named &= p->kind != PROBLEM_ABSENT && p->kind != PROBLEM_REPLAY; /* their objects are keys */
    sentence_add(&text, "%s%s%s: %s", named ? text_name(p->object, names[1]) : "",
                 named ? " on " : "", host, words.text);
    if (at->users > 1) {
        sentence_add(&text, ". %s%s this problem: ", s->more_problems ? "At least " : "",
                     COUNT(at->users - 1, "more has", "more have"));
        name_alike(s, p, p, at->users - 1, &text);
    }
}

/* One cause is one finding. */
static bool is_consequence(const Mq__StatusView *v, const Mq__FeedStatus *s,
                           const Mq__FeedProblem *p)
{
    if (p->kind == PROBLEM_PROBE_PARTNER || p->kind == PROBLEM_PROXY) {
        const Mq__FeedView *other = p->n_names > 0 ? record_feed(v, p->names[0]) : NULL;
        return other != NULL && !other->silent &&
               (record_feed_problem(other->status, PROBLEM_PROBE) != NULL ||
                (p->cause == CAUSE_SMTP &&
                 record_feed_problem(other->status, PROBLEM_PROBE_SMTP) != NULL));
    }
    return (p->kind == PROBLEM_QUEUE_DOWN && record_feed_problem(s, PROBLEM_PROBE_SMTP) != NULL) ||
           (p->kind == PROBLEM_DOVECOT && (record_feed_problem(s, PROBLEM_FENCED) != NULL ||
                                           record_feed_problem(s, PROBLEM_PROBE) != NULL));
}

static void problems(const struct judged *j, const Mq__FeedStatus *s)
{
    char host[TEXT_NAME_SIZE];
    for (size_t i = 0; i < s->n_problems; i++) {
        size_t first = 0;
        while (!alike(s->problems[first], s->problems[i])) {
            first++;
        }
        if (first == i && !is_consequence(j->view, s, s->problems[i])) {
            problem(j, s, s->problems[i]);
        }
    }
    if (s->more_problems) {
        struct finding *at = add(j, FINDING_FEED_PROBLEMS, SEVERITY_BLUE, AGE_UNKNOWN);
        text_format(at->text, sizeof(at->text), "the feed on %s has more than %zu problems",
                    text_name(s->host, host), s->n_problems);
        text_format(at->next, sizeof(at->next), "clusterctl feed show %s",
                    text_word(s->host, "HOST"));
    }
}

/* The nodes forget a feed after a day, or when all of them restart. The record keeps its store. */
static void forgotten(const Mq__StatusView *v, const struct mail_sum *x, struct findings *f)
{
    struct record_age age = record_age_of(v, x->store, x->complete_ms);
    struct sentence s;
    if (x->store[0] == '\0' || age.feed != NULL ||
        record_ms_since(v, x->heard_ms) <= v->delay_max_ms) {
        return;
    }
    struct finding *at = findings_add(f, FINDING_FEED_SILENT, SEVERITY_YELLOW, x->store);
    at->since_ms = record_ms_since(v, x->heard_ms);
    finding_text(at, &s);
    record_age_text(&age, x->store, &s);
    text_format(
        at->next, sizeof(at->next),
        "start mailfeed on its host. If the store is gone for good: clusterctl %s %s --plan",
        x->homes > 0 ? "failover" : "store forget", text_word(x->store, "STORE"));
}

/* With three stores, MAIL_ONCE stays away while any two of them have the mail. */
static void behind(const Mq__StatusView *v, const char *store, struct findings *f)
{
    char name[TEXT_NAME_SIZE], span[SPAN_TEXT_SIZE];
    struct copy_lag lag = mail_sums_lag(v, store);
    if (lag.ms <= v->delay_max_ms) {
        return;
    }
    struct finding *at = findings_add(f, FINDING_COPY_BEHIND, SEVERITY_YELLOW, store);
    at->since_ms = lag.ms;
    text_format(at->text, sizeof(at->text), "store %s is %s behind: the changes of %s wait for it",
                text_name(store, name), span_format(lag.ms, span),
                COUNT(lag.users, "user", "users"));
    text_format(at->next, sizeof(at->next),
                "clusterctl feed list shows whether its feed runs. After a first copy or an "
                "outage it catches up by itself");
}

void feeds_judge(Mq__StatusView *v, const struct mail_sums *sums, struct findings *f)
{
    for (size_t i = 0; i < v->n_feeds; i++) {
        Mq__FeedView *feed = v->feeds[i];
        feed->severity = SEVERITY_OK;
        feed->silent = feed->status->stopping || feed->age_ms > FEED_SILENT_MS;
    }
    for (struct judged j = {v, sums, 0, f}; j.i < v->n_feeds; j.i++) {
        const Mq__FeedView *feed = v->feeds[j.i];
        if (feed->silent) {
            silence(&j, feed->status, feed->age_ms);
        } else if (feed->status->store[0] == '\0') {
            problems(&j, feed->status);
        } else {
            sweeps(&j, feed->status);
            window(&j, feed->status);
            doveadm_port(&j, feed->status);
            problems(&j, feed->status);
        }
        if (record_feed(v, feed->status->store) == feed) {
            behind(v, feed->status->store, f);
        }
    }
    for (unsigned i = 0; i < sums->stores_n; i++) {
        forgotten(v, &sums->stores[i], f);
    }
}
