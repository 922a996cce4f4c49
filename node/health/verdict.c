#include "node/health/verdict.h"

#include "base/text.h"
#include "node/health/changes.h"
#include "node/health/condition.h"
#include "node/health/failure.h"
#include "node/health/feeds.h"
#include "node/health/holders.h"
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
    if (worst->since_ms != AGE_UNKNOWN && worst->feed == 0) {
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

/* The summary speaks of mail, and then of the cluster that keeps the record. Mail of which nothing
 * is known is left out when the cluster has a problem. */
void verdict_judge_mail(Mq__StatusView *view, struct verdict *v)
{
    struct sentence s;
    feeds_judge(view, &v->findings);
    findings_sort(&v->findings);
    headline(v);
    mail_judge(view, &v->mail);
    bool well = v->findings.severity <= SEVERITY_BLUE;
    v->mail_told = v->mail.severity > (well ? SEVERITY_OK : SEVERITY_BLUE);
    v->summary_severity = severity_higher(v->findings.severity, v->mail.severity);
    sentence_init(&s, v->summary, sizeof(v->summary));
    if (v->mail.severity > SEVERITY_BLUE) {
        sentence_add(&s, "%s: ", v->mail.id);
    }
    if (v->mail_told || v->mail.severity == SEVERITY_OK) {
        sentence_add(&s, "%s. ", v->mail.text);
    }
    sentence_add(&s, "%s", well ? "The cluster is well" : v->headline);
    text_clean(v->summary);
}
