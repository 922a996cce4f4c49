/* The time limit is the last resort against hanging. A name look-up blocks as long as the resolver
 * takes, and nothing in libc can shorten it. */
#ifndef MQ_CTL_CLI_TIME_LIMIT_H
#define MQ_CTL_CLI_TIME_LIMIT_H

#include <stdint.h>

/* Ends the process after `ms` with this exit code, and prints `text` on standard error. `text` is
 * borrowed for ever; an empty text prints nothing. A process has one limit, and a second call moves
 * it. ms 0 removes the limit. */
void time_limit_start(uint64_t ms, int exit_code, const char *text);

#endif
