/* The checks that ask the name server of this machine (/etc/resolv.conf). They block. libspf2 makes
 * the queries, and evaluates SPF (RFC 7208). A mail server is taken to send from the addresses of
 * its name in the setting mail.hosts. After one query without an answer no further one is made. */
#ifndef MQ_CTL_WATCH_DNS_H
#define MQ_CTL_WATCH_DNS_H

#include "ctl/watch/check.h"

/* NULL without memory. */
struct dns *dns_new(void);
void dns_free(struct dns *d);

void dns_check_names(const struct checkup *f, struct outcome *o);
void dns_check_settings(const struct checkup *f, struct outcome *o);
void dns_check_addresses(const struct checkup *f, struct outcome *o);
void dns_check_mx(const struct checkup *f, struct outcome *o);
void dns_check_spf(const struct checkup *f, struct outcome *o);
void dns_check_ptr(const struct checkup *f, struct outcome *o);

#endif
