/* The command line: words of a command, its arguments, flags anywhere between them. Pure.
 * It fails with INVALID and a suggestion, or TOO_BIG. Nothing is guessed or abbreviated. */
#ifndef MQ_CTL_CLI_ARGUMENTS_H
#define MQ_CTL_CLI_ARGUMENTS_H

#include <stdio.h>

#include "base/error.h"
#include "ctl/cli/commands.h"
#include "ctl/cli/options.h"

#define ARGUMENTS_MAX 32

struct arguments {
    const struct command *command; /* NULL: help was asked for without one */
    const struct noun *noun;       /* of which help was asked for, without a verb; else NULL */
    const char *args[ARGUMENTS_MAX];
    unsigned args_n;
    struct options options;
};

/* Fails with INVALID, TOO_BIG or INTERNAL. */
enum status arguments_parse(int argc, char **argv, struct arguments *out_a, struct error *e);
/* How a line that cannot be parsed wants to be told so: output and nagios. */
void arguments_wish(int argc, char **argv, struct options *out_o);

#endif
