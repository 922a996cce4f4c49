/* Which shard does a new user get? The setting users.shard has the rules: PATTERN=SHARD, separated
 * by blanks. The first pattern that matches the name counts. Instead of a shard a rule may say
 *
 *   home   the shard that prefers the site of the mail host that reports the user. If several do,
 *          their users spread over them
 *   none   an administrator assigns this user
 *
 * Pure. */
#ifndef MQ_NODE_USER_RULE_H
#define MQ_NODE_USER_RULE_H

#include "base/identity.h"
#include "base/settings.h"
#include "proto/command.pb-c.h"

/* SHARD_DIRECTORY: no rule gives this user a shard. */
shard_id user_rule_shard(const struct setting_list *rules, const Mq__Layout *f, const char *user,
                         const char *site);
/* Does a rule say `home`, for more than mail queues? Then the mail host that reports a new user
 * first gets the user. */
bool user_rules_trust_hosts(const struct setting_list *rules);
/* Does each rule name a shard that there is? INVALID if not. */
enum status user_rules_check(const struct setting_list *rules, const Mq__Layout *f,
                             struct error *e);

#endif
