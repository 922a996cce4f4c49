/* Notices that another mail host drops all packets. A handle; one for each such host (routes.h).
 *
 * Dovecot waits 30 s for a silent host, and Postfix runs only 20 deliveries at a time. So mail for
 * the users of that host would keep all other mail waiting, unless the map defers it at once.
 *
 * One idle connection to the LMTP port of the host stays open, and the kernel's keepalive watches
 * it. A host that refuses the connection is not silent, because its deliveries fail quickly. */
#ifndef MQ_MAILHOST_SILENCE_H
#define MQ_MAILHOST_SILENCE_H

#include "mailhost/base/talk.h"

#define SILENCE_MS       4000  /* without a packet of the host */
#define SILENCE_AGAIN_MS 1000u /* between two connections */

struct silence { /* zeroed at first */
    struct talk talk;
    bool is_open;
    uint64_t again_ms;
    bool lasts;
};

/* To be called often. address: IPv4. Returns `lasts`. */
bool silence_tick(struct silence *s, const char *address, uint64_t now_ms);
void silence_close(struct silence *s);

#endif
