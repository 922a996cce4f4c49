/* Assigning users to shards: people, and the queue/HOST that owns the mail queues of a host. */
#ifndef MQ_CTL_MAIL_USER_H
#define MQ_CTL_MAIL_USER_H

#include "ctl/client/ctl.h"

#define USER_BYTES_MAX  255u
#define USER_LINE_BYTES (USER_BYTES_MAX + 3)

/* The next name on standard input, one a line. false: there are no more. */
bool user_next_line(char line[USER_LINE_BYTES]);

/* Calls `each` for at most `left` users who match the pattern. An error of `each` ends that. */
enum status user_each(struct ctl *c, const char *pattern, uint64_t left,
                      enum status (*each)(struct ctl *c, void *arg, const Mq__User *u), void *arg);

struct user_assignment {
    const char *user, *shard;
    const char *priority;      /* NULL: none */
    const char *what;          /* that the directory does not hold: "users" */
    const Mq__LayoutShard *to; /* out */
};
/* Repeating the call changes nothing. out_result is that of ctl_admin. Also fails with NOT_FOUND
 * for an unknown shard, and with INVALID for the directory. */
enum status user_assign(struct ctl *c, struct user_assignment *w, Mq__AdminResult **out_result);

#endif
