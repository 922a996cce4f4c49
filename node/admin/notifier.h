/* Runs [node] notify_command once for each change of severity. A handle.
 *
 *   read   the node reads the directory, to learn whether it has a quorum. Then it judges as it
 *          does for `status`, so the pager says what the screen says
 *   tell   two verdicts in a row have a new severity: the command runs. If it fails, it runs again
 *
 * The leader of the directory does this. A node that knows no leader for NOTIFIER_ALONE_MS speaks
 * for itself. All nodes pass on what was told last, so the next leader does not repeat an alarm,
 * and ends one that another node has raised. */
#ifndef MQ_NODE_NOTIFIER_H
#define MQ_NODE_NOTIFIER_H

#include <uv.h>

#include "base/severity.h"
#include "raft/shard.h"

#define NOTIFIER_JUDGE_MS   2000u
#define NOTIFIER_ALONE_MS   30000u
#define NOTIFIER_AGAIN_MS   30000u /* after a failure */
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
    uint64_t led_ms; /* when a leader was last known */
    enum severity seen;
};

void notifier_tick(struct notifier *n, const struct admin *admin, uint64_t now_ms);
/* A command that runs goes on without us. */
void notifier_stop(struct notifier *n);

#endif
