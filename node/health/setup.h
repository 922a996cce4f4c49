/* The next step of an operator who sets a cluster up. The steps are: a second mail store, the copy,
 * rules for new users, the mode `auto`, and shadows. A missing step is a choice and no fault, so it
 * is no finding, and pages nobody. Pure. */
#ifndef MQ_NODE_HEALTH_SETUP_H
#define MQ_NODE_HEALTH_SETUP_H

#include "base/sentence.h"
#include "proto/mail_sums.h"
#include "raft/rules/observation.h"

#define SETUP_SECOND_SITE "start mailfeed at a second site, and wait for its first report"

/* Have the feeds of two sites looked at their Dovecots? `copy pair` needs that. */
bool setup_can_pair(const Mq__StatusView *v);
/* v: feeds_judge() has seen it. Adds nothing to out_s when all is on. */
void setup_judge(const struct observation *o, const Mq__StatusView *v, const struct mail_sums *sums,
                 struct sentence *out_s);

#endif
