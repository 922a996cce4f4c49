/* The addresses of another machine that is configured by name. A handle, embedded in its owner.
 *
 * lookup_start -> a thread asks the resolver -> found(), once, from the loop. The last addresses
 * stay: when a site is cut off its resolver often is too, and machines must still find each other.
 * An old address does no harm, for TLS proves who answers there.
 *
 * A resolver may take minutes, and its thread cannot be stopped. So the memory that the thread
 * writes to belongs to the request alone. After lookup_forget() the owner's memory may be freed,
 * but the loop's memory must stay. */
#ifndef MQ_PROTO_NET_LOOKUP_H
#define MQ_PROTO_NET_LOOKUP_H

#include <stdbool.h>
#include <uv.h>

#include "base/addresses.h"
#include "base/status.h"

struct lookup_question;

struct lookup {
    const char *name;                 /* host:port, borrowed */
    struct lookup_question *question; /* the one that runs, or NULL */
    bool numeric;
    struct addresses addresses; /* none: not found yet */
    /* problem NULL: the addresses are fresh. */
    void (*found)(struct lookup *l, const char *problem);
};

/* MALFORMED: no host:port. */
enum status lookup_init(struct lookup *l, const char *name,
                        void (*found)(struct lookup *l, const char *problem));
/* OK: use the addresses now. The name is numeric, or an earlier question still runs and the last
 * addresses are kept. BUSY: found() follows. MALFORMED, NO_MEMORY: nothing follows. */
enum status lookup_start(struct lookup *l, uv_loop_t *loop);
/* The machine has answered on this connection: its address is the first from now on. */
void lookup_answered(struct lookup *l, const uv_tcp_t *connection);
/* found() is no longer called. */
void lookup_forget(struct lookup *l);

#endif
