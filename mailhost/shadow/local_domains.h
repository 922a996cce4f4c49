/* The domains whose mail Postfix gives to local(8). Only that program expands an address after the
 * queue file is written, by /etc/aliases and .forward. */
#ifndef MQ_MAILHOST_SHADOW_LOCAL_DOMAINS_H
#define MQ_MAILHOST_SHADOW_LOCAL_DOMAINS_H

#include "mailhost/base/feed_config.h"

#define LOCAL_DOMAINS_SIZE 4096u

struct local_domains { /* zeroed at first */
    bool are_known;    /* false: any domain may be one, as with a table in mydestination */
    char list[LOCAL_DOMAINS_SIZE];
};

/* answer: what `postconf -xh local_transport mydestination` prints. Pure. */
void local_domains_take(const char *answer, struct local_domains *out);
/* Asks postconf, and blocks. canceled: as for postconf_run(). */
void local_domains_read(const struct feed_config *c, const atomic_bool *canceled,
                        struct local_domains *out);
/* Pure. */
bool local_domains_have(const struct local_domains *d, const char *address);

#endif
