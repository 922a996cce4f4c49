/* Is mail safe? The answer comes from the record: from the oldest message that only one site has,
 * and from the age of what the record knows (proto/record_age.h). The limit is copy.delay_max.
 *
 *   yellow   a message has waited longer than the limit, or its store has no partner
 *   blue     the record cannot rule out that a message has waited so long
 *   OK       each message that arrived earlier than the limit exists at two sites
 *
 * The causes of a blue answer, such as a silent feed, have findings of their own. */
#ifndef MQ_NODE_HEALTH_MAIL_H
#define MQ_NODE_HEALTH_MAIL_H

#include "node/health/finding.h"
#include "proto/mail_sums.h"

/* Call feeds_judge() first. held: some deletions are held, which another finding says. When mail is
 * safe, the finding has SEVERITY_OK and only a text. */
void mail_judge(const Mq__StatusView *v, const struct mail_sums *sums, bool held,
                struct finding *out_f);

#endif
