/* The rule for the daily backups of the record. The journal says when one has last worked, and on
 * which nodes the last one has failed (proto/journal.h). Pure. */
#ifndef MQ_NODE_HEALTH_BACKUPS_H
#define MQ_NODE_HEALTH_BACKUPS_H

#include "node/health/finding.h"

void backups_judge(const struct observation *o, struct findings *f);

#endif
