/* Wraps text for people at blanks. */
#ifndef MQ_CTL_OUTPUT_PARAGRAPH_H
#define MQ_CTL_OUTPUT_PARAGRAPH_H

#include <stddef.h>
#include <stdio.h>

#define PARAGRAPH_WIDTH 100

/* The text begins at column `at`; later lines are indented by `indent`. A word that is too long
 * stands alone. An empty line (two newlines) stays one. The last line ends with a newline.
 *
 * People paste the commands that a text names. So a command stays on one line if a
 * line can hold it. The lines of a longer command end with a backslash. */
void paragraph_print(const char *text, size_t at, size_t indent, FILE *out);
/* The same with another width than PARAGRAPH_WIDTH. */
void paragraph_print_within(const char *text, size_t at, size_t indent, size_t width, FILE *out);

#endif
