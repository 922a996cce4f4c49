/* LMTP has no login, so the map knows only the address of a caller (mailhost/helper/map.h). Any
 * account on a mail host has such an address. So one rule of nftables lets only the mail servers
 * and the feed dial port 24 of the mail hosts. The functions need root, and block.
 *
 * Dovecot waits 30 s for a host that does not answer. Such deliveries may take all places of
 * Postfix before the feed notices the silence (silence.h). So a second rule refuses each SYN that
 * is repeated after 4.5 s.
 *
 * The kernel forgets the rules at a boot. So `mailfeed check` sets them before each start of
 * Dovecot. A rule that refuses a sender of mail would end in bounces. So the first rule leaves out
 * an address if the accounts that need it are not known. */
#ifndef MQ_MAILHOST_LMTP_FIREWALL_H
#define MQ_MAILHOST_LMTP_FIREWALL_H

#include "mailhost/base/feed_config.h"
#include "mailhost/dovecot/route_settings.h"

/* Replaces the rules, and prints a line if local accounts can still deliver. */
void lmtp_firewall_set(const struct feed_config *c, const struct route_settings *dovecot);
void lmtp_firewall_remove(void);

#endif
