#include "ctl/program.h"

#include <signal.h>

int main(int argc, char **argv)
{
    (void)signal(SIGPIPE, SIG_DFL); /* end silently when the reader closes the pipe */
    return ctl_main(argc, argv, stdout, stderr);
}
