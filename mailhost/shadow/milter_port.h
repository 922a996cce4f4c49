/* Serves the connections of Postfix to our milter (milter.h). A handle.
 *
 * A question waits until judge() has decided it. The port calls judge() in each turn of the loop.
 * If Postfix closes the connection before, only its queue shows what it has done. */
#ifndef MQ_MAILHOST_SHADOW_MILTER_PORT_H
#define MQ_MAILHOST_SHADOW_MILTER_PORT_H

#include "base/list.h"
#include "mailhost/shadow/milter.h"
#include "proto/net/acceptor.h"

struct milter_port {
    /* Set by the owner before. false: not yet. *out_refusal: as for milter_answer(). */
    bool (*judge)(struct milter_port *p, const struct milter *m, uint64_t waited_ms,
                  const char **out_refusal);
    struct acceptor acceptor;
    struct list sessions;
};

void milter_port_init(struct milter_port *p);
/* Takes the bound socket. The port must be closed, and the loop must have finished that close. */
bool milter_port_open(struct milter_port *p, uv_loop_t *loop, int fd);
void milter_port_turn(struct milter_port *p);
/* Ends all connections, too. */
void milter_port_close(struct milter_port *p);

#endif
