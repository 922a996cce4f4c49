/* How a worker of the helper answers the feed. */
#ifndef MQ_MAILHOST_HELPER_ANSWER_H
#define MQ_MAILHOST_HELPER_ANSWER_H

#include <stdbool.h>
#include <sys/socket.h>

/* Sends one packet. fd: passed with it, and closed here; below 0: none. */
bool helper_answer(int feed, struct iovec *parts, size_t parts_n, int fd);

#endif
