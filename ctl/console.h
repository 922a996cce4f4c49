/* Uses the terminal as a full screen, and reads keys as they are pressed. The terminal is restored
 * however the program ends: by a key, a signal or an error. */
#ifndef MQ_CTL_CONSOLE_H
#define MQ_CTL_CONSOLE_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* Standard input and `out` are both a terminal that can move its cursor. */
bool console_possible(FILE *out);
void console_open(FILE *out);
void console_close(void);
/* Returns a key, or 0 when none came in time. Also returns 'q' after a signal that ends programs,
 * and when the terminal is gone. */
char console_key(uint64_t wait_ms);
struct console_size {
    unsigned rows, columns;
};
struct console_size console_size(void);
/* Shows the text from the top left, and leaves out what does not fit. Long lines are cut too,
 * because a wrapped line would push the first lines off the screen. */
void console_show(const char *text);
/* The lines that console_show puts up on a terminal of that size. */
void console_fit(const char *text, struct console_size size, FILE *out);

#endif
