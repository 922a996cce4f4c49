/* `mailfeed check`: systemd runs it as root before each start of Dovecot, and it blocks.
 *
 * Dovecot 2.4 skips our file for 2.3 (mailhost/dovecot/own_file.h), and a new dovecot.conf may not
 * include it. Such a Dovecot asks no map, and would serve all users, also from their copies.
 *
 * The check also sets the rule of lmtp_firewall.h, if the configuration has its store. */
#ifndef MQ_MAILHOST_START_CHECK_H
#define MQ_MAILHOST_START_CHECK_H

#include "mailhost/base/feed_config.h"

/* false: this host routes users, and Dovecot does not read our file. Settings that doveadm cannot
 * read pass, because Dovecot itself then says what is wrong. */
bool start_check_passes(const struct feed_config *config);

#endif
