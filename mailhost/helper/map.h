/* The map: four passwd-files from which Dovecot learns where a user is served. Our own file in
 * Dovecot's conf.d names them (mailhost/dovecot/own_file.h). Only root writes them, from fixed
 * patterns. The feed gives pairs of user and store, and all addresses come from [routing] hosts.
 *
 *   homes    the store of each user. Dovecot needs a second to read 100,000 lines, and no login
 *            goes on meanwhile. So this file seldom changes
 *   moves    the same for users who have changed since then. It overrides `homes`
 *   routes   what each store means on this host: serve here, proxy, or fail for now. In the mode
 *            `observe` each of them means "serve here"
 *   callers  the addresses from which LMTP takes mail at MAP_LMTP_PORT. Only `mailfeed configure`
 *            writes it, because the helper cannot see the addresses of this host
 *
 * Dovecot begins each lookup with a proxy to MAP_NOWHERE, and only a line in `routes` takes that
 * away. So a missing file defers mail, and never lets a user into a stale copy. No line lets
 * anybody log in: the administrator's own passdb checks each password.
 *
 * The functions block. */
#ifndef MQ_MAILHOST_HELPER_MAP_H
#define MQ_MAILHOST_HELPER_MAP_H

#include <stdio.h>
#include <sys/types.h>

#include "mailhost/base/feed_config.h"
#include "proto/states.h"

#define MAP_HOMES        "homes"
#define MAP_MOVES        "moves"
#define MAP_ROUTES       "routes"
#define MAP_CALLERS      "callers"
#define MAP_FIELD        "mailquorum"        /* of a passdb lookup; it has the store */
#define MAP_CALLER_FIELD MAP_FIELD "_caller" /* only a lookup for a known caller has it */
/* These stand in the place of a store. The name of a store has no underscore. */
#define MAP_MOVING  "_moving"
#define MAP_UNKNOWN "_unknown" /* the user has no line */
/* The kernel refuses TCP to a multicast address. So no program can listen there for passwords. */
#define MAP_NOWHERE "224.0.0.0"
/* Recipients of the trial (mailhost/trial.h) are MAP_TRIAL, a store or one of the next two words,
 * and MAP_TRIAL_DOMAIN. They get no mail, and cannot log in. */
#define MAP_TRIAL        "mailquorum-trial-"
#define MAP_TRIAL_DOMAIN "@mailquorum.invalid"
#define MAP_TRIAL_DENIED "_denied"
#define MAP_TRIAL_FORGED "_forged" /* another host, under a name that no certificate has */
#define MAP_LMTP_PORT    24u

/* Can this name have a line? Pure. */
bool map_takes_user(const struct feed_config *c, const char *user);
/* The host behind MAP_TRIAL_FORGED. own: the store of this host. Pure. */
const struct route_host *map_forged_host(const struct feed_config *c, const char *own);
/* Replaces MAP_HOMES or MAP_MOVES, unless nothing changes. `pairs` has lines of "STORE USER". A
 * user who can have no line is left out. IO. */
enum status map_write_users(const struct feed_config *c, const char *file, FILE *pairs,
                            struct error *e);
/* Like map_write_users(), for MAP_ROUTES. own: the store of this host. INVALID: it is not in
 * [routing] hosts. silent: a bit for each of these hosts whose mail LMTP must defer at once. */
enum status map_write_routes(const struct feed_config *c, const char *own, enum failover_mode mode,
                             uint32_t silent, struct error *e);
/* The mode in MAP_ROUTES. MODE_UNKNOWN: there is no such file. */
enum failover_mode map_mode(const struct feed_config *c);
/* Makes the directory, and the files that are missing, for the mode `observe`. It always writes
 * MAP_CALLERS. Only root and `group` may read the files. closed: a new map serves nobody, until the
 * feed writes it. IO, or the errors above. */
enum status map_create(const struct feed_config *c, gid_t group, bool closed, struct error *e);
/* Removes the files, and the directory if it is empty then. */
void map_remove(const struct feed_config *c);

#endif
