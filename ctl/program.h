/* The whole of clusterctl: it parses the command line, connects, and runs the command. */
#ifndef MQ_CTL_PROGRAM_H
#define MQ_CTL_PROGRAM_H

#include <stdio.h>

/* Returns the exit code. */
int ctl_main(int argc, char **argv, FILE *out, FILE *err);

#endif
