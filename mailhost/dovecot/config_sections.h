/* Turns the configuration that Dovecot prints with sections into lines as `doveadm config -S` of
 * 2.3 has them. Pure.
 *
 *   namespace archive {
 *     prefix = Archive/      ->   namespace/archive/prefix=Archive/
 *   }
 *
 * The driver of a section without such a setting is its name, so each section begins with the line
 * SECTION/NAME/driver=NAME. What lies too deep, or is too long, is left out. */
#ifndef MQ_MAILHOST_DOVECOT_CONFIG_SECTIONS_H
#define MQ_MAILHOST_DOVECOT_CONFIG_SECTIONS_H

#include <stdbool.h>
#include <stddef.h>

#define CONFIG_DEPTH_MAX 8u
#define CONFIG_LINE_MAX  1000u

struct config_sections { /* zeroed at first */
    char line[CONFIG_LINE_MAX + 1];
    size_t ends[CONFIG_DEPTH_MAX]; /* of the sections that are open, in `line` */
    unsigned depth;
};

/* NULL: the line has no setting. The result is valid until the next call. */
const char *config_sections_take(struct config_sections *s, const char *line);
/* Is the innermost open section of this kind, such as "namespace"? */
bool config_sections_in(const struct config_sections *s, const char *kind);

#endif
