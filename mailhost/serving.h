/* Tells load balancers whether clients should come to this host (docs/front-ends.md). A handle; one
 * in each feed. It does nothing on a host without [routing] hosts.
 *
 *   a connection -> GET, HEAD or OPTIONS /serving -> 200 or 503, with one sentence -> close
 *
 * The answer comes from memory, so no request reaches a node or Dovecot. Anybody may connect. So
 * the address with the most connections gives one back when there are too many. */
#ifndef MQ_MAILHOST_SERVING_H
#define MQ_MAILHOST_SERVING_H

#include "mailhost/base/feed_config.h"
#include "mailhost/base/problem.h"
#include "proto/net/acceptor.h"
#include "proto/net/slots.h"

#define SERVING_PORT            7413u
#define SERVING_CONNECTIONS_MAX 64u
#define SERVING_REQUEST_SIZE    4096u
#define SERVING_WAIT_MS         5000u /* for a request, and between two tries to open the port */

enum serving_state { SERVING_SICK, SERVING_FENCED, SERVING_NO_MAP, SERVING_OLD_MAP, SERVING_YES };

struct serving {
    /* Set by the owner before; borrowed. All else is zero at first. */
    uv_loop_t *loop;
    const struct feed_config *config;
    struct problems *problems;

    enum serving_state state;
    struct acceptor acceptor;
    struct slots connections;
    uint64_t listen_ms; /* the next try */
};

/* To be called often. It opens the port; until that works, the feed has a problem. */
void serving_tick(struct serving *s, enum serving_state state);
/* The memory stays until the loop has run out. */
void serving_close(struct serving *s);

#endif
