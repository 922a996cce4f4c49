/* Assigning users to shards: people, and the queue/HOST that owns the mail queues of a host. */
#ifndef MQ_CTL_USER_H
#define MQ_CTL_USER_H

#include "ctl/ctl.h"

#define USER_BYTES_MAX  255u
#define USER_LINE_BYTES (USER_BYTES_MAX + 3)

/* Something has changed about this user. By themselves the feeds notice it only later. If nobody
 * hears this, nothing is lost. */
void user_tell_feeds(struct ctl *c, const char *user, bool removed);
/* The next name on standard input, one a line. false: there are no more. */
bool user_next_line(char line[USER_LINE_BYTES]);

struct user_assignment {
    const char *user, *shard;
    const char *priority;        /* NULL: none */
    const char *what;            /* that the directory does not hold: "users" */
    const Mq__FoundingShard *to; /* out */
};
/* Repeating the call changes nothing. On OK the caller frees *out_result with
 * mq__admin_result__free_unpacked. On failure the error has already been reported. */
enum status user_assign(struct ctl *c, struct user_assignment *w, struct call_answer *a,
                        Mq__AdminResult **out_result, enum exit_code *out_code);

#endif
