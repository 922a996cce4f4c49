/* A burst makes the same kind of request for many users, with many requests under way. So the
 * command waits for one round trip for each BURST_CALLS_MAX users, and not for each user.
 *
 *   struct burst b = {.c = c};
 *   for (...) {
 *       burst_add(&b, user, 0, &command.base);
 *   }
 *   return burst_end(&b);
 *
 * The cluster carries the requests out in any order, and perhaps more than once. A request that
 * fails is made again alone, as ctl_call() makes it. If it fails there, too, the burst ends with
 * that error. Any of the other requests may have been applied then. */
#ifndef MQ_CTL_CLIENT_BURST_H
#define MQ_CTL_CLIENT_BURST_H

#include "ctl/client/ctl.h"

#define BURST_BY_USER   UINT32_MAX
#define BURST_CALLS_MAX 2048u
#define BURST_ADMIN_MAX 128u /* a node refuses more than 256 assignments at once */

/* The hint that the feeds get for each user afterwards. A feed begins an order only after its hint,
 * so the burst fails if BURST_HINT_ORDERED cannot be sent. The other hints may get lost, because
 * the feeds soon notice those changes by themselves. */
enum burst_hint { BURST_NO_HINT, BURST_HINT_ORDERED, BURST_HINT_ASSIGNED, BURST_HINT_REMOVED };

struct burst {
    /* Set by the owner; borrowed. All else is zero at first. */
    struct ctl *c;
    enum burst_hint hint;
    /* Takes the answer to the query number i, counted from 0. Answers come in that order. */
    enum status (*each)(void *arg, size_t i, Mq__QueryResult *result);
    void *arg;

    enum status status; /* the first failure; nothing is sent after it */
    size_t n, done;     /* requests that wait, and those before them */
    struct burst_call *calls;
    struct burst_item *items;
};

/* m: a Command, Query or Admin; copied. user: copied; errors and hints name it. The request goes to
 * `shard`, or to the user's shard if that is BURST_BY_USER. Returns b->status: the errors of
 * ctl_call() and of each(). */
enum status burst_add(struct burst *b, const char *user, uint32_t shard, const ProtobufCMessage *m);
/* Sends the rest, frees the memory, and returns the first failure. */
enum status burst_end(struct burst *b);

#endif
