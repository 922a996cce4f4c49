/* Network addresses as text: host:port, or [IPv6 address]:port (RFC 3986, section 3.2.2). The
 * topology, the bootstrap file and the configuration files use this form. */
#ifndef MQ_BASE_ADDRESS_H
#define MQ_BASE_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>

/* Splits an address; the host loses its brackets. False when the text is no address, the port is
 * not 1 to 65535, or a part does not fit. Host names are not looked up. */
bool address_split(const char *address, char *out_host, size_t host_size, char *out_port,
                   size_t port_size);
/* Where the address begins in NAME@host:port. NULL: the text has another form. */
const char *address_behind_name(const char *text);
/* True if the text has only the characters of a host name, and at most 100 of them. */
bool address_is_host_name(const char *text);
/* Asks the kernel whether this IPv4 address belongs to this machine. */
bool address_is_own(const char *ipv4);

#endif
