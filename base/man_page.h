/* Writes manual pages (man(7) macros), so that our programs can make theirs from their own tables.
 *
 * Callers pass plain text; characters that are special to roff are escaped. Pages have no date, so
 * that two builds produce the same bytes. */
#ifndef MQ_BASE_MAN_PAGE_H
#define MQ_BASE_MAN_PAGE_H

#include <stddef.h>
#include <stdio.h>

#include "base/settings.h"

/* The header and NAME. Version: "Mailquorum 1.0.0". */
void man_begin(FILE *out, const char *name, unsigned section, const char *version,
               const char *summary);
void man_section(FILE *out, const char *title);
void man_subsection(FILE *out, const char *title);
/* Paragraphs, separated by an empty line. */
void man_text(FILE *out, const char *text);
/* A bold term, with its explanation indented below. */
void man_item(FILE *out, const char *term, const char *text);
/* A line that the reader types. Lines in a row stand below each other. */
void man_code(FILE *out, const char *line);
/* pages: names such as "clusterctl(1)". The list ends with NULL. */
void man_see_also(FILE *out, const char *const *pages);
/* Describes every key of a configuration file: section, meaning, default and range. */
void man_settings(FILE *out, const struct setting *table, size_t n);

#endif
