/* Sentences about a pair of mail stores, for `clusterctl explain` and for the events. Pure. */
#ifndef MQ_NODE_FAILOVER_PAIR_WORDS_H
#define MQ_NODE_FAILOVER_PAIR_WORDS_H

#include "base/sentence.h"
#include "node/failover/pair_plan.h"

#define PAIR_WORDS_SIZE 200u /* the directory takes no longer reason */

const char *pair_words_name(enum pair_condition c);
/* Says how things are, whether the condition holds or not. */
void pair_words_condition(const struct pair_facts *f, const struct pair_plan *p,
                          enum pair_condition c, struct sentence *s);
/* Says what the change to p->next does, and why. */
void pair_words_change(const struct pair_facts *f, const struct pair_plan *p, struct sentence *s);

#endif
