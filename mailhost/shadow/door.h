/* The feed's side of mailhost/helper/queue_door.h. It blocks, so only threads of the pool call it,
 * one at a time. The first question, and the first after a failure, gets a new worker from the
 * helper. */
#ifndef MQ_MAILHOST_SHADOW_DOOR_H
#define MQ_MAILHOST_SHADOW_DOOR_H

#include <pthread.h>

#include "mailhost/helper/queue_door.h"

#define DOOR_ANSWER_S 8 /* a sender waits for it */
#define DOOR_LIST_S   20

struct door {
    int helper; /* borrowed */
    int worker; /* -1: none */
    int answer_s;
    pthread_mutex_t turn;
};

void door_init(struct door *d, int helper, int answer_s);
void door_deinit(struct door *d);
/* id: "" for a task without one. *out_fd is the caller's; NULL for a task that passes none.
 * NOT_FOUND: there is no such file. UNREACHABLE: the socket of the milter is gone. CLOSED: the
 * helper does not answer. Or the status of another errno. */
enum status door_ask(struct door *d, enum door_task task, const char *id, int *out_fd);

#endif
