/* mailguard stops the mail server of this host when its lease has ended, so that the partner may
 * take its users (docs/design/failover.md). It runs as root, and knows neither network nor TLS.
 *
 *   the feed orders "serve until" (guard_message.h) -> no later order comes -> each process of the
 *   cgroups is killed, again and again -> an order comes -> the start command runs
 *
 * Only an armed guard does that. But users may have moved while the host was off. So after a boot
 * each guard of a host that routes keeps Dovecot stopped, until the feed confirms the map.
 *
 * All that it knows is in files, so a guard that has crashed goes on where it was, and `mailguard
 * check` needs no guard that runs:
 *
 *   STATE/armed    exists while it is armed; synced
 *   STATE/postfix  exists while the fence is for Postfix, too (docs/design/shadows.md); synced
 *   STATE/routes   exists while Dovecot needs a confirmed map after a boot; synced
 *   RUN/confirmed  exists when this boot needs no further confirmation
 *   RUN/syncing    exists until a change of STATE/armed is synced
 *   RUN/lease      the end of the lease
 *   RUN/forced     the end of `mailguard serve`
 *   RUN/stopped    exists when the mail server must be started as soon as it may. Postfix has
 *                  RUN/stopped-postfix */
#ifndef MQ_MAILHOST_GUARD_GUARD_H
#define MQ_MAILHOST_GUARD_GUARD_H

#include <stdbool.h>

#include "base/error.h"
#include "mailhost/guard/guard_message.h"

#define GUARD_STATE_DIRECTORY "/var/lib/mailguard"
#define GUARD_TICK_MS         100u
#define GUARD_IDLE_MS         500u  /* instead, while it is not armed */
#define GUARD_STOP_MS         8000u /* a guard that must end waits so long to be disarmed */

enum guard_server { GUARD_DOVECOT, GUARD_POSTFIX, GUARD_SERVERS };

struct guard_options {       /* all borrowed */
    const char *state, *run; /* directories */
    const char *user;        /* of the feed */
    struct {
        const char *start;    /* for the shell; NULL: none */
        char *const *cgroups; /* as cgroup.h names them; NULL ends the list */
    } servers[GUARD_SERVERS];
};

/* Runs until SIGTERM or SIGINT. A guard that is still armed then fences before it returns. An error
 * comes only from the start: BUSY if another guard runs, NOT_FOUND, or the status of an errno. */
enum status guard_run(const struct guard_options *o, struct error *e);
/* May the mail server start now? If not, the guard starts it as soon as it may. */
bool guard_check(const struct guard_options *o, enum guard_server server);
/* The host serves for so long, without a lease or a confirmed map; 0 ends that. Fails with the
 * status of an errno. */
enum status guard_force(const struct guard_options *o, uint64_t for_ms, struct error *e);

#endif
