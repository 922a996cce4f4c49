/* Dovecot takes the UIDVALIDITY of a new folder from a counter of the user's namespace. The counter
 * begins at the time of the first folder, and rises by 1. So a home and its copy may count through
 * the same numbers. After a move, a new folder would then repeat the name, UIDVALIDITY and UIDs of
 * a former one, which RFC 9051, section 2.3.1.1, forbids.
 *
 * The counter is the name of an empty file, dovecot-uidvalidity.HEX. Without that file Dovecot
 * begins again at the present time. No command of doveadm removes it. */
#ifndef MQ_MAILHOST_HELPER_UIDVALIDITY_H
#define MQ_MAILHOST_HELPER_UIDVALIDITY_H

#include <stdbool.h>
#include <stdint.h>

/* Removes the counter, unless it has reached now_s, the seconds since 1970. A namespace need not
 * have one. It removes only an empty file of that name, so a user's links can do no harm.
 * control: the absolute path of the control directory of a folder, which need not exist.
 * false, with errno: the counter may still be there. */
bool uidvalidity_restart(const char *control, uint64_t now_s);

#endif
