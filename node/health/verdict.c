#include "node/health/verdict.h"

#include <inttypes.h>

#include "base/text.h"
#include "node/health/backups.h"
#include "node/health/changes.h"
#include "node/health/condition.h"
#include "node/health/deleted.h"
#include "node/health/failover.h"
#include "node/health/failure.h"
#include "node/health/feeds.h"
#include "node/health/forecast.h"
#include "node/health/holders.h"
#include "node/health/homes.h"
#include "node/health/leaders.h"
#include "node/health/mail.h"
#include "node/health/setup.h"
#include "proto/words.h"

static void headline(struct verdict *v)
{
    char span[SPAN_TEXT_SIZE];
    struct sentence s;
    const struct finding *worst = v->findings.n > 0 ? &v->findings.items[0] : NULL;
    sentence_init(&s, v->headline, sizeof(v->headline));
    v->next = v->avoid = "";
    if (worst == NULL || worst->severity <= SEVERITY_BLUE) {
        sentence_add(&s, "all is well");
        return;
    }
    sentence_add(&s, "%s", worst->id);
    if (worst->since_ms != AGE_UNKNOWN && worst->kind < FINDING_FAILING_OVER) {
        sentence_add(&s, " for %s", span_format(worst->since_ms, span));
    }
    sentence_add(&s, ": %s", worst->text);
    v->next = worst->next;
    v->avoid = worst->avoid;
}

void verdict_judge(const struct observation *o, struct verdict *out_v)
{
    struct sentence s;
    findings_init(&out_v->findings);
    failure_judge(o, &out_v->findings);
    if (observation_majority_heard(o)) {
        leaders_judge(o, &out_v->findings);
        holders_judge(o, &out_v->findings);
    }
    changes_judge(o, &out_v->findings);
    condition_judge(o, &out_v->findings);
    findings_sort(&out_v->findings);
    sentence_init(&s, out_v->survives, sizeof(out_v->survives));
    out_v->survival_known = false;
    out_v->survival = (struct survival){.nodes = -1};
    if (o->quorum && findings_have(&out_v->findings, FINDING_STARTING)) {
        sentence_add(&s, "was opened just now: it is not known yet what it survives");
    } else if (o->quorum && findings_have(&out_v->findings, FINDING_NODE_UNHEARD)) {
        sentence_add(&s, "misses a node: it is not known yet what it survives");
    } else {
        out_v->survival_known = true;
        survival_judge(o, &out_v->survival);
    }
    if (o->quorum && out_v->survival_known) {
        survival_text(o, &out_v->survival, &s);
    }
    out_v->cluster_severity = out_v->findings.severity;
    headline(out_v);
}

/* Says nothing where the worst finding is the better answer: a mail host reports a problem. */
static void add_users(const struct verdict *v, const Mq__StatusView *view,
                      const struct mail_sums *sums, struct sentence *s)
{
    bool well = v->findings.severity <= SEVERITY_BLUE;
    struct homes_count n = homes_count(view, sums);
    const char *all = COUNT(n.all, "user", "users");
    bool troubled = false; /* a host that is up may still fail some of its users */
    for (const struct finding *f = v->findings.items; f < v->findings.items + v->findings.n; f++) {
        troubled = troubled || f->kind == FINDING_FEED_PROBLEM;
    }
    if (!well && v->findings.items[0].kind == FINDING_FEED_PROBLEM) {
        return;
    }
    if (!sums->whole) {
        sentence_add(s, "%s", !well && view->n_feeds > 0 ? "it is not known who is served" : "");
    } else if (n.down > 0) {
        sentence_add(s, "%" PRIu64 " of %s %s no mail", n.down, all, n.down == 1 ? "has" : "have");
    } else if (n.unknown > 0 && !well) {
        sentence_add(s, "it is not known whether %" PRIu64 " of %s %s served", n.unknown, all,
                     n.unknown == 1 ? "is" : "are");
    } else if (n.unknown == 0 && n.all > 0 && !troubled) {
        sentence_add(s, "%s %s served", all, n.all == 1 ? "is" : "are");
    }
}

