/* What Dovecot's configuration says of namespaces, and neither a listing nor IMAP does. Pure.
 *
 * An *unlisted* namespace is a private one with mail of its own and `list = no`. No listing has its
 * folders, so the feed says that they are not recorded. A second name of the same mail
 * (`alias_for`, or no location) is none of them.
 *
 * Folders of a *virtual* namespace show messages of other folders, so the record must not have them
 * a second time.
 *
 * A line is SECTION/NAME/KEY=VALUE, as `doveadm config -S` prints it. Namespaces beyond
 * NAMESPACES_MAX are not looked at. */
#ifndef MQ_MAILHOST_DOVECOT_NAMESPACE_SETTINGS_H
#define MQ_MAILHOST_DOVECOT_NAMESPACE_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "mailhost/dovecot/namespaces.h"

struct namespace_setting {
    char name[64];
    char prefix[NAMESPACE_PREFIX_MAX + 1];
    bool is_public, has_mail, is_alias, is_hidden, is_virtual;
};

struct namespace_settings { /* zeroed at first */
    struct namespace_setting items[NAMESPACES_MAX];
    uint32_t n;
};

void namespace_settings_take(struct namespace_settings *s, const char *line);
/* Is there an unlisted namespace with this prefix? */
bool namespace_settings_unlisted(const struct namespace_settings *s, const char *prefix);
/* Does this mailbox belong to a virtual namespace? name: as doveadm prints it. */
bool namespace_settings_virtual(const struct namespace_settings *s, const char *name);

#endif
