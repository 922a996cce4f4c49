/* Parses the command line: the words of a command, its arguments, and flags anywhere between them.
 * Pure. The parser accepts no abbreviation, and suggests the nearest word for a wrong one. */
#ifndef MQ_CTL_CLI_ARGUMENTS_H
#define MQ_CTL_CLI_ARGUMENTS_H

#include <stdio.h>

#include "base/error.h"
#include "ctl/cli/commands.h"
#include "ctl/cli/options.h"

#define ARGUMENTS_MAX 32

struct arguments {
    const struct command *command; /* NULL: help was asked for without one */
    const struct noun *noun;       /* for "help NOUN"; else NULL */
    const char *args[ARGUMENTS_MAX];
    unsigned args_n;
    struct options options;
};

/* Fails with INVALID, TOO_BIG or INTERNAL. */
enum status arguments_parse(int argc, char **argv, struct arguments *out_a, struct error *e);
/* Reads only -o and --nagios, so that the error about a wrong command line has the right format. */
void arguments_wish(int argc, char **argv, struct options *out_o);

#endif
