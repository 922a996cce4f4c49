/* Runs clusterctl as a child, and hands over each line that it prints. A request.
 *
 * The commands block, and end their process when they hang. So the server never runs one itself. A
 * child that is silent for too long, or prints too long a line, is killed. */
#ifndef MQ_CTL_SERVE_SUBCOMMAND_H
#define MQ_CTL_SERVE_SUBCOMMAND_H

#include <event2/event.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/buffer.h"

#define SUBCOMMAND_LINE_BYTES_MAX (1024u * 1024u)
#define SUBCOMMAND_WORDS_MAX      16u

struct subcommand {
    /* The owner sets these. All else is zero at first. */
    void (*on_line)(struct subcommand *c, struct bytes line); /* borrowed; with its end */
    void (*on_end)(struct subcommand *c);
    unsigned silence_s_max;
    bool logs; /* its standard error is ours */

    pid_t pid; /* 0: it does not run */
    struct event *readable;
    struct buffer output;
};

/* words: NULL ends them; borrowed for the call. After OK, on_end() comes once, from the loop. Fails
 * with the status of an errno, or with NO_MEMORY. */
enum status subcommand_start(struct subcommand *c, struct event_base *base,
                             const char *const *words);
/* Kills the child if it runs. No callback comes. */
void subcommand_stop(struct subcommand *c);

#endif
