#include "node/health/feeds.h"

#include "base/text.h"
#include "proto/words.h"

struct judged {
    Mq__StatusView *view;
    unsigned i; /* the feed */
    struct findings *findings;
};

static struct finding *add(const struct judged *j, enum finding_kind kind, uint64_t since_ms)
{
    Mq__FeedView *feed = j->view->feeds[j->i];
    struct finding *at = findings_add(j->findings, kind, SEVERITY_YELLOW, feed->status->host);
    feed->severity = SEVERITY_YELLOW;
    at->feed = j->i + 1;
    at->since_ms = since_ms;
    return at;
}

/* The feed's clock may be ahead of ours. */
static uint64_t age_of(const struct judged *j, uint64_t unix_ms)
{
    return j->view->as_of_ms > unix_ms ? j->view->as_of_ms - unix_ms : 0;
}

static void silence(const struct judged *j, const Mq__FeedStatus *s, uint64_t age_ms)
{
    char span[SPAN_TEXT_SIZE], names[3][TEXT_NAME_SIZE];
    struct finding *at = add(j, FINDING_FEED_SILENT, age_ms);
    text_format(
        at->text, sizeof(at->text),
        "the feed of store %s on %s (%s) %s %s%s, so changes of its mailboxes are not recorded",
        text_name(s->store, names[0]), text_name(s->host, names[1]), text_name(s->site, names[2]),
        s->stopping ? "was stopped" : "has been silent for", span_format(age_ms, span),
        s->stopping ? " ago" : "");
    text_format(at->next, sizeof(at->next),
                "check that mailfeed runs on %s and reaches a node. Its log says which nodes it "
                "tries. A retired host disappears here after a day",
                text_word(s->host, "that host"));
}

static void sweeps(const struct judged *j, const Mq__FeedStatus *s)
{
    char span[SPAN_TEXT_SIZE], host[TEXT_NAME_SIZE];
    uint64_t late_ms = age_of(j, s->sweep_end_ms != 0 ? s->sweep_end_ms : s->started_ms);
    if (late_ms > FEED_SWEEP_LATE_MS_MIN &&
        late_ms > FEED_SWEEPS_LATE * s->sweep_interval_ms + s->sweep_took_ms) {
        struct finding *at = add(j, FINDING_FEED_SWEEP_LATE, late_ms);
        text_format(
            at->text, sizeof(at->text),
            "the feed on %s has not looked at all mailboxes for %s (it should every %llu s)",
            text_name(s->host, host), span_format(late_ms, span),
            (unsigned long long)(s->sweep_interval_ms / 1000));
        text_format(at->next, sizeof(at->next), "look at its log, which names a user that hangs");
    }
}

static void problems(const struct judged *j, const Mq__FeedStatus *s)
{
    char names[2][TEXT_NAME_SIZE];
    const char *host = text_name(s->host, names[0]);
    for (size_t i = 0; i < s->n_problems && i < FEED_FINDINGS_MAX; i++) {
        const Mq__FeedProblem *p = s->problems[i];
        bool named = p->object[0] != '\0';
        struct words words;
        words_of_problem(p, &words);
        struct finding *at =
            add(j, FINDING_FEED_PROBLEM, p->since_ms != 0 ? age_of(j, p->since_ms) : AGE_UNKNOWN);
        at->id = words.id;
        text_format(at->object, sizeof(at->object), "%s%s%s", s->host, named ? ": " : "",
                    p->object);
        text_format(at->text, sizeof(at->text), "%s%s%s: %s",
                    named ? text_name(p->object, names[1]) : "", named ? " on " : "", host,
                    words.text);
        text_format(at->next, sizeof(at->next), "%s", words.hint);
    }
    if (s->n_problems > FEED_FINDINGS_MAX || s->more_problems) {
        struct finding *at = add(j, FINDING_FEED_PROBLEMS, AGE_UNKNOWN);
        text_format(at->text, sizeof(at->text), "the feed on %s has %s%zu problems", host,
                    s->more_problems ? "more than " : "", s->n_problems);
        text_format(at->next, sizeof(at->next), "clusterctl feed show %s",
                    text_word(s->host, "HOST"));
    }
}

void feeds_judge(Mq__StatusView *v, struct findings *f)
{
    for (struct judged j = {v, 0, f}; j.i < v->n_feeds; j.i++) {
        Mq__FeedView *feed = v->feeds[j.i];
        feed->severity = SEVERITY_OK;
        feed->silent = feed->status->stopping || feed->age_ms > FEED_SILENT_MS;
        if (feed->silent) {
            silence(&j, feed->status, feed->age_ms);
        } else {
            sweeps(&j, feed->status);
            problems(&j, feed->status);
        }
    }
}
