#include "node/health/verdict.h"

#include "base/text.h"
#include "node/health/changes.h"
#include "node/health/condition.h"
#include "node/health/deleted.h"
#include "node/health/failover.h"
#include "node/health/failure.h"
#include "node/health/feeds.h"
#include "node/health/holders.h"
#include "node/health/homes.h"
#include "node/health/leaders.h"
#include "node/health/mail.h"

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
    survival_judge(o, &out_v->survival);
    sentence_init(&s, out_v->survives, sizeof(out_v->survives));
    if (o->quorum && findings_have(&out_v->findings, FINDING_STARTING)) {
        sentence_add(&s, "was opened just now: it is not known yet what it survives");
    } else if (o->quorum) {
        survival_text(o, &out_v->survival, &s);
    }
    out_v->cluster_severity = out_v->findings.severity;
    headline(out_v);
}

static void add_mail(const struct verdict *v, struct sentence *s)
{
    if (v->mail_told || v->mail.severity == SEVERITY_OK) {
        bool named = v->mail.severity > SEVERITY_BLUE;
        sentence_add(s, "%s%s%s%s", s->used > 0 ? ". " : "", named ? v->mail.id : "",
                     named ? ": " : "", v->mail.text);
    }
}

/* The summary speaks of mail, and then of the cluster that keeps the record. Users who have no mail
 * come before both. Mail of which nothing is known is left out when the cluster has a problem. */
static void summarize(struct verdict *v)
{
    struct sentence s;
    bool well = v->findings.severity <= SEVERITY_BLUE;
    bool users_first = v->findings.severity >= SEVERITY_ORANGE &&
                       v->findings.items[0].kind >= FINDING_FAILING_OVER;
    v->mail_told = v->mail.severity > (well ? SEVERITY_OK : SEVERITY_BLUE);
    v->summary_severity = severity_higher(v->findings.severity, v->mail.severity);
    sentence_init(&s, v->summary, sizeof(v->summary));
    if (!users_first) {
        add_mail(v, &s);
    }
    sentence_add(&s, "%s%s", s.used > 0 ? ". " : "", well ? "The cluster is well" : v->headline);
    if (users_first && v->mail_told) {
        add_mail(v, &s);
    }
    text_clean(v->summary);
}

void verdict_judge_mail(const struct observation *o, Mq__StatusView *view, struct verdict *v)
{
    struct mail_sums sums;
    mail_sums_read(view, &sums);
    feeds_judge(view, &sums, &v->findings);
    failover_judge(view, &sums, &v->findings);
    homes_judge(o, view, &sums, &v->findings);
    deleted_judge(o, &v->findings);
    findings_sort(&v->findings);
    headline(v);
    mail_judge(view, &sums, findings_have(&v->findings, FINDING_HELD), &v->mail);
    v->whole = sums.whole && v->findings.left_out == 0;
    summarize(v);
}
