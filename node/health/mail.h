/* Is mail safe? Mail that exists at one site only is yellow, unless the feeds are copying it and
 * are not late. Mail is called safe only when the leader of every shard has reported its counts. */
#ifndef MQ_NODE_HEALTH_MAIL_H
#define MQ_NODE_HEALTH_MAIL_H

#include "node/health/finding.h"
#include "proto/api.pb-c.h"

#define COPIES_LATE_MS 60000u /* mail that waits longer for its copy is not safe */

/* Call feeds_judge() first. When mail is safe, the finding has SEVERITY_OK and only a text. */
void mail_judge(const Mq__StatusView *v, struct finding *out_f);

#endif