static void add_mail(const struct verdict *v, struct sentence *s)
{
    if (v->mail.severity > SEVERITY_BLUE) {
        sentence_add(s, "%s%s: %s", s->used > 0 ? ". " : "", v->mail.id, v->mail.text);
    } else if (v->mail_told || v->mail.severity == SEVERITY_OK) {
        sentence_add(s, "%s%s", s->used > 0 ? ", and " : "", v->mail.text);
    }
}

/* The summary speaks of users, of their mail, and then of the cluster that keeps the record. Mail
 * of which nothing is known is left out when the cluster has a problem. */
static void summarize(struct verdict *v, const Mq__StatusView *view, const struct mail_sums *sums)
{
    struct sentence s;
    bool well = v->findings.severity <= SEVERITY_BLUE;
    v->mail_told = v->mail.severity > (well ? SEVERITY_OK : SEVERITY_BLUE);
    v->summary_severity = severity_higher(v->findings.severity, v->mail.severity);
    sentence_init(&s, v->summary, sizeof(v->summary));
    if (v->findings.severity >= SEVERITY_ORANGE &&
        v->findings.items[0].kind >= FINDING_FAILING_OVER) { /* it speaks of users itself */
        sentence_add(&s, "%s", v->headline);
        if (v->mail_told) {
            add_mail(v, &s);
        }
    } else {
        add_users(v, view, sums, &s);
        bool users_told = s.used > 0;
        add_mail(v, &s);
        if (!well || !users_told) {
            sentence_add(&s, "%s%s", s.used > 0 ? ". " : "",
                         well ? "The cluster is well" : v->headline);
        }
    }
    text_clean(v->summary);
}

/* A worse finding must not hide that users wait for the operator, or that they have moved. Most
 * blue findings end by themselves. Those below do not, so the status shows them while the cluster
 * is well. */
static unsigned reminder_of(const struct findings *f)
{
    bool well = f->severity == SEVERITY_BLUE;
    for (unsigned i = well ? 0 : 1; i < f->n; i++) {
        const struct finding *at = &f->items[i];
        if (at->problem == PROBLEM_FENCED || at->problem == PROBLEM_TAKEOVER ||
            (at->kind == FINDING_FAILED_OVER && f->severity <= SEVERITY_YELLOW) ||
            (well && (at->kind == FINDING_DRAINED || at->kind == FINDING_LEVEL ||
                      at->kind == FINDING_DELETED))) {
            return i + 1;
        }
    }
    return 0;
}

/* Such directories may stay for good, so they hide no other reminder, and no step of the set-up. */
static unsigned reminder_of_orphans(const struct findings *f)
{
    for (unsigned i = 0; f->severity == SEVERITY_BLUE && i < f->n; i++) {
        if (f->items[i].problem == PROBLEM_ORPHANS) {
            return i + 1;
        }
    }
    return 0;
}

void verdict_judge_mail(const struct observation *o, Mq__StatusView *view, struct verdict *v)
{
    struct mail_sums sums;
    mail_sums_read(view, &sums);
    feeds_judge(view, &sums, &v->findings);
    failover_judge(view, &sums, &v->findings);
    homes_judge(o, view, &sums, &v->findings);
    deleted_judge(o, &v->findings);
    forecast_judge(view, &v->findings);
    backups_judge(o, &v->findings);
    findings_sort(&v->findings);
    headline(v);
    mail_judge(view, &sums, findings_have(&v->findings, FINDING_HELD), &v->mail);
    v->whole = sums.whole && v->findings.left_out == 0;
    v->reminder = reminder_of(&v->findings);
    summarize(v, view, &sums);
    struct sentence step;
    sentence_init(&step, v->step, sizeof(v->step));
    if (v->summary_severity <= SEVERITY_BLUE && v->reminder == 0 && sums.whole) {
        setup_judge(o, view, &sums, &step);
    }
    v->reminder = v->reminder != 0 ? v->reminder : reminder_of_orphans(&v->findings);
}
