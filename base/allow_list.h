/* The partners whose mail is taken in an emergency (`clusterctl emergency`). Pure.
 *
 * A list has items with blanks between them. An item is one of these:
 *
 *   192.0.2.7  2001:db8::/32   the address or network of the sending server
 *   example.org                the domain of the envelope sender, without its subdomains
 *   anna@example.org           the envelope sender */
#ifndef MQ_BASE_ALLOW_LIST_H
#define MQ_BASE_ALLOW_LIST_H

#include <stdbool.h>

#define ALLOW_ITEM_SIZE 321u

bool allow_list_takes(const char *item);
/* client: an IPv4 or IPv6 address. An item that is not understood matches nothing. */
bool allow_list_has(const char *list, const char *client, const char *sender);

#endif
