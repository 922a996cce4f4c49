/* Gives users a shard, and ends, moves or renames them. The leader of the directory does all this.
 *
 *   assign   directory: user -> shard   ->   shard: `owner`   ->   directory: the owner is applied
 *   remove   shard: the user's records  ->   directory   ->   shard: the rest
 *   move     as remove, but the next shard gets the user before the directory changes
 *   rename   directory: both names   ->   shard   ->   directory: only the new name
 *   repair   directory and each shard: what do you have?   ->   steps of the above   ->   again
 *
 * Each step may be repeated. A crash may leave a task half done, and a backup has each shard at
 * another time. Therefore the leader walks through all users, and compares the directory with the
 * shards. The walk reads local replicas, which may be behind, so it only finds suspects. A repair
 * then asks through the logs, and user_repair.h decides. The walk also finds users whose record
 * should end (storage/apply_user_end.c).
 *
 * A repair never meets another change of its user. On this node a name has one task at a time, or
 * only assignments. Each command carries the leader's term as a fencing token, so a shard that has
 * answered a repair refuses the tasks of all former leaders. */
#ifndef MQ_NODE_ASSIGNER_H
#define MQ_NODE_ASSIGNER_H

#include "node/request/service.h"

struct assigner;

/* Fails with NO_MEMORY. */
enum status assigner_new(struct service *s, struct assigner **out_a);
void assigner_free(struct assigner *a);
/* AdminUserAssign, AdminUserRemove or AdminUserRename. An assignment to SHARD_DIRECTORY follows the
 * rules of users.shard. */
void assigner_start(struct request *r, const Mq__Admin *m);
void assigner_tick(struct assigner *a, uint64_t now_ms);

#endif
