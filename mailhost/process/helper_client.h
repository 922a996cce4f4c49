/* The feed's side of the socket to its helper (mailhost/helper/helper.h). It needs no rights. */
#ifndef MQ_MAILHOST_PROCESS_HELPER_CLIENT_H
#define MQ_MAILHOST_PROCESS_HELPER_CLIENT_H

#include "mailhost/helper/helper.h"

/* Connects to the helper that systemd starts. Returns the socket, or -1 and errno. */
int helper_connect(const char *path);
/* pipes: the child's standard input, output and errors. file: -1, or a memory file with
 * HELPER_SEALS. Returns the socket to the keeper, or -1: the helper has ended. */
int helper_send(int helper, const struct doveadm_question *q, const int pipes[3], int file);
/* Returns the socket to a new worker, or -1: the helper has ended, or too much waits for it. When
 * there are HELPER_WORKERS_MAX already, the socket soon ends. */
int helper_send_for_worker(int helper, enum doveadm_ask kind);
/* Has the helper ended? This also works for the socket to a worker that has nothing to say. */
bool helper_ended(int helper);

#endif
