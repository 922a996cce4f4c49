/* The text of our own file in Dovecot's conf.d, for Dovecot 2.3 and 2.4. mailhost/configure.h
 * installs it. Pure. The file has these parts:
 *
 *   hints      Dovecot tells the feed which user has changed something (hints.h).
 *   processes  A doveadm-server serves many runs, because its start costs more than a run.
 *   retention  What doveadm-server deletes moves to the namespace KEPT_PREFIX. No quota holds
 *              there, because Dovecot panics when `doveadm copy` passes a quota.
 *   routing    Only with [routing] hosts: each protocol asks the map (mailhost/helper/map.h).
 *              LMTP first asks it whether the caller is a mail host.
 *
 * Retention is switched on by options of doveadm-server, and not by settings. An option also beats
 * the userdb, and it leaves the administrator's own doveadm commands as they were. */
#ifndef MQ_MAILHOST_DOVECOT_OWN_FILE_H
#define MQ_MAILHOST_DOVECOT_OWN_FILE_H

#include "mailhost/base/feed_config.h"
#include "mailhost/dovecot/dovecot_settings.h"

/* Dovecot reads conf.d in the order of the names. debian/mailfeed.postrm knows both files, too. */
#define OWN_FILE          "conf.d/zz-mailquorum.conf"
#define OWN_FILE_INCLUDED OWN_FILE ".ext"
#define OWN_FILE_SIZE     32768u

/* now: of Dovecot 2.3 or 2.4. With [routing] hosts, c->store must be one of them. Fails with
 * INVALID if this Dovecot cannot send hints to the feed, or cannot route. */
enum status own_file_settings(const struct feed_config *c, const struct dovecot_settings *now,
                              char out[OWN_FILE_SIZE], struct error *e);
/* Dovecot 2.4 does not start with the settings of 2.3. So this text includes them by a path that
 * leads through `gateway`, a directory that an upgrade removes. Both paths are absolute, and
 * `gateway` has no symbolic link. */
void own_file_guard(const char *gateway, const char *included, char out[OWN_FILE_SIZE]);

#endif
