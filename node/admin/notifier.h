/* Runs [node] notify_command for each page (node/health/pager.h). A handle.
 *
 *   read   the node reads the directory, to learn whether it has a quorum. Then it judges as it
 *          does for `status`, so a page says what the screen says. The pager takes a step
 *   tell   the step has ordered a page: the command runs
 *
 * The node's view carries the rank and the memory of its pager to the other nodes. */
#ifndef MQ_NODE_NOTIFIER_H
#define MQ_NODE_NOTIFIER_H

#include <uv.h>

#include "node/health/pager.h"
#include "raft/shard.h"

#define NOTIFIER_JUDGE_MS   2000u
#define NOTIFIER_RUN_MS_MAX 60000u

struct admin;

enum notifier_state { NOTIFIER_IDLE, NOTIFIER_READS, NOTIFIER_TELLS };

struct notifier { /* zeroed at first */
    const struct admin *admin;
    enum notifier_state state;
    struct shard_read read;
    uv_process_t child;
    int64_t code;    /* of the child; less than 0: a libuv error */
    uint64_t due_ms; /* of the next verdict, or of the end of the child */
    struct pager pager;
    struct pager_order order; /* that the child tells */
};

void notifier_tick(struct notifier *n, const struct admin *admin, uint64_t now_ms);
/* A command that runs goes on without us. */
void notifier_stop(struct notifier *n);

#endif
