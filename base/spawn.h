/* Runs another program for a command that an administrator has typed, and waits for its end. It
 * blocks, so no daemon uses it. */
#ifndef MQ_BASE_SPAWN_H
#define MQ_BASE_SPAWN_H

#include <stdbool.h>
#include <stddef.h>

/* A command line that ends with NULL. It lives until the end of its block. */
#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Looks words[0] up in PATH. The program writes all its output to our standard error, because
 * standard output belongs to our own answer. false: it did not start, or did not exit with 0. */
bool spawn_wait(const char *const *words);

#endif
