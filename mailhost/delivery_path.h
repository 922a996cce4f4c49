/* Does Postfix hand all mail for Dovecot to an LMTP server that asks the map? dovecot-lda,
 * virtual(8), local(8) and pipe(8) would write into the copy of a user who lives elsewhere. Pure.
 *
 * The lookup tables in transport_maps cannot be listed, so they are not checked. */
#ifndef MQ_MAILHOST_DELIVERY_PATH_H
#define MQ_MAILHOST_DELIVERY_PATH_H

#include "mailhost/base/feed_config.h"

#define DELIVERY_SETTINGS 10u
#define DELIVERY_TEXT_MAX 200u /* bytes of a value; a longer one is cut */

extern const char *const delivery_settings[DELIVERY_SETTINGS]; /* what to ask postconf -x for */

struct delivery_path { /* zeroed at first */
    char values[DELIVERY_SETTINGS][DELIVERY_TEXT_MAX];
    char lmtp[DELIVERY_TEXT_MAX * 4], pipes[DELIVERY_TEXT_MAX * 4]; /* names of such services */
};

/* Takes a line of postconf -x, or of postconf -M. */
void delivery_path_take(struct delivery_path *p, const char *line);
/* The name of a setting that must change, or NULL. version: of Dovecot, 203 or 204. */
const char *delivery_path_fault(const struct delivery_path *p, const struct feed_config *c,
                                uint32_t version);

#endif
