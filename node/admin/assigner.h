/* Gives users a shard, and ends or renames them.
 *
 *   assign   directory: user -> shard   ->   shard: `owner`   ->   directory: the owner is applied
 *   remove   shard: the user's records  ->   directory   ->   shard: the rest
 *   rename   shard   ->   directory
 *
 * Each step may be repeated. A crash may leave a task half done. Therefore the leader of the
 * directory walks through all users slowly, and finishes each assignment that lacks the last step.
 * Once an hour it asks each shard for users whose record should end (storage/apply_user_end.c), and
 * removes them. */
#ifndef MQ_NODE_ASSIGNER_H
#define MQ_NODE_ASSIGNER_H

#include "node/request/service.h"

struct assigner;

/* Fails with NO_MEMORY. */
enum status assigner_new(struct service *s, struct assigner **out_a);
void assigner_free(struct assigner *a);
/* AdminUserAssign. Shard SHARD_DIRECTORY: by the rules of users.shard, and only on the leader of
 * the directory. */
void assign_start(struct request *r, const Mq__AdminUserAssign *a);
/* On any node. */
void user_remove_start(struct request *r, const Mq__AdminUserRemove *m);
void user_rename_start(struct request *r, const Mq__AdminUserRename *m);
void assigner_tick(struct assigner *a, uint64_t now_ms);
/* This node leads the directory now. */
void assigner_resume(struct assigner *a);

#endif
