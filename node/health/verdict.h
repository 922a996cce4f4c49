/* The judgement of all rules about one observation: the findings, the most severe one, and the
 * sentences of `status`. */
#ifndef MQ_NODE_HEALTH_VERDICT_H
#define MQ_NODE_HEALTH_VERDICT_H

#include "node/health/finding.h"
#include "node/health/survival.h"
#include "proto/api.pb-c.h"

struct verdict {
    struct findings findings;
    struct survival survival;
    enum severity cluster_severity;        /* of the findings, without those about feeds */
    char headline[FINDING_TEXT_SIZE + 64]; /* "SITE_DOWN for 6m12s: ..." of the worst finding */
    char survives[FINDING_TEXT_SIZE];      /* from survival_text(); "" without a quorum */
    bool survival_known;                   /* if not, `survives` says why, and no loss is safe */
    const char *next, *avoid;              /* into findings; "" = nothing */
    struct finding mail;
    bool mail_told;    /* the summary reports `mail` as a finding */
    unsigned reminder; /* findings.items[reminder - 1] is a further one for the operator */
    char step[FINDING_TEXT_SIZE]; /* node/health/setup.h; "" while a finding comes first */
    bool whole; /* a quorum confirms it, all shards are counted, and no finding is left out */
    char summary[1024]; /* the first line of `status`; cleaned */
    enum severity summary_severity;
};

/* Judges the cluster. A verdict is large: allocate it. */
void verdict_judge(const struct observation *o, struct verdict *out_v);
/* Completes the verdict with the feeds, the mail and the summary. Marks the feeds in the view. */
void verdict_judge_mail(const struct observation *o, Mq__StatusView *view, struct verdict *v);

#endif
