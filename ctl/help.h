/* Prints the help for the tool, for a noun or for one command, from the table of commands. */
#ifndef MQ_CTL_HELP_H
#define MQ_CTL_HELP_H

#include <stdio.h>

#include "ctl/cli/commands.h"

/* With neither a command nor a noun it lists the daily commands, or all. */
void help_print(const struct command *command, const struct noun *noun, bool all, FILE *out);
/* "-o, --output table|json", without the text. */
#define FLAG_TEXT_SIZE 80
const char *flag_format(const struct option_row *row, char text[FLAG_TEXT_SIZE]);

#endif
