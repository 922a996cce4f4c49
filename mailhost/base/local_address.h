/* An address that only this host can reach: a port of the loopback interface, or a unix socket.
 * Pure. */
#ifndef MQ_MAILHOST_BASE_LOCAL_ADDRESS_H
#define MQ_MAILHOST_BASE_LOCAL_ADDRESS_H

#include <sys/socket.h>

#include "base/error.h"

/* text: "127.0.0.1:PORT", "[::1]:PORT" or "unix:/PATH"; anything else is INVALID, with a sentence.
 * A unix socket comes out as AF_UNIX. */
enum status local_address_parse(const char *text, struct sockaddr_storage *out_a, struct error *e);

#endif
