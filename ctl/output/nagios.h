/* `clusterctl status --nagios` prints one line, and uses the exit codes of Nagios, Icinga and
 * similar tools. Pure, except that it prints the line. */
#ifndef MQ_CTL_OUTPUT_NAGIOS_H
#define MQ_CTL_OUTPUT_NAGIOS_H

#include <stdio.h>

#include "ctl/cli/exit_code.h"

enum nagios_state { NAGIOS_OK, NAGIOS_WARNING, NAGIOS_CRITICAL, NAGIOS_UNKNOWN };

/* The state is critical when no node answers, so that a pager rings. Unknown means that the check
 * itself went wrong. */
enum nagios_state nagios_state(enum exit_code code);
/* Prints "MAILQUORUM WARNING - text". Newlines and bars in the text are replaced, because they have
 * a meaning for the monitoring tool. */
void nagios_print(enum exit_code code, const char *text, FILE *out);

#endif
